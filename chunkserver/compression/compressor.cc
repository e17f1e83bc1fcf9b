#include "chunkserver/compression/compressor.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

namespace appendfs {
namespace {

constexpr size_t kMaxCandidates = 16, kScanPageSize = 256;
// The pause between candidate scans. The short one applies for a while after a scan has found new
// work, because more chunks are then likely to be sealed soon.
constexpr Duration kRescanInterval = std::chrono::seconds(20);
constexpr Duration kShortRescanInterval = std::chrono::seconds(2);
constexpr Duration kRetryDelay = std::chrono::minutes(1);
constexpr uint64_t kMinIdleNanos = 3600ull * 1'000'000'000;
// Data of this age still counts as ingest. That includes chunks that were sealed for being idle.
constexpr uint64_t kRecentNanos = 2 * kMinIdleNanos;
constexpr uint64_t kMinReplicaBytes = 32 << 10;  // smaller replicas would save too little
constexpr ChunkHandle kLastHandle{std::numeric_limits<uint64_t>::max()};

}  // namespace

bool CompressionBacklog::Put(const Task& task) {
  if (IsRunning(task.handle)) return false;
  const bool was_waiting = Remove(task.handle);
  (task.recent ? recent_ : old_).emplace(task.handle, task);
  SumFor(task) += task.bytes;
  return !was_waiting;
}

bool CompressionBacklog::Erase(Tasks& tasks, ChunkHandle handle) {
  const auto found = tasks.find(handle);
  if (found == tasks.end()) return false;
  SumFor(found->second) -= found->second.bytes;
  tasks.erase(found);
  return true;
}

bool CompressionBacklog::Remove(ChunkHandle handle) {
  return Erase(recent_, handle) || Erase(old_, handle);
}

void CompressionBacklog::RemoveIf(ChunkHandle after, ChunkHandle last,
                                  absl::FunctionRef<bool(ChunkHandle)> obsolete) {
  for (Tasks* tasks : {&recent_, &old_}) {
    for (auto at = tasks->upper_bound(after); at != tasks->end() && at->first <= last;) {
      const ChunkHandle handle = (at++)->first;
      if (obsolete(handle)) Erase(*tasks, handle);
    }
  }
}

std::optional<CompressionBacklog::Task> CompressionBacklog::Start() {
  Tasks& tasks = recent_.empty() ? old_ : recent_;
  if (tasks.empty()) return std::nullopt;
  return running_.insert(tasks.extract(tasks.begin())).position->second;
}

void CompressionBacklog::Finish(ChunkHandle handle) { Erase(running_, handle); }

Compressor::Compressor(ChunkStore& store, const Clock& clock, unsigned processors)
    : store_(store), clock_(clock), throttle_(processors) {}

Compressor::~Compressor() {
  std::vector<std::unique_ptr<Worker>> workers;
  {
    absl::MutexLock lock(&mutex_);
    stopping_ = true;
    workers.swap(workers_);
  }
  for (const auto& worker : workers) worker->compressor->Stop();
  for (const auto& worker : workers) worker->thread.join();
}

uint64_t Compressor::backlog_bytes() const {
  absl::MutexLock lock(&mutex_);
  return backlog_.bytes();
}

bool Compressor::IsCandidate(const ReplicaState& state) const {
  const ChunkHandle handle = state.identity.handle;
  if (state.damaged || state.stored_bytes > 0 || state.durable_length < kMinReplicaBytes)
    return false;
  if (!state.sealed && clock_.WallNanos() < state.mtime_ns + kMinIdleNanos) return false;
  return !useless_.contains(handle) && !backlog_.IsRunning(handle);
}

std::vector<ChunkHandle> Compressor::Candidates() {
  ChunkHandle after;
  {
    absl::MutexLock lock(&mutex_);
    if (clock_.Monotonic() < next_scan_) return {};
    after = after_;
  }
  std::vector<ChunkHandle> found = ScanPage(after);
  AddNewlySealed(found);
  return found;
}

void Compressor::AddNewlySealed(std::vector<ChunkHandle>& found) {
  for (size_t i = 0, candidates = 0; i < kScanPageSize && candidates < kMaxCandidates; ++i) {
    const std::optional<ChunkHandle> handle = store_.TakeNewlySealed();
    if (!handle) return;
    const absl::StatusOr<ReplicaState> state = store_.State(*handle);
    absl::MutexLock lock(&mutex_);
    if (!state.ok() || !IsCandidate(*state)) continue;
    ++candidates;
    if (std::ranges::count(found, *handle) == 0) found.push_back(*handle);
  }
}

std::vector<ChunkHandle> Compressor::ScanPage(ChunkHandle after) {
  const std::vector<ReplicaState> page = store_.List(after, kScanPageSize);
  std::vector<ChunkHandle> found;
  absl::MutexLock lock(&mutex_);
  for (const ReplicaState& state : page) {
    after_ = state.identity.handle;
    if (IsCandidate(state)) found.push_back(after_);
    if (useless_.contains(after_)) useless_seen_.insert(after_);
    if (found.size() == kMaxCandidates) break;
  }
  const bool has_more = found.size() == kMaxCandidates || page.size() == kScanPageSize;
  // Drop the replicas that were deleted or damaged while they waited.
  backlog_.RemoveIf(after, has_more ? after_ : kLastHandle,
                    [&](ChunkHandle handle) { return std::ranges::count(found, handle) == 0; });
  if (has_more) return found;
  after_ = ChunkHandle();
  useless_ = std::exchange(useless_seen_, {});
  // Advise() cancels this pause if the master selects a new replica.
  const Duration now = clock_.Monotonic();
  next_scan_ = now + (now < scan_often_until_ ? kShortRescanInterval : kRescanInterval);
  return found;
}

void Compressor::Advise(std::span<const ChunkHandle> handles, std::span<const uint32_t> levels) {
  std::vector<Task> tasks;
  for (size_t i = 0; i < std::min(handles.size(), levels.size()); ++i) {
    Task& task = tasks.emplace_back(Task{handles[i]});
    if (levels[i] == 0) continue;
    const absl::StatusOr<ReplicaState> state = store_.State(handles[i]);
    if (!state.ok() || state->stored_bytes > 0) continue;
    task.level = static_cast<int>(levels[i]);
    task.bytes = state->durable_length;
    task.recent = clock_.WallNanos() < state->mtime_ns + kRecentNanos;
  }
  const ChunkStore::Usage usage = store_.usage();
  absl::MutexLock lock(&mutex_);
  if (levels.empty()) {
    next_scan_ = clock_.Monotonic() + kRescanInterval;
    backlog_.RemoveIf(ChunkHandle(), kLastHandle, [](ChunkHandle) { return true; });
  }
  for (const Task& task : tasks) {
    if (task.level == 0 || useless_.contains(task.handle)) {
      backlog_.Remove(task.handle);
    } else if (backlog_.Put(task)) {
      next_scan_ = Duration::zero();
      scan_often_until_ = clock_.Monotonic() + kRescanInterval;
    }
  }
  UpdateThrottle(usage);
}

// Passes the current load to the throttle, and starts the threads that it allows.
void Compressor::UpdateThrottle(const ChunkStore::Usage& usage) {
  if (stopping_) return;
  uint64_t own_uses = 0;
  for (const auto& worker : workers_) own_uses += worker->compressor->own_uses();
  throttle_.Update({.recent_backlog_bytes = backlog_.recent_bytes(),
                    .other_operations = usage.uses - std::min(usage.uses, own_uses),
                    .available_bytes = usage.available_bytes,
                    .total_bytes = usage.total_bytes},
                   clock_.Monotonic());
  const size_t tasks = backlog_.waiting() + backlog_.running();
  while (workers_.size() < std::min<size_t>(throttle_.threads(), tasks)) {
    Worker& worker = *workers_.emplace_back(std::make_unique<Worker>());
    worker.compressor =
        std::make_unique<ReplicaCompressor>(store_, clock_, [this, &worker](Duration took) {
          worker.busy += took;
          Pause(took);
        });
    worker.thread = std::thread([this, &worker] { Run(worker); });
  }
}

void Compressor::Run(Worker& worker) {
  pthread_setname_np(pthread_self(), "compressor");
  for (;;) {
    std::optional<Task> task;
    {
      absl::MutexLock lock(&mutex_);
      const auto has_work_or_stop = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
        return stopping_ || (backlog_.waiting() > 0 && backlog_.running() < throttle_.threads());
      };
      mutex_.Await(absl::Condition(&has_work_or_stop));
      if (!stopping_) task = backlog_.Start();
    }
    if (!task) return;
    Compress(worker, *task);
    const ChunkStore::Usage usage = store_.usage();
    absl::MutexLock lock(&mutex_);
    backlog_.Finish(task->handle);
    UpdateThrottle(usage);
  }
}

void Compressor::Compress(Worker& worker, const Task& task) {
  worker.busy = Duration::zero();
  const absl::StatusOr<ReplicaCompressor::Outcome> outcome =
      worker.compressor->Compress(task.handle, task.level);
  if (outcome.ok() && *outcome == ReplicaCompressor::Outcome::kCompressed) {
    absl::MutexLock lock(&mutex_);
    return throttle_.OnCompressed(task.bytes, worker.busy);
  }
  if (outcome.ok() || HasReason(outcome.status(), v1::CHECKSUM_MISMATCH)) {
    if (!outcome.ok()) LOG(ERROR) << outcome.status().message();
    absl::MutexLock lock(&mutex_);
    useless_.insert(task.handle);
    useless_seen_.insert(task.handle);
    return;
  }
  // Expected errors: the replica was deleted, replaced or damaged in the meantime, or the server is
  // shutting down.
  for (const Reason expected :
       {v1::UNKNOWN_CHUNK, v1::REPLICA_DAMAGED, v1::NOT_READY, v1::INVALID, v1::SHUTTING_DOWN})
    if (HasReason(outcome.status(), expected)) return;
  LOG(WARNING) << "chunk=" << task.handle << " stays uncompressed: " << outcome.status().message();
  absl::MutexLock lock(&mutex_);
  const auto stops = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stopping_; };
  mutex_.AwaitWithTimeout(absl::Condition(&stops), absl::FromChrono(kRetryDelay));
}

void Compressor::Pause(Duration took) {
  const ChunkStore::Usage usage = store_.usage();
  absl::MutexLock lock(&mutex_);
  UpdateThrottle(usage);
  const auto stops = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stopping_; };
  mutex_.AwaitWithTimeout(absl::Condition(&stops), absl::FromChrono(throttle_.DelayAfter(took)));
}

}  // namespace appendfs
