#include "client/search/buffered_file.h"

#include <algorithm>

namespace appendfs {

absl::StatusOr<Buffer> BufferedFile::Read(FileOffset offset, uint64_t length) {
  const uint64_t at = offset.bytes();
  length = std::min(length, size_ - std::min(size_, at));
  const auto is_buffered = [&] {
    return at >= window_begin_ && at + length <= window_begin_ + window_.size();
  };
  if (!is_buffered() && length < kWindowBytes) {
    window_begin_ = at;
    window_ = file_->Read(offset, std::min(kWindowBytes, size_ - at)).value_or(Buffer());
  }
  return is_buffered() ? window_.Slice(at - window_begin_, length) : file_->Read(offset, length);
}

absl::StatusOr<std::vector<AppendTime>> BufferedFile::AppendTimes(FileOffset begin,
                                                                  FileOffset end) {
  if (spans_.empty() || begin < spans_.front().begin || begin >= spans_.back().end) {
    APPENDFS_ASSIGN_OR_RETURN(spans_, file_->AppendTimes(begin, FileOffset(size_)));
  }
  const auto first = std::ranges::upper_bound(spans_, begin, {}, &AppendTime::end);
  if (first == spans_.end() || end <= begin) return std::vector<AppendTime>();
  AppendTime span = *first;
  span.begin = begin;
  span.end = std::min(span.end, end);
  return std::vector{span};
}

}  // namespace appendfs
