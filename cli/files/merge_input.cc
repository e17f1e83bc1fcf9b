#include "cli/files/merge_input.h"

#include "cli/files/time_options.h"
#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "client/search/timed_match_reader.h"
#include "common/str_cat.h"

namespace appendfs::cli {

MergeInput::MergeInput(Client& client, FileSearch& search, const SelectedLog& log, bool selects_all,
                       uint64_t buffer_bytes)
    : search_(search),
      log_(log),
      selects_all_(selects_all),
      buffer_bytes_(buffer_bytes),
      parts_(client, log, {search.options().since_ns, search.options().until_ns},
             LogReader::Unit::kLines) {}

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
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, file->Stat());
    line_ = {.time = AppendTime{.second = status.mtime_ns / 1'000'000'000}};
    return true;
  }
  ByteRange rest = part_.range;
  bool has_line = false;
  if (part_.is_fragment && !previous.is_fragment) {
    cut_start_ = part_;
    cut_line_.clear();
  }
  if (part_.is_fragment || previous.is_fragment) {
    TimedLineReader first(file, rest, buffer_bytes_);
    APPENDFS_RETURN_IF_ERROR(first.Next().status());
    cut_line_ += first.line();
    if (part_.is_fragment) return false;
    rest.begin += first.line().size();
    has_line =
        Select(cut_start_.source, {cut_line_, cut_start_.range.begin}, first.time(), selects_all_);
  }
  if (selects_all_ || search_.options().HasContext())
    lines_ = std::make_unique<TimedLineReader>(file, rest, buffer_bytes_);
  else
    lines_ = std::make_unique<TimedMatchReader>(file, search_, rest, buffer_bytes_);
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
  if (!part_.late_warning.empty()) warnings_.push_back(std::exchange(part_.late_warning, {}));
  if (part_.copy_mtime_ns != 0) {
    line_.time->second = part_.copy_mtime_ns / 1'000'000'000;
    if (!std::exchange(has_inexact_times_, true))
      warnings_.push_back(StrCat(PrintableName(source.path),
                                 ": is imported, so the append times of its lines are unknown; all "
                                 "of them are printed at the file's modification time"));
  }
  if (time.exact && !part_.range.exact && !std::exchange(has_inexact_times_, true))
    warnings_.push_back(InexactTimesWarning(source.path));
  if (!time.exact && !std::exchange(has_inexact_times_, true))
    warnings_.push_back(
        StrCat(PrintableName(log_.path),
               ": some lines are in a chunk without a time index, so they may be out of order or "
               "from outside the time range"));
  return true;
}

}  // namespace appendfs::cli
