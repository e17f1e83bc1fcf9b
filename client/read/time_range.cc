#include "client/read/time_range.h"

#include <algorithm>
#include <string>
#include <vector>

#include "client/read/known_text.h"
#include "client/read/timed_line_reader.h"
#include "common/clock.h"

namespace appendfs {
namespace {

constexpr uint64_t kNanosInSecond = 1'000'000'000;
constexpr uint64_t kMaxSecondsAhead = 300;  // by which the reader's clock may lag
constexpr uint64_t kMaxLineLookBack = 16 << 20;

// A file whose mtime was set to before its last append is a copy, such as an import. No line is
// newer than the mtime, and nothing else is known of their times.
bool MayBeCopy(const FileStatus& status) {
  return status.log_offset == 0 &&
         status.mtime_ns / kNanosInSecond < status.ctime_ns / kNanosInSecond;
}

// Returns 0 unless the file is a copy. `last` is the time of its last byte.
absl::StatusOr<uint64_t> FindCopyMtime(File& file, const AppendTime& last) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus now, file.Stat());  // it may have grown
  const bool is_copy = last.exact && last.second > now.mtime_ns / kNanosInSecond;
  return is_copy ? std::max<uint64_t>(now.mtime_ns, 1) : 0;
}

TimedRanges SelectCopy(uint64_t size, uint64_t mtime_ns, const TimeRange& times) {
  if (mtime_ns / kNanosInSecond < times.since_ns / kNanosInSecond) return {.is_before = true};
  const bool is_exact = times.since_ns == 0 && (times.until_ns == 0 || mtime_ns < times.until_ns);
  return {.ranges = {{0, size}},
          .times = TimeSpread::Of(mtime_ns / 1'000'000),
          .inexact_end = is_exact ? 0 : size,
          .copy_mtime_ns = mtime_ns};
}

}  // namespace

v1::TimeQuery TimeRange::ToQuery() const {
  v1::TimeQuery query;
  query.set_since_ms(since_ns / 1'000'000);
  query.set_until_ms(until_ns == 0 ? 0 : (until_ns - 1) / 1'000'000 + 1);
  query.set_with_arrivals(until_ns == 0);
  // Arrivals never decrease within a file. After a clock that was ahead has been corrected, new
  // records therefore get the last wrong time, and one that has not come yet says nothing.
  const uint64_t future = SystemClock().WallNanos() / kNanosInSecond + kMaxSecondsAhead;
  if (std::max(since_ns, until_ns) / kNanosInSecond <= future) query.set_future_second(future);
  return query;
}

void TimedRanges::Add(const v1::TimeSelection& selection, uint64_t base, uint64_t end) {
  for (int i = 0; i < std::min(selection.begins_size(), selection.ends_size()); ++i) {
    const uint64_t previous = ranges.empty() ? 0 : ranges.back().end;
    const ByteRange range{std::max(previous, base + selection.begins(i)),
                          std::min(end, base + selection.ends(i))};
    if (range.begin >= range.end) continue;
    if (ranges.empty() || previous != range.begin) ranges.push_back(range);
    ranges.back().end = range.end;
  }
  times.Add({selection.earliest_ms(), selection.latest_ms(), selection.disorder_ms()});
  if (selection.inexact_end() != 0) inexact_end = std::min(end, base + selection.inexact_end());
  omits_late |= selection.omits_late();
}

absl::StatusOr<TimedRanges> FindTimedRanges(File& file, uint64_t size, const FileStatus& status,
                                            bool may_stat, const TimeRange& times,
                                            TimeDetail detail) {
  if (size == 0) return TimedRanges{.is_before = true};
  TimedRanges whole{.ranges = {{0, size}}, .inexact_end = times.is_set() ? size : 0};
  auto* const selector = dynamic_cast<TimeSelector*>(&file);
  if (selector == nullptr || (!times.is_set() && detail == TimeDetail::kNone)) return whole;
  const bool may_be_copy = may_stat && MayBeCopy(status);
  AppendTime last;
  if (times.is_set() || may_be_copy) {
    APPENDFS_ASSIGN_OR_RETURN(last, LineTimes().At(file, size - 1, size));
    if (last.second < times.first_arrival_ns() / kNanosInSecond)
      return TimedRanges{.is_before = true};
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t mtime_ns, may_be_copy ? FindCopyMtime(file, last) : 0);
    if (mtime_ns != 0) return SelectCopy(size, mtime_ns, times);
  }
  if (!times.is_set() && detail != TimeDetail::kOrder) return whole;
  APPENDFS_ASSIGN_OR_RETURN(
      TimedRanges found, selector->SelectByTime(size, status, times, detail == TimeDetail::kOrder));
  found.is_before = found.ranges.empty() && last.second < times.since_ns / kNanosInSecond;
  found.is_after = last.exact && !times.MayPrecedeEnd(last.second * kNanosInSecond, 0);
  return found;
}

absl::StatusOr<uint64_t> FindMtimeOfCopy(File& file) {
  if (file.log_offset() != 0) return 0;
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, file.Stat());
  APPENDFS_ASSIGN_OR_RETURN(
      const TimedRanges timed,
      FindTimedRanges(file, status.size, status, /*may_stat=*/true, {}, TimeDetail::kLineTimes));
  return timed.copy_mtime_ns;
}

absl::StatusOr<LinesSince> FindLinesSince(File& file, uint64_t size, const FileStatus& status,
                                          uint64_t since_ns) {
  APPENDFS_ASSIGN_OR_RETURN(
      const TimedRanges found,
      FindTimedRanges(file, size, status, /*may_stat=*/true, {.since_ns = since_ns}));
  APPENDFS_ASSIGN_OR_RETURN(
      const uint64_t begin,
      FindLineStart(file, found.ranges.empty() ? size : found.ranges[0].begin));
  return LinesSince{begin, found.inexact_end == 0};
}

AppendTime ToAppendTime(ByteRange bytes, uint64_t second, bool exact, uint64_t written_ms) {
  return {FileOffset(bytes.begin), FileOffset(bytes.end), second, exact && written_ms != kLostStamp,
          written_ms > kLostStamp ? written_ms : std::min(second, UINT64_MAX / 1000) * 1000};
}

absl::StatusOr<ByteRange> AlignToLines(File& file, uint64_t size, ByteRange records) {
  if (records.begin == records.end) return records;
  APPENDFS_ASSIGN_OR_RETURN(records.begin, FindLineStart(file, records.begin));
  if (records.end == size) return records;
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t end, FindLineStart(file, records.end));
  records.end = std::max(records.begin, end);
  return records;
}

absl::StatusOr<uint64_t> FindLineStart(File& file, uint64_t offset) {
  const auto* const known = dynamic_cast<const KnownText*>(&file);
  if (known != nullptr && known->StartsLine(offset)) return offset;
  // A record nearly always ends a line, so the first read is small. It also triggers no read-ahead.
  uint64_t step = 256;
  for (uint64_t end = offset; end > 0; step = std::min<uint64_t>(step * 16, 1 << 20)) {
    if (offset - end >= kMaxLineLookBack) return offset;
    const uint64_t begin = end - std::min(end, step);
    std::string bytes;
    while (begin + bytes.size() < end) {  // a read that fails midway returns fewer bytes
      const uint64_t at = begin + bytes.size();
      APPENDFS_ASSIGN_OR_RETURN(const Buffer part, file.Read(FileOffset(at), end - at));
      if (part.empty()) return MakeError(v1::INPUT_OUTPUT, "unexpected end of file");
      bytes.append(part.view());
    }
    if (const size_t newline = bytes.rfind('\n'); newline != bytes.npos) return begin + newline + 1;
    end = begin;
  }
  return 0;
}

}  // namespace appendfs
