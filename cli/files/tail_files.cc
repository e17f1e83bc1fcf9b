#include "cli/files/tail_files.h"

#include <unistd.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "cli/files/cursor_saver.h"
#include "cli/files/file_selector.h"
#include "cli/files/follow_setup.h"
#include "cli/files/gap_warnings.h"
#include "cli/files/log_reader.h"
#include "cli/files/omitted_files.h"
#include "cli/files/since_filter.h"
#include "cli/files/tail_start.h"
#include "cli/files/undelivered_hosts.h"
#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
#include "client/follow/follow_cursor.h"
#include "client/search/line_matcher.h"
#include "common/escape.h"
#include "common/interruption.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr size_t kTailOutputBytes = 64 << 10;
constexpr Duration kCursorInterval = std::chrono::seconds(1);

// Runs one `appendfs tail` of several files.
class TailRun {
 public:
  TailRun(Client& client, const TailOptions& options, bool json, Sink sink,
          const std::function<void(const absl::Status&)>& report)
      : client_(client), options_(options), json_(json), sink_(sink), report_(report) {}

  absl::Status Print(const std::vector<std::string>& paths);
  absl::Status Follow(const std::vector<std::string>& paths, const std::function<bool()>& stop);
  // Reports `status`, and returns the first failure.
  absl::Status Fail(const absl::Status& status) {
    // With a time range it is a search. Otherwise it names each file, as tail(1) does.
    if (!status.ok()) options_.times.is_set() ? denied_.Add(status) : report_(status);
    first_.Update(status);
    return first_;
  }

 private:
  // Both fail only if the output does.
  absl::Status PrintLog(const SelectedLog& log);
  absl::Status PrintPart(const SelectedLog& log, const LogPart& part);
  // Prints `json_line_`, unless it is empty.
  void EndJsonLine();
  FollowOptions MakeFollowOptions();
  absl::Status Start(const std::vector<std::string>& paths);
  // Adds the header of `path` if the output switches to it.
  void SwitchTo(std::string_view path);
  absl::Status Flush();
  void Warn(const std::string& text) const {
    if (options_.warn) options_.warn(text);
  }
  void WarnOfRotatedFiles(const std::vector<SelectedLog>& logs) const {
    if (const std::string hint = HintAtRotatedFiles(client_, logs, satisfied_); !hint.empty())
      Warn(hint);
  }
  // Saves the cursor, after the lines that precede it have been written and read.
  absl::Status Save(bool is_last);

  Client& client_;
  const TailOptions& options_;
  const bool json_;
  const Sink sink_;
  const std::function<void(const absl::Status&)>& report_;
  const SystemClock clock_{};

  bool has_several_files_ = false;
  bool json_has_paths_ = true;
  std::optional<std::string> last_path_;
  std::string out_;
  absl::Status first_;
  GapReport gaps_{options_.lists_gaps, options_.warn};
  const WarnOfFile warn_of_file_ = gaps_.OfFiles();
  struct {
    std::string path, bytes;
    FileOffset offset;
  } json_line_;  // may continue in the next file
  size_t started_files_ = 0;
  LogIds satisfied_;                  // the logs that have had enough lines
  std::vector<SelectedLog> started_;  // by the follower, until it runs
  SinceFilter since_{options_.times.since_ns};
  std::optional<CursorSaver> cursor_;
  Duration next_save_{};
  PlannedFollower follower_;
  std::optional<UndeliveredHostWatch> hosts_;
  DeniedPaths denied_{report_};
  // The files that may become readable while it follows. They are no failure.
  DeniedPaths awaited_{[this](const absl::Status& status) { Warn(std::string(status.message())); }};
};

void TailRun::SwitchTo(std::string_view path) {
  if (last_path_ == path) return;
  has_several_files_ |= last_path_.has_value();
  if (!json_ && options_.headers.value_or(has_several_files_)) {
    std::string name = PrintableName(path);
    // The sink writes raw bytes, so escape the name for a terminal here.
    if (isatty(STDOUT_FILENO) == 1) name = EscapeControls(name);
    out_ += StrCat(last_path_ ? "\n" : "", "==> ", name, " <==\n");
  }
  last_path_ = path;
}

absl::Status TailRun::Flush() {
  if (cursor_) cursor_->OnWritten(out_.size());
  return out_.empty() ? absl::OkStatus() : sink_(std::exchange(out_, {}));
}

void TailRun::EndJsonLine() {
  if (!json_line_.bytes.empty())
    out_ += LineObject(json_line_.offset, std::exchange(json_line_.bytes, {}), json_line_.path);
}

absl::Status TailRun::PrintPart(const SelectedLog& log, const LogPart& part) {
  const std::string& path = part.source.path;
  if (!part.is_exact) warn_of_file_(path, FileWarning::kInexactRange);
  if (part.range.begin < part.source.size && part.is_encoded)
    warn_of_file_(path, FileWarning::kEncodedBytes);
  SwitchTo(log.path);
  FileOffset at(part.range.begin);
  absl::Status written;
  const absl::Status copied = CopyRange(part.source, part.range, [&](std::string_view bytes) {
    if (!json_) out_ += bytes;
    while (json_ && !bytes.empty()) {
      // An offset in a rotated file is useless without the path of that file.
      if (json_line_.bytes.empty())
        json_line_ = {json_has_paths_ || log.is_rotated ? path : "", "", at};
      const std::string_view line = FirstLine(bytes);
      json_line_.bytes += line;
      if (line.ends_with('\n')) EndJsonLine();
      bytes.remove_prefix(line.size());
      at = at + line.size();
    }
    return written = Flush();
  });
  APPENDFS_RETURN_IF_ERROR(written);
  if (!part.is_fragment) EndJsonLine();
  Fail(copied).IgnoreError();
  return absl::OkStatus();
}

absl::Status TailRun::PrintLog(const SelectedLog& log) {
  LogReader reader(client_, log, options_.times, LogReader::Unit::kLines, warn_of_file_);
  std::vector<LogPart> parts;
  std::vector<absl::Status> errors;
  while (std::optional<absl::StatusOr<LogPart>> part = reader.Next()) {
    if (!part->ok())
      errors.push_back(part->status());
    else if (options_.from_line == 1)
      APPENDFS_RETURN_IF_ERROR(PrintPart(log, **part));
    else
      parts.push_back(**std::move(part));
  }
  const absl::StatusOr<bool> is_short = TrimToTail(parts, options_);
  if (!is_short.ok()) {
    errors.push_back(WithPath(log.path, is_short.status()));
    parts.clear();
  }
  if (!errors.empty() || !*is_short) satisfied_.insert(LogOf(log.files.back().status));
  for (const LogPart& part : parts) APPENDFS_RETURN_IF_ERROR(PrintPart(log, part));
  EndJsonLine();
  if (errors.empty()) SwitchTo(log.path);
  APPENDFS_RETURN_IF_ERROR(Flush());
  for (const absl::Status& error : errors) Fail(error).IgnoreError();
  return absl::OkStatus();
}

absl::Status TailRun::Print(const std::vector<std::string>& paths) {
  const SelectOptions select{
      .times = options_.times,
      .fail = [this](const absl::Status& status) { Fail(status).IgnoreError(); },
      .warn = [this](const absl::Status& status) { Warn(std::string(status.message())); }};
  APPENDFS_ASSIGN_OR_RETURN(const Selection selection, SelectLogs(client_, paths, select));
  gaps_.BeforeResults(selection.gaps);
  has_several_files_ = selection.has_several;
  for (const SelectedLog& log : selection.logs) {
    // The lines of a pattern's matches have a path in JSON, however many matches there are.
    json_has_paths_ =
        options_.headers.value_or(false) || has_several_files_ || log.path != paths.front();
    APPENDFS_RETURN_IF_ERROR(PrintLog(log));
  }
  WarnOfRotatedFiles(selection.logs);
  return absl::OkStatus();
}

FollowOptions TailRun::MakeFollowOptions() {
  FollowOptions follow = FollowLinesOptions(options_.warn, warn_of_file_);
  follow.follows_names = options_.by_name || cursor_;
  if (cursor_) follow.cursor = cursor_->saved();
  if (options_.times.is_set() || (cursor_ && options_.from_line == 1))
    follow.history = options_.times;
  follow.find_start = [this](const std::string& path, const FileStatus& status,
                             const std::shared_ptr<File>& file) -> absl::StatusOr<ByteRange> {
    APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, MakeReadSource(path, file));
    ++started_files_;
    bool is_short = false;
    absl::StatusOr<ByteRange> tail = FindTail(source, status, options_, warn_of_file_, &is_short);
    if (is_short || status.rotated) started_.push_back({path, {{path, status}}});
    return tail;
  };
  follow.find_log_start = [this](const std::string& path, const std::vector<FileStatus>& files) {
    ++started_files_;
    return FindFollowStart(client_, path, files, options_, warn_of_file_);
  };
  follow.skips_rotated = [this](const std::string& path, const FileStatus& file) {
    return (options_.from_line == 0 && options_.lines == 0) ||
           IsOlderThan({path, file}, options_.times.since_ns);
  };
  follow.on_event = [this, warn = follow.on_event](const std::string& path, FollowEvent event) {
    if (event == FollowEvent::kStarted) SwitchTo(path);
    if (cursor_ && (event == FollowEvent::kSkipped || event == FollowEvent::kRewound))
      first_.Update(MakeError(v1::INPUT_OUTPUT, "the output has a gap or repeats lines"));
    // Only a follower can wait for the file to become readable.
    if (event == FollowEvent::kUnreadable && !options_.follow)
      return Fail(WithPath(path, MakeError(v1::ACCESS_DENIED, "permission denied"))).IgnoreError();
    if (event == FollowEvent::kUnreadable)
      return awaited_.Add(WithPath(path, MakeError(v1::ACCESS_DENIED, kUnreadableMessage)));
    if (event != FollowEvent::kMissing || options_.follow) return warn(path, event);
    // At the first start, the path is more likely mistyped than between two rotations.
    if (cursor_->saved().empty())
      Fail(WithPath(path, MakeError(v1::NO_ENTRY, "no such file or directory"))).IgnoreError();
    else
      Warn(StrCat(PrintableName(path), ": no such file"));
  };
  // No later run could list the gaps that a cursor passes, so these are reported at once.
  if (!cursor_ && options_.warn)
    follow.on_gap = [this, warn = follow.on_gap](const std::string& path, const LogGap& gap) {
      if (!gap.precedes_reader) return warn(path, gap);
      gaps_.Add({path, gap});
    };
  follow.on_failure = [this](const std::string& path, const absl::Status& status) {
    Fail(WithPath(path, status)).IgnoreError();
  };
  return follow;
}

absl::Status TailRun::Start(const std::vector<std::string>& paths) {
  if (!options_.cursor_file.empty()) {
    const auto check = [](std::string_view text) { return FollowCursor::Parse(text).status(); };
    APPENDFS_ASSIGN_OR_RETURN(CursorFile file, CursorFile::Open(options_.cursor_file, check));
    cursor_.emplace(std::move(file), STDOUT_FILENO);
  }
  APPENDFS_ASSIGN_OR_RETURN(auto targets, ToFollowTargets(paths));
  if (options_.times.is_set()) {
    APPENDFS_ASSIGN_OR_RETURN(const Gaps hosts,
                              FindUndeliveredHosts(client_, targets, options_.times));
    gaps_.BeforeResults(hosts);
    hosts_.emplace(client_, targets, hosts);
  }
  APPENDFS_ASSIGN_OR_RETURN(
      follower_, PlannedFollower::Create(client_, std::move(targets), MakeFollowOptions(),
                                         FirstTailBytes(options_)));
  WarnOfRotatedFiles(std::exchange(started_, {}));
  const bool is_pattern = HasWildcard(paths.front());
  has_several_files_ = paths.size() > 1 || (is_pattern && (started_files_ != 1 || cursor_));
  json_has_paths_ = paths.size() > 1 || is_pattern || options_.by_name || cursor_ ||
                    options_.headers.value_or(false);
  // If no line gets through, the next run must start here too, and not at the then last lines.
  if (cursor_ && cursor_->saved().empty()) APPENDFS_RETURN_IF_ERROR(Save(/*is_last=*/false));
  next_save_ = {};
  return absl::OkStatus();
}

absl::Status TailRun::Save(bool is_last) {
  APPENDFS_RETURN_IF_ERROR(Flush());
  if (!cursor_) return absl::OkStatus();
  if (is_last || clock_.Monotonic() >= next_save_) {
    next_save_ = clock_.Monotonic() + kCursorInterval;
    const InterruptionScope uninterrupted(nullptr);
    absl::StatusOr<std::string> cursor = follower_->Cursor();
    if (cursor.ok())
      cursor_->Add(*std::move(cursor));
    else if (is_last || !IsTemporarilyUnavailable(cursor.status()))
      return cursor.status();
  }
  return is_last ? cursor_->Finish(client_.options().timeout) : cursor_->SaveRead();
}

absl::Status TailRun::Follow(const std::vector<std::string>& paths,
                             const std::function<bool()>& stop) {
  APPENDFS_RETURN_IF_ERROR(Start(paths));
  gaps_.BeforeResults();
  while (InterruptionStatus().ok()) {
    absl::StatusOr<std::optional<FollowedRecord>> record = follower_->NextKnown();
    const bool may_wait = record.ok() || IsTemporarilyUnavailable(record.status());
    if (may_wait && (!record.ok() || !*record)) {
      APPENDFS_RETURN_IF_ERROR(Save(/*is_last=*/false));
      gaps_.AfterResults();
      denied_.Flush();
      awaited_.Flush();
      if (hosts_)
        for (const GapWarning& warning : hosts_->Poll()) Warn(warning.text);
      if (!options_.follow) Fail(record.status()).IgnoreError();
      if (!options_.follow || follower_->has_ended() || stop()) break;
      record = follower_->Next(std::chrono::seconds(1));
    }
    if (!record.ok() && !IsTemporarilyUnavailable(record.status())) {
      if (InterruptionStatus().ok()) Fail(record.status()).IgnoreError();
      break;
    }
    if (!record.ok() || !*record || (!cursor_ && !since_.Trim(**record))) continue;
    const FollowedRecord& line = **record;
    SwitchTo(line.path);
    out_ +=
        json_ ? LineObject(line.offset, line.bytes, json_has_paths_ ? line.path : "") : line.bytes;
    if (out_.size() >= kTailOutputBytes) APPENDFS_RETURN_IF_ERROR(Save(/*is_last=*/false));
  }
  return Save(/*is_last=*/true);
}

}  // namespace

absl::Status TailFiles(Client& client, const std::vector<std::string>& paths,
                       const TailOptions& options, bool json, Sink sink,
                       const std::function<bool()>& stop,
                       const std::function<void(const absl::Status&)>& report) {
  TailRun run(client, options, json, sink, report);
  return run.Fail(options.follow || !options.cursor_file.empty() ? run.Follow(paths, stop)
                                                                 : run.Print(paths));
}

}  // namespace appendfs::cli
