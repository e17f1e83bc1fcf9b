#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/clock.h"
#include "master/archive/archive_keys.h"
#include "master/archive/prefix_owner.h"

namespace appendfs {

// The last step of a round: uploads a catalogue unless the newest one is current, and deletes the
// obsolete ones. It keeps no state, so a round may stop at any point, and any leader can run the
// next.
struct CatalogueRound {
  struct Result {
    uint64_t restorable_ns = 0;         // the newest catalogue has all changes up to this time
    std::vector<Catalogue> catalogues;  // oldest first
    std::shared_ptr<const KeyValueReader> tables;  // the contents of the newest catalogue
    Duration encoding_time{};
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
  uint64_t data_ns = 0;  // see ArchiveRecord; 0 if the uploads were not complete
};

}  // namespace appendfs
