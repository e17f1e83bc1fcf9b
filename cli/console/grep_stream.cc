#include "cli/console/grep_stream.h"

#include <chrono>
#include <memory>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "cli/console/file_pages.h"
#include "cli/console/line_snippet.h"
#include "cli/files/time_options.h"
#include "cli/support/access.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
#include "client/search/file_search.h"
#include "client/search/ordered_jobs.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "common/wait.h"

namespace appendfs::cli {
namespace {

constexpr size_t kConcurrentFiles = 4;
constexpr Duration kProgressInterval = std::chrono::milliseconds(200);

std::string EventLine(const Json& event) { return ToText(event) + "\n"; }

// One result of searching a file.
struct FileResult {
  enum class Kind { kMatch, kInexactTimes, kEnd } kind;
  std::string event = {};    // for kMatch
  absl::Status status = {};  // the warning, or for kEnd why the file was not searched completely
};
using EmitResult = absl::FunctionRef<bool(FileResult)>;

// Converts the lines that a search finds in one file to events.
class MatchFormatter final : public LineListener {
 public:
  MatchFormatter(const GrepTarget& target, const LineMatcher& matcher, bool has_numbers,
                 EmitResult emit)
      : target_(target), matcher_(matcher), has_numbers_(has_numbers), emit_(emit) {}

  absl::Status OnLine(const FoundLine& line) override {
    // Inexact times only add lines, so a file without matches needs no warning.
    if (std::exchange(needs_warning_, false))
      emit_({.kind = FileResult::Kind::kInexactTimes,
             .status = MakeError(v1::NOT_SUPPORTED, InexactTimesWarning(target_.path))});
    const std::string label = has_numbers_ ? StrCat("line ", FormatCount(line.number))
                                           : StrCat("byte ", FormatCount(line.offset));
    const Json event = {{"type", "match"},
                        {"path", PrintableName(target_.path)},
                        {"path_link", StrCat("files?path=", QueryValue(target_.path))},
                        {"label", label},
                        {"link", LinesUrl(target_.path, target_.status.inode, line.offset)},
                        {"parts", LineSnippet(line.bytes, matcher_)}};
    if (emit_({FileResult::Kind::kMatch, EventLine(event)})) return absl::OkStatus();
    return MakeError(v1::INTERRUPTED, "the search was stopped");
  }
  void OnInexactTimes() override { needs_warning_ = true; }

 private:
  const GrepTarget& target_;
  const LineMatcher& matcher_;
  const bool has_numbers_;
  const EmitResult emit_;
  bool needs_warning_ = false;
};

absl::Status SearchFile(Client& client, FileSearch& search, const LineSearch& options,
                        const GrepTarget& target, EmitResult emit) {
  if (IsOlderThan(target, options.since_ns)) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(MayOpen(target.status, Access::kRead, target.path));
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file, client.OpenToRead(target.status.inode));
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, MakeReadSource(target.path, std::move(file)));
  MatchFormatter formatter(target, search.matcher(), /*has_numbers=*/options.since_ns == 0, emit);
  APPENDFS_RETURN_IF_ERROR(search.Run(*source.file, source.size, formatter).status());
  return source.end_unknown;
}

}  // namespace

GrepStream::GrepStream(Client& client, GrepRequest request)
    : client_(client), request_(std::move(request)), thread_([this] {
        const InterruptionScope scope(&cancellation_);
        const absl::Status result = Search();
        absl::MutexLock lock(&mutex_);
        unsent_ += EndEvent(result);
        has_ended_ = true;
      }) {}

GrepStream::~GrepStream() {
  cancellation_.Fire(MakeError(v1::INTERRUPTED, "the search was stopped"));
  thread_.join();
}

std::optional<std::string> GrepStream::Next() {
  absl::MutexLock lock(&mutex_);
  const auto is_ready = [this]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
    return has_ended_ || !unsent_.empty();
  };
  Await(mutex_, absl::Condition(&is_ready), kProgressInterval);
  if (!has_ended_) unsent_ += ProgressEvent();
  if (unsent_.empty()) return std::nullopt;
  return std::exchange(unsent_, {});
}

absl::Status GrepStream::Search() {
  LineSearch options = request_.search;
  options.limit = kMaxLines + 1;  // the extra line shows that there are more
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<FileSearch> search,
                            FileSearch::Create(client_, options));
  APPENDFS_RETURN_IF_ERROR(
      WithPath(request_.path, FollowWithoutSize(client_, request_.path).status()));
  GrepTargets targets(
      client_, request_.files, /*needs_mtime=*/options.since_ns > 0,
      [this](const absl::Status& failure) { AddWarning(failure, /*is_failure=*/true); },
      [this](const absl::Status& warning) { AddWarning(warning, /*is_failure=*/false); });
  targets.Add(request_.path);
  {
    absl::MutexLock lock(&mutex_);
    files_ = targets.files().size();
  }
  OrderedJobs<FileResult> jobs(
      targets.files().size(), kConcurrentFiles, [&](size_t number, EmitResult emit) {
        const InterruptionScope scope(&cancellation_);
        const GrepTarget& target = targets.files()[number];
        const absl::Status searched = SearchFile(client_, *search, options, target, emit);
        emit({.kind = FileResult::Kind::kEnd, .status = WithPath(target.path, searched)});
      });
  // Cancel the running searches before the destructor of `jobs` waits for them.
  const absl::Cleanup cancel = [this] {
    cancellation_.Fire(MakeError(v1::INTERRUPTED, "the search has ended"));
  };
  while (const std::optional<FileResult> result = jobs.Next()) {
    APPENDFS_RETURN_IF_ERROR(cancellation_.status());
    if (result->kind == FileResult::Kind::kMatch && !AddMatch(result->event)) break;
    const bool is_end = result->kind == FileResult::Kind::kEnd;
    if (!result->status.ok()) AddWarning(result->status, /*is_failure=*/is_end);
    absl::MutexLock lock(&mutex_);
    if (is_end) ++searched_files_;
  }
  return absl::OkStatus();
}

bool GrepStream::AddMatch(const std::string& event) {
  absl::MutexLock lock(&mutex_);
  has_more_lines_ = lines_ == kMaxLines;
  if (has_more_lines_) return false;
  ++lines_;
  unsent_ += event;
  return true;
}

void GrepStream::AddWarning(const absl::Status& warning, bool is_failure) {
  absl::MutexLock lock(&mutex_);
  if (is_failure) ++failures_;
  if (++warnings_ > kMaxWarnings + 1) return;
  const std::string text = warnings_ > kMaxWarnings ? "Further warnings are not shown."
                                                    : EscapeControls(FromAbsl(warning.message()));
  unsent_ += EventLine({{"type", "warning"}, {"text", text}});
}

std::string GrepStream::ProgressEvent() const {
  const std::string text = files_ == 0
                               ? "Listing the files…"
                               : StrCat(Counted(lines_, "line"), " so far, ", searched_files_,
                                        " of ", Counted(files_, "file"), " searched…");
  return EventLine({{"type", "progress"}, {"text", text}});
}

std::string GrepStream::EndEvent(const absl::Status& result) const {
  std::string text;
  if (!result.ok())
    text = EscapeControls(FromAbsl(result.message()));
  else if (has_more_lines_)
    text = StrCat("Stopped at the limit of ", FormatCount(kMaxLines),
                  " lines. Narrow the search to see the rest.");
  else
    text = StrCat(Counted(lines_, "matching line"), "; ", Counted(files_, "file"), " searched.");
  if (failures_ > 0)
    text +=
        StrCat(" The result is incomplete: ", Counted(failures_, "path"), " could not be read.");
  return EventLine({{"type", "end"}, {"text", text}, {"failed", !result.ok() || failures_ > 0}});
}

}  // namespace appendfs::cli
