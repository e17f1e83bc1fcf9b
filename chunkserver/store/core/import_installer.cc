#include "chunkserver/store/core/import_installer.h"

#include <algorithm>

#include "chunkserver/store/layout.h"
#include "common/str_cat.h"

namespace appendfs {

absl::Status ImportInstaller::Begin(ChunkHandle handle) {
  absl::MutexLock lock(&store_.mutex);
  if (!store_.failed.ok()) return store_.failed;
  auto replica = store_.Find(handle);
  if (replica && !replica->damaged())
    return MakeError(v1::ENTRY_EXISTS, StrCat("chunk=", handle, " is held here already"));
  if (!replica) APPENDFS_RETURN_IF_ERROR(store_.CheckInodes());
  if (store_.in_flight.contains(handle) || !store_.importing.insert(handle).second)
    return MakeError(v1::NOT_READY, StrCat("chunk=", handle, " is being changed"));
  return absl::OkStatus();
}

void ImportInstaller::Abandon(ChunkHandle handle) {
  absl::MutexLock lock(&store_.mutex);
  store_.importing.erase(handle);
}

absl::Status ImportInstaller::Finish(const Sidecar& from, const std::string& data_path) {
  absl::Status status = Install(from, data_path);
  absl::MutexLock lock(&store_.mutex);
  // Remove the files of a failed import, so that they are not mistaken for those of a later
  // replica.
  if (!status.ok() && !store_.replicas.contains(from.identity.handle))
    store_.removals.push_back(from.identity.handle);
  return status;
}

absl::Status ImportInstaller::Install(const Sidecar& from, const std::string& data_path) {
  const ChunkHandle handle = from.identity.handle;
  Sidecar sidecar = from;
  APPENDFS_RETURN_IF_ERROR(store_.CheckIsOurs());
  // The sidecar of a deleted replica with this handle must be gone before the new chunk file
  // appears, or a restart would pair the two.
  APPENDFS_RETURN_IF_ERROR(deleter_.RemoveSidecars());
  {
    absl::MutexLock lock(&store_.mutex);
    if (store_.refused.contains(handle)) {
      if (auto replica = store_.Find(handle))
        store_.Enqueue(DamageRecord{handle, replica->damage()}, 0, true);
      return MakeError(v1::NOT_READY,
                       StrCat("chunk=", handle, ": the journal was full; retry later"));
    }
    // A delayed command from an abandoned recovery must not resurrect a deleted replica.
    if (!sidecar.sealed && store_.deleted.Contains(handle))
      return MakeError(v1::ENTRY_EXISTS, StrCat("chunk=", handle, " was deleted here"));
    // No journal group has included this handle since BeginImport, so the sidecar is current as of
    // the last completed group.
    sidecar.sequence = store_.completed;
    sidecar.cluster_uuid = store_.identity.identity.cluster_uuid;
  }
  store_.files.Evict(handle);
  absl::Status renamed = store_.fs.Rename(data_path, layout::DataPath(store_.directory, handle));
  // The inode of the damaged file being replaced may be unreadable. The copy then has to go
  // elsewhere, but the disk is not failed here: a failed disk is detected at the next write.
  if (HasReason(renamed, v1::INPUT_OUTPUT)) return renamed;
  APPENDFS_RETURN_IF_ERROR(store_.FailUnlessFull(renamed));
  APPENDFS_RETURN_IF_ERROR(syncer_.SyncFanOuts({layout::FanOutOf(handle)}));
  APPENDFS_RETURN_IF_ERROR(store_.FailUnlessFull(syncer_.WriteSidecar(sidecar)));
  APPENDFS_RETURN_IF_ERROR(syncer_.SyncFanOuts({layout::FanOutOf(handle)}));
  // The replaced replica may have been compressed. If this removal fails, the next start retries
  // it.
  store_.fs.Remove(layout::CompressedPath(store_.directory, handle)).IgnoreError();
  absl::MutexLock lock(&store_.mutex);
  if (const auto replica = store_.Find(handle)) store_.CountCompressed(*replica, -1);
  store_.replicas[handle] = std::make_shared<StoredReplica>(sidecar);
  store_.highest_handle = std::max(store_.highest_handle, handle.value());
  if (sidecar.sealed) store_.AddNewlySealed(handle);
  store_.inodes.OnImported(handle);
  store_.deleted.Erase(handle);
  return absl::OkStatus();
}

}  // namespace appendfs
