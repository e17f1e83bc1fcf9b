#include "chunkserver/store/core/checkpointer.h"

#include <algorithm>
#include <utility>

#include "chunkserver/store/core/chunk_write_lock.h"
#include "chunkserver/store/layout.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/parallel.h"

namespace appendfs {

absl::Status Checkpointer::Apply(uint64_t min_bytes) {
  APPENDFS_RETURN_IF_ERROR(store_.failure());
  syncer_.RewriteLost();
  absl::Status status = ApplyAll(min_bytes);
  absl::MutexLock lock(&store_.mutex);
  store_.out_of_space =
      // A successful checkpoint clears the flag.
      store_.out_of_space || HasReason(status, v1::NO_SPACE);
  return status;
}

absl::Status Checkpointer::ApplyAll(uint64_t min_bytes) {
  // Decide once for the whole pass. If the pass stopped as soon as some memory was free, the next
  // one would start immediately and make tiny writes to the same replicas.
  const bool urgent = MemoryIsFilling();
  std::vector<ChunkHandle> handles;
  {
    absl::MutexLock lock(&store_.mutex);
    handles.assign(store_.to_apply.begin(), store_.to_apply.end());
  }
  if (!handles.empty()) APPENDFS_RETURN_IF_ERROR(store_.CheckIsOurs());
  for (ChunkHandle handle : handles) {
    ApplyPlan plan;
    {
      absl::MutexLock lock(&store_.mutex);
      auto replica = store_.Find(handle);
      if (!replica || !replica->needs_apply()) {
        store_.to_apply.erase(handle);
        continue;
      }
      // A replica that is pinned by a failed in-place append is already fully applied, and its file
      // must not be truncated.
      if (store_.pinned_in_place.contains(handle)) continue;
      // The in-place write includes all unapplied data.
      if (store_.IsWrittenInPlace(handle)) continue;
      const uint64_t to = urgent ? replica->length() : replica->committed();
      const bool enough = to >= replica->applied() + min_bytes;
      if (!urgent && !enough && !replica->sealed() && !replica->file_too_long()) continue;
      plan = PlanApply(*replica, std::max(to, replica->applied()));
    }
    APPENDFS_RETURN_IF_ERROR(ApplyReplica(plan, /*sync=*/false));
    absl::MutexLock lock(&store_.mutex);
    if (auto replica = store_.Find(handle); !replica || !replica->needs_apply())
      store_.to_apply.erase(handle);
  }
  return absl::OkStatus();
}

absl::Status Checkpointer::ApplyReplica(const ApplyPlan& plan, bool sync) {
  if (plan.empty() && !sync) return absl::OkStatus();
  auto file = store_.files.Open(plan.handle, /*create=*/plan.from == 0);
  if (HasReason(file.status(), v1::NO_ENTRY)) {
    store_.ReportDamage(plan.handle, std::string(FromAbsl(file.status().message())));
    return absl::OkStatus();
  }
  absl::Status status = file.status();
  if (status.ok() && !plan.empty()) {
    const ChunkWriteLock write(store_, plan.handle);
    status = plan.Run(*file->file);
  }
  if (status.ok() && sync) status = syncer_.SyncChunk(plan.handle, *file);
  APPENDFS_RETURN_IF_ERROR(store_.FailUnlessFull(status));
  absl::MutexLock lock(&store_.mutex);
  if (auto replica = store_.Find(plan.handle)) {
    const uint64_t before = replica->unapplied();
    FinishApply(plan, *replica, file->number);
    store_.inodes.OnChunkFile(plan.handle);
    if (sync && replica->cuts() == plan.cuts) replica->SetSynced(plan.to);
    store_.unapplied_bytes -= before - replica->unapplied();
  }
  return absl::OkStatus();
}

bool Checkpointer::MemoryIsFilling() const {
  absl::MutexLock lock(&store_.mutex);
  return store_.unapplied_bytes > store_.options.max_unapplied_bytes / 2;
}

bool Checkpointer::CheckpointIsDue() const {
  {
    absl::MutexLock lock(&store_.mutex);
    if (store_.out_of_space) return true;  // a checkpoint probes for free space
  }
  return store_.JournalIsFilling(growing_);
}

absl::Status Checkpointer::Checkpoint() {
  APPENDFS_RETURN_IF_ERROR(store_.failure());
  syncer_.RewriteLost();
  absl::Status status = CheckpointAll();
  absl::MutexLock lock(&store_.mutex);
  store_.out_of_space = HasReason(status, v1::NO_SPACE);
  return status;
}

absl::Status Checkpointer::CheckpointAll() {
  uint64_t upto;
  std::vector<ChunkHandle> handles;
  {
    absl::MutexLock lock(&store_.mutex);
    upto = store_.completed;
    handles.assign(store_.dirty.begin(), store_.dirty.end());
    if (upto == store_.checkpointed && handles.empty() && store_.removals.empty()) {
      store_.journal->Trim(upto + 1);  // a mark may have left a segment since the last checkpoint
      return absl::OkStatus();
    }
  }
  APPENDFS_RETURN_IF_ERROR(CheckpointInSteps(std::move(handles)));
  APPENDFS_RETURN_IF_ERROR(store_.CheckIsOurs());
  APPENDFS_RETURN_IF_ERROR(deleter_.RemoveSidecars());
  CheckpointFile file;
  {
    absl::MutexLock lock(&store_.mutex);
    file.first_live_group = upto + 1;
    file.highest_handle = store_.highest_handle;
    file.deleted = store_.deleted;
  }
  APPENDFS_RETURN_IF_ERROR(store_.FailUnlessFull(
      ReplaceFile(store_.fs, layout::CheckpointPath(store_.directory), EncodeCheckpoint(file))));
  {
    absl::MutexLock lock(&store_.mutex);
    store_.checkpointed = upto;
  }
  store_.journal->Trim(upto + 1);
  return WriteManifest();
}

absl::Status Checkpointer::WriteManifest() {
  Manifest manifest;
  {
    absl::MutexLock lock(&store_.mutex);
    if (!std::exchange(store_.manifest_changed, false)) return absl::OkStatus();
    absl::erase_if(store_.manifest, [this](const auto& entry) {
      store_.mutex.AssertHeld();
      return !store_.replicas.contains(entry.first);
    });
    TrimManifest(store_.manifest);
    manifest = store_.manifest;
  }
  absl::Status status =
      store_.FailUnlessFull(ReplaceFile(store_.fs, layout::ManifestPath(store_.directory),
                                        EncodeManifest(store_.journal->id(), manifest)));
  if (!HasReason(status, v1::NO_SPACE)) return status;
  // The previous manifest is still true, so a full disk does not fail the checkpoint.
  absl::MutexLock lock(&store_.mutex);
  store_.manifest_changed = true;
  return absl::OkStatus();
}

absl::Status Checkpointer::CheckpointInSteps(std::vector<ChunkHandle> handles) {
  // Sort by directory, so that each step has few directories to sync.
  std::ranges::sort(handles, {},
                    [](ChunkHandle handle) { return std::pair(layout::FanOutOf(handle), handle); });
  size_t growing = 0;
  absl::Status needs_retry;  // continue after NOT_READY, to find all needed rewrites in one pass
  for (std::span<const ChunkHandle> left = handles; !left.empty();) {
    const auto step = left.first(std::min(left.size(), store_.options.checkpoint_step));
    left = left.subspan(step.size());
    const absl::StatusOr<size_t> grown = CheckpointReplicas(step);
    if (!HasReason(grown.status(), v1::NOT_READY)) APPENDFS_RETURN_IF_ERROR(grown.status());
    needs_retry.Update(grown.status());
    growing += grown.value_or(0);
    if (!left.empty() && MemoryIsFilling()) APPENDFS_RETURN_IF_ERROR(ApplyAll(/*min_bytes=*/1));
  }
  if (needs_retry.ok()) growing_ = growing;
  return needs_retry;
}

// The order matters for crash safety: the data and the directory entries of new chunk files must be
// durable before the sidecars that describe them.
absl::StatusOr<size_t> Checkpointer::CheckpointReplicas(std::span<const ChunkHandle> handles) {
  APPENDFS_RETURN_IF_ERROR(store_.CheckIsOurs());
  APPENDFS_ASSIGN_OR_RETURN(std::vector<Sidecar> sidecars, WriteAllData(handles));
  APPENDFS_RETURN_IF_ERROR(WriteSidecars(sidecars));
  size_t grown = 0;
  absl::MutexLock lock(&store_.mutex);
  for (const Sidecar& sidecar : sidecars) {
    const auto replica = store_.Find(sidecar.identity.handle);
    if (!replica) continue;
    grown += replica->has_sidecar() && !replica->sealed();
    replica->SetCheckpointed(sidecar);
    store_.inodes.OnSidecar(sidecar.identity.handle);
    if (sidecar.sealed || sidecar.damaged) {
      store_.manifest.erase(sidecar.identity.handle);
    } else {
      store_.manifest[sidecar.identity.handle] = sidecar.sequence;
      store_.manifest_changed = true;
    }
  }
  for (ChunkHandle handle : handles)
    if (auto replica = store_.Find(handle); !replica || !replica->dirty())
      store_.dirty.erase(handle);
  return grown;
}

absl::StatusOr<std::vector<Sidecar>> Checkpointer::WriteAllData(
    std::span<const ChunkHandle> handles) {
  std::vector<Written> written(handles.size());
  std::vector<absl::Status> outcomes(handles.size());
  APPENDFS_RETURN_IF_ERROR(TryEachIndex(handles.size(), store_.options.sync_threads, [&](size_t i) {
    outcomes[i] = WriteData(handles[i], written[i]);
    return HasReason(outcomes[i], v1::NOT_READY) ? absl::OkStatus() : outcomes[i];
  }));
  std::vector<Sidecar> sidecars;
  FanOuts created;
  for (size_t i = 0; i < handles.size(); ++i) {
    APPENDFS_RETURN_IF_ERROR(outcomes[i]);
    if (written[i].sidecar) sidecars.push_back(*std::move(written[i].sidecar));
    if (written[i].has_new_name) created.insert(layout::FanOutOf(handles[i]));
  }
  APPENDFS_RETURN_IF_ERROR(syncer_.SyncFanOuts(created));
  return sidecars;
}

absl::Status Checkpointer::WriteSidecars(std::vector<Sidecar>& sidecars) {
  APPENDFS_RETURN_IF_ERROR(TryEachIndex(
      sidecars.size(), store_.options.sync_threads,
      [&](size_t i) { return store_.FailUnlessFull(syncer_.WriteSidecar(sidecars[i])); }));
  FanOuts fan_outs;
  for (const Sidecar& sidecar : sidecars)
    fan_outs.insert(layout::FanOutOf(sidecar.identity.handle));
  return syncer_.SyncFanOuts(fan_outs);
}

absl::Status Checkpointer::WriteData(ChunkHandle handle, Written& written) {
  for (;;) {
    ApplyPlan plan;
    Sidecar sidecar;
    bool named = false, compressed = false;
    {
      absl::MutexLock lock(&store_.mutex);
      auto replica = store_.Find(handle);
      if (!replica || !replica->dirty()) return absl::OkStatus();
      if (replica->in_doubt())
        return MakeError(v1::NOT_READY,
                         StrCat("chunk=", handle, " must first be rewritten after a failed sync"));
      named = replica->file_is_named();
      compressed = replica->compressed();  // a compressed chunk file never changes
      sidecar = replica->ToSidecar(store_.identity.identity.cluster_uuid);
      if (!replica->damaged()) plan = PlanApply(*replica, replica->length());
      plan.truncate = plan.truncate && !store_.pinned_in_place.contains(handle);
    }
    if (!sidecar.damaged && !compressed && (sidecar.length > 0 || plan.truncate)) {
      written.has_new_name = !named;
      APPENDFS_RETURN_IF_ERROR(ApplyReplica(plan, /*sync=*/!PLANTED(kCheckpointUnsynced)));
      absl::MutexLock lock(&store_.mutex);
      auto replica = store_.Find(handle);
      // The replica was just found damaged, so build its sidecar again.
      if (replica && replica->damaged()) continue;
    }
    written.sidecar = std::move(sidecar);
    return absl::OkStatus();
  }
}

}  // namespace appendfs
