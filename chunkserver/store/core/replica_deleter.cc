#include "chunkserver/store/core/replica_deleter.h"

#include <glog/logging.h>
#include <malloc.h>

#include <utility>

#include "chunkserver/store/layout.h"
#include "common/util/parallel.h"

namespace appendfs {

bool ReplicaDeleter::HasRemovals() const {
  absl::MutexLock lock(&store_.mutex);
  return !store_.removals.empty() || !without_sidecar_.empty();
}

absl::Status ReplicaDeleter::RemoveSidecars() {
  APPENDFS_RETURN_IF_ERROR(store_.failure());
  std::vector<ChunkHandle> handles;
  {
    absl::MutexLock lock(&store_.mutex);
    for (ChunkHandle handle : std::exchange(store_.removals, {}))
      if (!store_.replicas.contains(handle)) handles.push_back(handle);
  }
  absl::Status status = RemoveSidecarsOf(handles);
  if (status.ok()) {
    without_sidecar_.insert(without_sidecar_.end(), handles.begin(), handles.end());
    TrimHeapIfDue(handles.size());
    return status;
  }
  // If the disk is too full even for a sync, free the space of the chunk files right away.
  if (HasReason(status, v1::NO_SPACE))
    for (ChunkHandle handle : handles) RemoveChunkFiles(handle).IgnoreError();
  absl::MutexLock lock(&store_.mutex);
  store_.removals.insert(store_.removals.end(), handles.begin(), handles.end());
  return status;
}

// The replicas that were loaded at the start are in other malloc arenas than new ones. Their memory
// is not reused, so the process would double in size while new logs replace the old.
void ReplicaDeleter::TrimHeapIfDue(size_t removed) {
  constexpr size_t kRemovalsPerTrim = 50'000;  // about 20 MB
  removed_since_trim_ += removed;
  if (removed_since_trim_ < kRemovalsPerTrim) return;
  removed_since_trim_ = 0;
  ::malloc_trim(0);
}

absl::Status ReplicaDeleter::RemoveSidecarsOf(const std::vector<ChunkHandle>& handles) {
  APPENDFS_RETURN_IF_ERROR(TryEachIndex(handles.size(), store_.options.sync_threads, [&](size_t i) {
    store_.files.Evict(handles[i]);
    const absl::Status status = store_.fs.Remove(layout::SidecarPath(store_.directory, handles[i]));
    return HasReason(status, v1::NO_ENTRY) ? absl::OkStatus() : store_.FailUnlessFull(status);
  }));
  FanOuts fan_outs;
  for (ChunkHandle handle : handles) fan_outs.insert(layout::FanOutOf(handle));
  return syncer_.SyncFanOuts(fan_outs);
}

absl::Status ReplicaDeleter::RemoveDeleted(absl::FunctionRef<bool()> should_continue) {
  absl::Status status = RemoveSidecars();
  APPENDFS_RETURN_IF_ERROR(store_.failure());
  while (!without_sidecar_.empty()) {
    APPENDFS_RETURN_IF_ERROR(RemoveChunkFiles(without_sidecar_.front()));
    without_sidecar_.pop_front();
    if (!should_continue()) break;
  }
  return status;
}

absl::Status ReplicaDeleter::RemoveChunkFiles(ChunkHandle handle) {
  {
    absl::MutexLock lock(&store_.mutex);
    // Keep the files if the replica was imported again after its deletion.
    if (store_.replicas.contains(handle)) return absl::OkStatus();
  }
  store_.files.Evict(handle);
  // The stamps go first, because a restart finds leftovers by their chunk file.
  APPENDFS_RETURN_IF_ERROR(RemoveChunkFile(handle, layout::StampsPath(store_.directory, handle)));
  APPENDFS_RETURN_IF_ERROR(RemoveChunkFile(handle, layout::DataPath(store_.directory, handle)));
  return RemoveChunkFile(handle, layout::CompressedPath(store_.directory, handle));
}

absl::Status ReplicaDeleter::RemoveChunkFile(ChunkHandle handle, const std::string& path) {
  constexpr size_t kMaxUnremovable = 3;
  const absl::Status status = store_.fs.Remove(path);
  if (HasReason(status, v1::NO_ENTRY)) return absl::OkStatus();
  if (status.ok()) unremovable_.clear();
  if (HasReason(status, v1::INPUT_OUTPUT)) {
    unremovable_.insert(handle);
    if (unremovable_.size() < kMaxUnremovable) {
      LOG(WARNING) << "chunk=" << handle
                   << " is deleted, but its file stays until the next start: " << status.message();
      return absl::OkStatus();
    }
  }
  return store_.FailUnlessFull(status);
}

}  // namespace appendfs
