#include "cli/files/log_reader.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "cli/support/access.h"
#include "cli/support/paths.h"
#include "client/search/buffered_file.h"
#include "client/search/file_planner.h"
#include "client/search/file_search.h"

namespace appendfs::cli {

bool IsOlderThan(const SelectedFile& file, uint64_t since_ns) {
  return file.IsUnchangedSince(since_ns) && MayOpen(file.status, Access::kRead, file.path).ok();
}

bool MayBeLate(const SelectedFile& file) {
  return !file.status.rotated || file.FirstArrivalNs() == 0 ||
         file.status.delay_seconds > kLateSeconds;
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

absl::StatusOr<AppendTime> TimeOfEncoded(const LogPart& part) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, part.source.file->Stat());
  return AppendTime{.second = status.ctime_ns / 1'000'000'000,
                    .written_ms = status.mtime_ns / 1'000'000};
}

std::optional<FileWarning> WarningForLines(const LogPart& part, bool shows_times,
                                           bool has_unknown_times) {
  if (shows_times && part.copy_mtime_ns != 0) return FileWarning::kImported;
  if (!part.is_exact) return FileWarning::kInexactRange;
  return has_unknown_times ? std::optional(FileWarning::kUnknownTimes) : std::nullopt;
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
    const absl::Status status = QueueFile(next_file_);
    // Like the gaps of the selection, a removed file counts only if its arrivals reach the range.
    const bool is_no_gap = !status.ok() && file.HasArrivedBefore(times_.since_ns) &&
                           HasReason(client_.Stat(file.status.inode).status(), v1::NO_ENTRY);
    if (!status.ok() && !is_no_gap)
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

bool LogReader::IsInRange(const SelectedFile& file) const {
  return !IsOlderThan(file, times_.since_ns) && !file.IsAfter(times_);
}

absl::StatusOr<TimedRanges> LogReader::Select(size_t index) {
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, Open(index));
  return FindTimedRanges(*source.file, source.size, log_.files[index].status,
                         /*may_stat=*/source.end_unknown.ok(), times_, detail_);
}

uint64_t LogReader::EarliestAfter(size_t index) {
  if (earliest_from_.empty()) {
    earliest_from_.resize(log_.files.size() + 1, UINT64_MAX);
    for (size_t i = log_.files.size() - 1; i > index; --i) {
      const SelectedFile& file = log_.files[i];
      const uint64_t second = file.FirstArrivalNs() / 1'000'000'000;
      uint64_t earliest = (second - std::min<uint64_t>(second, file.status.delay_seconds)) * 1000;
      if (!IsInRange(file))
        earliest = UINT64_MAX;
      else if (MayBeLate(file))  // after a failure, QueueFile reports it or the merge is only slow
        earliest = Select(i).value_or(TimedRanges{.times = TimeSpread::Of(0)}).times.earliest;
      earliest_from_[i] = std::min(earliest, earliest_from_[i + 1]);
    }
  }
  return earliest_from_[index + 1];
}

absl::Status LogReader::QueueFile(size_t index) {
  if (!IsInRange(log_.files[index])) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, Open(index));
  APPENDFS_ASSIGN_OR_RETURN(const TimedRanges timed, Select(index));
  if (timed.is_before) return source.end_unknown;
  APPENDFS_ASSIGN_OR_RETURN(const FileFormat format, FindFormat(*source.file, source.size));
  LogPart part{.source = source,
               .is_encoded = format == FileFormat::kEncoded,
               .is_exact = timed.inexact_end == 0,
               .copy_mtime_ns = timed.copy_mtime_ns,
               .times = timed.times};
  if (detail_ == TimeDetail::kOrder) part.later_ms = EarliestAfter(index);
  if (part.is_encoded) {
    if (!timed.ranges.empty()) part.range = {timed.ranges.front().begin, timed.ranges.back().end};
    queued_.emplace_back(std::move(part));
    return source.end_unknown;
  }
  part.is_binary = format == FileFormat::kBinary;
  if (timed.omits_late) warn_(source.path, FileWarning::kOmitsLate);
  const auto buffered = std::make_shared<BufferedFile>(source.file, source.size);
  for (const ByteRange& range : timed.ranges) {
    const bool is_short = range.end - range.begin < BufferedFile::kWindowBytes;
    part.source.file = is_short && timed.ranges.size() > 1 ? buffered : source.file;
    part.range = range;
    if (unit_ == Unit::kRecords)
      queued_.emplace_back(part);
    else
      APPENDFS_RETURN_IF_ERROR(QueueLines(index, part));
  }
  return timed.is_after ? absl::OkStatus() : source.end_unknown;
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
