#include "fuse/files/file_handle.h"

#include <glog/logging.h>

#include <algorithm>
#include <atomic>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "common/interruption.h"
#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

// Returns true if the record failed. A spooled record is only delayed.
bool IsLost(const absl::Status& outcome) {
  return !outcome.ok() && !HasReason(outcome, v1::SPOOLED);
}

bool WritesAtOffsets(WriteAccess access) {
  return access == WriteAccess::kExisting || access == WriteAccess::kFromEmpty;
}

WriteCore::Saved InitialState(WriteAccess access, const std::optional<HandleJournal>& journal,
                              uint64_t kernel_size) {
  WriteCore::Saved state{WritePosition(access == WriteAccess::kFromEmpty)};
  uint64_t reported_end = 0;
  if (journal && access != WriteAccess::kNone) {
    const std::optional<WritePosition> saved = journal->LoadPosition();
    state = {saved.value_or(state.position), journal->RestoreRemainder(),
             journal->LoadHiddenError()};
    // The choice between the saved positions must outlast the request that it depends on.
    if (saved || WritesAtOffsets(access)) journal->SavePosition(state.position);
    reported_end = journal->LoadReportedEnd();
  }
  if (!WritesAtOffsets(access)) return state;
  // The kernel may answer a seek from the attributes that it has cached before the open.
  if (reported_end == 0 && !state.position.has_sought()) reported_end = kernel_size;
  if (state.position.SetReportedEnd(reported_end) && journal)
    journal->SaveReportedEnd(reported_end);
  return state;
}

void AwaitStored(File& file, DurabilityLevel durability, File::Synced done) {
  if (durability == DurabilityLevel::kInSpool)
    file.SyncToSpoolAsync(std::move(done));
  else
    file.SyncAsync(std::move(done));
}

}  // namespace

absl::Status WaitForQueue(File& file, DurabilityLevel durability) {
  if (file.queued_bytes() == 0 && file.spooled_bytes() == 0) return absl::OkStatus();
  auto answered = std::make_shared<PendingAnswer<bool>>();
  AwaitStored(file, durability, [answered](const absl::Status& stored) {
    answered->Set(stored.ok() ? absl::StatusOr<bool>(true) : stored);
  });
  const absl::Status waited = answered->Take().status();
  // Only the records are in doubt. The caller's own operation has not begun, and may be retried.
  return HasReason(waited, v1::IN_DOUBT) ? MakeError(v1::TIMED_OUT, FromAbsl(waited.message()))
                                         : waited;
}

absl::StatusOr<Buffer> ReadAfterQueue(File& file, FileOffset offset, uint64_t length,
                                      std::optional<uint64_t>* awaited_end) {
  // Stored data never changes, so only a read at the end of the file has to wait.
  if (offset.bytes() + length <= file.known_size()) return file.Read(offset, length);
  // Draining the spool can take long, so first check whether the read reaches the end at all.
  if (file.spooled_bytes() > 0) {
    absl::StatusOr<Buffer> bytes = file.Read(offset, length);
    if (!bytes.ok() || bytes->size() == length) return bytes;
  }
  absl::Status waited = WaitForQueue(file);
  if (!waited.ok() && !HasReason(waited, v1::SPOOLED)) return waited;
  absl::StatusOr<Buffer> bytes = file.Read(offset, length);
  if (!waited.ok() && bytes.ok() && bytes->empty()) return waited;
  if (waited.ok() && awaited_end != nullptr) *awaited_end = file.known_size();
  return bytes;
}

// A write request until its reply.
struct FileHandle::PendingWrite {
  uint64_t request = 0, offset = 0;
  size_t size = 0;
  WriteMode mode;
  Written done;
  bool is_resumed = false;
  WriteCore::Reply reply = WriteCore::Reply::kNow;
  std::optional<WriteCore::Remainder> old_remainder;
};

// The core, and what its callbacks need. Shared with the records in flight, so it can outlive the
// handle.
struct FileHandle::State {
  State(const File& file, WriteAccess access, std::shared_ptr<InodeWriteState> of_inode,
        std::optional<HandleJournal> journal)
      : write_state(std::move(of_inode)),
        journal(journal),
        core(file.inode(), file.max_record_bytes(), WritesAtOffsets(access),
             InitialState(access, journal, write_state->kernel_size())),
        errors_reported(write_state->errors.count()) {}

  // Lets the core plan a write, and saves what has changed.
  absl::StatusOr<WriteCore::Plan> Plan(const PendingWrite& write, std::string_view bytes,
                                       const FileEnds& ends) ABSL_LOCKS_EXCLUDED(mutex);
  // Replies to a write that this daemon or an earlier one has queued. `outcome` is the record's
  // failure, if one is known, and `waited` the result of a wait for the whole queue.
  void EndWrite(PendingWrite write, absl::Status outcome, absl::Status waited)
      ABSL_LOCKS_EXCLUDED(mutex);
  // Replies with an error, and keeps it for the next call if a short count may hide it.
  void Fail(PendingWrite write, const absl::Status& why) ABSL_LOCKS_EXCLUDED(mutex);
  // Handles the failure of a record after its write(2) has returned.
  void Lose(const absl::Status& why) ABSL_LOCKS_EXCLUDED(mutex);
  absl::Status TakeForWrite() ABSL_LOCKS_EXCLUDED(mutex);
  absl::Status TakeForSync() ABSL_LOCKS_EXCLUDED(mutex);
  absl::Status ForClose() ABSL_LOCKS_EXCLUDED(mutex);
  // Erases the reported errors from the journal. Until the reply, a replayed request needs them.
  void AfterErrorReply() ABSL_LOCKS_EXCLUDED(mutex);

  const std::shared_ptr<InodeWriteState> write_state;
  const std::optional<HandleJournal> journal;
  absl::Mutex mutex;
  WriteCore core ABSL_GUARDED_BY(mutex);
  // The number of the inode's writeback errors that predate this handle or that its fsync has
  // reported.
  uint64_t errors_reported ABSL_GUARDED_BY(mutex);
};

FileHandle::FileHandle(std::shared_ptr<File> file, WriteAccess access,
                       std::shared_ptr<InodeWriteState> write_state,
                       std::optional<HandleJournal> journal)
    : file_(std::move(file)),
      queue_(dynamic_cast<QueuedFile*>(file_.get())),
      access_(access),
      journal_(journal),
      target_(file_->inode()),
      state_(std::make_shared<State>(*file_, access, std::move(write_state), journal)),
      lock_user_(journal ? journal->shared().locks.UserOf(journal->id())
                         : std::make_shared<LockUser>()),
      lock_owners_(journal ? journal->LoadLockOwners() : HandleJournal::LockOwners()) {
  has_locked_ = !lock_owners_.empty();
  CHECK(queue_ != nullptr || access == WriteAccess::kNone);
  if (WritesAtOffsets(access) || RemainderObserver()) KeepSizeUncached();
}

FileHandle::~FileHandle() {
  if (keeps_size_uncached_) --state_->write_state->offset_writers;
}

void FileHandle::KeepSizeUncached() {
  if (!keeps_size_uncached_.exchange(true)) ++state_->write_state->offset_writers;
}

void FileHandle::OnLost(const absl::Status& why) { state_->Lose(why); }

void FileHandle::OnEndReported(uint64_t size) {
  if (access_ == WriteAccess::kNone) return;
  if (WritesAtOffsets(access_)) state_->write_state->RaiseKernelSize(size);
  absl::MutexLock order(&order_);  // a write's two saved positions must stay until it is queued
  absl::MutexLock lock(&state_->mutex);
  const bool has_changed = state_->core.OnEndReported(size);
  if (!journal_ || !WritesAtOffsets(access_)) return;
  if (has_changed) journal_->SaveReportedEnd(size);
  journal_->SavePosition(state_->core.position());
}

uint64_t FileHandle::SeekToEnd(const FileStatus& status, bool has_spool) {
  uint64_t end = status.size;
  if (has_spool && !status.rotated && WritesAtOffsets(access_)) {
    absl::MutexLock lock(&state_->mutex);
    end = std::max(end, state_->core.position().GapBegin());
  }
  OnEndReported(end);
  return end;
}

absl::Status FileHandle::CheckLocks() const {
  if (!lock_user_->lost.load(std::memory_order_relaxed)) return absl::OkStatus();
  return MakeError(v1::INPUT_OUTPUT, StrCat("inode=", file_->inode(),
                                            ": the lock was lost with the session; open it again"));
}

void FileHandle::TrackLock(const FileLock& lock) {
  absl::MutexLock locked(&locks_mutex_);
  has_locked_ = true;
  if (lock_owners_.insert({lock.whole_file, lock.owner}).second && journal())
    journal()->SaveLockOwners(lock_owners_);
}

void FileHandle::OnUnlock(const FileLock& lock) {
  absl::MutexLock locked(&locks_mutex_);
  const bool is_whole = lock.span.first == 0 && lock.span.last == LockSpan().last;
  if (is_whole && lock_owners_.size() == lock_owners_.count({lock.whole_file, lock.owner}))
    has_locked_ = false;
}

void FileHandle::ForgetRecordLocks(uint64_t owner) {
  absl::MutexLock locked(&locks_mutex_);
  if (lock_owners_.erase({/*whole_file=*/false, owner}) > 0 && journal())
    journal()->SaveLockOwners(lock_owners_);
}

uint64_t FileHandle::FlockOwner(uint64_t id) const {
  absl::MutexLock locked(&locks_mutex_);
  const auto tracked = lock_owners_.lower_bound({/*whole_file=*/true, 0});
  return tracked == lock_owners_.end() ? id : tracked->second;
}

bool FileHandle::TracksLock(const FileLock& lock) const {
  absl::MutexLock locked(&locks_mutex_);
  return lock_target() == lock.inode && lock_owners_.contains({lock.whole_file, lock.owner});
}

std::vector<FileLock> FileHandle::TrackedLocks() const {
  std::vector<FileLock> locks;
  absl::MutexLock locked(&locks_mutex_);
  for (const auto& [whole_file, owner] : lock_owners_)
    locks.push_back({.inode = lock_target(), .whole_file = whole_file, .owner = owner});
  return locks;
}

void FileHandle::Write(uint64_t offset, std::string_view bytes, WriteMode mode, Written done,
                       WriteContext context) {
  PendingWrite write{context.request, offset, bytes.size(), std::move(mode), std::move(done)};
  bool has_late_error = false;
  {
    absl::MutexLock lock(&state_->mutex);
    // A first part's error is never hidden.
    if (state_->core.BeginWrite()) write.mode.is_whole_call = nullptr;
    write.size = state_->core.AcceptedSize(bytes.size(), write.mode);
    has_late_error = !state_->core.error_for_write().ok();
  }
  if (journal_ && journal_->shared().queue.FindWrite(write.request) && !PLANTED(kRequeueResumed)) {
    ResumeWrite(write);
    return AwaitWrite(std::move(write), context.interruption);
  }
  ++lock_user_->writes;
  const absl::Cleanup end_write = [user = lock_user_] { --user->writes; };
  absl::Status status = CheckLocks();
  if (status.ok() && !has_late_error && write.size > 0) status = file_->AwaitRoom(write.size);
  if (!status.ok()) return std::move(write.done)(status);
  // This follows the wait, because the queue may have space only because its records failed.
  if (absl::Status late = state_->TakeForWrite(); !late.ok())
    return state_->Fail(std::move(write), late);
  if (write.size > 0) status = StartWrite(bytes.substr(0, write.size), context, write);
  if (!status.ok()) return std::move(write.done)(status);
  if (write.done) AwaitWrite(std::move(write), context.interruption);
}

absl::Status FileHandle::StartWrite(std::string_view bytes, const WriteContext& context,
                                    PendingWrite& write) {
  using Prerequisite = WriteCore::Plan::Prerequisite;
  const WriteMode& mode = write.mode;
  write.reply =
      WriteCore::ChooseReply(mode, !mode.durable && !mode.spooled && MayAckEarly(bytes.size()));
  FileEnds ends = mode.append ? FileEnds() : KnownEnds();
  while (true) {
    absl::ReleasableMutexLock order(&order_);
    APPENDFS_ASSIGN_OR_RETURN(WriteCore::Plan plan, state_->Plan(write, bytes, ends));
    if (plan.prerequisite == Prerequisite::kNone) {
      QueuePlan(plan, context, write);
      return absl::OkStatus();
    }
    order.Release();
    if (plan.prerequisite == Prerequisite::kQueueRemainder) {
      QueueRemainder();
    } else {
      APPENDFS_RETURN_IF_ERROR(QueryEnd(ends));
    }
  }
}

void FileHandle::QueuePlan(WriteCore::Plan& plan, WriteContext context, PendingWrite& write) {
  InodeWriteState& write_state = *state_->write_state;
  write_state.OnWritten(write.offset + write.size);
  write.reply = plan.reply;
  if (plan.old_remainder && write.mode.observer) KeepSizeUncached();
  if (plan.bytes.empty()) {
    held_request_ = write.request;
    return;
  }
  synced_line_ = 0;
  line_ = ++last_line_;
  FillGap(plan.gap);
  std::string joined;
  std::string_view record = plan.bytes;
  if (plan.old_remainder && !plan.old_remainder->bytes.empty())
    record = joined = StrCat(plan.old_remainder->bytes, plan.bytes);
  if (plan.reply == WriteCore::Reply::kWhenCommitted) {
    write.old_remainder = std::move(plan.old_remainder);
    write_state.early_ack.OnQueued(write_state.Now());
    context.is_unlocked = !has_locked_;
    context.is_awaited = true;
    // Both callbacks run in the order of the client's completions.
    const auto waiting = std::make_shared<std::optional<PendingWrite>>(std::exchange(write, {}));
    // A buffered append waits only to report an error early. If it failed although its record stays
    // queued, a program that keeps its buffer after an error would write the same lines again.
    if (!(*waiting)->mode.durable && !plan.expected)
      context.on_kept = [state = state_, waiting] {
        state->EndWrite(*std::exchange(*waiting, {}), absl::OkStatus(), absl::OkStatus());
      };
    queue_->Queue(record, plan.expected, context,
                  [state = state_, waiting](const absl::StatusOr<FileOffset>& at) {
                    state->write_state->early_ack.OnCompleted(at.status(),
                                                              state->write_state->Now());
                    if (*waiting)
                      state->EndWrite(*std::exchange(*waiting, {}), at.status(), absl::OkStatus());
                    else if (IsLost(at.status()))
                      state->Lose(at.status());
                  });
    file_->FlushAsync([] {});  // the writer is waiting, so skip the batching delay
  } else {
    context.relies_on_room = !write.mode.spooled;
    QueueAcknowledged(record, plan.expected, context);
  }
  if (plan.has_more_lines) QueueHeld(&WriteCore::TakeLines);
}

void FileHandle::ResumeWrite(PendingWrite& write) {
  state_->write_state->OnWritten(write.offset + write.size);
  write.is_resumed = true;
  // Without a spool, the earlier daemon may have intended to wait even for a buffered write.
  write.reply = WriteCore::ChooseReply(write.mode, /*is_likely_stored=*/false);
  absl::MutexLock order(&order_);
  write.old_remainder = journal_->LoadRemainderBefore(write.request);
  if (journal_->shared().queue.FindWrite(write.request) == absl::OkStatus())
    QueueHeld(&WriteCore::TakeLines);
}

void FileHandle::AwaitWrite(PendingWrite write, Interruption* interruption) {
  if (write.reply == WriteCore::Reply::kNow)
    return state_->EndWrite(std::move(write), absl::OkStatus(), absl::OkStatus());
  const DurabilityLevel durability = write.mode.durability;
  AwaitQueue([](State&, absl::Status stored) { return stored; }, durability, interruption,
             [state = state_, write = std::move(write)](absl::Status stored) mutable {
               state->EndWrite(std::move(write), absl::OkStatus(), std::move(stored));
             });
}

void FileHandle::QueueAcknowledged(std::string_view record, std::optional<FileOffset> expected,
                                   WriteContext context) {
  context.handle = journal_ ? journal_->id() : 0;
  context.is_acknowledged = true;
  context.is_unlocked = !has_locked_;
  context.interruption = nullptr;  // the record must continue even if the caller is interrupted
  state_->write_state->early_ack.OnQueued(state_->write_state->Now());
  queue_->Queue(record, expected, context, [state = state_](const absl::StatusOr<FileOffset>& at) {
    state->write_state->early_ack.OnCompleted(at.status(), state->write_state->Now());
    if (IsLost(at.status())) state->Lose(at.status());
  });
}

std::optional<pid_t> FileHandle::RemainderObserver() const {
  absl::MutexLock lock(&state_->mutex);
  const WriteCore::Remainder& held = state_->core.remainder();
  return held.bytes.empty() ? std::nullopt : held.observer;
}

bool FileHandle::HasRemainder() const {
  absl::MutexLock lock(&state_->mutex);
  return !state_->core.remainder().bytes.empty();
}

uint64_t FileHandle::MarkRemainderSynced() {
  absl::MutexLock order(&order_);
  if (HasRemainder()) synced_line_ = line_;
  return synced_line_;
}

uint64_t FileHandle::CurrentLine() {
  absl::MutexLock order(&order_);
  return line_;
}

std::string FileHandle::Remainder() const {
  absl::MutexLock lock(&state_->mutex);
  return state_->core.remainder().bytes;
}

void FileHandle::QueueSyncedLine(uint64_t line) {
  absl::MutexLock order(&order_);
  if (line != 0 && line == synced_line_) QueueHeld(&WriteCore::TakeRemainder);
}

InodeWriteState& FileHandle::write_state() const { return *state_->write_state; }

void FileHandle::QueueRemainder(std::optional<uint64_t> owner) {
  if (access_ == WriteAccess::kNone) return;
  absl::MutexLock order(&order_);
  {
    absl::MutexLock lock(&state_->mutex);
    const WriteCore::Remainder& held = state_->core.remainder();
    if (held.bytes.empty() || owner.value_or(held.owner) != held.owner) return;
  }
  QueueHeld(&WriteCore::TakeRemainder);
}

void FileHandle::QueueHeld(std::string (WriteCore::*take)()) {
  std::string record;
  {
    absl::MutexLock lock(&state_->mutex);
    record = (state_->core.*take)();
  }
  if (record.empty()) return;
  synced_line_ = 0;
  line_ = ++last_line_;
  // The write that brought these bytes may be unanswered still, and must not start over any more.
  if (journal_) journal_->shared().requests.Note(held_request_, RecordKind::kWriteOutcome, {0});
  ++lock_user_->writes;
  const absl::Cleanup end_write = [this] { --lock_user_->writes; };
  if (absl::Status locks_status = CheckLocks(); locks_status.ok())
    QueueAcknowledged(record, std::nullopt, {.is_from_remainder = true});
  else
    state_->Lose(locks_status);
  // A refused record has not reached the queue's journal, which would have taken its bytes.
  absl::MutexLock lock(&state_->mutex);
  if (journal_) journal_->SaveRemainder(state_->core.remainder());
}

bool FileHandle::MayAckEarly(uint64_t bytes) {
  if (closed_.load(std::memory_order_relaxed)) {
    closed_.store(false, std::memory_order_relaxed);
    return false;
  }
  return state_->write_state->early_ack.AllowsEarlyAck(
             is_duplicated_.load(std::memory_order_relaxed), state_->write_state->Now()) &&
         bytes <= file_->SecuredRoom();
}

FileEnds FileHandle::KnownEnds() const {
  FileEnds ends = state_->write_state->ends();
  ends.is_through_log = is_through_log();
  return ends;
}

absl::Status FileHandle::QueryEnd(FileEnds& ends) {
  APPENDFS_RETURN_IF_ERROR(WaitForQueue(*file_));
  if (ends.is_through_log) ends.queried = ends.largest;
  if (ends.rotated || ends.queried) return absl::OkStatus();
  const absl::StatusOr<uint64_t> size = file_->Size();
  // Only a rotated file can expire while it is open. Its last known size has to do.
  if (HasReason(size.status(), v1::NO_ENTRY)) {
    ends.rotated = std::max<uint64_t>(file_->known_size(), 1);  // offset 0 would overwrite
    return absl::OkStatus();
  }
  APPENDFS_ASSIGN_OR_RETURN(ends.queried, size);
  {
    absl::MutexLock lock(&state_->mutex);
    // If the file lacks the handle's last write, the mount may have missed a rotation in an outage.
    if (!state_->core.position().HasWrittenPast(*size)) return absl::OkStatus();
  }
  const absl::StatusOr<FileStatus> status = file_->Stat();
  if (!status.ok() && !HasReason(status.status(), v1::NO_ENTRY)) return status.status();
  if (!status.ok() || status->rotated) ends.rotated = ends.queried;
  return absl::OkStatus();
}

void FileHandle::FillGap(WriteCore::Gap gap) {
  if (gap.begin == gap.end) return;
  const std::string zeros(
      std::min({gap.end - gap.begin, file_->max_record_bytes(), uint64_t{1} << 20}), 0);
  for (uint64_t at = gap.begin; at < gap.end; at += zeros.size()) {
    const std::string_view record = std::string_view(zeros).substr(0, gap.end - at);
    if (absl::Status queue_space = file_->AwaitRoom(record.size()); !queue_space.ok())
      return state_->Lose(queue_space);
    QueueAcknowledged(record, FileOffset(at), {});
  }
}

absl::Status FileHandle::SetSize(uint64_t size) {
  QueueRemainder();
  FileEnds ends = KnownEnds();
  APPENDFS_RETURN_IF_ERROR(QueryEnd(ends));
  {
    absl::MutexLock order(&order_);
    WriteCore::Gap gap;
    {
      absl::MutexLock lock(&state_->mutex);
      const WritePosition before = state_->core.position();
      APPENDFS_ASSIGN_OR_RETURN(gap, state_->core.SetSize(size, ends));
      if (gap.begin == gap.end) return absl::OkStatus();
      if (journal_)
        journal_->SavePosition(RequestJournal::Current(), before, state_->core.position());
    }
    FillGap(gap);
  }
  APPENDFS_RETURN_IF_ERROR(WaitForQueue(*file_));
  return state_->TakeForWrite();
}

void FileHandle::Sync(Done done, DurabilityLevel durability) {
  if (!PLANTED(kSyncSkipsRemainder)) QueueRemainder();
  SyncQueued(std::move(done), durability);
}

void FileHandle::SyncQueued(Done done, DurabilityLevel durability) {
  if (journal())
    done = [state = state_, done = std::move(done)](absl::Status result) mutable {
      const bool has_failed = !result.ok();
      std::move(done)(std::move(result));
      if (has_failed) state->AfterErrorReply();
    };
  AwaitQueue(
      [](State& state, absl::Status stored) { return stored.ok() ? state.TakeForSync() : stored; },
      durability, Interruption::OfThisThread(), std::move(done));
}

void FileHandle::AwaitQueue(MakeResult make_result, DurabilityLevel durability,
                            Interruption* interruption, Done done) {
  if (absl::Status locks_status = CheckLocks(); !locks_status.ok())
    return std::move(done)(locks_status);
  // `done` is called once, on completion or on interruption, whichever comes first.
  struct Waiting {
    std::atomic<bool> completed = false;
    Done done;
  };
  auto waiting = std::make_shared<Waiting>();
  waiting->done = std::move(done);
  AwaitStored(*file_, durability,
              [state = state_, make_result, waiting](const absl::Status& stored) {
                if (!waiting->completed.exchange(true))
                  std::exchange(waiting->done, nullptr)(make_result(*state, stored));
              });
  if (interruption == nullptr) return;
  interruption->Add([file = std::weak_ptr<File>(file_), waiting, interruption] {
    if (waiting->completed.exchange(true)) return;
    const std::shared_ptr<File> still_open = file.lock();
    const bool in_doubt = still_open != nullptr && still_open->in_doubt();
    const absl::Status why = interruption->status();
    std::exchange(waiting->done, nullptr)(
        in_doubt ? MakeError(v1::IN_DOUBT, StrCat(FromAbsl(why.message()),
                                                  " before the data sent was acknowledged"))
                 : why);
  });
}

void FileHandle::Close(Done done, DurabilityLevel durability) {
  if (access_ == WriteAccess::kNone) return std::move(done)(absl::OkStatus());
  is_duplicated_.store(true, std::memory_order_relaxed);
  closed_.store(true, std::memory_order_relaxed);
  AwaitQueue(
      [](State& state, absl::Status stored) { return stored.ok() ? state.ForClose() : stored; },
      durability, Interruption::OfThisThread(), std::move(done));
}

void FileHandle::State::Lose(const absl::Status& why) {
  // Report EIO, not EINTR: the later call that gets this error was not interrupted.
  const absl::Status late =
      HasReason(why, v1::INTERRUPTED) ? WithErrnoOf(v1::INPUT_OUTPUT, why) : why;
  absl::MutexLock lock(&mutex);
  const bool had_remainder = !core.remainder().bytes.empty();
  core.OnLost(late);
  write_state->errors.Add(late);
  if (!journal) return;
  journal->shared().queue.SetWriteError(journal->id(), late);
  if (had_remainder && core.remainder().bytes.empty()) journal->SaveRemainder({});
  journal->SavePosition(core.position());
}

absl::StatusOr<WriteCore::Plan> FileHandle::State::Plan(const PendingWrite& write,
                                                        std::string_view bytes,
                                                        const FileEnds& ends) {
  absl::MutexLock lock(&mutex);
  absl::StatusOr<WriteCore::Plan> plan =
      core.Write(write.offset, bytes, write.mode, write.reply, ends);
  if (!plan.ok() || !journal) return plan;
  if (plan->old_position)
    journal->SavePosition(write.request, *plan->old_position, core.position());
  if (plan->old_remainder)
    journal->SaveRemainder(write.request, *plan->old_remainder, core.remainder());
  return plan;
}

void FileHandle::State::EndWrite(PendingWrite write, absl::Status outcome, absl::Status waited) {
  if (write.is_resumed)
    outcome = journal->shared().queue.FindWrite(write.request).value_or(absl::OkStatus());
  // The record of such a write reports its failure as a writeback error.
  if (write.reply == WriteCore::Reply::kWhenSpooled) waited.Update(TakeForWrite());
  if (outcome.ok() && waited.ok()) return std::move(write.done)(write.size);

  const bool may_be_stored =
      outcome.ok() || HasReason(outcome, v1::IN_DOUBT) || HasReason(outcome, v1::SPOOLED);
  // The record stays queued, so the program must not conclude that it was not written.
  if (HasReason(waited, v1::INTERRUPTED))
    waited = MakeError(v1::IN_DOUBT,
                       StrCat(FromAbsl(waited.message()), " before the record was stored"));
  outcome.Update(waited);
  {
    absl::MutexLock lock(&mutex);
    const bool has_changed_remainder = write.old_remainder.has_value();
    core.OnRefused(write.offset, write.size, std::move(write.old_remainder), may_be_stored);
    if (journal) journal->SavePosition(core.position());
    if (journal && has_changed_remainder) journal->SaveRemainder(core.remainder());
  }
  if (may_be_stored || !waited.ok()) return Fail(std::move(write), outcome);
  std::move(write.done)(outcome);
}

void FileHandle::State::Fail(PendingWrite write, const absl::Status& why) {
  const bool may_be_hidden = write.mode.is_whole_call != nullptr && !write.mode.is_whole_call();
  {
    absl::MutexLock lock(&mutex);
    core.OnErrorReply(why, may_be_hidden);
    if (may_be_hidden && journal) journal->SaveHiddenError(core.error_for_write());
  }
  std::move(write.done)(why);
  if (!may_be_hidden) AfterErrorReply();
}

void FileHandle::State::AfterErrorReply() {
  absl::MutexLock lock(&mutex);
  if (journal && !core.has_lost_record()) journal->shared().queue.ClearWriteError(journal->id());
  if (journal && core.error_for_write().ok()) journal->SaveHiddenError(absl::OkStatus());
}

absl::Status FileHandle::State::TakeForWrite() {
  absl::MutexLock lock(&mutex);
  return core.TakeErrorForWrite();
}

absl::Status FileHandle::State::TakeForSync() {
  absl::MutexLock lock(&mutex);
  absl::Status error = write_state->errors.CheckAndAdvance(errors_reported);
  error.Update(core.TakeErrorForSync());
  return error;
}

absl::Status FileHandle::State::ForClose() {
  absl::MutexLock lock(&mutex);
  return core.ErrorForClose();
}

}  // namespace appendfs::fuse
