#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "chunkserver/store/core/file_syncer.h"
#include "chunkserver/store/core/replica_deleter.h"
#include "chunkserver/store/core/store_state.h"
#include "chunkserver/store/journal/apply_plan.h"
#include "chunkserver/store/sidecar.h"

namespace appendfs {

// Moves journaled data to the chunk files and writes checkpoints. A checkpoint brings chunk files
// and sidecars up to the durable state and then releases the older part of the journal. Owned by
// StoreCore, which documents the public methods. Runs on the background thread, with helper threads
// for the syncs of a checkpoint.
class Checkpointer {
 public:
  Checkpointer(StoreState& store, FileSyncer& syncer, ReplicaDeleter& deleter)
      : store_(store), syncer_(syncer), deleter_(deleter) {}

  absl::Status Apply(uint64_t min_bytes);
  absl::Status Checkpoint();
  bool CheckpointIsDue() const;

 private:
  // The remaining checkpoint work for a replica once its chunk file has been synced.
  struct Written {
    std::optional<Sidecar> sidecar;  // the new sidecar; nullopt if the replica has not changed
    bool has_new_name = false;       // the file's directory entry still needs a sync
  };

  absl::Status ApplyAll(uint64_t min_bytes);
  absl::Status ApplyReplica(const ApplyPlan& plan, bool sync);
  bool MemoryIsFilling() const;
  absl::Status CheckpointAll();
  absl::Status CheckpointInSteps(std::vector<ChunkHandle> handles);
  // Checkpoints the given replicas. Returns how many are still growing, i.e. unsealed and changed
  // since an earlier checkpoint.
  absl::StatusOr<size_t> CheckpointReplicas(std::span<const ChunkHandle> handles);
  // Makes the chunk files and their directory entries durable. Returns the sidecars that describe
  // them.
  absl::StatusOr<std::vector<Sidecar>> WriteAllData(std::span<const ChunkHandle> handles);
  absl::Status WriteData(ChunkHandle handle, Written& written);
  absl::Status WriteSidecars(std::vector<Sidecar>& sidecars);
  absl::Status WriteManifest();

  StoreState& store_;
  FileSyncer& syncer_;
  ReplicaDeleter& deleter_;
  std::atomic<size_t> growing_{0};  // growing replicas at the last checkpoint; read by any thread
};

}  // namespace appendfs
