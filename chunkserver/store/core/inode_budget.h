#pragma once

#include <cstdint>

#include "absl/container/flat_hash_set.h"
#include "common/ids.h"
#include "common/os/file_system.h"

namespace appendfs {

// Counts the inodes of a disk that new replicas may take. A new replica is only in the journal, and
// gets its chunk file and its sidecar later. Without inodes for them no checkpoint could finish,
// and the full journal would stop all replicas of the disk. Owned by StoreState, and guarded by its
// mutex.
class InodeBudget {
 public:
  void ExpectChunkFile(ChunkHandle handle) { without_file_.insert(handle); }
  void ExpectSidecar(ChunkHandle handle) { without_sidecar_.insert(handle); }
  void OnChunkFile(ChunkHandle handle) { created_ += without_file_.erase(handle); }
  void OnSidecar(ChunkHandle handle) { created_ += without_sidecar_.erase(handle); }
  void OnImported(ChunkHandle handle) {
    Forget(handle);
    created_ += kPerReplica;
  }
  void Forget(ChunkHandle handle) {
    without_file_.erase(handle);
    without_sidecar_.erase(handle);
  }

  // The disk is measured without the mutex. Pass the value that created() had before, because the
  // measurement may miss later files.
  uint64_t created() const { return created_; }
  void OnMeasured(const FileSystem::Space& space, uint64_t created_before) {
    total_ = space.total_inodes;
    free_ = space.available_inodes;
    measured_ = created_before;
  }

  uint64_t total() const { return total_; }  // 0 if the file system has no limit
  // Returns 0 if the inodes do not suffice for another replica.
  uint64_t available() const {
    const uint64_t taken =
        kReserved + without_file_.size() + without_sidecar_.size() + (created_ - measured_);
    return free_ >= taken + kPerReplica ? free_ - taken : 0;
  }
  bool is_exhausted() const { return total_ != 0 && available() == 0; }

  // For up to 32 journal segments, and the temporary files of checkpoints, copies and compression.
  static constexpr uint64_t kReserved = 128;
  static constexpr uint64_t kPerReplica = 2;

 private:
  absl::flat_hash_set<ChunkHandle> without_file_, without_sidecar_;
  uint64_t total_ = 0, free_ = 0;
  uint64_t created_ = 0;   // expected files that have been created
  uint64_t measured_ = 0;  // those among them that `free_` accounts for
};

}  // namespace appendfs
