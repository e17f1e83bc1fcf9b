#include "chunkserver/store/core/compressed_file_installer.h"

#include "chunkserver/store/layout.h"
#include "common/str_cat.h"

namespace appendfs {

absl::StatusOr<CompressedFileInstaller::Compressible> CompressedFileInstaller::Begin(
    ChunkHandle handle) {
  Compressible found;
  {
    absl::MutexLock lock(&store_.mutex);
    if (!store_.failed.ok()) return store_.failed;
    APPENDFS_ASSIGN_OR_RETURN(const auto replica, store_.FindUndamaged(handle));
    if (!replica->sealed() || replica->compressed() || replica->length() == 0)
      return MakeError(v1::INVALID,
                       StrCat("chunk=", handle,
                              replica->compressed() ? " is compressed already"
                              : replica->sealed()   ? " is empty"
                                                    : " is not sealed: it may still grow"));
    found = {replica, replica->checksums()};
  }
  return found;
}

absl::Status CompressedFileInstaller::Finish(const Compressible& found, ChunkHandle handle,
                                             const std::string& path, uint64_t stored_bytes) {
  Sidecar sidecar;
  {
    absl::MutexLock lock(&store_.mutex);
    APPENDFS_ASSIGN_OR_RETURN(const auto replica, store_.FindUndamaged(handle));
    if (replica != found.replica)
      return MakeError(v1::NOT_READY, StrCat("chunk=", handle, " was replaced meanwhile"));
    sidecar = replica->ToSidecar(store_.identity.identity.cluster_uuid);
  }
  sidecar.stored_bytes = stored_bytes;
  APPENDFS_RETURN_IF_ERROR(store_.CheckIsOurs());
  // The rename must be durable before the sidecar that depends on it.
  const FanOuts fan_out{layout::FanOutOf(handle)};
  APPENDFS_RETURN_IF_ERROR(store_.FailUnlessFull(
      store_.fs.Rename(path, layout::CompressedPath(store_.directory, handle))));
  APPENDFS_RETURN_IF_ERROR(syncer_.SyncFanOuts(fan_out));
  APPENDFS_RETURN_IF_ERROR(store_.FailUnlessFull(syncer_.WriteSidecar(sidecar)));
  const absl::Status synced = syncer_.SyncFanOuts(fan_out);
  {
    absl::MutexLock lock(&store_.mutex);
    const auto replica = store_.Find(handle);
    // The replica was deleted or damaged in the meantime. Its files are removed by the deletion, or
    // stay until the replica is replaced.
    if (replica != found.replica || replica->damaged()) return absl::OkStatus();
    store_.unapplied_bytes -= replica->unapplied();
    replica->SetCompressed(stored_bytes);
    if (synced.ok()) replica->SetCheckpointed(sidecar);
    store_.CountCompressed(*replica);
  }
  store_.files.Evict(handle);
  // If the sync failed, a restart may find the old sidecar, which needs the uncompressed file.
  APPENDFS_RETURN_IF_ERROR(synced);
  const absl::Status removed = store_.fs.Remove(layout::DataPath(store_.directory, handle));
  if (!removed.ok() && !HasReason(removed, v1::NO_ENTRY)) return store_.FailUnlessFull(removed);
  return absl::OkStatus();
}

}  // namespace appendfs
