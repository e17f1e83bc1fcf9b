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

// Uploads a catalogue unless the newest one is current, and deletes the obsolete ones. It keeps no
// state, so a round may stop at any point, and any leader can run the next.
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
  // Gets the catalogues in the bucket. Returns false if the newest one must not be relied on.
  std::function<bool(const std::vector<Catalogue>&)> on_listed;
  // Returns true if a catalogue is needed although the newest one has these tables.
  std::function<absl::StatusOr<bool>(const KeyValueReader&)> has_work;
  // Returns the tables to write, which must be newer than the call. The default is a snapshot.
  std::function<absl::StatusOr<std::shared_ptr<const KeyValueReader>>()> prepare;
};

}  // namespace appendfs
