#include "tests/sim/sim_chunk_store.h"

#include <utility>

#include "chunkserver/store/core/import.h"
#include "chunkserver/store/core/store_core.h"

namespace appendfs::sim {

SimChunkStore::SimChunkStore(Kernel& kernel, Host& host, std::unique_ptr<StoreCore> core,
                             StoreHooks hooks)
    : kernel_(kernel), host_(host), core_(std::move(core)), hooks_(std::move(hooks)) {}

SimChunkStore::~SimChunkStore() = default;

StoreIdentity SimChunkStore::identity() const { return core_->identity(); }
std::vector<DiskState> SimChunkStore::disks() const {
  return {{.directory = core_->directory(), .id = core_->disk_id(), .position = core_->position()}};
}
absl::StatusOr<ReadResult> SimChunkStore::Salvage(ChunkHandle handle, uint64_t offset,
                                                  uint32_t length) {
  return core_->Salvage(handle, offset, length);
}
TimeIndex SimChunkStore::SalvageTimeIndex(ChunkHandle handle) {
  return core_->SalvageTimeIndex(handle);
}
void SimChunkStore::SkipTo(uint64_t disk_id, uint64_t position) {
  if (disk_id == core_->disk_id()) core_->SkipTo(position);
}
absl::Status SimChunkStore::SetIdentity(const StoreIdentity& identity) {
  return core_->SetIdentity(identity);
}
void SimChunkStore::SetCommitted(ChunkHandle handle, uint64_t length) {
  core_->SetCommitted(handle, length);
  hooks_.changed(handle);
}
absl::StatusOr<ReadResult> SimChunkStore::Read(ChunkHandle handle, uint64_t offset,
                                               uint32_t length) {
  return core_->Read(handle, offset, length, true);
}
absl::StatusOr<ReadResult> SimChunkStore::Fetch(ChunkHandle handle, uint64_t offset,
                                                uint32_t length) {
  return core_->Read(handle, offset, length, false);
}
absl::StatusOr<ReplicaState> SimChunkStore::State(ChunkHandle handle) const {
  return core_->State(handle);
}
std::vector<ReplicaState> SimChunkStore::List(ChunkHandle after, size_t limit) const {
  return core_->List(after, limit);
}
absl::StatusOr<uint32_t> SimChunkStore::PrefixCrc32c(ChunkHandle handle, uint64_t length) {
  return core_->PrefixCrc32c(handle, length);
}
absl::StatusOr<TimeIndex> SimChunkStore::ReadTimeIndex(ChunkHandle handle) {
  return core_->ReadTimeIndex(handle);
}
ChunkStore::Usage SimChunkStore::usage() const { return core_->usage(); }

void SimChunkStore::Start(StoreListener& listener) {
  listener_ = &listener;
  Background();
  if (core_->HasQueued()) Schedule({});
}

void SimChunkStore::Submit(StoreChange change, uint64_t token) {
  if (const auto* gone = std::get_if<DeleteReplica>(&change)) {
    deletions_.insert(token);
    hooks_.deleting(gone->handle);
  }
  if (std::holds_alternative<ConformReplica>(change)) conforms_.insert(token);
  core_->Submit(std::move(change), token);
  if (listener_ != nullptr && !scheduled_)
    Schedule(kernel_.Between(microseconds(0), microseconds(50)));
}

void SimChunkStore::Schedule(Duration delay) {
  scheduled_ = true;
  kernel_.After(delay, &host_, [this] { Commit(); });
}

void SimChunkStore::Commit() {
  scheduled_ = false;
  std::unique_ptr<PendingGroup> group = core_->PrepareGroup();
  if (group == nullptr) {
    if (core_->WantsSegment()) (void)core_->MakeSegment();
    if (core_->HasQueued()) {
      (void)core_->Apply(1);
      Schedule(milliseconds(2));
    }
    return ReportFailures();
  }
  idle_marked_ = false;
  scheduled_ = true;  // only one group commit runs at a time
  Duration disk = kernel_.Chance(0.02) ? kernel_.Between(milliseconds(1), milliseconds(60))
                                       : kernel_.Between(microseconds(80), microseconds(300));
  const bool slow = kernel_.now() < host_.slow_disk_until;
  if (slow) disk = kernel_.Between(milliseconds(50), milliseconds(200));
  // The sync happens at either end of the disk latency. It may thus finish long before it is
  // reported, or not have started when the power fails.
  const Duration before = !slow && kernel_.Chance(0.5) ? Duration{} : disk;
  kernel_.After(before, &host_, [this, group = std::move(group), rest = disk - before]() mutable {
    absl::Status status = core_->CommitGroup(*group);
    hooks_.wrote();
    kernel_.After(rest, &host_, [this, group = std::move(group), status]() mutable {
      std::vector<StoreCompletion> completions = core_->CompleteGroup(std::move(group), status);
      if (status.ok()) ++groups_;
      for (const StoreCompletion& completion : completions) {
        hooks_.changed(completion.handle);
        if (deletions_.erase(completion.token) > 0 && completion.status.ok())
          hooks_.deleted(completion.handle);
        if (conforms_.erase(completion.token) > 0 && completion.status.ok())
          hooks_.conformed(completion.handle);
      }
      if (!completions.empty()) listener_->OnDurable(completions);
      ReportFailures();
      scheduled_ = false;
      if (core_->HasQueued()) Schedule({});
    });
  });
}

void SimChunkStore::Background() {
  kernel_.After(kernel_.Between(milliseconds(20), milliseconds(500)), &host_, [this] {
    absl::Status status = core_->Apply(kernel_.Chance(0.5) ? 1 : 512);
    if (core_->failure().ok()) status.Update(core_->RefreshSpace());
    if (core_->HasRemovals()) status.Update(core_->RemoveDeleted([] { return false; }));
    if (status.ok() && (core_->CheckpointIsDue() || kernel_.Chance(0.15)))
      status = core_->Checkpoint();
    core_->BeginErasure();
    if (status.ok()) (void)core_->ContinueErasure();
    if (core_->WantsSegment()) (void)core_->MakeSegment();
    if (!scheduled_ && !std::exchange(idle_marked_, true)) (void)core_->MarkIdle();
    ReportFailures();
    hooks_.wrote();
    Background();
  });
}

void SimChunkStore::ReportFailures() {
  for (const StoreCore::DamageFound& found : core_->TakeDamageFound())
    hooks_.changed(found.handle), listener_->OnReplicaDamaged(found.handle, found.why);
  if (!core_->failure().ok() && !std::exchange(failure_reported_, true))
    listener_->OnStoreFailed(core_->failure());
}

absl::StatusOr<std::unique_ptr<ChunkStore::Import>> SimChunkStore::BeginImport(
    const ReplicaIdentity& identity, Epoch epoch) {
  return ReplicaImport::Begin(*core_, identity, epoch, [this, handle = identity.handle](auto task) {
    absl::Status status = task();
    hooks_.changed(handle);
    return status;
  });
}

}  // namespace appendfs::sim
