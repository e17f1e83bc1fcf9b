#include "chunkserver/store/disks/threaded_chunk_store.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <utility>

#include "chunkserver/store/core/import.h"
#include "chunkserver/store/core/replica_compression.h"
#include "common/util/batch_scope.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;

constexpr Duration kIdle = milliseconds(50);  // idle time before a journal mark is written
constexpr Duration kLongIdle = milliseconds(1000);
constexpr Duration kBackgroundTick = milliseconds(500);
// Interval at which all committed data is written to chunk files, however small the amount.
constexpr Duration kApplyAllAfter = milliseconds(5000);
// Between those passes, a replica is written only if it has at least this many unapplied bytes.
constexpr uint64_t kWorthApplying = 256 << 10;
// The background thread is woken when unapplied data has grown by this many bytes since its last
// pass.
constexpr uint64_t kWakeBackground = 8 << 20;
// Time slice for removing files. Between slices, new data is written to chunk files, so that it
// does not fill memory and the journal.
constexpr Duration kRemovalSlice = milliseconds(50);
constexpr Duration kSegmentRetry = milliseconds(1000);
// Deleted data leaves the journal within a minute. The deletions of one interval share a
// checkpoint.
constexpr Duration kErasureInterval = std::chrono::seconds(20);
// At shutdown, queued changes are rejected after this many waits of kIdle without progress.
constexpr int kMaxRoundsStuck = 200;

}  // namespace

absl::StatusOr<std::unique_ptr<ChunkStore>> ChunkStore::Open(FileSystem& fs, const Clock& clock,
                                                             std::string directory,
                                                             const StoreOptions& options) {
  return ThreadedChunkStore::Open(fs, clock, std::move(directory), options);
}

absl::StatusOr<std::unique_ptr<ThreadedChunkStore>> ThreadedChunkStore::Open(
    FileSystem& fs, const Clock& clock, std::string directory, const StoreOptions& options) {
  APPENDFS_ASSIGN_OR_RETURN(auto core, StoreCore::Open(fs, clock, std::move(directory), options));
  return std::make_unique<ThreadedChunkStore>(std::move(core), clock, options);
}

ThreadedChunkStore::ThreadedChunkStore(std::unique_ptr<StoreCore> core, const Clock& clock,
                                       const StoreOptions& options)
    : core_(std::move(core)), clock_(clock), observer_(options.observer) {
  if (options.scrub.enabled)
    scrubber_ = std::make_unique<Scrubber>(*core_, clock, options.scrub,
                                           [this] { commit_wakeup_.Signal(); });
}

ThreadedChunkStore::~ThreadedChunkStore() { Stop(); }

void ThreadedChunkStore::Stop() {
  {
    absl::MutexLock lock(&mutex_);
    if (!started_ || std::exchange(commit_stopping_, true)) return;
  }
  scrub_wakeup_.Signal();
  if (scrub_thread_.joinable()) scrub_thread_.join();
  commit_wakeup_.Signal();
  // Join the commit thread first, because it needs the background and segment threads to free
  // space.
  commit_thread_.join();
  {
    absl::MutexLock lock(&mutex_);
    background_stopping_ = true;
  }
  background_wakeup_.Signal();
  background_thread_.join();
  segment_wakeup_.Signal();
  segment_thread_.join();
}

void ThreadedChunkStore::Start(StoreListener& listener) {
  listener_ = &listener;
  absl::MutexLock lock(&mutex_);
  started_ = true;
  commit_thread_ = std::thread([this] { CommitLoop(); });
  background_thread_ = std::thread([this] { BackgroundLoop(); });
  segment_thread_ = std::thread([this] { SegmentLoop(); });
  if (scrubber_) scrub_thread_ = std::thread([this] { ScrubLoop(); });
}

void ThreadedChunkStore::Submit(StoreChange change, uint64_t token) {
  Stage(std::move(change), token);
  Dispatch();
}

void ThreadedChunkStore::Stage(StoreChange change, uint64_t token) {
  if (core_->Submit(std::move(change), token)) staged_ = true;
}

void ThreadedChunkStore::Dispatch() {
  BatchScope::Defer(this, [this] {
    if (staged_.exchange(false)) commit_wakeup_.Signal();
  });
}

absl::StatusOr<ReadResult> ThreadedChunkStore::Read(ChunkHandle handle, uint64_t offset,
                                                    uint32_t length) {
  auto result = core_->Read(handle, offset, length, /*committed_only=*/true);
  if (!result.ok()) commit_wakeup_.Signal();  // the commit thread reports any damage
  return result;
}

absl::StatusOr<ReadResult> ThreadedChunkStore::Fetch(ChunkHandle handle, uint64_t offset,
                                                     uint32_t length) {
  auto result = core_->Read(handle, offset, length, /*committed_only=*/false);
  if (!result.ok()) commit_wakeup_.Signal();
  return result;
}

Duration ThreadedChunkStore::PendingWriteTime() const {
  const Duration since = committing_since_;
  return since == Duration::max() ? Duration::zero() : clock_.Monotonic() - since;
}

std::vector<DiskState> ThreadedChunkStore::disks() const {
  const Usage usage = core_->usage();
  return {{.directory = core_->directory(),
           .id = core_->disk_id(),
           .total_bytes = usage.total_bytes,
           .available_bytes = usage.available_bytes,
           .total_inodes = usage.total_inodes,
           .available_inodes = usage.available_inodes,
           .chunks = usage.chunks,
           .compressed_bytes = usage.compressed_bytes,
           .plain_bytes = usage.plain_bytes,
           .failure = std::string(core_->failure().message()),
           .scrub = scrub(),
           .position = position()}};
}

void ThreadedChunkStore::ScrubNow() {
  if (!scrubber_) return;
  scrubber_->StartNow();
  scrub_wakeup_.Signal();
}

void ThreadedChunkStore::SetScrubRate(Duration period, uint64_t bytes_per_second) {
  if (!scrubber_) return;
  scrubber_->SetRate(period, bytes_per_second);
  scrub_wakeup_.Signal();
}

absl::StatusOr<uint64_t> ThreadedChunkStore::Verify(ChunkHandle handle) {
  constexpr uint64_t kPartBytes = 1 << 20;
  uint64_t at = 0;
  absl::Status status = core_->VerifySidecar(handle);
  while (status.ok()) {
    const absl::StatusOr<uint64_t> read = core_->Verify(handle, at, kPartBytes);
    if (read.ok() && *read == 0) {
      core_->OnWholeRead();
      return at;
    }
    if (read.ok()) at += *read;
    status = read.status();
  }
  if (HasReason(status, v1::INPUT_OUTPUT)) core_->OnUnreadable(handle, status).IgnoreError();
  commit_wakeup_.Signal();  // the commit thread reports any damage
  return status;
}

absl::StatusOr<std::unique_ptr<ChunkStore::Import>> ThreadedChunkStore::BeginImport(
    const ReplicaIdentity& identity, Epoch epoch) {
  return ReplicaImport::Begin(
      *core_, identity, epoch,
      [this](absl::AnyInvocable<absl::Status()> task) { return RunInBackground(std::move(task)); });
}

absl::StatusOr<std::unique_ptr<ChunkStore::Compression>> ThreadedChunkStore::BeginCompression(
    ChunkHandle handle) {
  return ReplicaCompression::Begin(*core_, handle, [this](absl::AnyInvocable<absl::Status()> task) {
    return RunInBackground(std::move(task));
  });
}

absl::Status ThreadedChunkStore::RunInBackground(absl::AnyInvocable<absl::Status()> task) {
  absl::Status result;
  bool done = false;
  {
    absl::MutexLock lock(&mutex_);
    if (started_) {
      if (background_stopping_) return MakeError(v1::SHUTTING_DOWN, "the chunk store is closing");
      tasks_.push_back({std::move(task), &result, &done});
      background_wakeup_.Signal();
      mutex_.Await(absl::Condition(&done));
      return result;
    }
  }
  return task();
}

void ThreadedChunkStore::CommitLoop() {
  pthread_setname_np(pthread_self(), "commit");
  int rounds_stuck = 0;
  for (;;) {
    bool committed = false;
    while (CommitOne()) committed = true;
    ReportDamagedReplicas();
    if (!core_->failure().ok()) ReportFailure();
    const bool waiting = core_->HasQueued();
    {
      absl::MutexLock lock(&mutex_);
      if (commit_stopping_ && !waiting) return;
      rounds_stuck = commit_stopping_ && !committed ? rounds_stuck + 1 : 0;
    }
    if (rounds_stuck > kMaxRoundsStuck) {
      auto refused = core_->RefuseQueued(
          MakeError(v1::NO_SPACE, "the chunk store is closing, and its journal is full"));
      if (!refused.empty()) listener_->OnDurable(refused);
      return;
    }
    // Changes that are still queued are waiting for a journal segment or for memory.
    if (waiting || core_->WantsSegment()) segment_wakeup_.Signal();
    if (waiting) background_wakeup_.Signal();
    const bool idle_next = waiting || core_->WantsMark();
    if (commit_wakeup_.Wait(idle_next ? kIdle : kLongIdle)) continue;
    committing_since_ = clock_.Monotonic();
    core_->MarkIdle().IgnoreError();  // a failure is reported in the next iteration
    committing_since_ = Duration::max();
  }
}

bool ThreadedChunkStore::CommitOne() {
  std::unique_ptr<PendingGroup> group = core_->PrepareGroup();
  if (!group) return false;
  committing_since_ = clock_.Monotonic();
  absl::Status status = CommitGroup(*group);
  committing_since_ = Duration::max();
  std::vector<StoreCompletion> completions = core_->CompleteGroup(std::move(group), status);
  if (!core_->failure().ok()) ReportFailure();
  if (!completions.empty()) listener_->OnDurable(completions);
  if (core_->WantsSegment()) segment_wakeup_.Signal();
  if (core_->unapplied_bytes() > left_unapplied_ + kWakeBackground || core_->CheckpointIsDue())
    background_wakeup_.Signal();
  return true;
}

absl::Status ThreadedChunkStore::CommitGroup(PendingGroup& group) {
  if (observer_ == nullptr) return core_->CommitGroup(group);
  StoreObserver::Group seen;
  for (const PendingGroup::Change& change : group.changes) {
    if (!change.journaled) continue;
    ++seen.changes;
    if (const AppendBatch* batch = BatchOf(change.record)) seen.bytes += batch->payload.size();
  }
  const Duration start = clock_.Monotonic();
  absl::Status status = core_->CommitGroup(group);
  seen.took = clock_.Monotonic() - start;
  if (status.ok() && seen.changes > 0) observer_->OnGroup(seen);
  return status;
}

void ThreadedChunkStore::BackgroundLoop() {
  pthread_setname_np(pthread_self(), "checkpoints");
  Duration all_applied = clock_.Monotonic(), erasure_began = all_applied;
  for (bool stop = false; !stop;) {
    const bool signaled = background_wakeup_.Wait(kBackgroundTick);
    {
      absl::MutexLock lock(&mutex_);
      stop = background_stopping_;
    }
    RunTasks();
    const uint64_t unapplied = core_->unapplied_bytes();
    const Duration now = clock_.Monotonic();
    const bool all = now - all_applied >= kApplyAllAfter;
    absl::Status status = core_->Apply(all ? 1 : kWorthApplying);
    if (all) all_applied = now;
    left_unapplied_ = std::min(core_->unapplied_bytes(), unapplied);
    // Refresh the free space and remove files even on a full disk, because deletions free space.
    if (core_->failure().ok()) status.Update(core_->RefreshSpace());
    if (core_->HasRemovals()) {
      status.Update(RemoveSome());
      if (core_->failure().ok()) status.Update(core_->RefreshSpace());
    }
    const bool checkpoint = status.ok() && (stop || core_->CheckpointIsDue());
    if (checkpoint) status = core_->Checkpoint();
    if (now - erasure_began >= kErasureInterval) {
      erasure_began = now;
      core_->BeginErasure();
    }
    if (status.ok() && !stop) {
      const absl::StatusOr<bool> continues = core_->ContinueErasure();
      if (continues.value_or(false)) background_wakeup_.Signal();
      status = continues.status();
    }
    if (HasReason(status, v1::NO_SPACE) || HasReason(status, v1::NOT_READY)) {
      LOG_EVERY_N(WARNING, 100) << "chunk files cannot be written: " << status.message();
    }
    // The commit thread wakes this thread when it is stuck. Waking it back without having freed
    // space would make the two threads spin.
    const bool freed_space = checkpoint || core_->unapplied_bytes() < unapplied;
    const bool retry = core_->HasQueued() && (freed_space || !signaled);
    // Only the commit thread notifies the listener.
    if (retry || core_->HasDamageFound() || !core_->failure().ok()) commit_wakeup_.Signal();
  }
  RunTasks();
}

absl::Status ThreadedChunkStore::RemoveSome() {
  const Duration until = clock_.Monotonic() + kRemovalSlice;
  absl::Status status = core_->RemoveDeleted([&] { return clock_.Monotonic() < until; });
  if (status.ok() && core_->HasRemovals()) background_wakeup_.Signal();
  return status;
}

void ThreadedChunkStore::RunTasks() {
  std::deque<Task> tasks;
  {
    absl::MutexLock lock(&mutex_);
    tasks.swap(tasks_);
  }
  for (Task& task : tasks) {
    absl::Status result = task.work();
    absl::MutexLock lock(&mutex_);
    *task.result = std::move(result);
    *task.done = true;
  }
}

void ThreadedChunkStore::SegmentLoop() {
  pthread_setname_np(pthread_self(), "segments");
  for (;;) {
    segment_wakeup_.Wait(kSegmentRetry);
    {
      absl::MutexLock lock(&mutex_);
      if (background_stopping_) return;
    }
    if (!core_->failure().ok() || !core_->WantsSegment()) continue;
    absl::Status status = core_->MakeSegment();
    if (HasReason(status, v1::NO_SPACE) || HasReason(status, v1::NOT_READY)) {
      LOG_EVERY_N(WARNING, 100) << "no new journal segment yet: " << status.message();
    }
    if (status.ok() || !core_->failure().ok()) commit_wakeup_.Signal();
  }
}

void ThreadedChunkStore::ScrubLoop() {
  pthread_setname_np(pthread_self(), "scrub");
  for (;;) {
    {
      absl::MutexLock lock(&mutex_);
      if (commit_stopping_) return;
    }
    const Duration delay = scrubber_->Step();
    if (delay > Duration::zero()) scrub_wakeup_.Wait(delay);
  }
}

void ThreadedChunkStore::ReportDamagedReplicas() {
  for (const StoreCore::DamageFound& found : core_->TakeDamageFound())
    listener_->OnReplicaDamaged(found.handle, found.why);
}

void ThreadedChunkStore::ReportFailure() {
  if (std::exchange(failure_reported_, true)) return;
  listener_->OnStoreFailed(core_->failure());
}

}  // namespace appendfs
