#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "master/archive/archive_cluster.h"
#include "master/archive/archive_keys.h"

namespace appendfs {

// Compares the data objects in the bucket with the metadata. It is the only code that deletes them,
// whether their file was removed, a larger object has replaced them or their upload has failed. It
// may run beside the other jobs. Used once, by one thread.
class SweepJob {
 public:
  explicit SweepJob(ArchiveJobContext context) : context_(std::move(context)) {}

  struct Audit {
    uint64_t repaired_chunks = 0;  // they lacked an object, and will be uploaded again
    uint64_t lost_chunks = 0;      // they lack an object, and have no live replica
    v1::Chunk first_lost;
  };
  // Lists the bucket, and finds the chunks of `tables` whose objects are missing.
  absl::StatusOr<Audit> FindMissing(const KeyValueReader& tables);

  // Deletes the objects that neither those tables nor any catalogue names, and that can no longer
  // be added to a chunk. Returns their number. The tables must be those of a catalogue, so that no
  // catalogue of an older state is still being written.
  absl::StatusOr<uint64_t> DeleteUnused();

 private:
  // Fills `unused_`, and returns the ids of the objects that the listing lacks.
  absl::StatusOr<absl::flat_hash_set<uint64_t>> CompareWithListing(const KeyValueReader& tables);
  absl::StatusOr<bool> LacksObject(const v1::ChunkRecord& record,
                                   const absl::flat_hash_set<uint64_t>& unlisted);
  absl::Status SpareObjectsOf(const Catalogue& catalogue);

  const ArchiveJobContext context_;
  absl::flat_hash_map<uint64_t, ObjectName> unused_;  // by id
  bool is_bucket_empty_ = true;
};

}  // namespace appendfs
