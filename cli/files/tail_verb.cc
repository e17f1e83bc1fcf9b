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
  options.lists_gaps = tail.times.lists_gaps || context.json;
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
  context.ReadsPath(verb->add_option("PATH", tail->paths, "Files or patterns"))->required();
}

}  // namespace appendfs::cli
