#include "client/read/timed_line_reader.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr size_t kMaxTimedLineBytes = 256 << 20;

}  // namespace

TimedLineReader::TimedLineReader(std::shared_ptr<File> file, ByteRange range, uint64_t read_bytes,
                                 LineTimes times)
    : file_(std::move(file)),
      end_(range.end),
      read_bytes_(read_bytes),
      buffer_offset_(range.begin),
      times_(std::move(times)) {}

absl::StatusOr<bool> TimedLineReader::Next() {
  begin_ += std::exchange(length_, 0);
  if (offset() >= end_) return false;
  APPENDFS_RETURN_IF_ERROR(FindLineEnd());
  APPENDFS_ASSIGN_OR_RETURN(
      time_, times_.At(*file_, offset() + length_ - 1, buffer_offset_ + buffer_.size()));
  return true;
}

absl::Status TimedLineReader::FindLineEnd() {
  for (size_t scanned = begin_;;) {
    const size_t newline = buffer_.find('\n', scanned);
    const uint64_t at = buffer_offset_ + buffer_.size();
    if (newline != buffer_.npos || at >= end_) {
      length_ = (newline == buffer_.npos ? buffer_.size() : newline + 1) - begin_;
      return absl::OkStatus();
    }
    buffer_.erase(0, begin_);
    buffer_offset_ += std::exchange(begin_, 0);
    scanned = buffer_.size();
    if (scanned > kMaxTimedLineBytes)
      return MakeError(v1::TOO_LARGE,
                       StrCat("the line at offset ", offset(), " is longer than 256 MiB"));
    APPENDFS_ASSIGN_OR_RETURN(const Buffer bytes,
                              file_->Read(FileOffset(at), std::min(read_bytes_, end_ - at)));
    if (bytes.empty()) return MakeError(v1::INPUT_OUTPUT, "unexpected end of file");
    buffer_.append(bytes.view());
  }
}

absl::StatusOr<AppendTime> LineTimes::At(File& file, uint64_t offset, uint64_t end) {
  while (next_ < spans_.size() && spans_[next_].end.bytes() <= offset) ++next_;
  if (next_ == spans_.size()) {
    end = std::max(end, offset + 1);
    auto spans = file.AppendTimes(FileOffset(offset), FileOffset(end));
    if (HasReason(spans.status(), v1::NOT_SUPPORTED))
      spans = std::vector{
          ToAppendTime({offset, end}, AppendTime::kUnknownSecond, /*exact=*/false, kNoStamp)};
    APPENDFS_RETURN_IF_ERROR(spans.status());
    if (spans->empty()) return MakeError(v1::INPUT_OUTPUT, "unexpected end of file");
    spans_ = *std::move(spans);
    next_ = 0;
  }
  AppendTime time = spans_[next_];
  if (copy_mtime_ns_ != 0) time.written_ms = copy_mtime_ns_ / 1'000'000;
  return time;
}

}  // namespace appendfs
