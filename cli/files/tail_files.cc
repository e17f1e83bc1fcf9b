#include "cli/files/tail_files.h"

#include <unistd.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "cli/files/cursor_file.h"
#include "cli/files/file_selector.h"
#include "cli/files/follow_setup.h"
#include "cli/files/log_reader.h"
#include "cli/support/format.h"
#include "cli/support/globs.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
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
    if (!status.ok()) report_(status);
    first_.Update(status);
    return first_;
  }

 private:
  absl::Status Start(const std::vector<std::string>& paths);
  // Adds the header of `path` if the output switches to it.
  void SwitchTo(std::string_view path);
  absl::Status Flush() { return out_.empty() ? absl::OkStatus() : sink_(std::exchange(out_, {})); }
  // Saves the cursor, after the lines that precede it have been written.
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
  std::optional<CursorFile> cursor_;
  Duration next_save_{};
  std::unique_ptr<LogFollower> follower_;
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

absl::Status TailRun::Print(const std::vector<std::string>& paths) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<PathMatch> matches,
                            ExpandLogPatterns(client_, paths, options_.times.since_ns > 0));
  has_several_files_ = matches.size() > 1;
  TailOptions named = options_;
  // The lines of a pattern's matches have a path in JSON, however many matches there are.
  named.with_path = options_.headers.value_or(has_several_files_) || has_several_files_ ||
                    matches.front().path != paths.front();
  for (const PathMatch& match : matches) {
    absl::Status written;
    const auto write = [&](std::string_view text) {
      SwitchTo(match.path);
      out_ += text;
      return written = Flush();
    };
    absl::Status printed = IsOlderThan(ToSelectedFile(match), options_.times.since_ns)
                               ? absl::OkStatus()
                               : Tail(client_, match.path, named, json_, write);
    if (printed.ok()) printed = write("");
    APPENDFS_RETURN_IF_ERROR(written);
    Fail(printed).IgnoreError();
  }
  return absl::OkStatus();
}

absl::Status TailRun::Start(const std::vector<std::string>& paths) {
  FollowOptions follow = FollowLinesOptions(options_.warn);
  follow.follows_names = options_.by_name || !options_.cursor_file.empty();
  if (!options_.cursor_file.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(cursor_, CursorFile::Open(options_.cursor_file));
    follow.cursor = cursor_->cursor();
  }
  const auto files = std::make_shared<size_t>(0);
  follow.find_start = [this, files](
                          const std::string& path, const FileStatus&,
                          const std::shared_ptr<File>& file) -> absl::StatusOr<ByteRange> {
    APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, MakeReadSource(path, file));
    ++*files;
    return FindTail(*file, source.size, path, options_);
  };
  follow.on_event = [this, warn = follow.on_event](const std::string& path, FollowEvent event) {
    if (event == FollowEvent::kStarted) SwitchTo(path);
    if (cursor_ && (event == FollowEvent::kSkipped || event == FollowEvent::kRewound))
      first_.Update(MakeError(v1::INPUT_OUTPUT, "the output has a gap or repeats lines"));
    if (event != FollowEvent::kMissing || options_.follow) return warn(path, event);
    // At the first start, the path is more likely mistyped than between two rotations.
    if (cursor_->cursor().empty())
      Fail(WithPath(path, MakeError(v1::NO_ENTRY, "no such file or directory"))).IgnoreError();
    else if (options_.warn)
      options_.warn(StrCat(PrintableName(path), ": no such file"));
  };
  follow.on_failure = [this](const std::string& path, const absl::Status& status) {
    Fail(WithPath(path, status)).IgnoreError();
  };
  APPENDFS_ASSIGN_OR_RETURN(auto targets, ToFollowTargets(paths));
  APPENDFS_ASSIGN_OR_RETURN(follower_,
                            LogFollower::Create(client_, std::move(targets), std::move(follow)));
  const bool is_pattern = HasWildcard(paths.front());
  has_several_files_ = paths.size() > 1 || (is_pattern && (*files != 1 || cursor_));
  json_has_paths_ = paths.size() > 1 || is_pattern || options_.by_name || cursor_ ||
                    options_.headers.value_or(false);
  return absl::OkStatus();
}

absl::Status TailRun::Save(bool is_last) {
  APPENDFS_RETURN_IF_ERROR(Flush());
  if (!cursor_ || (!is_last && clock_.Monotonic() < next_save_)) return absl::OkStatus();
  next_save_ = clock_.Monotonic() + kCursorInterval;
  const InterruptionScope uninterrupted(nullptr);
  const absl::StatusOr<std::string> cursor = follower_->Cursor();
  if (!is_last && IsTemporarilyUnavailable(cursor.status())) return absl::OkStatus();
  return cursor.ok() ? cursor_->Save(*cursor) : cursor.status();
}

absl::Status TailRun::Follow(const std::vector<std::string>& paths,
                             const std::function<bool()>& stop) {
  APPENDFS_RETURN_IF_ERROR(Start(paths));
  while (InterruptionStatus().ok()) {
    absl::StatusOr<std::optional<FollowedRecord>> record = follower_->NextKnown();
    const bool may_wait = record.ok() || IsTemporarilyUnavailable(record.status());
    if (may_wait && (!record.ok() || !*record)) {
      APPENDFS_RETURN_IF_ERROR(Save(/*is_last=*/false));
      if (!options_.follow) Fail(record.status()).IgnoreError();
      if (!options_.follow || follower_->has_ended() || stop()) break;
      record = follower_->Next(std::chrono::seconds(1));
    }
    if (!record.ok() && !IsTemporarilyUnavailable(record.status())) {
      if (InterruptionStatus().ok()) Fail(record.status()).IgnoreError();
      break;
    }
    if (!record.ok() || !*record) continue;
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
