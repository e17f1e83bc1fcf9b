#include "client/search/timed_match_reader.h"

#include <algorithm>

#include "client/search/planned_file.h"

namespace appendfs {
namespace {

constexpr uint64_t kMaxTimedWindowBytes = 1 << 30;

}  // namespace

absl::StatusOr<bool> TimedMatchReader::Next() {
  if (!matches_.empty()) matches_.pop_front();
  while (matches_.empty() && unsearched_.begin < unsearched_.end)
    APPENDFS_RETURN_IF_ERROR(SearchWindow());
  if (matches_.empty()) return false;
  // Thousands of files may be read in turns, so a page of times covers no more than the buffer.
  const uint64_t last_byte = offset() + line().size() - 1;
  const uint64_t end = matches_.back().first + matches_.back().second.size();
  APPENDFS_ASSIGN_OR_RETURN(time_,
                            times_.At(*file_, last_byte, std::min(end, last_byte + buffer_bytes_)));
  return true;
}

absl::Status TimedMatchReader::SearchWindow() {
  APPENDFS_RETURN_IF_ERROR(failure_);
  const uint64_t begin = unsearched_.begin;
  uint64_t end = unsearched_.end;
  // The matches that a plan has fetched are in memory anyway, and count against its limit.
  const auto* const planned = dynamic_cast<const PlannedFile*>(file_.get());
  is_planned_ = planned != nullptr && planned->HasSearched(unsearched_);
  if (!is_planned_ && end - begin > window_bytes_) {
    // If those bytes cannot be read, the search reports that after the matches before them.
    const uint64_t line = FindLineStart(*file_, begin + window_bytes_).value_or(begin);
    if (line > begin && line + (1 << 20) > begin + window_bytes_) end = line;
  }
  found_bytes_ = 0;
  const absl::Status searched = search_.RunLines(*file_, {begin, end}, *this).status();
  if (found_bytes_ >= buffer_bytes_ || (!searched.ok() && !matches_.empty())) {
    if (found_bytes_ < buffer_bytes_) failure_ = searched;
    unsearched_.begin = matches_.back().first + matches_.back().second.size();
    window_bytes_ = 2 * (unsearched_.begin - begin);
    return absl::OkStatus();
  }
  APPENDFS_RETURN_IF_ERROR(searched);
  unsearched_.begin = end;
  if (found_bytes_ < buffer_bytes_ / 2)
    window_bytes_ = std::min(4 * window_bytes_, kMaxTimedWindowBytes);
  return absl::OkStatus();
}

absl::Status TimedMatchReader::OnLine(const FoundLine& line) {
  matches_.emplace_back(line.offset, line.bytes);
  if (!is_planned_) found_bytes_ += line.bytes.size() + sizeof matches_.back();
  return found_bytes_ < buffer_bytes_ ? absl::OkStatus() : absl::CancelledError();
}

}  // namespace appendfs
