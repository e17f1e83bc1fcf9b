#include "chunkserver/store/core/store_state.h"

#include <glog/logging.h>

#include "chunkserver/store/layout.h"
#include "common/str_cat.h"

namespace appendfs {

std::shared_ptr<StoredReplica> StoreState::Find(ChunkHandle handle) const {
  auto found = replicas.find(handle);
  return found == replicas.end() ? nullptr : found->second;
}

absl::StatusOr<std::shared_ptr<StoredReplica>> StoreState::FindUndamaged(ChunkHandle handle) const {
  auto replica = Find(handle);
  if (!replica) return MakeError(v1::UNKNOWN_CHUNK, StrCat("chunk=", handle, " is not held here"));
  if (replica->damaged())
    return MakeError(v1::REPLICA_DAMAGED, StrCat("chunk=", handle, " ", replica->damage()));
  return replica;
}

void StoreState::AddNewlySealed(ChunkHandle handle) {
  constexpr size_t kMaxNewlySealed = 16 << 10;  // enough for a fleet's rotations at midnight
  if (newly_sealed.size() == kMaxNewlySealed) newly_sealed.pop_front();
  newly_sealed.push_back(handle);
}

absl::Status StoreState::CheckInodes() const {
  if (!inodes.is_exhausted()) return absl::OkStatus();
  return MakeError(v1::NO_SPACE,
                   StrCat(directory, " has no free inodes for another chunk; remove small files"));
}

absl::Status StoreState::failure() const {
  absl::MutexLock lock(&mutex);
  return failed;
}

absl::Status StoreState::Fail(const absl::Status& why) {
  absl::Status failure = MakeError(
      v1::INPUT_OUTPUT, StrCat("data directory ", directory, " failed: ", FromAbsl(why.message())));
  {
    absl::MutexLock lock(&mutex);
    if (!failed.ok()) return failed;
    failed = failure;
  }
  LOG(ERROR) << failure.message();
  return failure;
}

absl::Status StoreState::FailUnlessFull(const absl::Status& status) {
  if (status.ok() || HasReason(status, v1::NO_SPACE) || HasReason(status, v1::NOT_READY))
    return status;
  return Fail(status);
}

absl::Status StoreState::CheckIsOurs() {
  const std::string path = layout::IdentityPath(directory);
  const absl::StatusOr<std::string> content = ReadWholeFile(fs, path);
  if (HasReason(content.status(), v1::NO_ENTRY))
    return Fail(MakeError(v1::NO_ENTRY, StrCat(path, " has vanished")));
  APPENDFS_RETURN_IF_ERROR(FailUnlessFull(content.status()));
  const absl::StatusOr<IdentityFile> found = DecodeIdentity(*content, path);
  APPENDFS_RETURN_IF_ERROR(FailUnlessFull(found.status()));
  {
    absl::MutexLock lock(&mutex);
    if (found->journal_id == identity.journal_id) return absl::OkStatus();
  }
  return Fail(MakeError(
      v1::WRONG_SERVER,
      StrCat(path, " now belongs to another store; check whether a disk was mounted over it")));
}

absl::Status StoreState::OnUnreadable(ChunkHandle handle, const absl::Status& why) {
  constexpr int kMaxUnreadable = 3;
  {
    absl::MutexLock lock(&mutex);
    auto replica = Find(handle);
    if (!replica) return UnknownReplica(handle);
    if (replica->damaged()) return DamagedReplica(*replica);
    if (++unreadable < kMaxUnreadable) {
      Damage(handle, *replica, StrCat("cannot be read: ", FromAbsl(why.message())));
      return DamagedReplica(*replica);
    }
  }
  return Fail(why);
}

void StoreState::ReportDamage(ChunkHandle handle, const std::string& why) {
  absl::MutexLock lock(&mutex);
  if (auto replica = Find(handle)) Damage(handle, *replica, why);
}

void StoreState::Damage(ChunkHandle handle, StoredReplica& replica, const std::string& why) {
  if (replica.damaged()) return;
  unapplied_bytes -= replica.unapplied();
  replica.Damage(why);
  damage_found.push_back({handle, why});
  dirty.insert(handle);
  // Journal the damage so that it survives a restart.
  Enqueue(DamageRecord{handle, why}, 0, /*internal=*/true);
}

bool StoreState::MayBeLost(ChunkHandle handle, StoredReplica& replica, uint64_t end) {
  // Round `end` up to a block boundary, because reads cover whole blocks.
  const uint64_t read = (end + layout::kBlockBytes - 1) / layout::kBlockBytes * layout::kBlockBytes;
  if (replica.synced() == replica.applied() || read <= replica.synced()) return false;
  replica.SetInDoubt();
  to_apply.insert(handle);
  return true;
}

void StoreState::Enqueue(JournalRecord record, uint64_t token, bool internal) {
  const ChunkHandle handle = HandleOf(record);
  const uint64_t bytes = GroupBytes(record);
  queue.Push(handle, bytes, {std::move(record), token, internal});
}

}  // namespace appendfs
