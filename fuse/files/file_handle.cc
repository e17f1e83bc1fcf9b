#include "fuse/files/file_handle.h"

#include <algorithm>
#include <atomic>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "common/clock.h"
#include "common/interruption.h"
#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

Duration Now() { return SystemClock().Monotonic(); }

absl::Status NotAtEnd(InodeId inode, uint64_t offset) {
  return MakeError(v1::NOT_PERMITTED, StrCat("inode=", inode, ": write at ", offset,
                                             ", which is not the end of the file"));
}

absl::Status GapTooLarge(InodeId inode, uint64_t bytes) {
  return MakeError(v1::TOO_LARGE, StrCat("inode=", inode, ": a gap of ", bytes, " bytes; at most ",
                                         FileHandle::kMaxGapBytes));
}

// Returns true if the record failed. A spooled record is only delayed.
bool IsLost(const absl::Status& outcome) {
  return !outcome.ok() && !HasReason(outcome, v1::SPOOLED);
}

bool WritesAtOffsets(WriteAccess access) {
  return access == WriteAccess::kExisting || access == WriteAccess::kFromEmpty;
}

WritePosition InitialPosition(WriteAccess access, const std::optional<HandleJournal>& journal) {
  const std::optional<WritePosition> saved = journal ? journal->LoadPosition() : std::nullopt;
  // The choice between the saved positions must outlast the request that it depends on.
  if (saved) journal->SavePosition(*saved);
  return saved.value_or(WritePosition(access == WriteAccess::kFromEmpty));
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
  return answered->Take().status();
}

absl::StatusOr<Buffer> ReadAfterQueue(File& file, FileOffset offset, uint64_t length) {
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
  return bytes;
}

FileHandle::FileHandle(std::shared_ptr<File> file, WriteAccess access,
                       std::shared_ptr<InodeWriteState> write_state,
                       std::optional<HandleJournal> journal)
    : file_(std::move(file)),
      access_(access),
      target_(file_->inode()),
      state_(std::make_shared<State>(InitialPosition(access, journal), std::move(write_state),
                                     journal)),
      lock_user_(journal ? journal->shared().locks.UserOf(journal->id())
                         : std::make_shared<LockUser>()),
      lock_owners_(journal ? journal->LoadLockOwners() : HandleJournal::LockOwners()) {
  if (journal) {
    absl::MutexLock lock(&state_->mutex);
    state_->for_write = journal->LoadHiddenError();
    if (std::optional<LineBuffer::Remainder> saved = journal->LoadRemainder()) {
      journal->SaveRemainder(*saved, *saved);  // as in InitialPosition
      state_->lines.Replace(*std::move(saved));
      uses_lines_ = true;
    }
  }
  if (!WritesAtOffsets(access)) return;
  ++state_->write_state->offset_writers;
  // The kernel may answer a seek from the attributes that it has cached before the open.
  const uint64_t saved = journal ? journal->LoadReportedEnd() : 0;
  OnEndReported(saved != 0 ? saved : state_->write_state->kernel_size());
  has_sought_ = false;
}

FileHandle::~FileHandle() {
  if (WritesAtOffsets(access_)) --state_->write_state->offset_writers;
}

void FileHandle::OnEndReported(uint64_t size) {
  has_sought_ = true;
  if (WritesAtOffsets(access_) && reported_end_.exchange(size) != size && journal())
    journal()->SaveReportedEnd(size);
}

uint64_t FileHandle::KnownEndFor(uint64_t offset) const {
  const uint64_t kernel_size = state_->write_state->kernel_size();
  // A concurrent stat(2) may have raised the kernel's size before lseek(2) returned it.
  const uint64_t first = reported_end_, last = has_sought_ ? std::max(first, kernel_size) : first;
  return first <= offset && offset <= last ? offset : kernel_size;
}

absl::Status FileHandle::CheckLocks() const {
  if (!lock_user_->lost.load(std::memory_order_relaxed)) return absl::OkStatus();
  return MakeError(v1::INPUT_OUTPUT, StrCat("inode=", file_->inode(),
                                            ": the lock was lost with the session; open it again"));
}

void FileHandle::TrackLock(const FileLock& lock) {
  absl::MutexLock locked(&locks_mutex_);
  if (lock_owners_.insert({lock.whole_file, lock.owner}).second && journal())
    journal()->SaveLockOwners(lock_owners_);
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
  return target_ == lock.inode && lock_owners_.contains({lock.whole_file, lock.owner});
}

std::vector<FileLock> FileHandle::TrackedLocks() const {
  std::vector<FileLock> locks;
  absl::MutexLock locked(&locks_mutex_);
  for (const auto& [whole_file, owner] : lock_owners_)
    locks.push_back({.inode = target_, .whole_file = whole_file, .owner = owner});
  return locks;
}

void FileHandle::Write(uint64_t offset, std::string_view bytes, WriteMode mode, Written done) {
  if (state_->BeginWrite()) mode.is_whole_call = nullptr;  // a first part's error is never hidden
  if (journal() && journal()->shared().queue.FindWrite(RequestJournal::Current()))
    return ResumeWrite(offset, Truncate(bytes, mode).size(), mode, std::move(done));
  ++lock_user_->writes;
  const absl::Cleanup end_write = [user = lock_user_] { --user->writes; };
  if (absl::Status locks_status = CheckLocks(); !locks_status.ok())
    return std::move(done)(locks_status);
  if (absl::Status late = state_->TakeForWrite(); !late.ok())
    return state_->Fail(late, mode, std::move(done));
  if (bytes.empty()) return std::move(done)(size_t{0});
  if (mode.max_held_bytes != 0) uses_lines_.store(true, std::memory_order_relaxed);
  bytes = Truncate(bytes, mode);
  // After a remainder, or in a successor, no offset that the program knows can be the right one.
  if (!mode.append && uses_lines_) {
    absl::MutexLock lock(&state_->mutex);
    mode.append = !state_->lines.remainder().bytes.empty();
  }
  if (offset >= state_->write_state->rotated_size) mode.append = true;
  if (absl::Status queue_space = file_->AwaitRoom(bytes.size()); !queue_space.ok())
    return std::move(done)(queue_space);
  // Check again: the queue may have space because its records failed.
  if (absl::Status late = state_->TakeForWrite(); !late.ok())
    return state_->Fail(late, mode, std::move(done));
  const bool to_spool =
      mode.durable && mode.spooled && mode.durability == DurabilityLevel::kInSpool;
  if (to_spool) mode.durable = false;
  if (!mode.durable && !mode.spooled) mode.durable = !MayAckEarly(bytes.size());
  std::optional<uint64_t> end;
  if (!mode.append) {
    const absl::StatusOr<std::optional<uint64_t>> queried_end = QueryEndFor(offset);
    if (!queried_end.ok()) return std::move(done)(queried_end.status());
    end = *queried_end;
  }
  std::optional<absl::StatusOr<size_t>> answer;
  {
    absl::MutexLock lock(&order_);
    answer = Queue(offset, bytes, mode, end, done);
  }
  if (!answer) return;
  if (!to_spool || !answer->ok()) return std::move(done)(*std::move(answer));
  AwaitQueue(
      [](State& state, absl::Status stored) {
        stored.Update(state.TakeForWrite());
        return stored;
      },
      mode.durability,
      [state = state_, offset, size = **answer, mode,
       done = std::move(done)](absl::Status stored) mutable {
        if (stored.ok()) return std::move(done)(size);
        state->Refuse(offset, size);
        // The record stays queued, so the program must not conclude that it was not written.
        if (HasReason(stored, v1::INTERRUPTED))
          stored = MakeError(v1::IN_DOUBT, StrCat(FromAbsl(stored.message()),
                                                  " before the record was on the local disk"));
        state->Fail(stored, mode, std::move(done));
      });
}

uint64_t FileHandle::MaxRemainder() const {
  return std::min<uint64_t>(LineBuffer::kMaxRemainderBytes, file_->max_record_bytes() / 4);
}

std::string_view FileHandle::Truncate(std::string_view bytes, const WriteMode& mode) const {
  return bytes.substr(0, file_->max_record_bytes() -
                             (uses_lines_ || mode.max_held_bytes != 0 ? MaxRemainder() : 0));
}

size_t FileHandle::HoldRemainder(std::string_view bytes, const WriteMode& mode,
                                 LineBuffer::Remainder& before) {
  absl::MutexLock lock(&state_->mutex);
  LineBuffer& lines = state_->lines;
  const size_t end = mode.max_held_bytes == 0
                         ? bytes.size()
                         : lines.FindRecordEnd(bytes, {MaxRemainder(), mode.max_held_bytes});
  if (end == bytes.size() && lines.remainder().bytes.empty()) return end;
  before = lines.Replace(
      {StrCat(end == 0 ? std::string_view(lines.remainder().bytes) : "", bytes.substr(end)),
       mode.owner});
  if (journal()) journal()->SaveRemainder(before, lines.remainder());
  return end;
}

void FileHandle::QueueRemainder(std::optional<uint64_t> owner) {
  if (!uses_lines_.load(std::memory_order_relaxed)) return;
  absl::MutexLock order(&order_);
  LineBuffer::Remainder held;
  {
    absl::MutexLock lock(&state_->mutex);
    const LineBuffer::Remainder& now = state_->lines.remainder();
    if (now.bytes.empty() || owner.value_or(now.owner) != now.owner) return;
    held = state_->lines.Replace({});
    if (journal()) journal()->SaveRemainder(held, {});
  }
  ++lock_user_->writes;
  const absl::Cleanup end_write = [this] { --lock_user_->writes; };
  if (absl::Status locks_status = CheckLocks(); !locks_status.ok())
    return state_->Lose(locks_status);
  const UnattendedScope unattended;
  const QueueJournal::WriteScope write(RequestJournal::Current(), journal() ? journal()->id() : 0);
  state_->write_state->early_ack.OnQueued(Now());
  file_->AppendAsync(held.bytes, [state = state_](const absl::StatusOr<FileOffset>& at) {
    state->write_state->early_ack.OnCompleted(at.status(), Now());
    if (IsLost(at.status())) state->Lose(at.status());
  });
}

void FileHandle::ResumeWrite(uint64_t offset, size_t size, WriteMode mode, Written done) {
  state_->write_state->RaiseKernelSize(offset + size);
  auto reply = [state = state_, &queue = journal()->shared().queue,
                request = RequestJournal::Current(), offset, size, mode,
                done = std::move(done)](absl::Status stored) mutable {
    stored.Update(queue.FindWrite(request).value_or(absl::OkStatus()));
    if (stored.ok()) return std::move(done)(size);
    state->Refuse(offset, size);
    // The record stays queued, so the program must not conclude that it was not written.
    if (HasReason(stored, v1::INTERRUPTED))
      stored = MakeError(v1::IN_DOUBT, FromAbsl(stored.message()));
    state->FailQueued(stored, mode, std::move(done));
  };
  // Without a spool, the earlier daemon may have intended to wait even for a buffered write.
  if (mode.spooled && !mode.durable) return reply(absl::OkStatus());
  AwaitQueue([](State&, absl::Status stored) { return stored; }, mode.durability, std::move(reply));
}

bool FileHandle::MayAckEarly(uint64_t bytes) {
  if (closed_.load(std::memory_order_relaxed)) {
    closed_.store(false, std::memory_order_relaxed);
    return false;
  }
  return state_->write_state->early_ack.AllowsEarlyAck(
             is_duplicated_.load(std::memory_order_relaxed), Now()) &&
         bytes <= file_->SecuredRoom();
}

absl::StatusOr<std::optional<uint64_t>> FileHandle::QueryEndFor(uint64_t offset) {
  {
    absl::MutexLock lock(&state_->mutex);
    if (state_->position.Classify(offset, KnownEndFor(offset), std::nullopt) !=
        WritePosition::WriteKind::kQueryEnd)
      return std::optional<uint64_t>();
  }
  APPENDFS_RETURN_IF_ERROR(WaitForQueue(*file_));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t end, file_->Size());
  return std::optional<uint64_t>(end);
}

std::optional<absl::StatusOr<size_t>> FileHandle::Queue(uint64_t offset, std::string_view bytes,
                                                        WriteMode mode, std::optional<uint64_t> end,
                                                        Written& done) {
  using WriteKind = WritePosition::WriteKind;
  InodeWriteState& write_state = *state_->write_state;
  WriteKind kind = WriteKind::kAppend;
  uint64_t gap_begin = offset;
  {
    absl::MutexLock lock(&state_->mutex);
    WritePosition& position = state_->position;
    if (mode.append) {
      position.OnAppended(offset, bytes.size());
    } else {
      kind = position.Classify(offset, KnownEndFor(offset), end);
      if (kind == WriteKind::kRefused || kind == WriteKind::kQueryEnd)
        return NotAtEnd(file_->inode(), offset);
      if (kind == WriteKind::kGap) gap_begin = position.GapBegin();
      if (offset - gap_begin > kMaxGapBytes) return GapTooLarge(file_->inode(), offset - gap_begin);
      // Update the position before queuing, because a failure callback reverts it.
      const WritePosition before = position;
      position.OnQueued(kind, offset, bytes.size());
      if (journal()) journal()->SavePosition(before, position);
    }
  }
  has_sought_.store(false, std::memory_order_relaxed);
  write_state.RaiseKernelSize(offset + bytes.size());
  std::string_view record = bytes;
  LineBuffer::Remainder before;
  std::string joined;
  if (mode.append && uses_lines_) {
    record = bytes.substr(0, HoldRemainder(bytes, mode, before));
    if (record.empty()) return bytes.size();
    if (!before.bytes.empty()) record = joined = StrCat(before.bytes, record);
  }
  const bool has_changed_remainder = record.data() != bytes.data() || record.size() != bytes.size();
  // Wait for the result, because another writer may have appended since the size was queried.
  const bool durable = mode.durable || (kind == WriteKind::kAppendAt && end);
  auto outcome = [state = state_, done = durable ? std::move(done) : Written(), durable, offset,
                  mode, size = bytes.size(), has_changed_remainder,
                  before = durable ? std::move(before) : LineBuffer::Remainder()](
                     absl::StatusOr<FileOffset> at) mutable {
    state->write_state->early_ack.OnCompleted(at.status(), Now());
    if (!durable) {
      if (IsLost(at.status())) state->Lose(at.status());
    } else if (at.ok()) {
      std::move(done)(size);
    } else {
      // Revert even if the spool has the record: after an error, the kernel does not advance the
      // file position.
      state->Refuse(offset, size);
      if (has_changed_remainder) state->RestoreRemainder(std::move(before), at.status());
      state->FailQueued(at.status(), mode, std::move(done));
    }
  };
  // A write that is acknowledged early must continue even if the caller is interrupted.
  std::optional<UnattendedScope> unattended;
  if (!durable) unattended.emplace();
  write_state.early_ack.OnQueued(Now());
  if (kind != WriteKind::kAppend) FillGap(gap_begin, offset);
  const QueueJournal::WriteScope write(RequestJournal::Current(),
                                       journal() && !durable ? journal()->id() : 0);
  if (kind == WriteKind::kAppend)
    file_->AppendAsync(record, std::move(outcome));
  else
    file_->AppendAtAsync(FileOffset(offset), bytes, std::move(outcome));
  if (!durable) return bytes.size();
  file_->FlushAsync([] {});  // the writer is waiting, so skip the batching delay
  return std::nullopt;
}

void FileHandle::FillGap(uint64_t from, uint64_t to) {
  const std::string zeros(std::min({to - from, file_->max_record_bytes(), uint64_t{1} << 20}), 0);
  const QueueJournal::WriteScope write(/*request=*/0, journal() ? journal()->id() : 0);
  while (from < to) {
    const uint64_t size = std::min<uint64_t>(to - from, zeros.size());
    if (absl::Status queue_space = file_->AwaitRoom(size); !queue_space.ok())
      return state_->Lose(queue_space);
    state_->write_state->early_ack.OnQueued(Now());
    file_->AppendAtAsync(FileOffset(from), std::string_view(zeros).substr(0, size),
                         [state = state_](absl::StatusOr<FileOffset> at) {
                           state->write_state->early_ack.OnCompleted(at.status(), Now());
                           if (IsLost(at.status())) state->Lose(at.status());
                         });
    from += size;
  }
}

absl::Status FileHandle::SetSize(uint64_t size) {
  APPENDFS_RETURN_IF_ERROR(WaitForQueue(*file_));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t end, file_->Size());
  if (size == end) return absl::OkStatus();
  {
    absl::MutexLock order(&order_);
    {
      absl::MutexLock lock(&state_->mutex);
      if (size < end || !state_->position.MayFillFrom(end))
        return MakeError(v1::NOT_PERMITTED, StrCat("inode=", file_->inode(), ": truncation to ",
                                                   size, " of ", end, " bytes"));
      if (size - end > kMaxGapBytes) return GapTooLarge(file_->inode(), size - end);
      const WritePosition before = state_->position;
      state_->position.OnQueued(WritePosition::WriteKind::kGap, end, size - end);
      if (journal()) journal()->SavePosition(before, state_->position);
    }
    FillGap(end, size);
  }
  APPENDFS_RETURN_IF_ERROR(WaitForQueue(*file_));
  return state_->TakeForWrite();
}

void FileHandle::Sync(Done done, DurabilityLevel durability) {
  QueueRemainder();
  if (journal())
    done = [state = state_, done = std::move(done)](absl::Status result) mutable {
      const bool has_failed = !result.ok();
      std::move(done)(std::move(result));
      if (has_failed) state->AfterErrorReply();
    };
  AwaitQueue(
      [](State& state, absl::Status stored) { return stored.ok() ? state.TakeForSync() : stored; },
      durability, std::move(done));
}

void FileHandle::AwaitQueue(MakeResult make_result, DurabilityLevel durability, Done done) {
  if (absl::Status locks_status = CheckLocks(); !locks_status.ok())
    return std::move(done)(locks_status);
  // `done` is called once, on completion or on interruption, whichever comes first.
  struct Waiting {
    std::atomic<bool> completed = false;
    Done done;
  };
  auto waiting = std::make_shared<Waiting>();
  waiting->done = std::move(done);
  Interruption* const interruption = Interruption::OfThisThread();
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
      durability, std::move(done));
}

void FileHandle::State::Lose(const absl::Status& why) {
  // Report EIO, not EINTR: the later call that gets this error was not interrupted.
  const absl::Status late =
      HasReason(why, v1::INTERRUPTED) ? WithErrnoOf(v1::INPUT_OUTPUT, why) : why;
  absl::MutexLock lock(&mutex);
  position.OnLost();
  for_write.Update(late);
  for_close.Update(late);
  write_state->errors.Add(late);
  if (!journal) return;
  journal->shared().queue.SetWriteError(journal->id(), late);
  journal->SavePosition(position);
}

void FileHandle::State::Refuse(uint64_t offset, uint64_t size) {
  absl::MutexLock lock(&mutex);
  position.OnRefused(offset, size);
  if (journal) journal->SavePosition(position);
}

void FileHandle::State::RestoreRemainder(LineBuffer::Remainder before, const absl::Status& why) {
  // If the record may reach the file, its error is EIO, and `before` must not be appended twice.
  if (HasReason(why, v1::IN_DOUBT) || HasReason(why, v1::SPOOLED)) before = {};
  absl::MutexLock lock(&mutex);
  if (journal) journal->SaveRemainder(before, before);
  lines.Replace(std::move(before));
}

void FileHandle::State::AfterErrorReply() {
  absl::MutexLock lock(&mutex);
  if (journal && for_close.ok()) journal->shared().queue.ClearWriteError(journal->id());
  if (journal && for_write.ok()) journal->SaveHiddenError(for_write);
}

absl::Status FileHandle::State::TakeForWrite() {
  absl::MutexLock lock(&mutex);
  return std::exchange(for_write, absl::OkStatus());
}

bool FileHandle::State::BeginWrite() {
  absl::MutexLock lock(&mutex);
  return std::exchange(is_between_calls, false);
}

void FileHandle::State::Fail(const absl::Status& why, const WriteMode& mode, Written done) {
  const bool may_be_hidden = mode.is_whole_call != nullptr && !mode.is_whole_call();
  {
    absl::MutexLock lock(&mutex);
    is_between_calls = true;
    if (may_be_hidden) for_write.Update(why);
    if (may_be_hidden && journal) journal->SaveHiddenError(for_write);
  }
  std::move(done)(why);
  if (!may_be_hidden) AfterErrorReply();
}

void FileHandle::State::FailQueued(const absl::Status& why, const WriteMode& mode, Written done) {
  if (HasReason(why, v1::IN_DOUBT) || HasReason(why, v1::SPOOLED))
    return Fail(why, mode, std::move(done));
  std::move(done)(why);
}

absl::Status FileHandle::State::TakeForSync() {
  absl::MutexLock lock(&mutex);
  for_close = absl::OkStatus();
  absl::Status error = write_state->errors.CheckAndAdvance(errors_reported);
  error.Update(std::exchange(for_write, absl::OkStatus()));
  return error;
}

absl::Status FileHandle::State::ForClose() {
  absl::MutexLock lock(&mutex);
  return for_close.ok() ? for_write : for_close;
}

}  // namespace appendfs::fuse
