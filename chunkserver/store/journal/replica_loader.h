#pragma once

#include <cstdint>
#include <string>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_set.h"
#include "chunkserver/store/journal/recovery.h"

namespace appendfs {

// The replicas of a data directory as their sidecars describe them, before journal replay.
struct LoadedReplicas {
  ReplicaMap replicas;
  uint64_t highest_sequence = 0;  // the newest journal group that any sidecar includes
  // Every replica that is not in this set is undamaged, and has exactly one chunk file, with the
  // size that its sidecar names. Only replay can decide whether the files of the others are valid.
  absl::btree_set<ChunkHandle> unchecked;
  // The chunk files of the unchecked replicas, and those without a sidecar.
  absl::flat_hash_set<ChunkHandle> data_files, compressed_files;
};

// Reads all sidecars, and removes unfinished files. A replica with a bad sidecar is marked as
// damaged. Reports two steps of progress for a replica, or one if it stays unchecked.
absl::StatusOr<LoadedReplicas> LoadReplicas(FileSystem& fs, const std::string& directory,
                                            const RecoverStoreOptions& options);

// Running out of file descriptors says nothing about the file. Startup must fail instead, because
// marking a replica as damaged is permanent.
inline bool IsOutOfDescriptors(const absl::Status& status) {
  return HasReason(status, v1::NOT_READY);
}

}  // namespace appendfs
