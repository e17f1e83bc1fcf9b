#include "fuse/files/write_core.h"

#include <algorithm>

#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

// A request of the kernel has at most this many pages. A write that is one page smaller is never
// split, whatever its alignment.
constexpr uint64_t kPagesPerRequest = 256;
// With smaller records, writes get short counts to leave room for a remainder, as in release 0.6.0.
constexpr uint64_t kMinUnreservedRecordBytes = 768 << 10;

}  // namespace

WriteCore::WriteCore(InodeId inode, uint64_t max_record_bytes, bool writes_at_offsets, Saved saved)
    : inode_(inode),
      max_record_bytes_(max_record_bytes),
      writes_at_offsets_(writes_at_offsets),
      position_(saved.position),
      for_write_(std::move(saved.hidden_error)) {
  lines_.Replace(std::move(saved.remainder));
}

WriteCore::Reply WriteCore::ChooseReply(const WriteMode& mode, bool is_likely_stored) {
  if (!mode.durable) return mode.spooled || is_likely_stored ? Reply::kNow : Reply::kWhenCommitted;
  return mode.spooled && mode.durability == DurabilityLevel::kInSpool ? Reply::kWhenSpooled
                                                                      : Reply::kWhenCommitted;
}

uint64_t WriteCore::MaxRemainder() const {
  return std::min<uint64_t>(LineBuffer::kMaxRemainderBytes, max_record_bytes_ / 4);
}

size_t WriteCore::AcceptedSize(size_t size, const WriteMode& mode) const {
  // The count must not depend on the release, because one daemon may answer what another queued.
  const bool reserves =
      mode.max_held_bytes != 0 && !mode.observer && max_record_bytes_ < kMinUnreservedRecordBytes;
  return std::min<uint64_t>(size, max_record_bytes_ - (reserves ? MaxRemainder() : 0));
}

absl::StatusOr<WriteCore::Plan> WriteCore::Write(uint64_t offset, std::string_view bytes,
                                                 const WriteMode& mode, Reply reply,
                                                 const FileEnds& ends) {
  using WriteKind = WritePosition::WriteKind;
  const std::string_view held = remainder().bytes;
  const WriteKind kind = mode.append ? WriteKind::kAppend : position_.Classify(offset, ends);
  // The size of a rotated file stands still, so it is also the offset of earlier data.
  const bool overwrites =
      mode.targets_rotated_size && writes_at_offsets_ && position_.HasWrittenPast(offset);
  if (kind == WriteKind::kRefused || overwrites)
    return MakeError(v1::NOT_PERMITTED, StrCat("inode=", inode_, ": write at ", offset,
                                               ", which is not the end of the file"));
  // Exact offsets count the remainder.
  if (kind != WriteKind::kAppend && !held.empty()) return Plan{Plan::Prerequisite::kQueueRemainder};
  if (kind == WriteKind::kQueryEnd) return Plan{Plan::Prerequisite::kQueryEnd};

  const bool holds = kind == WriteKind::kAppend && mode.max_held_bytes != 0;
  const size_t lines_end =
      holds ? lines_.FindRecordEnd(bytes, {MaxRemainder(), mode.max_held_bytes}) : bytes.size();
  const std::optional<size_t> end = FitRecord(bytes, lines_end, holds);
  if (!end) return Plan{Plan::Prerequisite::kQueueRemainder};

  Plan plan{.bytes = bytes.substr(0, *end),
            .has_more_lines = *end < lines_end,
            .reply = *end == 0 ? Reply::kNow : reply};
  if (kind == WriteKind::kGap) {
    plan.gap = {position_.GapBegin(), offset};
    APPENDFS_RETURN_IF_ERROR(CheckGap(plan.gap));
  }
  if (kind != WriteKind::kAppend) {
    plan.expected = FileOffset(offset);
    // Only the cluster knows whether another writer has appended since the size was queried, or to
    // a successor. A spool would hide its refusal.
    const bool is_unconfirmed =
        kind == WriteKind::kGap
            ? !position_.is_exact() && (ends.rotated || ends.queried != plan.gap.begin)
            : ends.queried || offset != position_.GapBegin();
    if (is_unconfirmed) plan.reply = Reply::kWhenCommitted;
  }

  if (mode.append) {
    position_.OnAppended(offset, bytes.size());
  } else {
    if (!(PLANTED(kForgetPosition) && ends.rotated)) plan.old_position = position_;
    position_.OnQueued(kind, offset, bytes.size());
  }
  if (*end < bytes.size() || !held.empty())
    plan.old_remainder = lines_.Replace(
        {StrCat(*end == 0 ? held : "", bytes.substr(*end)), mode.owner, mode.observer});
  return plan;
}

std::optional<size_t> WriteCore::FitRecord(std::string_view bytes, size_t lines_end,
                                           bool holds) const {
  const uint64_t room =
      max_record_bytes_ - std::min<uint64_t>(remainder().bytes.size(), max_record_bytes_);
  if (lines_end <= room) return lines_end;
  // A write that the kernel never splits must stay in one record. A larger one is cut between two
  // lines instead, so that a program with a large buffer tears none.
  const bool is_atomic = bytes.size() <= max_record_bytes_ - max_record_bytes_ / kPagesPerRequest;
  if (is_atomic || !holds || bytes[lines_end - 1] != '\n') return std::nullopt;
  const size_t newline = bytes.substr(0, room).rfind('\n');
  return newline == bytes.npos ? std::nullopt : std::optional(newline + 1);
}

std::string WriteCore::TakeLines() {
  Remainder rest = remainder();
  std::string lines = rest.bytes.substr(0, rest.bytes.rfind('\n') + 1);
  rest.bytes.erase(0, lines.size());
  lines_.Replace(std::move(rest));
  return lines;
}

absl::Status WriteCore::CheckGap(Gap gap) const {
  if (gap.end - gap.begin <= kMaxGapBytes) return absl::OkStatus();
  return MakeError(v1::TOO_LARGE, StrCat("inode=", inode_, ": a gap of ", gap.end - gap.begin,
                                         " bytes; at most ", kMaxGapBytes));
}

absl::StatusOr<WriteCore::Gap> WriteCore::SetSize(uint64_t size, const FileEnds& ends) {
  if (ends.rotated == size && position_.HasWrittenPast(size))
    return MakeError(v1::NOT_PERMITTED, StrCat("inode=", inode_, ": truncation to ", size,
                                               " after writes to its successor"));
  const Gap gap{position_.EndOfOwnData(ends.rotated ? *ends.rotated : *ends.queried), size};
  if (size == gap.begin) return gap;
  if (size < gap.begin || ends.is_through_log || !position_.MayFillFrom(gap.begin))
    return MakeError(v1::NOT_PERMITTED, StrCat("inode=", inode_, ": truncation to ", size, " of ",
                                               gap.begin, " bytes"));
  APPENDFS_RETURN_IF_ERROR(CheckGap(gap));
  position_.OnQueued(WritePosition::WriteKind::kGap, gap.begin, size - gap.begin);
  return gap;
}

bool WriteCore::OnEndReported(uint64_t size) {
  position_.OnSought();
  return position_.SetReportedEnd(size);
}

void WriteCore::OnLost(const absl::Status& why) {
  // The remainder would take the offset of the lost record. The error covers both.
  if (writes_at_offsets_ && !position_.is_exact()) lines_.Replace({});
  position_.OnLost();
  for_write_.Update(why);
  for_close_.Update(why);
}

void WriteCore::OnRefused(uint64_t offset, uint64_t size, std::optional<Remainder> old_remainder,
                          bool may_be_stored) {
  // Revert even if the record may be stored: after an error, the kernel does not advance the file
  // position.
  position_.OnRefused(offset, size);
  if (!old_remainder) return;
  // The old remainder was acknowledged, but it must not appear twice or in a lost record's place.
  const bool is_gone = may_be_stored || (writes_at_offsets_ && has_lost_record());
  lines_.Replace(is_gone ? Remainder() : *std::move(old_remainder));
}

void WriteCore::OnErrorReply(const absl::Status& why, bool may_be_hidden) {
  is_between_calls_ = true;
  if (may_be_hidden) for_write_.Update(why);
}

absl::Status WriteCore::TakeErrorForSync() {
  for_close_ = absl::OkStatus();
  return TakeErrorForWrite();
}

}  // namespace appendfs::fuse
