#include <unistd.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <vector>

#include "cli/copy/transfer.h"
#include "cli/files/cat_filter.h"
#include "cli/files/gap_warnings.h"
#include "cli/files/line_printer.h"
#include "cli/files/log_reader.h"
#include "cli/files/merge_by_time.h"
#include "cli/files/omitted_files.h"
#include "cli/files/time_options.h"
#include "cli/files/verbs.h"
#include "cli/support/failures.h"
#include "cli/support/read_source.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

struct RangeArguments {
  std::string path, offset, length;
};

struct CatArguments {
  std::vector<std::string> paths;
  CatFilter::Options format;
  bool show_all = false;
  TimeOptions times;
  bool merge = false, timestamps = false;
};

absl::Status WriteToStdout(std::string_view bytes) {
  return WriteAll(STDOUT_FILENO, bytes, "standard output");
}

// There is no progress bar if the data itself goes to the terminal.
bool ShowsProgressBar() { return Progress::IsTerminal() && isatty(STDOUT_FILENO) == 0; }

absl::Status PrintWholeFile(Client& client, const SelectedFile& file, Sink sink) {
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, OpenSelectedFile(client, file));
  return FetchFrom(source, file.path, 0, kWholeFile, sink, ShowsProgressBar()).status();
}

absl::Status PrintLogPart(const LogPart& part, const WarnOfFile& warn, Sink sink) {
  if (!part.is_exact) warn(part.source.path, FileWarning::kInexactRange);
  if (part.is_encoded) warn(part.source.path, FileWarning::kEncodedBytes);
  return CopyRange(part.source, part.range, sink);
}

ExitCode RunMerge(const Context& context, Client& client, const std::vector<SelectedLog>& logs,
                  const CatArguments& cat, const TimeRange& times, const WarnOfFile& warn,
                  Sink sink) {
  const GrepOptions format{.search = {.patterns = {""},
                                      .syntax = {.dialect = Dialect::kFixed, .bytes = true},
                                      .positions = true,
                                      .since_ns = times.since_ns,
                                      .until_ns = times.until_ns},
                           .timestamps = cat.timestamps,
                           .merge = true,
                           .json = context.json,
                           .escape_names = isatty(STDOUT_FILENO) != 0};
  const absl::StatusOr<std::unique_ptr<FileSearch>> search =
      FileSearch::Create(client, format.search);
  if (!search.ok()) return context.Report(search.status());
  Failures failures(context);
  DeniedPaths denied([&failures](const absl::Status& status) { failures.Report(status); });
  const MergeOptions options{.selects_all = true,
                             .warn = warn,
                             .fail = [&denied](const absl::Status& status) { denied.Add(status); }};
  LinePrinter printer(format, /*has_several=*/true, (*search)->matcher(), sink);
  LogIds printed;
  absl::Status merged = MergeByTime(client, logs, **search, options, [&](const LogLine& line) {
    printed.insert(line.file.log);
    return printer.Print(line);
  });
  if (merged.ok()) merged = printer.Flush();
  denied.Flush();
  failures.Report(merged);
  if (merged.ok() && !times.is_set())
    if (const std::string hint = HintAtRotatedFiles(client, logs, printed); !hint.empty())
      context.Warn(hint);
  return failures.EndWith(ExitCode::kDone);
}

ExitCode PrintFiles(const Context& context, const CatArguments& cat, const TimeRange& times,
                    Sink sink) {
  const absl::StatusOr<std::unique_ptr<Client>> connected = context.Connect();
  if (!connected.ok()) return context.Report(connected.status());
  Client& client = **connected;
  Failures failures(context);
  const absl::StatusOr<Selection> selection = SelectLogs(
      client, cat.paths,
      {.times = times,
       .decodes = cat.merge,
       .fail = [&failures](const absl::Status& status) { failures.Report(status); },
       .warn = [&context](
                   const absl::Status& status) { context.Warn(std::string(status.message())); }});
  if (!selection.ok()) return context.Report(selection.status());
  GapReport gaps(cat.times.lists_gaps || context.json,
                 [&context](const std::string& text) { context.Warn(text); });
  gaps.BeforeResults(selection->gaps);
  const WarnOfFile warn = gaps.OfFiles();
  if (cat.merge)
    return failures.EndWith(RunMerge(context, client, selection->logs, cat, times, warn, sink));
  for (const SelectedLog& log : selection->logs) {
    if (!times.is_set()) {
      failures.Report(PrintWholeFile(client, log.files.front(), sink));
      continue;
    }
    LogReader reader(client, log, times, LogReader::Unit::kRecords, warn);
    while (const std::optional<absl::StatusOr<LogPart>> part = reader.Next())
      failures.Report(part->ok() ? PrintLogPart(**part, warn, sink) : part->status());
  }
  return failures.EndWith(ExitCode::kDone);
}

ExitCode RunCat(const Context& context, const CatArguments& cat) {
  const absl::StatusOr<TimeRange> times = cat.times.Parse(context);
  if (!times.ok()) return context.Report(times.status());
  CatFilter::Options format = cat.format;
  if (cat.show_all) format.show_ends = format.show_tabs = format.show_nonprinting = true;
  CatFilter filter(format);
  const bool is_raw = format == CatFilter::Options() || (cat.merge && context.json);
  const auto sink = [&](std::string_view bytes) {
    return is_raw ? WriteToStdout(bytes) : WriteToStdout(filter.Apply(bytes));
  };
  const ExitCode code = PrintFiles(context, cat, *times, sink);
  const ExitCode finished = context.Report(WriteToStdout(filter.Finish()));
  return code == ExitCode::kDone ? finished : code;
}

}  // namespace

void AddPrintVerbs(CLI::App& app, Context& context) {
  auto range = std::make_shared<RangeArguments>();
  CLI::App* verb = AddVerb(app, context, "getrange", "Print part of a file", [&context, range] {
    return context.Run([range](Client& client, Output&) -> absl::Status {
      APPENDFS_ASSIGN_OR_RETURN(uint64_t offset, ParseBytes(range->offset));
      APPENDFS_ASSIGN_OR_RETURN(uint64_t length, ParseBytes(range->length));
      return Fetch(client, range->path, offset, length, WriteToStdout, ShowsProgressBar()).status();
    });
  });
  context.ReadsPath(verb->add_option("PATH", range->path, "File to read"))->required();
  verb->add_option("OFFSET", range->offset, "Offset of the first byte, such as 0, 4k or 1M")
      ->required();
  verb->add_option("LENGTH", range->length,
                   "Number of bytes to print; stops at the end of the file")
      ->required();

  auto cat = std::make_shared<CatArguments>();
  CatFilter::Options& format = cat->format;
  verb = AddVerb(app, context, "cat", "Print files",
                 [&context, cat] { return RunCat(context, *cat); });
  verb->add_flag("-n,--number", format.number, "Number all lines");
  verb->add_flag("-b,--number-nonblank", format.number_nonblank, "Number the non-empty lines");
  verb->add_flag("-s,--squeeze-blank", format.squeeze_blank, "Print repeated empty lines once");
  verb->add_flag("-v,--show-nonprinting", format.show_nonprinting,
                 "Show control characters as ^X, and bytes above 127 as M-X");
  verb->add_flag("-E,--show-ends", format.show_ends, "Show the end of each line as $");
  verb->add_flag("-T,--show-tabs", format.show_tabs, "Show tabs as ^I");
  verb->add_flag("-A,--show-all", cat->show_all, "Same as -vET");
  cat->times.AddTo(*verb);
  CLI::Option* merge = verb->add_flag(
      "--merge", cat->merge,
      "Interleave the lines of all files by the time of their write, with file names");
  verb->add_flag("--timestamps", cat->timestamps, "With --merge: print when each line was written")
      ->needs(merge);
  context.ReadsPath(verb->add_option("PATH", cat->paths, "Files or patterns"))->required();
}

}  // namespace appendfs::cli
