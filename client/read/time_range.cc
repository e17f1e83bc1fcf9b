#include "client/read/time_range.h"

#include <algorithm>
#include <string>
#include <vector>

#include "client/read/known_text.h"
#include "common/clock.h"

namespace appendfs {
namespace {

constexpr uint64_t kNanosInSecond = 1'000'000'000;
constexpr uint64_t kMaxSecondsAhead = 300;  // by which the reader's clock may lag
constexpr uint64_t kMaxLineLookBack = 16 << 20;

uint64_t EndOfSecond(uint64_t time_ns) { return (time_ns / kNanosInSecond + 1) * kNanosInSecond; }

// A file whose mtime was set to before its last append is a copy, such as an import. No line is
// newer than the mtime, and nothing else is known of their times. Returns 0 for other files.
absl::StatusOr<uint64_t> FindCopyMtime(File& file, uint64_t size, const FileStatus& status) {
  if (status.log_offset != 0 ||
      status.mtime_ns / kNanosInSecond >= status.ctime_ns / kNanosInSecond)
    return 0;
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus now, file.Stat());  // it may have grown
  APPENDFS_ASSIGN_OR_RETURN(const ByteRange later,
                            FindRecordRange(file, size, {.since_ns = EndOfSecond(now.mtime_ns)}));
  return later.begin == size || !later.exact ? 0 : std::max<uint64_t>(now.mtime_ns, 1);
}

}  // namespace

absl::StatusOr<ByteRange> FindRecordRange(File& file, uint64_t size, const TimeRange& times) {
  if (!times.is_set() || size == 0) return ByteRange{0, size};
  const absl::StatusOr<std::vector<AppendTime>> last =
      file.AppendTimes(FileOffset(size - 1), FileOffset(size));
  if (HasReason(last.status(), v1::NOT_SUPPORTED)) return ByteRange{0, size, /*exact=*/false};
  APPENDFS_RETURN_IF_ERROR(last.status());
  ByteRange range{0, size};
  const auto find = [&](uint64_t second) -> absl::StatusOr<OffsetBounds> {
    OffsetBounds bounds{FileOffset(size), FileOffset(size)};
    // For a time after the last append, OffsetAtTime would confirm the file's size. That is not
    // needed here, and is impossible while the last chunk has no quorum.
    if (!last->empty() && last->front().second < second) return bounds;
    APPENDFS_ASSIGN_OR_RETURN(bounds, file.OffsetAtTime(second * kNanosInSecond));
    range.exact = range.exact && bounds.earliest == bounds.latest;
    return bounds;
  };
  if (times.since_ns > 0) {
    APPENDFS_ASSIGN_OR_RETURN(const OffsetBounds since, find(times.since_ns / kNanosInSecond));
    range.begin = std::min(since.earliest.bytes(), size);
  }
  if (times.until_ns > 0 && range.begin < size) {
    APPENDFS_ASSIGN_OR_RETURN(const OffsetBounds until,
                              find((times.until_ns - 1) / kNanosInSecond + 1));
    range.end = std::clamp(until.latest.bytes(), range.begin, size);
  }
  // Times never decrease within a file. After a clock that was ahead has been corrected, new lines
  // therefore get the last wrong time, and one that has not come yet says nothing about them.
  const uint64_t future = SystemClock().WallNanos() / kNanosInSecond + kMaxSecondsAhead;
  if (last->empty() || last->front().second <= future || !last->front().exact ||
      std::max(times.since_ns, times.until_ns) / kNanosInSecond > future)
    return range;
  APPENDFS_ASSIGN_OR_RETURN(const OffsetBounds wrong, find(future + 1));
  if (range.end >= wrong.earliest.bytes()) range = {range.begin, size, /*exact=*/false};
  return range;
}

absl::StatusOr<TimedRange> FindTimedRange(File& file, uint64_t size, const FileStatus* status,
                                          const TimeRange& times) {
  APPENDFS_ASSIGN_OR_RETURN(const ByteRange range, FindRecordRange(file, size, times));
  if (range.begin == size || status == nullptr) return TimedRange{range};
  // Without a time range, this only affects the order of a merge, so a failure is no error.
  const absl::StatusOr<uint64_t> copy = FindCopyMtime(file, size, *status);
  if (!times.is_set()) return TimedRange{range, copy.value_or(0)};
  APPENDFS_RETURN_IF_ERROR(copy.status());
  if (*copy == 0) return TimedRange{range};
  if (EndOfSecond(*copy) <= times.since_ns) return TimedRange{{size, size}, *copy};
  return TimedRange{{0, size, /*exact=*/times.since_ns == 0 && *copy < times.until_ns}, *copy};
}

absl::StatusOr<ByteRange> FindLineRange(File& file, uint64_t size, const TimeRange& times) {
  APPENDFS_ASSIGN_OR_RETURN(const ByteRange records, FindRecordRange(file, size, times));
  return AlignToLines(file, size, records);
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
