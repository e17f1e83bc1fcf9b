#include "cli/files/merge_input.h"

#include <algorithm>

#include "cli/support/paths.h"
#include "client/search/timed_match_reader.h"

namespace appendfs::cli {

MergeInput::MergeInput(Client& client, FileSearch& search, const SelectedLog& log, bool selects_all,
                       uint64_t buffer_bytes)
    : search_(search),
      log_(log),
      selects_all_(selects_all),
      buffer_bytes_(buffer_bytes),
      parts_(
          client, log, {search.options().since_ns, search.options().until_ns},
          LogReader::Unit::kLines,
          [this](const std::string& path, FileWarning kind) { warnings_.emplace_back(path, kind); },
          TimeDetail::kOrder) {}

uint64_t MergeInput::earliest_ms() const {
  const uint64_t ms = line_.time->written_ms;
  const uint64_t in_file = std::max(part_.times.earliest, ms - std::min(ms, part_.times.disorder));
  return std::min({ms, in_file, part_.later_ms});
}

bool MergeInput::Next() {
  while (true) {
    absl::StatusOr<bool> has_step = false;
    if (lines_)
      has_step = NextInPart();
    else if (std::optional<absl::StatusOr<LogPart>> part = parts_.Next(); !part)
      return false;
    else if (part->ok())
      has_step = BeginPart(**std::move(part));
    else
      failures_.push_back(part->status());
    if (has_step.value_or(false)) return true;
    if (has_step.ok()) continue;
    failures_.push_back(WithPath(part_.source.path, has_step.status()));
    lines_.reset();
    part_ = {};
  }
}

absl::StatusOr<bool> MergeInput::BeginPart(LogPart part) {
  const LogPart previous = std::exchange(part_, std::move(part));
  const std::shared_ptr<File>&file = part_.source.file, &before = previous.source.file;
  if (!before || before->log() != file->log() ||
      before->log_offset() + previous.range.end != file->log_offset() + part_.range.begin)
    context_ = {};
  if (part_.is_encoded) {
    APPENDFS_ASSIGN_OR_RETURN(const AppendTime time, TimeOfEncoded(part_));
    line_ = {log_.path, log_.is_rotated, part_.source.path, FileInLog::Of(*file), {}, time};
    return true;
  }
  if (part_.is_binary) warnings_.emplace_back(part_.source.path, FileWarning::kBinary);
  warned_.reset();
  const LineTimes times(part_.copy_mtime_ns);
  ByteRange rest = part_.range;
  bool has_line = false;
  if (part_.is_fragment && !previous.is_fragment) {
    cut_start_ = part_;
    cut_line_.clear();
  }
  if (part_.is_fragment || previous.is_fragment) {
    TimedLineReader first(file, rest, buffer_bytes_, times);
    APPENDFS_RETURN_IF_ERROR(first.Next().status());
    cut_line_ += first.line();
    if (part_.is_fragment) return false;
    rest.begin += first.line().size();
    has_line =
        Select(cut_start_.source, {cut_line_, cut_start_.range.begin}, first.time(), selects_all_);
  }
  if (selects_all_ || search_.options().HasContext())
    lines_ = std::make_unique<TimedLineReader>(file, rest, buffer_bytes_, times);
  else
    lines_ = std::make_unique<TimedMatchReader>(file, search_, rest, buffer_bytes_, times);
  return has_line;
}

absl::StatusOr<bool> MergeInput::NextInPart() {
  APPENDFS_ASSIGN_OR_RETURN(const bool has_line, lines_->Next());
  if (!has_line) lines_.reset();
  return has_line && Select(part_.source, {lines_->line(), lines_->offset()}, lines_->time(),
                            /*is_match=*/!search_.options().HasContext());
}

bool MergeInput::Select(const ReadSource& source, FoundLine found, const AppendTime& time,
                        bool is_match) {
  if (!is_match && !context_.Selects(search_, found)) return false;
  line_ = {log_.path, log_.is_rotated, source.path, FileInLog::Of(*source.file), found, time};
  const std::optional<FileWarning> warning =
      WarningForLines(part_, /*shows_times=*/true, !time.exact);
  if (warning && std::exchange(warned_, warning) != warning)
    warnings_.emplace_back(part_.source.path, *warning);
  return true;
}

}  // namespace appendfs::cli
