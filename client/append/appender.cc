#include "client/append/appender.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "client/append_errors.h"
#include "client/tail_of_chunk.h"
#include "common/clock.h"
#include "common/interruption.h"
#include "common/status.h"
#include "common/str_cat.h"
#include "common/util/first_result.h"

namespace appendfs {
namespace {

// Timeout of one OpenTail request, which the core retries. A chunk recovery takes less than this,
// and a lost request costs the full timeout.
constexpr Duration kOpenTailTimeout = std::chrono::seconds(4);
constexpr Duration kTailCheckTimeout = std::chrono::seconds(2);
constexpr Duration kTailProbeTimeout = std::chrono::seconds(1);
// With a spool, wait only this long for the cluster to free queue memory, and then spill.
constexpr Duration kWaitForCluster = std::chrono::milliseconds(50);
constexpr uint64_t kBytesPerYield = 1 << 20;
// How often a writer checks whether the spool has space again: at first, and at the least.
constexpr Duration kFirstSpoolPoll = std::chrono::milliseconds(2);
constexpr Duration kSpoolPollInterval = std::chrono::milliseconds(100);
// A removed file still gets a backlog of up to this size, so that a short delay leaves no gap in a
// file that is restored from the trash. A larger one would only fill the cluster.
constexpr uint64_t kMaxBacklogOfRemovedFile = 8 << 20;
// The DeliveryVerifier takes a round trip for each log in turn, so only this many may prefer the
// spool.
constexpr size_t kMaxLogsPassingSpool = 16;

FlushCallback WithOutcome(absl::AnyInvocable<void(absl::Status) &&> done,
                          Duration deadline = Duration::max()) {
  auto outcome = std::make_shared<absl::Status>();
  auto report = [outcome, done = std::move(done)]() mutable { std::move(done)(*outcome); };
  return {std::move(report), outcome, deadline};
}

bool IsRefusal(const absl::Status& status) {
  return IsOutOfSpace(status) || IsPermanent(ReasonOf(status));
}

// Logs the records that are lost without a refusal while no call waits for them. Their file may be
// closed already, and the log is then the only report.
void LogLostRecords(InodeId inode, const std::vector<AppendCompletion>& answers) {
  for (const Reason reason : {v1::IN_DOUBT, v1::SHUTTING_DOWN}) {
    uint64_t records = 0;
    absl::Status cause;
    for (const AppendCompletion& answer : answers) {
      if (answer.bytes == 0 || !HasReason(answer.outcome.status(), reason)) continue;
      records += std::ranges::count(answer.records, Duration::max(),
                                    &AppendCompletion::Record::call_deadline);
      cause.Update(answer.outcome.status());
    }
    LOG_IF(ERROR, records > 0) << "accepted records "
                               << (reason == v1::IN_DOUBT ? "may be missing" : "were not stored")
                               << ": inode=" << inode << " records=" << records << ": "
                               << cause.message();
  }
}

absl::Status SpoolShareError() {
  return MakeError(v1::NO_SPACE,
                   "the file has used up its share of the spool (see `appendfs mount-stats`)");
}

Stamper::Origin FindClockOrigin(const Appender::Shared& shared) {
  const auto measure = [&shared] {
    const auto now = static_cast<uint64_t>(shared.clock.Monotonic().count());
    return Stamper::Origin{
        .own_ns = shared.clock.WallNanos() - now,
        .agreed_ns = shared.master.ClusterNanos().transform([now](auto ns) { return ns - now; })};
  };
  // A thread that is preempted between the clocks gets a result that is too high.
  Stamper::Origin origin = std::ranges::min(measure(), measure(), {}, &Stamper::Origin::agreed_ns);
  origin.is_in_doubt = shared.master.IsTimeInDoubt();
  return origin;
}

}  // namespace

// One writer's wait for space for one record in the client's queues. All waits share one deadline,
// the client's timeout, and return false on timeout or interruption. Used on the writer's thread.
class QueueSpaceWaiter {
 public:
  QueueSpaceWaiter(const Appender::Shared& shared, const QueueBudget::Held& held, uint64_t bytes)
      : shared_(shared),
        held_(held),
        bytes_(bytes),
        deadline_(shared.clock.Monotonic() + shared.options.timeout) {}

  // Returns the error for a wait that returned false.
  static absl::Status Failure();

  Duration deadline() const { return deadline_; }
  bool AwaitQueue() const;
  // Waits for space in the queue and reserves it. Always succeeds for an acknowledged record.
  bool TakeFromQueue(bool is_acknowledged) const;

 private:
  // Calls `wait`, which waits for space for at most the given time.
  bool Await(absl::FunctionRef<bool(Duration)> wait) const;

  const Appender::Shared& shared_;
  const QueueBudget::Held& held_;
  const uint64_t bytes_;
  const Duration deadline_;
};

absl::Status QueueSpaceWaiter::Failure() {
  absl::Status interrupted = InterruptionStatus();
  if (!interrupted.ok()) return interrupted;
  return MakeError(v1::TIMED_OUT, "the append queue stayed full");
}

bool QueueSpaceWaiter::AwaitQueue() const {
  return Await([this](Duration time) { return shared_.budget.AwaitSpace(bytes_, time, held_); });
}

bool QueueSpaceWaiter::TakeFromQueue(bool is_acknowledged) const {
  if (Await([this](Duration time) { return shared_.budget.Acquire(bytes_, time, held_); }))
    return true;
  if (!is_acknowledged) return false;
  shared_.budget.Take(bytes_);  // AwaitQueue found space, but others have taken it since
  return true;
}

bool QueueSpaceWaiter::Await(absl::FunctionRef<bool(Duration)> wait) const {
  if (shared_.spool != nullptr) {
    if (wait(kWaitForCluster)) return true;
    if (!InterruptionStatus().ok()) return false;
    // Spilling into a full spool would block files that the cluster is still serving.
    if (shared_.spill_all && !shared_.spool->is_full()) shared_.spill_all();
  }
  return wait(deadline_ - shared_.clock.Monotonic());
}

Appender::Appender(InodeId log, Shared& shared, const v1::FilePlan* plan)
    : inode_(log),
      shared_(shared),
      is_rotated_(plan != nullptr && plan->attributes().rotated()),
      core_(shared.options, shared.sender(),
            IsProvisional(log) ? provisional_sequences_ : shared.sequences, shared.spool_session),
      waiters_(shared.spool == nullptr ? nullptr
                                       : std::make_unique<SpoolWaiters>(shared.options.timeout)) {
  absl::MutexLock lock(&mutex_);
  core_.UseClock([&shared] { return FindClockOrigin(shared); });
  if (is_rotated_) {
    refusal_ = WithDetail(
        v1::Error::ROTATED,
        MakeError(v1::NOT_PERMITTED, "the file has been rotated: append to its successor"));
    return;
  }
  if (shared.journal != nullptr) core_.UseJournal(*shared.journal, log);
  if (shared.journal != nullptr && IsProvisional(log))
    provisional_sequences_.SkipTo(shared.journal->LastBatch(log).Next());
  if (plan == nullptr) return;
  if (plan->sealed())  // log no warning, because the caller may only want to read
    refusal_ = MakeError(v1::NOT_PERMITTED, "the file is sealed (appendfs seal)");
  if (plan->chunks().empty()) return;
  v1::Chunk last = *plan->chunks().rbegin();
  last.set_log_offset(plan->attributes().log_offset());
  const bool at_rest = last.state() == v1::SEALED || last.state() == v1::PARKED;
  core_.BeginAt(at_rest ? std::optional(last.log_offset() + last.base_offset() + last.length())
                        : std::nullopt);
  if (!plan->appendable() || core_.client() == SpoolSession::kNoSessionYet) return;
  if (plan->sender_id() != 0 && ClientId(plan->sender_id()) != core_.client()) return;
  if (const absl::StatusOr<AppendTail> tail = ToTail(last); tail.ok())
    core_.OnTail(core_.client(), *tail, shared_.clock.Monotonic());
}

void Appender::AddFile(uint64_t log_offset, const std::shared_ptr<KnownSize>& known) {
  absl::MutexLock lock(&mutex_);
  std::erase_if(known_, [](const auto& file) { return file.second.expired(); });
  known_[log_offset] = known;
}

std::shared_ptr<KnownSize> Appender::KnownSizeOfTail() const {
  const auto found = known_.find(core_.tail() ? core_.tail()->log_offset : last_tail_.log_offset);
  return found == known_.end() ? nullptr : found->second.lock();
}

// The size of an earlier file is final, and its readers get it from the master.
void Appender::OnAppended(FileOffset offset, uint64_t bytes) {
  last_append_ = shared_.clock.Monotonic();
  shared_.health.OnAppended();
  if (!last_tail_.handle || offset.bytes() < last_tail_.log_offset) return;
  if (const std::shared_ptr<KnownSize> known = KnownSizeOfTail())
    known->Raise(offset.bytes() - last_tail_.log_offset + bytes);
}

bool Appender::OnRemoved(Duration time) {
  absl::MutexLock lock(&mutex_);
  // Successive reports of one removal differ slightly. A later removal follows a restore.
  if (last_append_ < time || time < reported_removal_) return false;
  reported_removal_ = shared_.clock.Monotonic();
  return true;
}

Sequence Appender::BeginRemoval() {
  absl::MutexLock lock(&mutex_);
  ++own_removal_.in_flight;
  return appended_;
}

void Appender::EndRemoval(std::optional<Sequence> through) {
  absl::MutexLock lock(&mutex_);
  --own_removal_.in_flight;
  own_removal_.through = std::max(own_removal_.through, through.value_or(Sequence()));
  is_unlinked_ |= through.has_value();
}

OwnRemoval Appender::own_removal() const {
  absl::MutexLock lock(&mutex_);
  return own_removal_;
}

void Appender::Append(std::string_view record, std::optional<FileOffset> expected, Appended done,
                      const WriteContext& context) {
  bool refused = is_rotated_ || record.empty() || record.size() > shared_.options.batch_bytes;
  const absl::Status space =
      refused ? absl::OkStatus() : ReserveSpace(record.size(), context.is_acknowledged);
  Interruption* const interruption = context.interruption;
  uint64_t id = 0;
  {
    absl::MutexLock lock(&mutex_);
    Duration now = shared_.clock.Monotonic();
    UseTail();  // the constructor may have taken a tail from the chunk list
    // While nothing is pending, a size that readers have found includes no pending byte either.
    const bool is_idle = core_.queued_bytes() == 0 && spooled_bytes_ == 0;
    has_unlocked_ = context.is_unlocked || (has_unlocked_ && !is_idle);
    if (shared_.guards != nullptr) shared_.guards->SetWaived(inode_, has_unlocked_);
    if (is_idle && !known_.empty())
      if (const std::shared_ptr<KnownSize> known = known_.rbegin()->second.lock())
        stored_ = std::max(stored_, {known_.rbegin()->first, known->get()});
    if (is_rotated_ || !space.ok()) {
      core_.Refuse(is_rotated_ ? refusal_ : space, std::move(done), now);
      Step();
    } else if (core_.Queue(record, expected, std::move(done), now, context)) {
      Step();
    }
    id = core_.last_record();
    if (!due_.empty()) DeliverLater();
  }
  FlushStream();
  if (interruption != nullptr)
    interruption->Add([weak = weak_from_this(), id, interruption] {
      if (auto self = weak.lock()) self->Interrupt(id, interruption->status());
    });
}

absl::Status Appender::AwaitRoom(uint64_t bytes) {
  SetUnusedAdmission(0);
  APPENDFS_RETURN_IF_ERROR(AwaitRoom(bytes, QueueSpaceWaiter(shared_, held_bytes_, bytes)));
  SetUnusedAdmission(bytes);
  has_admitted_ = true;
  return absl::OkStatus();
}

absl::Status Appender::AwaitRoom(uint64_t bytes, const QueueSpaceWaiter& wait) {
  YieldToBacklog(bytes);
  APPENDFS_RETURN_IF_ERROR(AwaitSpool(bytes, wait.deadline()));
  if (wait.AwaitQueue()) return absl::OkStatus();
  *admitted_bytes_ -= bytes;
  return QueueSpaceWaiter::Failure();
}

// Records go through the spool for as long as it has any. A writer that is faster than the cluster
// would keep it so after one short pause, and write the rest of its stream twice.
void Appender::YieldToBacklog(uint64_t bytes) {
  absl::MutexLock lock(&mutex_);
  auto has_backlog_ended = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return !core_.spill_policy().spooling();
  };
  bytes_since_yield_ = has_backlog_ended() ? 0 : bytes_since_yield_ + bytes;
  if (bytes_since_yield_ < kBytesPerYield) return;
  bytes_since_yield_ = 0;
  if (IsPunctual() && core_.IsProgressing(shared_.clock.Monotonic() - 2 * kWaitForCluster))
    AwaitUnlessInterrupted(mutex_, absl::Condition(&has_backlog_ended), kWaitForCluster,
                           shared_from_this());
}

SpoolBudget::Admission Appender::Admit(SpoolBudget::Write write) {
  using Admission = SpoolBudget::Admission;
  {
    absl::MutexLock lock(&mutex_);
    write.is_at_quota = is_near_quota_ || HasReason(core_.tail_failure(), v1::QUOTA_EXCEEDED);
  }
  const Admission admission = shared_.spool->Admit(inode_, write);
  if (admission != Admission::kReject || shared_.verifier == nullptr || IsProvisional(inode_))
    return admission;
  const std::optional<bool> has_name = shared_.verifier->HasName(inode_);
  if (!has_name) return Admission::kWait;
  write.has_name = *has_name;
  return shared_.spool->Admit(inode_, write);
}

// A log that is over its share continues while the cluster takes its records, and waits while the
// cluster is slow or unreachable. A refusal lasts until an operator acts, so it ends the wait.
absl::Status Appender::AwaitSpool(uint64_t bytes, Duration deadline) {
  using Admission = SpoolBudget::Admission;
  if (shared_.spool == nullptr) {
    *admitted_bytes_ += bytes;
    return absl::OkStatus();
  }
  auto is_direct = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return !core_.spill_policy().spooling() && core_.tail() && !shared_.health.is_stalled();
  };
  for (Duration pause = kFirstSpoolPoll;; pause = std::min(2 * pause, kSpoolPollInterval)) {
    const uint64_t held = held_bytes_;
    uint64_t others = *admitted_bytes_;
    const auto claim = [&] {
      return admitted_bytes_->compare_exchange_strong(others, others + bytes);
    };
    const Admission admission = Admit({bytes, held, others + shared_.budget.used()});
    if (admission == Admission::kAccept) {
      if (claim()) return absl::OkStatus();
      continue;
    }
    if (admission == Admission::kReject) return SpoolShareError();
    if (shared_.spool->empty()) shared_.health.SetStalled(false);  // no response is outstanding
    absl::MutexLock lock(&mutex_);
    const bool was_direct = is_direct();
    if (admission == Admission::kOnlyDirect && was_direct) {
      if (claim()) return absl::OkStatus();
      continue;
    }
    APPENDFS_RETURN_IF_ERROR(refusal_);
    const Duration now = shared_.clock.Monotonic();
    if (!core_.spill_policy().spooling())
      if (const auto request = core_.ProbeTail(now)) RequestTail(*request);
    if (absl::Status cause = core_.tail_failure(); IsRefusal(cause)) return cause;
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    if (now >= deadline) return SpoolShareError();
    auto has_changed = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
      return held_bytes_ < held || is_direct() != was_direct;
    };
    AwaitUnlessInterrupted(mutex_, absl::Condition(&has_changed), pause, shared_from_this());
  }
}

absl::Status Appender::ReserveSpace(uint64_t bytes, bool is_acknowledged) {
  const QueueSpaceWaiter wait(shared_, held_bytes_, bytes);
  // The writer of a provisional inode has called AwaitRoom. Waiting here would hold up the move
  // that frees the space.
  const bool has_waited = is_acknowledged || IsProvisional(inode_);
  if (!has_waited) {
    SetUnusedAdmission(0);
    APPENDFS_RETURN_IF_ERROR(AwaitRoom(bytes, wait));
  }
  const bool is_queued = wait.TakeFromQueue(is_acknowledged);
  if (!has_waited) *admitted_bytes_ -= bytes;
  SetUnusedAdmission(0);
  if (!is_queued) return QueueSpaceWaiter::Failure();
  held_bytes_ += bytes;
  return absl::OkStatus();
}

void Appender::Interrupt(uint64_t record, const absl::Status& why) {
  {
    absl::MutexLock lock(&mutex_);
    std::optional<AppenderCore::Completion> answer = core_.Interrupt(record, why);
    if (!answer && waiters_) answer = waiters_->Interrupt(record, why);
    if (!answer) return;
    due_.push_back(*std::move(answer));
    Step();
  }
  Finish();
}

void Appender::Flush(FlushCallback done) { FlushTo(false, std::move(done)); }

void Appender::FlushTo(bool spool, FlushCallback done) {
  {
    absl::MutexLock lock(&mutex_);
    if (!core_.idle() || !due_.empty() || delivering_ || core_.ends_spooled()) {
      FlushQueue(spool, std::exchange(done, nullptr));
      Step();
      unflushed_ = stream_;  // batches queued by FlushSoon are now urgent
      awaited_ = true;
      if (!due_.empty()) DeliverLater();
    }
  }
  if (done) return std::move(done)();
  FlushStream();
}

void Appender::FlushQueue(bool to_spool, FlushCallback done) {
  if (core_.ends_spooled()) return FlushSpooled(to_spool, std::move(done));
  if (!to_spool) return core_.Flush(std::move(done));
  const Duration now = shared_.clock.Monotonic();
  // A lock may protect other files than its own, and its next holder expects their records. Those
  // of a removed or sealed file would go to refused/.
  const bool is_disk_faster =
      shared_.spool != nullptr && shared_.health.latencies().IsDiskFaster(now) &&
      (shared_.guards == nullptr || shared_.guards->empty()) && !is_unlinked_ && is_known_live_ &&
      shared_.spool->HasSpareCapacity(kMaxLogsPassingSpool);
  core_.FlushToSpool(std::move(done), now, is_disk_faster);
}

void Appender::FlushSpooled(bool to_spool, FlushCallback done) {
  const Duration now = shared_.clock.Monotonic();
  const Sequence newest = core_.spill_policy().spooled();
  if (!to_spool) return waiters_->Flush(newest, std::move(done), now);
  waiters_->FlushToSpool(newest, std::move(done), now, due_);
  shared_.spool->Expedite();
}

Duration Appender::ChooseClusterWait() {
  if (shared_.spool == nullptr) return Duration::zero();
  const ClusterHealth::State cluster = Health();
  const bool checks_name = shared_.is_known_live && cluster != ClusterHealth::State::kPrompt;
  const bool is_live = checks_name && shared_.is_known_live(inode_);
  absl::MutexLock lock(&mutex_);
  SyncedLog log{core_.has_queued() && IsPunctual(), is_unlinked_};
  if (checks_name && log.has_fresh_records) {
    is_known_live_ = is_live;
    was_known_live_ |= is_live || last_append_ != Duration::min();  // a new file must not wait
    log.has_changed = was_known_live_ && !is_live;
  }
  return ChooseSyncWait(cluster, log, shared_.options.spool_after);
}

void Appender::Sync(bool to_spool, absl::AnyInvocable<void(absl::Status) &&> done) {
  const Duration wait = to_spool ? ChooseClusterWait() : Duration::zero();
  const Duration deadline = shared_.clock.Monotonic() + shared_.options.timeout;
  if (wait == Duration::zero()) return FlushTo(to_spool, WithOutcome(std::move(done), deadline));
  SyncWithin(wait, [weak = weak_from_this(),
                    done = std::move(done)](std::optional<absl::Status> stored) mutable {
    if (stored && !HasReason(*stored, v1::SPOOLED)) return std::move(done)(*stored);
    const auto self = weak.lock();
    if (self == nullptr)
      return std::move(done)(MakeError(v1::SHUTTING_DOWN, "the client was closed"));
    self->FlushTo(/*spool=*/true, WithOutcome(std::move(done)));
  });
}

ClusterHealth::State Appender::Health() const {
  return shared_.health.Get(shared_.clock.Monotonic(),
                            shared_.spool != nullptr && !shared_.spool->empty());
}

void Appender::CountDeliveryTimeout(int before) {
  absl::MutexLock lock(&mutex_);
  if (IsRefusal(core_.tail_failure())) return;  // a quota says nothing about other logs
  shared_.health.OnTimeout(before);
}

void Appender::SyncWithin(Duration limit,
                          absl::AnyInvocable<void(std::optional<absl::Status>) &&> done) {
  bool is_punctual = false;
  {
    absl::MutexLock lock(&mutex_);
    is_punctual = IsPunctual();
  }
  if (!is_punctual || Health() == ClusterHealth::State::kSilent)
    return std::move(done)(std::nullopt);
  const auto first = std::make_shared<FirstResult<std::optional<absl::Status>>>(std::move(done));
  Flush(WithOutcome([first](const absl::Status& stored) { first->Set(stored); }));
  shared_.executor.PostAfter(
      limit, [first, weak = weak_from_this(), is_full_wait = limit >= shared_.options.spool_after,
              before = shared_.health.timeouts()] {
        if (is_full_wait && !first->is_set())
          if (const auto self = weak.lock()) self->CountDeliveryTimeout(before);
        first->Set(std::nullopt);
      });
}

void Appender::AfterDelivery(absl::AnyInvocable<void() &&> done) {
  if (shared_.spool == nullptr) return Flush(std::move(done));
  Sync(/*to_spool=*/false, [weak = weak_from_this(), &executor = shared_.executor,
                            done = std::move(done)](const absl::Status& stored) mutable {
    if (!HasReason(stored, v1::SPOOLED)) return std::move(done)();
    executor.Post([weak, done = std::move(done)]() mutable {
      const auto self = weak.lock();
      self ? self->AfterDelivery(std::move(done)) : std::move(done)();
    });
  });
}

bool Appender::IsPunctual() {
  if (IsProvisional(inode_)) return false;
  return spooled_bytes_ == 0 || (core_.spill_policy().IsPunctual(shared_.clock.Monotonic()) &&
                                 !IsRefusal(core_.tail_failure()));
}

PendingBytes Appender::FindPendingBytes() {
  absl::MutexLock lock(&mutex_);
  PendingBytes pending = core_.FindPendingBytes(spooled_bytes_);
  pending.follows = stored_;
  pending.is_timely = IsPunctual() && !is_near_quota_;
  pending.is_blocked = spooled_bytes_ > 0 && IsOutOfSpace(core_.retry_cause());
  return pending;
}

void Appender::OnStored(const absl::StatusOr<FileOffset>& offset, uint64_t bytes) {
  const uint64_t file_begin = last_tail_.log_offset;
  if (!offset.ok() || bytes == 0 || offset->bytes() < file_begin) return;
  stored_ = std::max(stored_, {file_begin, offset->bytes() - file_begin + bytes});
  shared_.stored_ends.Set(inode_, stored_);
}

absl::StatusOr<bool> Appender::AwaitDelivery() {
  {
    absl::MutexLock lock(&mutex_);
    if (!IsPunctual()) return false;
    if (core_.queued_bytes() == 0 && spooled_bytes_ == 0) return true;
  }
  if (Health() == ClusterHealth::State::kSilent) return false;
  struct Wait {
    absl::Mutex mutex;
    bool is_over = false;
  };
  const auto wait = std::make_shared<Wait>();
  Flush([wait] {
    absl::MutexLock lock(&wait->mutex);
    wait->is_over = true;
  });
  absl::MutexLock lock(&wait->mutex);
  if (AwaitUnlessInterrupted(wait->mutex, absl::Condition(&wait->is_over),
                             shared_.options.spool_after, wait))
    return true;
  APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
  return false;
}

uint64_t Appender::KnownLogBytes() const {
  const std::shared_ptr<KnownSize> known = KnownSizeOfTail();
  const uint64_t log_offset = core_.tail() ? core_.tail()->log_offset : last_tail_.log_offset;
  return known == nullptr ? 0 : log_offset + known->get();
}

uint64_t Appender::RoomInChunk() const {
  absl::MutexLock lock(&mutex_);
  return core_.RoomInChunk(KnownLogBytes(), shared_.last_recovery.load());
}

uint64_t Appender::SecuredRoom() const {
  absl::MutexLock lock(&mutex_);
  const Duration now = shared_.clock.Monotonic();
  if (is_near_quota_ || shared_.limits.AppliesTo(bool(last_tail_.handle), now)) return 0;
  const uint64_t log_bytes = KnownLogBytes();
  return std::max(core_.RoomInChunk(log_bytes, shared_.last_recovery.load()),
                  core_.RoomWithReservation(log_bytes, now));
}

void Appender::OnOpened(const v1::FilePlan& plan) {
  if (plan.nearly_full()) shared_.limits.OnNearlyFull(shared_.clock.Monotonic());
  absl::MutexLock lock(&mutex_);
  is_near_quota_ = plan.near_quota();
}

bool Appender::in_doubt() const {
  absl::MutexLock lock(&mutex_);
  return core_.in_doubt();
}

bool Appender::was_used() const {
  absl::MutexLock lock(&mutex_);
  return has_admitted_ || core_.last_record() > 0;
}

absl::Status Appender::CheckAppendable() const {
  if (shared_.session.is_read_only())
    return MakeError(v1::READ_ONLY, StrCat("inode=", inode_, ": this host has read-only access"));
  absl::MutexLock lock(&mutex_);
  return refusal_;
}

// Remembers that the file is sealed, and logs that once.
void Appender::RecordIfSealed(const absl::Status& answer) {
  if (!HasReason(answer, v1::NOT_PERMITTED) || !refusal_.ok()) return;
  refusal_ = answer;
  LOG(WARNING) << "no more appends: inode=" << inode_ << ": " << answer.message();
}

AppendQueueReport Appender::Report() const {
  absl::MutexLock lock(&mutex_);
  AppendQueueReport report = core_.Report(shared_.clock.Monotonic());
  report.inode = inode_;
  return report;
}

absl::Status Appender::TakeFailure() {
  absl::MutexLock lock(&mutex_);
  return std::exchange(failure_, absl::OkStatus());
}

void Appender::InheritGuard() {
  if (shared_.guards == nullptr) return;
  const AppendGuards::Guard guard = shared_.guards->Find(inode_);
  has_unlocked_ = !guard.session || guard.is_waived;
}

void Appender::Restore() {
  InheritGuard();
  {
    absl::MutexLock lock(&mutex_);
    // The last daemon's warning is gone, so no write may return early before a tail tells the
    // quota. A spool keeps what a quota refuses.
    is_near_quota_ = shared_.spool == nullptr;
    const uint64_t bytes = core_.Restore(shared_.clock.Monotonic());
    shared_.budget.Take(bytes);
    held_bytes_ += bytes;
    Step();
  }
  Finish();
}

void Appender::BeginSpooled(Sequence newest, uint64_t bytes) {
  InheritGuard();
  absl::MutexLock lock(&mutex_);
  OnReleased(newest);
  core_.spill_policy().OnSpooled(newest);
  spooled_bytes_ += bytes;
  waiters_->OnDurable(newest, due_);  // recovered batches are already on disk
}

void Appender::Spill() {
  {
    absl::MutexLock lock(&mutex_);
    core_.RequestSpill(shared_.clock.Monotonic());
    Step();
  }
  Finish();
}

void Appender::GiveToSpool() {
  const Duration now = shared_.clock.Monotonic();
  std::vector<SpooledBatch> batches;
  bool urgent = false;
  for (AppenderCore::Spilled& spilled : core_.Spill()) {
    urgent |= !spilled.spool_flushes.empty();
    spooled_bytes_ += spilled.batch.bytes.size();
    waiters_->Add(spilled, now, due_);
    if (PLANTED(kReleaseUnspooled)) OnReleased(spilled.batch.sequence);
    batches.push_back(std::move(spilled.batch));
  }
  if (urgent && !timed_) {
    timed_ = batches.back().sequence;
    timed_since_ = now;
  }
  shared_.spool->Put(inode_, shared_from_this(), std::move(batches), urgent,
                     CurrentGuard().session);
}

void Appender::EndTiming(Sequence stored) {
  if (!timed_ || stored < timed_) return;
  timed_ = Sequence();
  const Duration now = shared_.clock.Monotonic();
  shared_.health.latencies().OnDiskSync(now - timed_since_, now);
}

absl::Status Appender::SpoolBlockage() const {
  absl::MutexLock lock(&mutex_);
  const absl::Status cause = core_.retry_cause();
  // After a permanent error the records are not retried: they are moving to refused/.
  return spooled_bytes_ > 0 && !IsPermanent(ReasonOf(cause)) ? cause : absl::OkStatus();
}

void Appender::OnUnlinked(const absl::Status& why) {
  {
    absl::MutexLock lock(&mutex_);
    is_unlinked_ = true;
    if (spooled_bytes_ > kMaxBacklogOfRemovedFile || IsOutOfSpace(core_.tail_failure()))
      AbandonBacklog(why);
  }
  Finish();
}

void Appender::OnDrop() {
  {
    absl::MutexLock lock(&mutex_);
    if (!is_handed_over_) AbandonBacklog(absl::OkStatus());
  }
  Finish();
}

void Appender::AbandonBacklog(const absl::Status& refusal) {
  const absl::Status why =
      refusal.ok()
          ? MakeError(v1::INPUT_OUTPUT, "an operator has dropped the records from the spool")
          : refusal;
  if (core_.has_queued()) GiveToSpool();
  abandoned_ = core_.spill_policy().spooled();
  spooled_bytes_ = 0;
  timed_ = Sequence();
  if (!IsProvisional(inode_)) core_.AbandonSpooled(why);  // a provisional inode keeps spooling
  waiters_->OnAbandoned(abandoned_, why, due_);
  shared_.spool->Discard(inode_, abandoned_, refusal);
  Step();
}

void Appender::OnShipped(const AppenderCore::Shipped& shipped) {
  if (shipped.sequence <= abandoned_) return;
  spooled_bytes_ -= shipped.bytes;
  EndTiming(shipped.sequence);
  OnStored(shipped.outcome, shipped.bytes);
  if (shipped.outcome.ok()) OnAppended(*shipped.outcome, shipped.bytes);
  if (shipped.outcome.ok()) appended_ = shipped.sequence;
  waiters_->OnShipped(shipped, due_);
  if (shared_.verifier != nullptr) {
    return shared_.verifier->Add(
        inode_, {shipped.sequence, shipped.bytes, shipped.outcome.status(), shipped.unproven});
  }
  const bool taken =
      shipped.outcome.ok() || HasReason(shipped.outcome.status(), v1::SEQUENCE_FORGOTTEN);
  shared_.spool->Done(inode_, shipped.sequence, shipped.bytes,
                      taken ? absl::OkStatus() : shipped.outcome.status());
}

void Appender::OnLoaded(std::vector<SpooledBatch> batches) {
  {
    absl::MutexLock lock(&mutex_);
    for (SpooledBatch& batch : batches)
      if (batch.sequence > abandoned_) core_.OnLoaded(std::move(batch));
    UseTail();  // after TakeOver, these can be the first batches for the constructor's tail
    Step();
  }
  Finish();
}

void Appender::OnDurable(Sequence newest) {
  OnReleased(newest);
  {
    absl::MutexLock lock(&mutex_);
    EndTiming(newest);
    waiters_->OnDurable(newest, due_);
  }
  Finish();
}

void Appender::OnLost(Sequence sequence, uint64_t bytes, const absl::Status& why) {
  {
    absl::MutexLock lock(&mutex_);
    if (sequence <= abandoned_) return;
    spooled_bytes_ -= bytes;
    core_.spill_policy().OnLoaded(sequence);
    core_.spill_policy().OnAnswered();
    waiters_->OnLost(sequence, why, due_);
    Step();
  }
  Finish();
}

void Appender::OnSession(ClientId client) {
  {
    absl::MutexLock lock(&mutex_);
    core_.OnSession(client);
    Step();
  }
  Finish();
}

AppendQueueReport Appender::Fail(const absl::Status& status) {
  AppendQueueReport report;
  {
    absl::MutexLock lock(&mutex_);
    report = core_.Report(shared_.clock.Monotonic());
    core_.Fail(status);
    Step();
    if (waiters_) waiters_->EndAll(due_);  // also ends the waiters that Step just added
  }
  Finish();
  return report;
}

void Appender::OnOutcome(const v1::AppendOutcome& outcome) {
  {
    absl::MutexLock lock(&mutex_);
    // A late outcome of an older tail may count from another file. Its batch is resent anyway.
    if (last_tail_.log_offset != 0 && ChunkHandle(outcome.handle()) != last_tail_.handle) return;
    absl::StatusOr<FileOffset> result(FileOffset(outcome.has_log_offset()
                                                     ? outcome.log_offset()
                                                     : last_tail_.log_offset + outcome.offset()));
    if (outcome.nearly_full()) shared_.limits.OnNearlyFull(shared_.clock.Monotonic());
    if (is_near_quota_) shared_.limits.OnNearQuota(shared_.clock.Monotonic());
    if (outcome.has_error()) result = FromProto(outcome.error());
    core_.OnOutcome(ChunkHandle(outcome.handle()), Epoch(outcome.epoch()),
                    Sequence(outcome.sequence()), result, shared_.clock.Monotonic());
    if (outcome.ending()) core_.OnEnding(ChunkHandle(outcome.handle()), Epoch(outcome.epoch()));
    Step();
  }
  Finish();
}

void Appender::OnBroken(const AppendStream& stream, ChunkHandle handle, const absl::Status& why) {
  {
    absl::MutexLock lock(&mutex_);
    if (stream_.get() != &stream || !attached_ || attached_->handle != handle) return;
    // A broken stream is not worth a warning if nothing is queued, as during shutdown.
    LOG_IF(WARNING, !core_.idle())
        << "append stream broken: inode=" << inode_ << " chunk=" << handle << ": " << why.message();
    core_.OnBroken(handle, attached_->epoch, why, shared_.clock.Monotonic());
    DropStream();
    Step();
  }
  Finish();
}

void Appender::Step() {
  // A grant can arrive after its lock has passed on, and the tail may be newer than that fence.
  if (const ClientId holder = CurrentGuard().session; holder && holder != tail_guard_)
    core_.ConfirmTail();
  if (waiters_) waiters_->Expire(shared_.clock.Monotonic(), due_);
  while (true) {
    AppenderCore::Output output = core_.Poll(shared_.clock.Monotonic());
    CheckIfEnabled(core_);
    LogLostRecords(inode_, output.answers);
    if (output.commit_time)
      shared_.health.latencies().OnCommit(*output.commit_time, shared_.clock.Monotonic());
    if (attached_as_ != core_.client()) DropStream();
    for (AppenderCore::Completion& answer : output.answers) {
      OnStored(answer.outcome, answer.bytes);
      due_.push_back(std::move(answer));
    }
    for (const AppenderCore::Shipped& shipped : output.shipped) OnShipped(shipped);
    for (auto& flush : output.flushes) FlushSpooled(flush.to_spool, std::move(flush.done));
    if (output.spill) {
      if (!IsRefusal(core_.tail_failure())) shared_.health.SetStalled(true);
      if (shared_.spool->empty()) shared_.health.OnSpoolEmpty();
      GiveToSpool();
      continue;
    }
    if (output.tail_request && !IsProvisional(inode_)) RequestTail(*output.tail_request);
    if (output.reserve) RequestReservation();
    if (output.send.empty()) break;
    awaited_ |= output.awaited;
    is_prompt_ |= output.is_prompt;
    if (stream_ != nullptr && stream_->Send(std::move(output.send))) {
      unflushed_ = stream_;
      core_.OnPrimarySilentSince(stream_->unanswered_since());
      break;
    }
    core_.OnBroken(attached_->handle, attached_->epoch,
                   MakeError(v1::UNREACHABLE,
                             StrCat("chunkserver ", attached_->address, ": the connection broke")),
                   shared_.clock.Monotonic());
    DropStream();
  }
  Arm();
}

void Appender::RequestTail(const OpenTailParams& params) {
  v1::OpenTailRequest request;
  ClientId client = core_.client();
  request.set_client_id(client.value());
  request.set_inode(inode_.value());
  request.set_failed_handle(params.failed_handle.value());
  request.set_failed_epoch(params.failed_epoch.value());
  request.set_failed_reason(params.failed_reason);
  request.set_asks_accepted(true);
  request.set_follows_log(true);
  request.set_has_in_doubt(core_.in_doubt());
  request.set_returned_bytes(core_.ReturnedBytes());
  const AppendGuards::Guard guard = CurrentGuard();
  request.set_lock_client_id(guard.session.value());
  if (params.failed_reason == v1::TIMED_OUT && core_.tail() && shared_.on_silent_server)
    shared_.on_silent_server(core_.tail()->address);
  const Duration limit = core_.idle()   ? kTailProbeTimeout
                         : core_.tail() ? kTailCheckTimeout
                                        : kOpenTailTimeout;
  // A call that times out can name the cause only if the request has ended by then.
  const Duration deadline = shared_.clock.Monotonic() + std::min(limit, shared_.options.timeout);
  if (params.failed_handle && params.failed_reason != v1::GRANT_OUTDATED)
    LOG(INFO) << "asking for another tail: inode=" << inode_ << " chunk=" << params.failed_handle
              << " epoch=" << params.failed_epoch << " client=" << client
              << " reason=" << ReasonName(params.failed_reason);
  shared_.master.OpenTail(
      request, deadline,
      [weak = weak_from_this(), client, guard](absl::StatusOr<v1::Chunk> answer) {
        auto self = weak.lock();
        if (self == nullptr) return;
        if (!self->shared_.after_invalidations) return self->OnTailResponse(client, guard, answer);
        self->shared_.after_invalidations([weak, client, guard, answer = std::move(answer)] {
          if (auto self = weak.lock()) self->OnTailResponse(client, guard, answer);
        });
      });
}

void Appender::RequestReservation() {
  v1::OpenTailRequest request;
  request.set_client_id(core_.client().value());
  request.set_inode(inode_.value());
  request.set_follows_log(true);
  request.set_reserves_next(true);
  const Duration now = shared_.clock.Monotonic();
  shared_.master.OpenTail(request, now + kTailCheckTimeout,
                          [weak = weak_from_this(), now](absl::StatusOr<v1::Chunk> tail) {
                            const auto self = weak.lock();
                            if (self == nullptr || !tail.ok()) return;
                            absl::MutexLock lock(&self->mutex_);
                            self->core_.OnReserved(ChunkHandle(tail->handle()),
                                                   tail->reserved_bytes(), now);
                          });
}

void Appender::OnTailResponse(ClientId requested_as, const AppendGuards::Guard& guard,
                              const absl::StatusOr<v1::Chunk>& answer) {
  // A refusal means nothing if the lock was released while the request was on its way.
  const bool is_refused = HasReason(answer.status(), v1::LOCK_LOST);
  const bool has_lost_lock = is_refused && CurrentGuard().number == guard.number;
  if (HasReason(answer.status(), v1::SESSION_EXPIRED)) {
    if (shared_.spool == nullptr)
      shared_.session.OnExpired(requested_as);
    else
      // The spool's client id may have changed while this appender was being created.
      OnSession(shared_.sender());
    if (shared_.on_spool_expired) shared_.on_spool_expired();
  }
  {
    absl::StatusOr<AppendTail> tail = answer.ok() ? ToTail(*answer) : answer.status();
    absl::MutexLock lock(&mutex_);
    Duration now = shared_.clock.Monotonic();
    RecordIfSealed(tail.status());
    if (answer.ok()) is_near_quota_ = answer->near_quota();
    if (HasReason(answer.status(), v1::QUOTA_EXCEEDED)) shared_.limits.OnNearQuota(now);
    if (HasReason(answer.status(), v1::NO_SPACE)) shared_.limits.OnNearlyFull(now);
    if (requested_as != core_.client())
      tail = MakeError(v1::NOT_READY, "the client id has changed");
    else if (is_refused && !has_lost_lock)
      tail = MakeError(v1::NOT_READY, "the file's lock has changed");
    if (tail.ok()) tail_guard_ = guard.session;
    // The tail is fenced, or about to be.
    if (has_lost_lock) core_.ConfirmTail();
    // The file is gone, as after a restore. Writes that have returned must still reach refused/.
    if (HasReason(tail.status(), v1::NO_ENTRY) && shared_.spool != nullptr && !core_.tail() &&
        core_.has_queued())
      AbandonBacklog(tail.status());
    const bool was_cut_off = core_.is_cut_off();
    if (tail.ok())
      core_.OnTail(requested_as, *tail, now);
    else
      core_.OnTailError(tail.status(), now);
    if (IsRefusal(tail.status())) shared_.health.SetStalled(false);
    if (spooled_bytes_ > 0 && IsOutOfSpace(tail.status()) && shared_.verifier != nullptr)
      shared_.verifier->CheckName(inode_);
    if (was_cut_off && core_.tail()) shared_.last_recovery = now;
    UseTail();
    Step();
  }
  if (has_lost_lock && shared_.on_lock_lost) shared_.on_lock_lost(inode_);
  Finish();
}

void Appender::UseTail() {
  if (!core_.tail() || (attached_ && attached_->Same(*core_.tail()) && stream_ != nullptr)) return;
  DropStream();
  attached_ = core_.tail();
  last_tail_ = *attached_;
  attached_as_ = core_.client();
  stream_ = shared_.spool == nullptr || attached_as_ == shared_.sender()
                ? shared_.streams.Get(attached_->address, attached_as_)
                : shared_.streams.GetInherited(attached_->address, attached_as_);
  stream_->Attach(attached_->handle, weak_from_this());
}

void Appender::DropStream() {
  if (stream_ != nullptr) stream_->Detach(attached_->handle);
  stream_.reset();
  attached_.reset();
}

void Appender::Arm() {
  const bool waited_for = waiters_ && !waiters_->empty();
  if (core_.idle() && !waited_for) return;
  Duration now = shared_.clock.Monotonic();
  Duration wake = core_.idle() ? Duration::max() : core_.NextWake(now);
  if (waited_for) wake = std::min(wake, waiters_->NextWake());
  if (armed_ <= wake) return;
  // Most deadlines are met, so the timers of all files share one wake-up. An early one does no
  // harm.
  if (const Duration step = shared_.options.message_interval; step.count() > 0 && wake - now > step)
    wake -= wake % step;
  armed_ = wake;
  shared_.executor.PostAfter(wake - now, [weak = weak_from_this(), wake] {
    if (auto self = weak.lock()) self->OnTimer(wake);
  });
}

void Appender::OnTimer(Duration armed_for) {
  {
    absl::MutexLock lock(&mutex_);
    if (armed_ != armed_for) return;  // an earlier timer has superseded this timer
    armed_ = Duration::max();
    Step();
  }
  Finish();
}

void Appender::Finish() {
  FlushStream();
  Deliver();
}

void Appender::FlushStream() {
  std::shared_ptr<AppendStream> stream;
  ChunkHandle awaited;
  Duration interval = AppendStream::kMinMessageInterval;
  {
    absl::MutexLock lock(&mutex_);
    stream = std::exchange(unflushed_, nullptr);
    if (std::exchange(awaited_, false) && attached_) awaited = attached_->handle;
    if (!std::exchange(is_prompt_, false))
      interval = std::max(interval, shared_.options.message_interval);
  }
  if (stream == nullptr) return;
  if (awaited)
    stream->FlushAwaited(awaited);
  else
    stream->FlushSoon(interval);
}

void Appender::DeliverLater() {
  shared_.executor.Post([weak = weak_from_this()] {
    if (auto self = weak.lock()) self->Deliver();
  });
}

void Appender::Deliver() {
  mutex_.Lock();
  if (delivering_) {  // the delivering thread also runs the new completions
    mutex_.Unlock();
    return;
  }
  delivering_ = true;
  while (!due_.empty()) {
    std::vector<AppenderCore::Completion> answers = std::exchange(due_, {});
    for (const AppenderCore::Completion& answer : answers) {
      if (!answer.outcome.ok() && !answer.records.empty() && failure_.ok())
        failure_ = answer.outcome.status();
      if (answer.outcome.ok() && answer.bytes > 0) OnAppended(*answer.outcome, answer.bytes);
    }
    mutex_.Unlock();
    for (AppenderCore::Completion& answer : answers) {
      if (shared_.guards != nullptr && HasReason(answer.outcome.status(), v1::IN_DOUBT))
        shared_.guards->OnInDoubt(inode_);
      held_bytes_ -= answer.bytes;
      shared_.budget.Release(answer.bytes);
      std::move(answer).Run();
    }
    mutex_.Lock();
  }
  delivering_ = false;
  mutex_.Unlock();
}

}  // namespace appendfs
