#include "cli/files/grep.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "cli/files/entry_printer.h"
#include "cli/files/gap_warnings.h"
#include "cli/files/line_printer.h"
#include "cli/files/log_search.h"
#include "cli/files/match_follower.h"
#include "cli/files/merge_by_time.h"
#include "cli/files/newest_lines.h"
#include "cli/files/omitted_files.h"
#include "cli/files/plan_files.h"
#include "client/search/file_search.h"
#include "client/search/ordered_jobs.h"
#include "common/interruption.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr size_t kConcurrentFiles = 4;

// Returns true for the errors that -s hides. Damage and outages are always reported.
bool IsUnreadable(const absl::Status& status) {
  for (const v1::Reason reason :
       {v1::NO_ENTRY, v1::NOT_DIRECTORY, v1::IS_DIRECTORY, v1::SYMLINK_LOOP, v1::ACCESS_DENIED})
    if (HasReason(status, reason)) return true;
  return false;
}

EntryPrinter MakeEntryPrinter(Client& client, const FileSearch& search, const GrepOptions& options,
                              const MergeOptions& merge) {
  return {client,
          search,
          {options.entries ? &*options.entries : nullptr, options.follow, merge.warn, merge.fail}};
}

// One fragment of a log's search output.
struct GrepOutput {
  std::string text;
  bool found = false;
  bool has_lines = false;  // the log has had lines to print up to here
  size_t log = 0;
  std::optional<std::pair<std::string, FileWarning>> warning = std::nullopt;
  absl::Status error;
};

// Searches one log, and passes the output to the thread that prints it.
class GrepJob final : private LogListener {
 public:
  GrepJob(Client& client, FileSearch& search, const GrepOptions& options, bool has_several,
          size_t number, OrderedJobs<GrepOutput>::Give give)
      : client_(client),
        search_(search),
        options_(options),
        number_(number),
        give_(give),
        printer_(options, has_several, search.matcher(),
                 [this](std::string text) {
                   return Give({.text = std::move(text)})
                              ? absl::OkStatus()
                              : MakeError(v1::INTERRUPTED, "search cancelled");
                 }),
        entries_(MakeEntryPrinter(client, search, options,
                                  {.warn = std::bind_front(&GrepJob::OnWarning, this),
                                   .fail = std::bind_front(&GrepJob::OnFailure, this)})) {}

  void Run(const SelectedLog& log) {
    const bool prints_lines = options_.print == GrepOptions::Print::kLines;
    const LineDetails details{.times = options_.timestamps,
                              .numbers = prints_lines && (options_.numbers || options_.json)};
    const std::optional<uint64_t> count = SearchLog(client_, search_, log, details, *this);
    GrepOutput last{.text = printer_.Take(), .found = !options_.entries && count.value_or(0) > 0};
    // If a file's length is unknown or a file is damaged, matches are still valid, but the absence
    // of matches is not certain.
    if (count && !(has_failed_ && options_.print == GrepOptions::Print::kFilesWithout))
      last.text += printer_.Summary(log.path, *count);
    Give(std::move(last));
  }

 private:
  absl::Status OnLine(const LogLine& line) override {
    return entries_.Print(line, [this](const LogLine& one) { return printer_.Print(one); });
  }
  absl::Status Flush() override { return printer_.Flush(); }
  void OnWarning(const std::string& path, FileWarning warning) override {
    Give({.text = printer_.Take(), .warning = std::pair(path, warning)});
  }
  void OnFailure(const absl::Status& status) override {
    has_failed_ = true;
    Give({.text = printer_.Take(), .error = status});
  }
  bool Give(GrepOutput output) {
    output.has_lines = printer_.has_lines();
    output.found |= output.has_lines;
    output.log = number_;
    return give_(std::move(output));
  }

  Client& client_;
  FileSearch& search_;
  const GrepOptions& options_;
  const size_t number_;
  const OrderedJobs<GrepOutput>::Give give_;
  LinePrinter printer_;
  EntryPrinter entries_;
  bool has_failed_ = false;
};

// Like MergeByTime, but prints one log after the other. Returns the logs in which a line has
// matched.
absl::StatusOr<LogIds> SearchInOrder(Client& client, Selection& selection, FileSearch& search,
                                     const GrepOptions& options, const MergeOptions& merge,
                                     Sink sink) {
  PlanFiles(client, search, {.with_times = options.timestamps}, selection.logs);
  Interruption cancellation;
  // The logs without a match are not worth a turn of another thread.
  std::vector<size_t> searched;
  for (size_t i = 0; i < selection.logs.size(); ++i)
    if (!selection.logs[i].has_no_match) searched.push_back(i);
  OrderedJobs<GrepOutput> jobs(searched.size(), kConcurrentFiles, [&](size_t job, auto give) {
    const InterruptionScope scope(&cancellation);
    GrepJob(client, search, options, selection.has_several, searched[job], give)
        .Run(selection.logs[searched[job]]);
  });
  // Cancel the running searches before the destructor of `jobs` waits for them.
  const absl::Cleanup stop = [&] {
    cancellation.Fire(MakeError(v1::INTERRUPTED, "search cancelled"));
  };
  LogIds found;
  std::optional<size_t> printed_log;
  const LinePrinter summaries(options, selection.has_several, search.matcher(), nullptr);
  size_t next_log = 0;
  const auto summarize_excluded = [&](size_t end) {
    std::string text;
    for (; next_log < end; ++next_log)
      if (const SelectedLog& log = selection.logs[next_log]; log.has_no_match)
        text += summaries.Summary(log.path, 0);
    return text;
  };
  while (std::optional<GrepOutput> output = jobs.Next()) {
    if (output->has_lines) {
      if (printed_log && *printed_log != output->log)
        output->text.insert(0, LinePrinter::Separator(options));
      printed_log = output->log;
    }
    output->text.insert(0, summarize_excluded(output->log));
    if (!output->text.empty()) APPENDFS_RETURN_IF_ERROR(sink(output->text));
    if (!output->error.ok()) merge.fail(output->error);
    if (output->warning) merge.warn(output->warning->first, output->warning->second);
    if (output->found) found.insert(LogOf(selection.logs[output->log].files.back().status));
    if (output->found && options.print == GrepOptions::Print::kNothing) break;
  }
  if (const std::string rest = summarize_excluded(selection.logs.size()); !rest.empty())
    APPENDFS_RETURN_IF_ERROR(sink(rest));
  return found;
}

absl::StatusOr<LogIds> PrintMerged(Client& client, const std::vector<SelectedLog>& logs,
                                   FileSearch& search, const MergeOptions& merge,
                                   EntryPrinter& entries, LinePrinter& printer) {
  LogIds found;
  const auto print = [&](const LogLine& line) {
    found.insert(line.file.log);
    return printer.Print(line);
  };
  APPENDFS_RETURN_IF_ERROR(MergeByTime(client, logs, search, merge, [&](const LogLine& match) {
    return entries.Print(match, print);
  }));
  APPENDFS_RETURN_IF_ERROR(printer.Flush());
  return found;
}

// The newest lines of a time range as they are printed, and what the search has had to say.
struct NewestLines {
  std::deque<std::string> lines;
  uint64_t in_range = 0;  // also counts the lines that were dropped
  Gaps gaps;
  std::vector<absl::Status> warnings, failures;
};

absl::StatusOr<NewestLines> FindNewestLines(Client& client, const std::vector<std::string>& paths,
                                            FileSearch& search, const GrepOptions& options,
                                            SelectOptions select) {
  NewestLines newest;
  select.times.since_ns = search.options().since_ns;
  select.whole_logs = true;
  select.search = &search;
  select.fail = [&newest](const absl::Status& status) { newest.failures.push_back(status); };
  select.warn = [&newest](const absl::Status& status) { newest.warnings.push_back(status); };
  const MergeOptions merge{
      .warn = [&newest](const std::string& path,
                        FileWarning kind) { newest.gaps.files[kind].insert(path); },
      .fail = select.fail};
  APPENDFS_ASSIGN_OR_RETURN(Selection selection, SelectLogs(client, paths, select));
  newest.gaps = std::move(selection.gaps);
  std::string printed;
  LinePrinter printer(options, selection.has_several, search.matcher(), [&](std::string text) {
    printed += text;
    return absl::OkStatus();
  });
  EntryPrinter entries = MakeEntryPrinter(client, search, options, merge);
  const auto keep = [&](const LogLine& line) -> absl::Status {
    bool has_lines = false;
    APPENDFS_RETURN_IF_ERROR(entries.Print(line, [&](const LogLine& one) {
      has_lines = true;
      return printer.Print(one);
    }));
    if (!has_lines) return absl::OkStatus();
    if (!line.time || line.time->written_ms >= select.times.since_ns / 1'000'000) ++newest.in_range;
    if (newest.lines.size() == options.last) newest.lines.pop_front();
    newest.lines.push_back(std::exchange(printed, {}) + printer.Take());
    return absl::OkStatus();
  };
  APPENDFS_RETURN_IF_ERROR(MergeByTime(client, std::move(selection.logs), search, merge, keep));
  return newest;
}

absl::StatusOr<bool> PrintNewest(Client& client, const std::vector<std::string>& paths,
                                 FileSearch& search, const GrepOptions& options,
                                 const SelectOptions& select, GapReport& gaps, Sink sink) {
  NewestLines newest;
  const auto search_from = [&](uint64_t since_ns) -> absl::StatusOr<uint64_t> {
    APPENDFS_ASSIGN_OR_RETURN(
        newest, FindNewestLines(client, paths, *search.WithSince(since_ns), options, select));
    return newest.in_range;
  };
  const auto& [since_ns, until_ns] = select.times;
  const uint64_t now_ns = SystemClock().WallNanos();
  APPENDFS_ASSIGN_OR_RETURN(
      const bool is_enough,
      SearchNewest(options.last, since_ns, until_ns != 0 ? std::min(until_ns, now_ns) : now_ns,
                   search_from));
  if (!is_enough) APPENDFS_RETURN_IF_ERROR(search_from(since_ns).status());
  if (is_enough) newest.gaps.files.erase(FileWarning::kOmitsLate);  // those are not the newest
  std::ranges::for_each(newest.warnings, select.warn);
  std::ranges::for_each(newest.failures, select.fail);
  gaps.BeforeResults(newest.gaps);
  for (const std::string& line : newest.lines) APPENDFS_RETURN_IF_ERROR(sink(line));
  return !newest.lines.empty();
}

absl::StatusOr<bool> SearchAndFollow(Client& client, const std::vector<std::string>& paths,
                                     FileSearch& search, const GrepOptions& options,
                                     const SelectOptions& select, MergeOptions merge,
                                     GapReport& gaps, DeniedPaths& denied, Sink sink,
                                     const std::function<bool()>& stop) {
  const bool needs_times =
      options.timestamps || options.json || options.search.since_ns > SystemClock().WallNanos();
  const auto warn = [&select](const std::string& text) {
    select.warn(MakeError(v1::INVALID, text));
  };
  APPENDFS_ASSIGN_OR_RETURN(
      const std::unique_ptr<MatchFollower> follower,
      MatchFollower::Create(client, search, paths,
                            {options.files, needs_times, warn, merge.fail, nullptr, merge.warn}));
  const bool has_several =
      paths.size() > 1 || options.files.recursive || HasWildcard(paths.front());
  LinePrinter printer(options, has_several, search.matcher(), sink);
  merge.on_end = [&follower](const SelectedLog& log, const TrailingContext& context) {
    follower->ContinueContext(log.path, context);
  };
  const Selection existing = follower->SelectExisting(paths, select);
  gaps.BeforeResults(existing.gaps);
  EntryPrinter entries = MakeEntryPrinter(client, search, options, merge);
  APPENDFS_RETURN_IF_ERROR(
      PrintMerged(client, existing.logs, search, merge, entries, printer).status());
  const auto print_line = [&](const LogLine& line) { return printer.Print(line); };
  follower->ObserveRecords(
      [&](const FollowedRecord& record) { return entries.Continue(record, print_line); });
  const auto print = [&](const LogLine& line) {
    const uint64_t since_ms = options.search.since_ns / 1'000'000;
    const bool is_early =
        line.time && line.time->second < since_ms / 1000 && line.time->written_ms < since_ms;
    return is_early ? absl::OkStatus() : entries.Print(line, print_line);
  };
  while (!stop || !stop()) {
    entries.CloseFiles();
    denied.Flush();
    gaps.AfterResults();
    const absl::Status polled = follower->Poll(std::chrono::seconds(1), print);
    APPENDFS_RETURN_IF_ERROR(printer.Flush());
    APPENDFS_RETURN_IF_ERROR(polled);
  }
  return printer.has_lines();
}

}  // namespace

absl::StatusOr<GrepResult> Grep(Client& client, const std::vector<std::string>& paths,
                                const GrepOptions& options, Sink sink,
                                const std::function<void(const absl::Status&)>& report,
                                const std::function<bool()>& stop) {
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<FileSearch> search,
                            FileSearch::Create(client, options.search,
                                               options.follow ? MatchFollower::kMaxReadBytes : 0));
  if (!search->warning().empty())
    report(MakeError(v1::INVALID, StrCat("grep: ", search->warning())));
  GrepResult result;
  DeniedPaths denied(report);
  const auto warn = [&](const absl::Status& status) {
    if (!options.hide_unreadable || !IsUnreadable(status)) denied.Add(status);
  };
  GapReport gaps(options.lists_gaps,
                 [&](const std::string& text) { report(MakeError(v1::INPUT_OUTPUT, text)); });
  const MergeOptions merge{.warn = gaps.OfFiles(), .fail = [&](const absl::Status& status) {
                             result.failed = true;
                             warn(status);
                           }};
  const SelectOptions select{.files = options.files,
                             .times = {options.search.since_ns, options.search.until_ns},
                             .whole_logs = options.whole_logs,
                             .decodes = true,
                             .has_recursive_flag = true,
                             .fail = merge.fail,
                             .warn = warn,
                             .search = options.follow ? nullptr : search.get(),
                             .needs_all_names = options.print == GrepOptions::Print::kCounts ||
                                                options.print == GrepOptions::Print::kFilesWithout};
  if (options.follow) {
    APPENDFS_ASSIGN_OR_RETURN(result.found, SearchAndFollow(client, paths, *search, options, select,
                                                            merge, gaps, denied, sink, stop));
    return result;
  }
  if (options.last != 0) {
    APPENDFS_ASSIGN_OR_RETURN(result.found,
                              PrintNewest(client, paths, *search, options, select, gaps, sink));
    return result;
  }
  APPENDFS_ASSIGN_OR_RETURN(Selection selection, SelectLogs(client, paths, select));
  gaps.BeforeResults(selection.gaps);
  LinePrinter printer(options, selection.has_several, search->matcher(), sink);
  EntryPrinter entries = MakeEntryPrinter(client, *search, options, merge);
  APPENDFS_ASSIGN_OR_RETURN(
      const LogIds found,
      options.merge ? PrintMerged(client, selection.logs, *search, merge, entries, printer)
                    : SearchInOrder(client, selection, *search, options, merge, sink));
  result.found = !found.empty();
  if (!select.ReadsLogs() && options.print != GrepOptions::Print::kNothing &&
      !options.hide_unreadable)
    if (const std::string hint = HintAtRotatedFiles(client, selection.logs, found); !hint.empty())
      report(MakeError(v1::INVALID, hint));
  return result;
}

}  // namespace appendfs::cli
