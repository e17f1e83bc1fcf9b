#include "cli/files/log_reader.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "cli/files/time_options.h"
#include "cli/support/access.h"
#include "cli/support/paths.h"
#include "client/search/file_planner.h"
#include "client/search/file_search.h"

namespace appendfs::cli {

bool IsOlderThan(const SelectedFile& file, uint64_t since_ns) {
  return file.IsUnchangedSince(since_ns) && MayOpen(file.status, Access::kRead, file.path).ok();
}

absl::StatusOr<ReadSource> OpenSelectedFile(Client& client, const SelectedFile& file) {
  const auto opener = [&client, path = file.path, status = file.status,
                       early = file.open]() -> absl::StatusOr<std::shared_ptr<File>> {
    if (early) return early;
    return OpenListedFile(client, path, status);
  };
  absl::StatusOr<std::shared_ptr<File>> found =
      file.planner ? file.planner->Take(file.status.inode, opener) : nullptr;
  if (found.ok() && *found == nullptr) found = opener();
  if (!found.ok()) return WithPath(file.path, found.status());
  std::shared_ptr<File> open = *std::move(found);
  if (file.max_size) return ReadSource{file.path, std::move(open), *file.max_size};
  return MakeReadSource(file.path, std::move(open));
}

absl::Status CopyRange(const ReadSource& source, ByteRange range, Sink sink) {
  // Each read covers a whole read-ahead window and is fetched in parallel. With smaller reads, the
  // read-ahead would fetch several times the size of a short range.
  const uint64_t read_bytes = ClientOptions().readahead_bytes;
  for (uint64_t at = range.begin; at < range.end;) {
    const absl::StatusOr<Buffer> bytes =
        source.file->Read(FileOffset(at), std::min(read_bytes, range.end - at));
    if (!bytes.ok()) return WithPath(source.path, bytes.status());
    if (bytes->empty())
      return WithPath(source.path, MakeError(v1::INPUT_OUTPUT, "unexpected end of file"));
    APPENDFS_RETURN_IF_ERROR(sink(bytes->view()));
    at += bytes->size();
  }
  return absl::OkStatus();
}

std::optional<absl::StatusOr<LogPart>> LogReader::Next() {
  for (; queued_.empty() && next_file_ < log_.files.size(); ++next_file_) {
    const SelectedFile& file = log_.files[next_file_];
    if (const absl::Status status = QueueFile(next_file_); !status.ok())
      queued_.emplace_back(HasReason(status, v1::NO_ENTRY)
                               ? VanishedFileError(client_, file.path, file.status)
                               : WithPath(file.path, status));
    sources_.erase(sources_.begin(), sources_.lower_bound(next_file_));
  }
  if (queued_.empty()) return std::nullopt;
  absl::StatusOr<LogPart> part = std::move(queued_.front());
  queued_.pop_front();
  return part;
}

const absl::StatusOr<ReadSource>& LogReader::Open(size_t index) {
  if (!sources_.contains(index))
    sources_.emplace(index, OpenSelectedFile(client_, log_.files[index]));
  return sources_.at(index);
}

bool LogReader::FollowsPrevious(size_t index) const {
  if (index == 0 || index >= log_.files.size()) return false;
  const FileStatus &previous = log_.files[index - 1].status, &file = log_.files[index].status;
  return LogOf(previous) == LogOf(file) && !GapBefore(file, &previous);
}

// Append times decrease within a log only where a rotation follows a wrong clock. The atime is that
// of the file's creation, unless a user has set it.
bool LogReader::IsAfterRange(const FileStatus& file) const {
  return LogOf(file) == ended_log_ && std::min(file.atime_ns, file.mtime_ns) >= times_.until_ns &&
         std::ranges::none_of(log_.late, [&](const LateRange& late) {
           return late.log == ended_log_ && late.end > file.log_offset &&
                  (!file.rotated || late.begin < file.log_offset + file.size);
         });
}

absl::Status LogReader::QueueFile(size_t index) {
  const SelectedFile& file = log_.files[index];
  if (IsOlderThan(file, times_.since_ns) || IsAfterRange(file.status)) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, Open(index));
  const FileStatus* const status = source.end_unknown.ok() ? &file.status : nullptr;
  APPENDFS_ASSIGN_OR_RETURN(const TimedRange timed,
                            FindTimedRange(*source.file, source.size, status, times_));
  const auto& [range, copy_mtime_ns] = timed;
  if (range.begin == source.size) return source.end_unknown;
  APPENDFS_ASSIGN_OR_RETURN(const bool is_encoded, IsEncoded(*source.file, source.size));
  if (is_encoded) {
    queued_.emplace_back(LogPart{source, range, /*is_encoded=*/true});
    return source.end_unknown;
  }
  if (range.end < source.size) ended_log_ = LogOf(file.status);
  std::vector<LogPart> parts = FindLateParts(source, range.end);
  if (range.begin < range.end)
    parts.insert(parts.begin(), {.source = source, .range = range, .copy_mtime_ns = copy_mtime_ns});
  for (const LogPart& part : parts) {
    if (unit_ == Unit::kRecords)
      queued_.emplace_back(part);
    else
      APPENDFS_RETURN_IF_ERROR(QueueLines(index, part));
  }
  return range.end == source.size || !log_.late.empty() ? source.end_unknown : absl::OkStatus();
}

std::vector<LogPart> LogReader::FindLateParts(const ReadSource& source, uint64_t offset) const {
  const uint64_t base = source.file->log_offset();
  std::vector<LogPart> parts;
  LateRange joined;  // the times of the last part; an outage has a range for each second
  for (const LateRange& late : log_.late) {
    const uint64_t begin = std::max(late.begin, base + offset);
    const uint64_t end = std::min(late.end, base + source.size);
    if (late.log != source.file->log() || begin >= end) continue;
    offset = end - base;
    if (parts.empty() || parts.back().range.end != begin - base) {
      parts.push_back({source, {begin - base}});
      joined = late;
    }
    joined.first_written = std::min(joined.first_written, late.first_written);
    joined.last_written = std::max(joined.last_written, late.last_written);
    joined.first_delivered = std::min(joined.first_delivered, late.first_delivered);
    joined.last_delivered = std::max(joined.last_delivered, late.last_delivered);
    parts.back().range.end = offset;
    parts.back().late_warning = LateLinesWarning(log_.path, joined);
  }
  return parts;
}

absl::Status LogReader::QueueLines(size_t index, LogPart part) {
  File& file = *part.source.file;
  const uint64_t size = part.source.size;
  APPENDFS_ASSIGN_OR_RETURN(part.range, AlignToLines(file, size, part.range));
  if (part.range.end == size && FollowsPrevious(index + 1)) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t last_line, FindLineStart(file, size));
    if (last_line == size) starts_with_line_ = index + 1;
    if (last_line < size && Open(index + 1).ok() && Open(index + 1)->size > 0)
      part.range.end = last_line;
  }
  if (part.range.begin >= part.range.end) return absl::OkStatus();
  if (part.range.begin == 0 && index != starts_with_line_)
    if (const absl::Status status = QueueLineStart(index); !status.ok())
      queued_.emplace_back(status);
  queued_.emplace_back(std::move(part));
  return absl::OkStatus();
}

absl::Status LogReader::QueueLineStart(size_t index) {
  std::deque<LogPart> fragments;
  // If an earlier file is in the time range and cannot be opened, that has been reported.
  for (; FollowsPrevious(index) && Open(index - 1).ok(); --index) {
    const ReadSource& source = *Open(index - 1);
    const absl::StatusOr<uint64_t> begin = FindLineStart(*source.file, source.size);
    if (!begin.ok()) return WithPath(source.path, begin.status());
    if (*begin == source.size) break;
    const absl::StatusOr<bool> is_encoded = IsEncoded(*source.file, source.size);
    if (!is_encoded.ok()) return WithPath(source.path, is_encoded.status());
    if (*is_encoded) break;
    fragments.push_front({.source = source, .range = {*begin, source.size}, .is_fragment = true});
    if (*begin > 0) break;
  }
  std::ranges::move(fragments, std::back_inserter(queued_));
  return absl::OkStatus();
}

}  // namespace appendfs::cli
