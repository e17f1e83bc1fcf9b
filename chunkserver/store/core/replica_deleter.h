#pragma once

#include <deque>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "chunkserver/store/core/file_syncer.h"
#include "chunkserver/store/core/store_state.h"

namespace appendfs {

// Removes the files of deleted replicas in two steps. The sidecar is removed first, and durably,
// because a replica without a sidecar cannot reappear. Removing the chunk file takes much longer
// and only frees space, so nothing waits for it, and the next start finds any leftovers. Owned by
// StoreCore; runs on the background thread.
class ReplicaDeleter {
 public:
  ReplicaDeleter(StoreState& store, FileSyncer& syncer) : store_(store), syncer_(syncer) {}

  // Durably removes the sidecars of deleted replicas. After OK, the journal records of all
  // completed deletions can be released.
  absl::Status RemoveSidecars();
  // Removes the sidecars, and then chunk files until `should_continue` returns false after one of
  // them.
  absl::Status RemoveDeleted(absl::FunctionRef<bool()> should_continue);
  bool HasRemovals() const;

 private:
  absl::Status RemoveSidecarsOf(const std::vector<ChunkHandle>& handles);
  void TrimHeapIfDue(size_t removed);
  absl::Status RemoveChunkFiles(ChunkHandle handle);
  // Removes one file. An I/O error, such as an unreadable inode, only leaks space. The disk is
  // marked as failed if that happens for three replicas in a row.
  absl::Status RemoveChunkFile(ChunkHandle handle, const std::string& path);

  StoreState& store_;
  FileSyncer& syncer_;
  std::deque<ChunkHandle> without_sidecar_;
  size_t removed_since_trim_ = 0;
  // Replicas with a file that could not be removed, since the last successful removal.
  std::set<ChunkHandle> unremovable_;
};

}  // namespace appendfs
