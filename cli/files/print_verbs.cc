#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "cli/copy/transfer.h"
#include "cli/files/cat_filter.h"
#include "cli/files/merge_by_time.h"
#include "cli/files/time_options.h"
#include "cli/files/verbs.h"
#include "cli/support/failures.h"
#include "cli/support/globs.h"
#include "cli/support/paths.h"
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

absl::Status ToStdout(Client& client, const std::string& path, uint64_t offset, uint64_t length,
                      Sink sink) {
  // Show no progress bar if the data itself goes to the terminal.
  bool bar = Progress::IsTerminal() && isatty(STDOUT_FILENO) == 0;
  return Fetch(client, path, offset, length, sink, bar).status();
}

absl::Status PrintTimeRange(const Context& context, Client& client, const std::string& path,
                            const TimeRange& times, Sink sink) {
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource from, OpenReadSource(client, path));
  const absl::StatusOr<ByteRange> range = FindRecordRange(*from.file, from.size, times);
  if (!range.ok()) return WithPath(path, range.status());
  if (!range->exact) context.Warn(InexactTimesWarning(path));
  if (range->begin < from.size && IsEncoded(*from.file, from.size).value_or(false))
    context.Warn(EncodedFileWarning(path));
  // Each read covers a whole read-ahead window and is fetched in parallel. With smaller reads, the
  // read-ahead would fetch several times the size of a short range.
  const uint64_t read_bytes = ClientOptions().readahead_bytes;
  for (uint64_t at = range->begin; at < range->end;) {
    const absl::StatusOr<Buffer> bytes =
        from.file->Read(FileOffset(at), std::min(read_bytes, range->end - at));
    if (!bytes.ok()) return WithPath(path, bytes.status());
    if (bytes->empty())
      return WithPath(path, MakeError(v1::INPUT_OUTPUT, "unexpected end of file"));
    APPENDFS_RETURN_IF_ERROR(sink(bytes->view()));
    at += bytes->size();
  }
  return range->end == from.size ? from.end_unknown : absl::OkStatus();
}

ExitCode RunMerge(const Context& context, Client& client, std::vector<SelectedFile> files,
                  const CatArguments& cat, const TimeRange& times, Sink sink) {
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
  const MergeOptions options{
      .format = format,
      .selects_all = true,
      .warn = [&context](const std::string& text) { context.Warn(text); },
      .fail = [&failures](const absl::Status& status) { failures.Report(status); }};
  failures.Report(MergeByTime(client, std::move(files), **search, options, sink).status());
  return failures.EndWith(ExitCode::kDone);
}

ExitCode PrintFiles(const Context& context, const CatArguments& cat, const TimeRange& times,
                    Sink sink) {
  const absl::StatusOr<std::unique_ptr<Client>> connected = context.Connect();
  if (!connected.ok()) return context.Report(connected.status());
  const absl::StatusOr<std::vector<PathMatch>> matches =
      ExpandLogPatterns(**connected, cat.paths, /*with_status=*/times.since_ns > 0);
  if (!matches.ok()) return context.Report(matches.status());
  std::vector<SelectedFile> files;
  std::vector<std::string> paths;
  for (const PathMatch& match : *matches) {
    files.push_back(ToSelectedFile(match));
    paths.push_back(match.path);
  }
  if (cat.merge) return RunMerge(context, **connected, std::move(files), cat, times, sink);
  auto file = files.begin();
  return context.ForEach(**connected, paths, /*as_list=*/paths.size() > 1 || paths != cat.paths,
                         [&](Client& client, const std::string& path, Output&) {
                           if (IsOlderThan(*file++, times.since_ns)) return absl::OkStatus();
                           return times.is_set()
                                      ? PrintTimeRange(context, client, path, times, sink)
                                      : ToStdout(client, path, 0, kWholeFile, sink);
                         });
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
      return ToStdout(client, range->path, offset, length, WriteToStdout);
    });
  });
  verb->add_option("PATH", range->path, "File to read")->required();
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
      "--merge", cat->merge, "Interleave the lines of all files by append time, with file names");
  verb->add_flag("--timestamps", cat->timestamps, "With --merge: print each line's append time")
      ->needs(merge);
  verb->add_option("PATH", cat->paths, "Files or patterns")->required();
}

}  // namespace appendfs::cli
