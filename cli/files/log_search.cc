#include "cli/files/log_search.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "cli/files/log_reader.h"
#include "cli/files/time_options.h"
#include "cli/support/paths.h"
#include "client/read/timed_line_reader.h"
#include "client/search/line_joiner.h"
#include "common/interruption.h"

namespace appendfs::cli {
namespace {

// One call of SearchLog. The joiner counts offsets in the log, and lines from the start of the
// search. This class converts both back for the file of each line.
class LogSearch final : private LineListener {
 public:
  LogSearch(FileSearch& search, const SelectedLog& log, LineDetails details, LogListener& listener)
      : search_(search),
        log_(log),
        details_(details),
        listener_(listener),
        joiner_(search.options(), search.matcher(), *this) {}

  std::optional<uint64_t> Run(Client& client);

 private:
  // Consecutive bytes of one file that have been searched.
  struct Segment {
    ReadSource source;
    uint64_t base = 0;                          // the joiner's offset for the start of the file
    uint64_t end = 0;                           // an offset in the file
    uint64_t line_ends = 0;                     // the joiner's count at the start of the segment
    std::optional<uint64_t> skipped_lines = 0;  // in the file before the segment
    bool is_encoded = false;
    AppendTimeCursor times;
  };

  absl::Status SearchWholeFile(const ReadSource& source);
  absl::Status SearchPart(const LogPart& part);
  // Returns Segment::base for a part that directly follows the last segment.
  std::optional<uint64_t> ContinuedBase(const LogPart& part) const;
  absl::Status BeginSegment(const LogPart& part);
  // Ends the last line and its context, because the next bytes do not follow them.
  absl::Status EndText();
  Segment& SegmentAt(uint64_t offset);
  void Report(std::string_view path, const absl::Status& status);

  absl::Status OnLine(const FoundLine& found) override;
  absl::Status Flush() override { return listener_.Flush(); }
  void OnCounted(uint64_t second, uint64_t count) override { listener_.OnCounted(second, count); }
  absl::Status OnDamage(const absl::Status& damage) override {
    Report(segments_.back().source.path, damage);
    return absl::OkStatus();
  }
  void OnInexactTimes() override { is_inexact_ = true; }
  void OnEncoded() override {
    segments_.back().is_encoded = true;
    segments_.back().skipped_lines = 0;
  }

  FileSearch& search_;
  const SelectedLog& log_;
  const LineDetails details_;
  LogListener& listener_;
  LineJoiner joiner_;
  std::deque<Segment> segments_;  // adjacent; those whose lines the joiner may still report
  uint64_t whole_file_count_ = 0;
  bool is_inexact_ = false, has_searched_ = false, has_failed_ = false;
};

std::optional<uint64_t> LogSearch::Run(Client& client) {
  const LineSearch& options = search_.options();
  const FileStatus& first = log_.files.front().status;
  const bool may_be_backdated =
      (options.since_ns != 0 || options.until_ns != 0) && first.mtime_ns < first.ctime_ns;
  // The console shows the numbers of lines in a file that begins within the range.
  const bool has_some_numbers = details_.times && options.since_ns != 0;
  // A single file takes fewer reads this way.
  if (log_.files.size() == 1 && log_.late.empty() && !may_be_backdated && !has_some_numbers) {
    const SelectedFile& file = log_.files.front();
    if (IsOlderThan(file, options.since_ns)) return 0;
    const absl::StatusOr<ReadSource> source = OpenSelectedFile(client, file);
    Report(file.path, source.ok() ? SearchWholeFile(*source) : source.status());
  } else {
    LogReader reader(client, log_, {options.since_ns, options.until_ns}, LogReader::Unit::kLines);
    while (!joiner_.is_enough() && InterruptionStatus().ok()) {
      const std::optional<absl::StatusOr<LogPart>> part = reader.Next();
      if (!part) break;
      if (!part->ok()) {
        Report("", part->status());
      } else if (const absl::Status searched = SearchPart(**part); !searched.ok()) {
        joiner_.OnGap();
        segments_.clear();
        Report((*part)->source.path, searched);
      }
    }
    Report(log_.path, InterruptionStatus());
  }
  if (has_failed_ && !has_searched_) return std::nullopt;
  const uint64_t count = whole_file_count_ + joiner_.count();
  return options.limit > 0 ? std::min(options.limit, count) : count;
}

void LogSearch::Report(std::string_view path, const absl::Status& status) {
  if (status.ok()) return;
  has_failed_ = true;
  listener_.OnFailure(path.empty() ? status : WithPath(path, status));
}

absl::Status LogSearch::SearchWholeFile(const ReadSource& source) {
  APPENDFS_RETURN_IF_ERROR(EndText());
  segments_.push_back({source});
  if (search_.options().since_ns != 0) segments_.back().skipped_lines.reset();
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t count, search_.Run(*source.file, source.size, *this));
  Report(source.path, source.end_unknown);
  // Inexact times only add lines, so a file without matches needs no warning.
  if (std::exchange(is_inexact_, false) && count > 0)
    listener_.OnWarning(InexactTimesWarning(source.path));
  whole_file_count_ += count;
  has_searched_ = true;
  return EndText();
}

absl::Status LogSearch::SearchPart(const LogPart& part) {
  // Without `end_unknown`, which the reader reports.
  if (part.is_encoded)
    return SearchWholeFile({part.source.path, part.source.file, part.source.size});
  APPENDFS_RETURN_IF_ERROR(BeginSegment(part));
  const uint64_t count = joiner_.count();
  APPENDFS_RETURN_IF_ERROR(search_.Continue(*part.source.file, part.range, joiner_));
  has_searched_ = true;
  if (part.is_fragment) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(joiner_.Finish());
  if (joiner_.count() > count) {
    if (!part.range.exact) listener_.OnWarning(InexactTimesWarning(part.source.path));
    if (!part.late_warning.empty()) listener_.OnWarning(part.late_warning);
  }
  // Close the files that the context of a later match cannot reach.
  while (segments_.size() > 1 &&
         (!search_.options().positions ||
          joiner_.line_ends() - segments_[1].line_ends > search_.options().lines_before))
    segments_.pop_front();
  return absl::OkStatus();
}

std::optional<uint64_t> LogSearch::ContinuedBase(const LogPart& part) const {
  if (segments_.empty()) return std::nullopt;
  const Segment& last = segments_.back();
  const File &before = *last.source.file, &file = *part.source.file;
  const uint64_t begin = file.log_offset() + part.range.begin;
  // After logrotate, the text continues in another log.
  const bool follows = before.log() == file.log()
                           ? before.log_offset() + last.end == begin
                           : begin == 0 && last.end == last.source.size && !before.final_size();
  return follows ? std::optional(last.base + last.end - part.range.begin) : std::nullopt;
}

absl::Status LogSearch::BeginSegment(const LogPart& part) {
  const File& file = *part.source.file;
  const std::optional<uint64_t> base = ContinuedBase(part);
  if (!base) {
    APPENDFS_RETURN_IF_ERROR(EndText());
    joiner_.StartAt(file.log_offset() + part.range.begin);
  } else if (segments_.back().source.file->inode() == file.inode()) {
    segments_.back().end = part.range.end;
    return absl::OkStatus();
  }
  Segment& segment = segments_.emplace_back(
      Segment{part.source, base.value_or(file.log_offset()), part.range.end, joiner_.line_ends()});
  if (part.range.begin > 0 && (search_.options().since_ns != 0 || !details_.numbers)) {
    segment.skipped_lines.reset();
    return absl::OkStatus();
  }
  return CopyRange(part.source, {0, part.range.begin}, [&segment](std::string_view bytes) {
    *segment.skipped_lines += static_cast<uint64_t>(std::ranges::count(bytes, '\n'));
    return absl::OkStatus();
  });
}

absl::Status LogSearch::EndText() {
  APPENDFS_RETURN_IF_ERROR(joiner_.Finish());
  joiner_.OnGap();
  segments_.clear();
  return absl::OkStatus();
}

LogSearch::Segment& LogSearch::SegmentAt(uint64_t offset) {
  size_t index = segments_.size() - 1;
  while (index > 0 && segments_[index].base > offset) --index;
  return segments_[index];
}

absl::Status LogSearch::OnLine(const FoundLine& found) {
  const Segment& first = SegmentAt(found.offset);
  LogLine line{log_.path, log_.is_rotated, first.source.path, FileInLog::Of(*first.source.file),
               found};
  line.found.offset -= first.base;
  line.found.number =
      first.skipped_lines ? *first.skipped_lines + found.number - first.line_ends : 0;
  if (details_.times && !first.is_encoded) {
    const uint64_t last_byte = found.offset + found.bytes.size() - 1;
    Segment& last = SegmentAt(last_byte);
    APPENDFS_ASSIGN_OR_RETURN(
        line.time, last.times.At(*last.source.file, last_byte - last.base, last.source.size));
  }
  return listener_.OnLine(line);
}

}  // namespace

std::optional<uint64_t> SearchLog(Client& client, FileSearch& search, const SelectedLog& log,
                                  LineDetails details, LogListener& listener) {
  return LogSearch(search, log, details, listener).Run(client);
}

}  // namespace appendfs::cli
