#include "client/impl/file_impl.h"

#include <algorithm>
#include "absl/synchronization/notification.h"
#include "client/read/time_index_reader.h"
#include "common/interruption.h"

namespace appendfs {

File::Appended FileImpl::FromThisFile(Appended done) const {
  if (state_->log_offset == 0) return done;
  return
      [start = state_->log_offset, done = std::move(done)](absl::StatusOr<FileOffset> at) mutable {
        if (at.ok()) at = FileOffset(at->bytes() - std::min(at->bytes(), start));
        std::move(done)(std::move(at));
      };
}

void FileImpl::Queue(std::string_view record, std::optional<FileOffset> expected,
                     const WriteContext& context, Appended done) {
  const uint64_t start = state_->log_offset;
  if (expected) expected = FileOffset(std::min(expected->bytes(), UINT64_MAX - start) + start);
  state_->appender->Append(record, expected, FromThisFile(std::move(done)), context);
}

absl::StatusOr<FileStatus> FileImpl::StatCurrent() {
  APPENDFS_ASSIGN_OR_RETURN(const v1::Entry entry, shared_.get_current(state_->log));
  return shared_.statuses.AsKnown(entry);
}

absl::StatusOr<FileOffset> FileImpl::Append(std::string_view record) {
  struct Answer {
    absl::StatusOr<FileOffset> offset = FileOffset();
    absl::Notification arrived;
  };
  auto answer = std::make_shared<Answer>();
  Queue(record, std::nullopt, WriteContext::OfSynchronousCall(),
        [answer](absl::StatusOr<FileOffset> offset) {
          answer->offset = std::move(offset);
          answer->arrived.Notify();
        });
  FlushAsync([answer] {});  // the caller waits, so send without lingering
  answer->arrived.WaitForNotification();
  return answer->offset;
}

absl::Status FileImpl::CheckAppendable() const {
  APPENDFS_RETURN_IF_ERROR(state_->appender->CheckAppendable());
  // An appender with spooled records outlives its file, so it may not know of the seal yet.
  if (state_->final_size) return MakeError(v1::NOT_PERMITTED, "the file is sealed (appendfs seal)");
  return absl::OkStatus();
}

absl::Status FileImpl::Flush() {
  auto flushed = std::make_shared<PendingAnswer<std::optional<absl::Status>>>();
  SyncAsync([flushed](const absl::Status& waited) { flushed->Set(std::optional(waited)); });
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<absl::Status> waited, flushed->Take());
  APPENDFS_RETURN_IF_ERROR(state_->appender->TakeFailure());
  return *waited;
}

absl::StatusOr<bool> FileImpl::HasReplicaAt(FileOffset offset) {
  const absl::StatusOr<Piece> piece =
      state_->reader->Locate(offset.bytes(), /*refresh=*/false, Deadline());
  // The byte is newer than the reader's list of chunks.
  if (HasReason(piece.status(), v1::STALE_EPOCH)) return true;
  APPENDFS_RETURN_IF_ERROR(piece.status());
  return piece->chunk.tier() != v1::TIER_COLD &&
         std::ranges::any_of(piece->chunk.replicas(),
                             [](const auto& replica) { return !replica.address().empty(); });
}

absl::StatusOr<OffsetBounds> FileImpl::OffsetAtTime(uint64_t time_ns) {
  return TimeIndexReader(*state_->reader, Deadline()).OffsetAtTime(time_ns);
}

absl::StatusOr<TimedRanges> FileImpl::SelectByTime(uint64_t size, const FileStatus& status,
                                                   const TimeRange& times, bool with_times) {
  return TimeIndexReader(*state_->reader, Deadline()).SelectByTime(size, status, times, with_times);
}

absl::StatusOr<std::vector<AppendTime>> FileImpl::AppendTimes(FileOffset begin, FileOffset end) {
  return TimeIndexReader(*state_->reader, Deadline()).AppendTimes(begin.bytes(), end.bytes());
}

}  // namespace appendfs
