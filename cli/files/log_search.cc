#include "cli/files/log_search.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <utility>

#include "cli/files/log_reader.h"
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
    uint64_t copy_mtime_ns = 0;                 // as in LogPart
    std::optional<AppendTime> decoded_time = std::nullopt;  // of all lines of an encoded file
    LineTimes times{copy_mtime_ns};
  };

  absl::Status SearchWholeFile(const ReadSource& source,
                               std::optional<AppendTime> decoded_time = std::nullopt);
  absl::Status SearchEncoded(const LogPart& part);
  absl::Status SearchPart(const LogPart& part);
  // Returns Segment::base for a part that directly follows the last segment.
  std::optional<uint64_t> ContinuedBase(const LogPart& part) const;
  absl::Status BeginSegment(const LogPart& part);
  // Returns the number of lines in a file before `offset`.
  absl::StatusOr<uint64_t> CountLinesBefore(const ReadSource& source, uint64_t offset);
  // Ends the last line and its context, because the next bytes do not follow them.
  absl::Status EndText();
  Segment& SegmentAt(uint64_t offset);
  void Report(std::string_view path, const absl::Status& status);

  absl::Status OnLine(const FoundLine& found) override;
  absl::Status Flush() override { return listener_.Flush(); }
  void OnCounted(uint64_t second, uint64_t count) override {
    const uint64_t mtime_ns = segments_.back().copy_mtime_ns;
    listener_.OnCounted(mtime_ns == 0 ? second : mtime_ns / 1'000'000'000, count);
  }
  absl::Status OnDamage(const absl::Status& damage) override {
    Report(segments_.back().source.path, damage);
    return absl::OkStatus();
  }
  void OnBinary() override {
    listener_.OnWarning(segments_.back().source.path, FileWarning::kBinary);
  }

  FileSearch& search_;
  const SelectedLog& log_;
  const LineDetails details_;
  LogListener& listener_;
  LineJoiner joiner_;
  std::deque<Segment> segments_;  // adjacent; those whose lines the joiner may still report
  uint64_t whole_file_count_ = 0;
  struct {
    InodeId inode;
    uint64_t offset = 0, lines = 0;
  } counted_;  // by CountLinesBefore
  bool has_unknown_times_ = false, has_searched_ = false, has_failed_ = false;
};

std::optional<uint64_t> LogSearch::Run(Client& client) {
  const LineSearch& options = search_.options();
  const TimeRange times{options.since_ns, options.until_ns};
  // A single file takes fewer reads this way.
  if (log_.files.size() == 1 && !times.is_set() && !details_.times) {
    const SelectedFile& file = log_.files.front();
    const absl::StatusOr<ReadSource> source = OpenSelectedFile(client, file);
    Report(file.path, source.ok() ? SearchWholeFile(*source) : source.status());
  } else {
    LogReader reader(client, log_, times, LogReader::Unit::kLines,
                     std::bind_front(&LogListener::OnWarning, &listener_),
                     details_.times ? TimeDetail::kLineTimes : TimeDetail::kNone);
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

absl::Status LogSearch::SearchWholeFile(const ReadSource& source,
                                        std::optional<AppendTime> decoded_time) {
  APPENDFS_RETURN_IF_ERROR(EndText());
  segments_.push_back({.source = source, .decoded_time = decoded_time});
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t count, search_.Run(*source.file, source.size, *this));
  Report(source.path, source.end_unknown);
  whole_file_count_ += count;
  has_searched_ = true;
  return EndText();
}

absl::Status LogSearch::SearchEncoded(const LogPart& part) {
  const auto& [path, file, size, end_unknown] = part.source;  // the reader reports the last
  const LineSearch& options = search_.options();
  APPENDFS_ASSIGN_OR_RETURN(const AppendTime time, TimeOfEncoded(part));
  if (time.written_ms / 1000 < options.since_ns / 1'000'000'000) return absl::OkStatus();
  const uint64_t count = whole_file_count_;
  APPENDFS_RETURN_IF_ERROR(SearchWholeFile({path, file, size}, time));
  if (whole_file_count_ == count) return absl::OkStatus();
  if (details_.times)
    listener_.OnWarning(path, FileWarning::kDecoded);
  else if (options.since_ns != 0 ||
           (options.until_ns != 0 && time.written_ms >= options.until_ns / 1'000'000))
    listener_.OnWarning(path, FileWarning::kInexactRange);
  return absl::OkStatus();
}

absl::Status LogSearch::SearchPart(const LogPart& part) {
  if (part.is_encoded) return SearchEncoded(part);
  if (part.is_binary) listener_.OnWarning(part.source.path, FileWarning::kBinary);
  APPENDFS_RETURN_IF_ERROR(BeginSegment(part));
  const uint64_t count = joiner_.count();
  APPENDFS_RETURN_IF_ERROR(search_.Continue(*part.source.file, part.range, joiner_));
  has_searched_ = true;
  if (part.is_fragment) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(joiner_.Finish());
  if (const auto warning =
          WarningForLines(part, details_.times, std::exchange(has_unknown_times_, false));
      warning && joiner_.count() > count)
    listener_.OnWarning(part.source.path, *warning);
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
  Segment& segment =
      segments_.emplace_back(Segment{part.source, base.value_or(file.log_offset()), part.range.end,
                                     joiner_.line_ends(), 0, part.copy_mtime_ns});
  if (part.range.begin > 0 && (search_.options().since_ns != 0 || !details_.numbers)) {
    segment.skipped_lines.reset();
    return absl::OkStatus();
  }
  APPENDFS_ASSIGN_OR_RETURN(segment.skipped_lines, CountLinesBefore(part.source, part.range.begin));
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> LogSearch::CountLinesBefore(const ReadSource& source, uint64_t offset) {
  if (counted_.inode != source.file->inode()) counted_ = {source.file->inode()};
  APPENDFS_RETURN_IF_ERROR(
      CopyRange(source, {counted_.offset, offset}, [this](std::string_view bytes) {
        counted_.offset += bytes.size();
        counted_.lines += static_cast<uint64_t>(std::ranges::count(bytes, '\n'));
        return absl::OkStatus();
      }));
  return counted_.lines;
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
  if (details_.times && first.decoded_time) {
    line.time = first.decoded_time;
  } else if (details_.times) {
    const uint64_t last_byte = found.offset + found.bytes.size() - 1;
    Segment& last = SegmentAt(last_byte);
    APPENDFS_ASSIGN_OR_RETURN(
        line.time, last.times.At(*last.source.file, last_byte - last.base, last.source.size));
    has_unknown_times_ |= !line.time->exact;
  }
  return listener_.OnLine(line);
}

}  // namespace

std::optional<uint64_t> SearchLog(Client& client, FileSearch& search, const SelectedLog& log,
                                  LineDetails details, LogListener& listener) {
  if (log.has_no_match) return 0;
  return LogSearch(search, log, details, listener).Run(client);
}

}  // namespace appendfs::cli
