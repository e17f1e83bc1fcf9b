#include "cli/files/grep.h"

#include <memory>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "cli/files/line_printer.h"
#include "cli/files/match_follower.h"
#include "cli/files/merge_by_time.h"
#include "cli/files/time_options.h"
#include "cli/support/globs.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
#include "client/search/file_search.h"
#include "client/search/ordered_jobs.h"
#include "common/interruption.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr size_t kConcurrentFiles = 4;
constexpr size_t kFollowOutputBytes = 64 << 10;

// Returns true for the errors that -s hides. Damage and outages are always reported.
bool IsUnreadable(const absl::Status& status) {
  for (const v1::Reason reason :
       {v1::NO_ENTRY, v1::NOT_DIRECTORY, v1::IS_DIRECTORY, v1::SYMLINK_LOOP, v1::ACCESS_DENIED})
    if (HasReason(status, reason)) return true;
  return false;
}

// One fragment of a file's search output.
struct GrepOutput {
  std::string text;
  bool found = false;
  bool has_lines = false;   // the file has had lines to print up to here
  bool is_inexact = false;  // the file has matches that may be outside the time range
  size_t file = 0;
  absl::Status error;
};

void SearchTarget(Client& client, FileSearch& search, const SelectedFile& target,
                  const GrepOptions& options, bool with_name,
                  absl::FunctionRef<bool(GrepOutput)> emit) {
  LinePrinter lines(target.path, options, with_name, search.matcher(), [&](std::string text) {
    return emit({.text = std::move(text), .found = true, .has_lines = true});
  });
  absl::StatusOr<uint64_t> count = uint64_t{0};
  absl::Status error;
  if (!HasOlderMtime(target, options.search.since_ns)) {
    const absl::StatusOr<ReadSource> from = OpenSelectedFile(client, target);
    if (from.ok() && options.timestamps) lines.TakeTimesFrom(*from->file, from->size);
    count = from.ok() ? search.Run(*from->file, from->size, lines) : from.status();
    error = count.ok() ? from->end_unknown : count.status();
    error.Update(lines.damage());
  }
  GrepOutput last{
      .text = lines.Take(), .has_lines = lines.has_lines(), .error = WithPath(target.path, error)};
  last.found = count.value_or(0) > 0 || last.has_lines;
  last.is_inexact = last.found && lines.has_inexact_times();
  // If the file's length is unknown or the file is damaged, matches are still valid, but the
  // absence of matches is not certain.
  const bool without = options.print == GrepOptions::Print::kFilesWithout;
  if (count.ok() && (error.ok() || !without)) last.text += lines.Summary(*count);
  emit(std::move(last));
}

// Like MergeByTime, but prints one file after the other.
absl::StatusOr<bool> SearchInOrder(Client& client, const std::vector<SelectedFile>& files,
                                   FileSearch& search, const MergeOptions& merge, Sink sink) {
  const GrepOptions& options = merge.format;
  Interruption cancellation;
  OrderedJobs<GrepOutput> jobs(files.size(), kConcurrentFiles, [&](size_t number, auto emit) {
    const InterruptionScope scope(&cancellation);
    SearchTarget(client, search, files[number], options, merge.with_names, [&](GrepOutput output) {
      output.file = number;
      return emit(std::move(output));
    });
  });
  // Cancel the running searches before the destructor of `jobs` waits for them.
  const absl::Cleanup stop = [&] {
    cancellation.Fire(MakeError(v1::INTERRUPTED, "search cancelled"));
  };
  bool found = false;
  std::optional<size_t> printed_file;
  while (std::optional<GrepOutput> output = jobs.Next()) {
    if (output->has_lines) {
      if (printed_file && *printed_file != output->file)
        output->text.insert(0, LinePrinter::Separator(options));
      printed_file = output->file;
    }
    if (!output->text.empty()) APPENDFS_RETURN_IF_ERROR(sink(output->text));
    if (!output->error.ok()) merge.fail(output->error);
    if (output->is_inexact) merge.warn(InexactTimesWarning(files[output->file].path));
    found = found || output->found;
    if (found && options.print == GrepOptions::Print::kNothing) break;
  }
  return found;
}

absl::StatusOr<bool> SearchAndFollow(Client& client, const std::vector<std::string>& paths,
                                     FileSearch& search, const MergeOptions& merge, Sink sink,
                                     const std::function<bool()>& stop) {
  const GrepOptions& options = merge.format;
  APPENDFS_ASSIGN_OR_RETURN(
      const std::unique_ptr<MatchFollower> follower,
      MatchFollower::Create(client, search, paths,
                            {options.files,
                             options.timestamps || options.json ||
                                 options.search.since_ns > SystemClock().WallNanos(),
                             merge.warn, merge.fail}));
  APPENDFS_ASSIGN_OR_RETURN(bool found,
                            MergeByTime(client, follower->TakeExisting(), search, merge, sink));
  std::string out;
  const auto print = [&](const MatchFollower::Match& match) {
    if (match.time && match.time->second < options.search.since_ns / 1'000'000'000)
      return absl::OkStatus();
    LinePrinter printer(match.path, options, merge.with_names, search.matcher(),
                        [&out](const std::string& text) {
                          out += text;
                          return true;
                        });
    if (match.time) printer.SetTime(*match.time);
    APPENDFS_RETURN_IF_ERROR(printer.OnLine(match.line));
    out += printer.Take();
    found = true;
    return out.size() < kFollowOutputBytes ? absl::OkStatus() : sink(std::exchange(out, {}));
  };
  while (!stop || !stop()) {
    const absl::Status polled = follower->Poll(std::chrono::seconds(1), print);
    if (!out.empty()) APPENDFS_RETURN_IF_ERROR(sink(std::exchange(out, {})));
    APPENDFS_RETURN_IF_ERROR(polled);
  }
  return found;
}

}  // namespace

absl::StatusOr<GrepResult> Grep(Client& client, const std::vector<std::string>& paths,
                                const GrepOptions& options, Sink sink,
                                const std::function<void(const absl::Status&)>& report,
                                const std::function<bool()>& stop) {
  APPENDFS_ASSIGN_OR_RETURN(
      const std::unique_ptr<FileSearch> search,
      FileSearch::Create(client, options.search,
                         options.follow ? MatchFollower::kMaxReadBytes : FileSearch::kSmallFile));
  if (!search->warning().empty())
    report(MakeError(v1::INVALID, StrCat("grep: ", search->warning())));
  GrepResult result;
  const auto warn = [&](const absl::Status& status) {
    if (!options.hide_unreadable || !IsUnreadable(status)) report(status);
  };
  MergeOptions merge{.format = options,
                     .warn = [&](const std::string& text) { report(MakeError(v1::INVALID, text)); },
                     .fail =
                         [&](const absl::Status& status) {
                           result.failed = true;
                           warn(status);
                         }};
  const auto prints_names = [&options](bool has_several) {
    return options.names == GrepOptions::Names::kAlways ||
           (options.names == GrepOptions::Names::kIfMultipleFiles && has_several);
  };
  if (options.follow) {
    merge.with_names =
        prints_names(paths.size() > 1 || options.files.recursive || HasWildcard(paths.front()));
    APPENDFS_ASSIGN_OR_RETURN(result.found,
                              SearchAndFollow(client, paths, *search, merge, sink, stop));
    return result;
  }
  const bool has_since = options.search.since_ns > 0;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<PathMatch> matches,
                            ExpandLogPatterns(client, paths, /*with_status=*/has_since));
  FileSelector selector(client, options.files, /*needs_mtime=*/has_since, merge.fail, warn);
  for (const PathMatch& match : matches) selector.Add(match);
  merge.with_names = prints_names(matches.size() > 1 || selector.has_directory());
  APPENDFS_ASSIGN_OR_RETURN(
      result.found, options.merge ? MergeByTime(client, selector.files(), *search, merge, sink)
                                  : SearchInOrder(client, selector.files(), *search, merge, sink));
  return result;
}

}  // namespace appendfs::cli
