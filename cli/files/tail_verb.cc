#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <optional>
#include <set>
#include <thread>

#include "cli/files/tail_files.h"
#include "cli/files/time_options.h"
#include "cli/files/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
#include "cli/support/stop_signals.h"
#include "client/search/file_search.h"
#include "common/interruption.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

constexpr uint64_t kTailBlockBytes = 64 << 10;
constexpr uint64_t kReadBytes = 1 << 20;

// Prints the bytes from `start` to `size`, raw or as one JSON object per line.
absl::Status PrintRest(File& file, FileOffset start, uint64_t size, const std::string& path,
                       bool json, Sink sink) {
  std::string line;  // the incomplete line, for JSON
  FileOffset at = start;
  while (at.bytes() < size) {
    APPENDFS_ASSIGN_OR_RETURN(Buffer data, file.Read(at, std::min(kReadBytes, size - at.bytes())));
    if (data.empty()) return MakeError(v1::INPUT_OUTPUT, "unexpected end of file");
    at = at + data.size();
    if (!json) {
      APPENDFS_RETURN_IF_ERROR(sink(data.view()));
      continue;
    }
    for (char c : data.view()) {
      line += c;
      if (c != '\n') continue;
      APPENDFS_RETURN_IF_ERROR(sink(LineObject(start, line, path)));
      start = start + line.size();
      line.clear();
    }
  }
  return line.empty() ? absl::OkStatus() : sink(LineObject(start, line, path));
}

// Returns true if `argument` is an option that takes the next argument as its value.
bool TakesValue(const std::string& argument) {
  static const std::set<std::string> flags = {"--follow", "--retry",   "--json",
                                              "--quiet",  "--verbose", "--silent"};
  if (argument.starts_with("--"))
    return argument.find('=') == argument.npos && !flags.contains(argument);
  return argument.starts_with('-') && argument.find_first_of("nc") == argument.size() - 1;
}

struct TailArguments {
  std::vector<std::string> paths;
  std::string lines, bytes;
  TimeOptions times;
  TailOptions options;
};

// Parses the values of --since, --until, -n and -c into `options`.
absl::Status ParseStart(const Context& context, const TailArguments& tail, TailOptions& options) {
  APPENDFS_ASSIGN_OR_RETURN(options.times, tail.times.Parse(context));
  if (options.times.until_ns > 0 &&
      (options.follow || options.by_name || !options.cursor_file.empty()))
    return MakeError(
        v1::INVALID,
        "tail: --until cannot be combined with -f or -F, or with --cursor; drop one of them");
  options.counts_bytes = !tail.bytes.empty();
  std::string_view text = options.counts_bytes ? tail.bytes : tail.lines;
  if (text.empty()) text = options.times.since_ns > 0 ? "+1" : "10";
  const bool from_start = text.starts_with('+');
  if (from_start || text.starts_with('-')) text.remove_prefix(1);
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t count,
                            options.counts_bytes ? ParseBytes(text) : ParseCount(text));
  if (from_start)
    options.from_line = std::max<uint64_t>(count, 1);
  else
    options.lines = count;
  return absl::OkStatus();
}

ExitCode RunTail(const Context& context, const TailArguments& tail) {
  TailOptions options = tail.options;
  if (const absl::Status parsed = ParseStart(context, tail, options); !parsed.ok())
    return context.Report(parsed);
  const absl::StatusOr<std::unique_ptr<Client>> client = context.Connect();
  if (!client.ok()) return context.Report(client.status());
  options.follow |= options.by_name;
  options.warn = [&context](const std::string& message) { context.Warn(message); };
  const auto sink = [](std::string_view bytes) {
    return WriteAll(STDOUT_FILENO, bytes, "standard output");
  };
  const auto report = [&context](const absl::Status& status) { context.Report(status); };
  // A signal lets the command save its cursor.
  Interruption signalled;
  std::thread waiter;
  if (!options.cursor_file.empty()) {
    CatchStopSignals();
    waiter = std::thread([&signalled] {
      while (!AwaitStopSignal(/*timeout_seconds=*/3600)) continue;
      signalled.Fire(MakeError(v1::INTERRUPTED, "tail was stopped by a signal"));
    });
  }
  absl::Status printed = [&] {
    const InterruptionScope scope(&signalled);
    return TailFiles(**client, tail.paths, options, context.json, sink, HasLostReader, report);
  }();
  if (printed.ok() && !options.follow && signalled.fired()) report(printed = signalled.status());
  if (waiter.joinable()) {
    PostStopSignal();
    waiter.join();
  }
  return ExitCodeOf(printed);
}

}  // namespace

std::string LineObject(FileOffset offset, std::string_view line, std::string_view path) {
  Json json;
  if (!path.empty()) AddBytes(json, "path", path);
  json["offset"] = offset.bytes();
  json["bytes"] = line.size();
  if (!line.empty() && line.back() == '\n') line.remove_suffix(1);
  AddBytes(json, "text", line);
  return ToText(json) + "\n";
}

absl::StatusOr<FileOffset> FindLastLines(File& file, uint64_t size, uint64_t lines,
                                         uint64_t start) {
  if (lines == 0 || size == 0) return FileOffset(size);
  uint64_t end = size;
  while (end > start) {
    uint64_t begin = end - std::min(end - start, kTailBlockBytes);
    APPENDFS_ASSIGN_OR_RETURN(Buffer block, file.Read(FileOffset(begin), end - begin));
    if (block.size() != end - begin) return MakeError(v1::INPUT_OUTPUT, "unexpected end of file");
    std::string_view bytes = block.view();
    if (end == size) bytes.remove_suffix(1);  // the last byte cannot start a new line
    for (size_t i = bytes.size(); i-- > 0;)
      if (bytes[i] == '\n' && --lines == 0) return FileOffset(begin + i + 1);
    end = begin;
  }
  return FileOffset(start);
}

absl::StatusOr<FileOffset> FindLine(File& file, uint64_t size, uint64_t number, uint64_t start) {
  uint64_t at = start;
  while (number > 1 && at < size) {
    APPENDFS_ASSIGN_OR_RETURN(Buffer block,
                              file.Read(FileOffset(at), std::min(kReadBytes, size - at)));
    if (block.empty()) return MakeError(v1::INPUT_OUTPUT, "unexpected end of file");
    for (size_t i = 0; i < block.size() && number > 1; ++i, ++at)
      if (block.view()[i] == '\n') --number;
  }
  return FileOffset(at);
}

absl::StatusOr<ByteRange> FindTail(File& file, uint64_t size, const std::string& path,
                                   const TailOptions& options) {
  APPENDFS_ASSIGN_OR_RETURN(ByteRange range, FindLineRange(file, size, options.times));
  if (!range.exact && options.warn) options.warn(InexactTimesWarning(path));
  if ((options.follow || !options.cursor_file.empty()) && options.times.is_set() &&
      range.begin == size) {
    // An incomplete last line will be completed within the time range.
    APPENDFS_ASSIGN_OR_RETURN(range.begin, FindLineStart(file, size));
  }
  const uint64_t length = range.end - range.begin;
  if (options.counts_bytes) {
    range.begin += options.from_line > 0 ? std::min(options.from_line - 1, length)
                                         : length - std::min(options.lines, length);
    return range;
  }
  APPENDFS_ASSIGN_OR_RETURN(const FileOffset start,
                            options.from_line > 0
                                ? FindLine(file, range.end, options.from_line, range.begin)
                                : FindLastLines(file, range.end, options.lines, range.begin));
  range.begin = start.bytes();
  return range;
}

absl::Status Tail(Client& client, const std::string& path, const TailOptions& options, bool json,
                  Sink sink) {
  APPENDFS_ASSIGN_OR_RETURN(ReadSource from, OpenReadSource(client, path));
  const absl::StatusOr<ByteRange> range = FindTail(*from.file, from.size, path, options);
  if (!range.ok()) return WithPath(path, range.status());
  const FileOffset start(range->begin);
  if (options.warn && range->begin < from.size && IsEncoded(*from.file, from.size).value_or(false))
    options.warn(EncodedFileWarning(path));
  absl::Status printed =
      PrintRest(*from.file, start, range->end, options.with_path ? path : "", json, sink);
  return printed.ok() && range->end == from.size ? from.end_unknown : WithPath(path, printed);
}

std::vector<std::string> WithLineCountAsOption(std::vector<std::string> arguments) {
  size_t at = 0;
  while (at < arguments.size() && arguments[at].starts_with('-'))
    at += TakesValue(arguments[at]) ? 2 : 1;  // skip the global options
  if (at >= arguments.size() || arguments[at] != "tail") return arguments;
  std::vector<std::string> rewritten;
  for (size_t i = 0; i < at; ++i) rewritten.push_back(arguments[i]);
  // Only file names follow "--".
  for (; at < arguments.size() && arguments[at] != "--"; ++at) {
    const std::string& argument = arguments[at];
    const size_t digits_end =
        std::min(argument.find_first_not_of("0123456789", 1), argument.size());
    const std::string flag = argument.substr(digits_end);
    if (argument.starts_with('-') && digits_end > 1 &&
        (flag.empty() || flag == "f" || flag == "F")) {
      rewritten.insert(rewritten.end(), {"-n", argument.substr(1, digits_end - 1)});
      if (!flag.empty()) rewritten.push_back("-" + flag);
    } else if (argument == "--follow=name" || argument == "--follow=descriptor") {
      rewritten.emplace_back(argument == "--follow=name" ? "-F" : "-f");
    } else {
      rewritten.push_back(argument);
      // Do not rewrite a number that is an option's value, as in "tail -n -5".
      if (TakesValue(argument) && at + 1 < arguments.size()) rewritten.push_back(arguments[++at]);
    }
  }
  for (; at < arguments.size(); ++at) rewritten.push_back(arguments[at]);
  return rewritten;
}

void AddTailVerb(CLI::App& app, Context& context) {
  auto tail = std::make_shared<TailArguments>();
  CLI::App* verb = AddVerb(app, context, "tail", "Print the last lines of files",
                           [&context, tail] { return RunTail(context, *tail); });
  verb->add_flag("-f,--follow", tail->options.follow, "Keep printing lines as they are appended");
  verb->add_flag("-F,--retry", tail->options.by_name,
                 "Like -f, but follow the name across rotations, and wait for new files");
  CLI::Option* lines = verb->add_option(
      "-n,--lines", tail->lines,
      "Number of lines, or +N to start at line N; by default 10, or all with --since");
  verb->add_option("-c,--bytes", tail->bytes, "Number of bytes, or +N to start at byte N")
      ->excludes(lines);
  verb->add_flag_callback(
          "-q,--quiet,--silent", [tail] { tail->options.headers = false; },
          "Never print file names")
      ->trigger_on_parse();
  verb->add_flag_callback(
          "-v,--verbose", [tail] { tail->options.headers = true; }, "Always print file names")
      ->trigger_on_parse();
  verb->add_option("--cursor", tail->options.cursor_file,
                   "Local file with the position at which to continue, which is then updated")
      ->type_name("FILE");
  tail->times.AddTo(*verb);
  verb->add_option("PATH", tail->paths, "Files or patterns")->required();
}

}  // namespace appendfs::cli
