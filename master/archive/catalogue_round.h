#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/clock.h"
#include "master/archive/archive_keys.h"
#include "master/archive/prefix_owner.h"

namespace appendfs {

// The work of one period: uploads a catalogue unless the newest one is current, and deletes the
// obsolete ones. It keeps no state, so a round may stop at any point, and any leader can run the
// next.
struct CatalogueRound {
  struct Result {
    uint64_t restorable_ns = 0;         // the newest catalogue has all changes up to this time
    std::vector<Catalogue> catalogues;  // oldest first
  };
  // Blocks. Returns the errors of `PrefixOwner`.
  absl::StatusOr<Result> Run() const;

  Bucket& bucket;
  std::string cluster;
  PrefixOwner::Log log;
  const Clock& clock;
  Duration keep{};  // see ObsoleteCatalogues
  bool take_over = false;
  std::function<bool()> is_cancelled = [] { return false; };
};

}  // namespace appendfs
