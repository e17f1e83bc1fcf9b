#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "cli/files/grep.h"
#include "cli/files/time_options.h"
#include "cli/files/verbs.h"
#include "cli/support/format.h"
#include "cli/support/host_paths.h"
#include "cli/support/local_io.h"
#include "client/search/decompressor.h"
#include "client/search/search_patterns.h"
#include "common/os/small_input.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

struct GrepArguments {
  std::vector<std::string> patterns, pattern_files, paths, includes, excludes;
  std::string first;  // first positional argument: the pattern, or with -e or -f a path
  std::string color = "auto";
  std::string entries;  // empty without the option
  TimeOptions times;
  std::optional<uint64_t> max_count;
  std::optional<int64_t> before, after, around, last;
  GrepOptions options;
  bool count = false, files_with = false, files_without = false, quiet = false;
  bool with_name = false, without_name = false;
  bool basic = false, extended = false, perl = false, fixed = false;
};

// Adds the lines of a local file, or of standard input for "-", to `patterns`.
absl::Status ReadPatternFile(const std::string& path, std::vector<std::string>& patterns,
                             const Context& context) {
  APPENDFS_ASSIGN_OR_RETURN(const LocalSource source, LocalSource::Open(path));
  std::string lines;
  while (true) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string more,
                              ReadSome(source.fd(), 1 << 16, source.name()));
    if (more.empty()) break;
    lines += more;
    APPENDFS_RETURN_IF_ERROR(CheckInputSize(lines.size(), PrintableName(source.name())));
  }
  if (const auto decoder = Decompressor::For(lines)) {
    absl::Status decoded =
        decoder->Decompress(std::exchange(lines, {}), [&lines](std::string_view text) {
          lines += text;
          return CheckInputSize(lines.size(), "its content");
        });
    if (decoded.ok()) decoded = decoder->Finish();
    if (!decoded.ok())
      return MakeError(v1::INVALID, StrCat(PrintableName(source.name()), ": ", decoded.message()));
  }
  if (lines.starts_with("\xef\xbb\xbf")) lines.erase(0, 3);  // a byte order mark
  if (lines.find("\r\n") != lines.npos)
    context.Warn(StrCat(PrintableName(source.name()),
                        ": its lines end in CRLF, so these patterns match only before a carriage "
                        "return; remove those with tr -d '\\r'"));
  if (!lines.empty()) patterns.emplace_back(StripNewline(lines));
  return absl::OkStatus();
}

// Unlike grep(1), the command assumes UTF-8 if no locale is set, as under cron and systemd.
bool LocaleAsksForBytes() {
  for (const char* variable : {"LC_ALL", "LC_CTYPE", "LANG"})
    if (const char* name = std::getenv(variable); name != nullptr && *name != '\0')
      return IsByteLocale(name);
  return false;
}

absl::Status CompletePatterns(GrepArguments& grep, const Context& context) {
  if (grep.patterns.empty() && grep.pattern_files.empty())
    grep.patterns = {grep.first};
  else
    grep.paths.insert(grep.paths.begin(), ToHostPath(context, grep.first));
  if (grep.paths.empty())
    return MakeError(v1::INVALID, "grep: no files given; use -r / to search all files");
  // -E with -F means -F, for scripts that pass both.
  if (int{grep.basic} + int{grep.perl} + int{grep.extended || grep.fixed} > 1)
    return MakeError(v1::INVALID, "grep: give only one of -G, -E, -P and -F");
  LineSearch& search = grep.options.search;
  search.syntax.dialect = grep.fixed      ? Dialect::kFixed
                          : grep.extended ? Dialect::kExtended
                          : grep.perl     ? Dialect::kPerl
                                          : Dialect::kBasic;
  search.syntax.bytes = LocaleAsksForBytes();
  search.patterns = grep.patterns;
  for (const std::string& path : grep.pattern_files)
    APPENDFS_RETURN_IF_ERROR(ReadPatternFile(path, search.patterns, context));
  if (grep.basic || search.syntax.dialect != Dialect::kBasic) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(CheckUnambiguous(search.patterns));
  return CheckUnambiguous(search.required);
}

// The last --include or --exclude that matches a name decides, so their order matters.
void CompleteNameRules(GrepArguments& grep, const CLI::App& verb) {
  size_t includes = 0, excludes = 0;
  for (const CLI::Option* option : verb.parse_order()) {
    if (option->check_lname("include") && includes < grep.includes.size())
      grep.options.files.rules.push_back({grep.includes[includes++], /*include=*/true});
    if (option->check_lname("exclude") && excludes < grep.excludes.size())
      grep.options.files.rules.push_back({grep.excludes[excludes++], /*include=*/false});
  }
}

absl::Status CompleteContext(GrepArguments& grep) {
  const int64_t around = grep.around.value_or(0);
  const int64_t before = grep.before.value_or(around), after = grep.after.value_or(around);
  if (std::min({around, before, after}) < 0)
    return MakeError(v1::INVALID, "grep: -A, -B and -C need a number of lines, 0 or more");
  grep.options.search.lines_before = static_cast<uint64_t>(before);
  grep.options.search.lines_after = static_cast<uint64_t>(after);
  grep.options.separators = grep.before || grep.after || grep.around;
  return absl::OkStatus();
}

absl::Status CompleteEntries(GrepArguments& grep) {
  GrepOptions& options = grep.options;
  LineSearch& search = options.search;
  if (grep.entries.empty()) return absl::OkStatus();
  if (search.only_count || search.invert || options.only_matching || options.separators)
    return MakeError(v1::INVALID,
                     "grep: --entries prints the entries that have a match, and cannot be combined "
                     "with -c, -l, -L, -q, -v, -o, -A, -B or -C");
  if (grep.max_count && !search.required.empty())
    return MakeError(v1::INVALID, "grep: with --entries, give either -m or --and");
  // CLI11 stores "true" for the option without a value.
  const auto start = grep.entries == "true" ? std::nullopt : std::optional(grep.entries);
  if (start && !grep.basic && (grep.fixed || search.syntax.dialect == Dialect::kBasic))
    APPENDFS_RETURN_IF_ERROR(CheckUnambiguous({*start}));
  APPENDFS_ASSIGN_OR_RETURN(
      options.entries, EntryRule::Create(start, search.syntax, std::exchange(search.required, {})));
  search.positions = true;
  return absl::OkStatus();
}

absl::StatusOr<bool> UsesColors(const std::string& when) {
  if (when == "always" || when == "never") return when == "always";
  // CLI11 stores "true" for --color without a value.
  if (when != "auto" && when != "true")
    return MakeError(v1::INVALID, "grep: --color must be always, never or auto");
  return isatty(STDOUT_FILENO) != 0 && std::getenv("NO_COLOR") == nullptr;
}

absl::Status CheckMerge(const GrepArguments& grep) {
  const GrepOptions& options = grep.options;
  const std::string_view flag = options.follow ? "--follow" : grep.last ? "--last" : "--merge";
  if (grep.last && *grep.last < 1)
    return MakeError(v1::INVALID, "grep: --last needs a number of lines, 1 or more");
  if (grep.last && (options.follow || grep.after))
    return MakeError(v1::INVALID, "grep: --last cannot be combined with --follow or -A");
  if (options.merge && (options.search.only_count || grep.before || grep.around ||
                        options.numbers || grep.max_count))
    return MakeError(v1::INVALID,
                     StrCat("grep: ", flag,
                            " prints single lines, and cannot be combined with -c, -l, "
                            "-L, -q, -m, -n, -B or -C"));
  if (options.follow && (options.search.until_ns > 0 || options.files.follow_symlinks))
    return MakeError(v1::INVALID, "grep: --follow cannot be combined with --until or -R");
  return absl::OkStatus();
}

absl::Status Complete(GrepArguments& grep, const Context& context) {
  const bool json = context.json;
  APPENDFS_RETURN_IF_ERROR(CompletePatterns(grep, context));
  APPENDFS_RETURN_IF_ERROR(CompleteContext(grep));
  GrepOptions& options = grep.options;
  LineSearch& search = options.search;
  options.files.recursive = options.files.recursive || options.files.follow_symlinks;
  using Print = GrepOptions::Print;
  options.print = grep.quiet           ? Print::kNothing
                  : grep.files_without ? Print::kFilesWithout
                  : grep.files_with    ? Print::kFilesWith
                  : grep.count         ? Print::kCounts
                                       : Print::kLines;
  search.limit = grep.max_count.value_or(0);
  search.only_count = options.print != Print::kLines;
  if (search.only_count && options.print != Print::kCounts) search.limit = 1;
  if (grep.with_name) options.names = GrepOptions::Names::kAlways;
  if (grep.without_name) options.names = GrepOptions::Names::kNever;
  options.json = json;
  options.lists_gaps = json || grep.times.lists_gaps;
  options.last = static_cast<uint64_t>(grep.last.value_or(0));
  options.merge |= options.follow || grep.last;
  const bool counts_lines = !search.only_count && (options.numbers || json);
  search.positions =
      counts_lines || (!search.only_count && (options.offsets || options.separators ||
                                              options.timestamps || options.merge));
  APPENDFS_ASSIGN_OR_RETURN(const bool colors, UsesColors(grep.color));
  options.colors = colors && !json;
  options.escape_names = isatty(STDOUT_FILENO) != 0;
  APPENDFS_ASSIGN_OR_RETURN(const TimeRange times, grep.times.Parse(context));
  if (times.since_ns > 0 && !search.only_count && options.numbers)
    return MakeError(v1::INVALID,
                     "grep: --since cannot be combined with -n, because the skipped lines are not "
                     "counted; use -b for byte offsets");
  search.since_ns = times.since_ns;
  search.until_ns = times.until_ns;
  APPENDFS_RETURN_IF_ERROR(CompleteEntries(grep));
  return CheckMerge(grep);
}

// Returns the exit code that grep(1) would: 0 if a line matched, 1 if none did, 2 after an error.
// With -q, a match outweighs files that could not be searched.
ExitCode ToExitCode(const absl::StatusOr<GrepResult>& result, bool quiet) {
  constexpr auto kNothingFound = static_cast<ExitCode>(1), kError = static_cast<ExitCode>(2);
  if (!result.ok() || (result->failed && !(quiet && result->found))) return kError;
  return result->found ? ExitCode::kDone : kNothingFound;
}

}  // namespace

std::vector<std::string> WithContextAsOption(std::vector<std::string> arguments,
                                             const CLI::App& app) {
  const CLI::App* scope = &app;
  const auto takes_value = [&scope](const std::string& name) {
    const CLI::Option* const option = scope->get_option_no_throw(name);
    return option != nullptr && option->get_items_expected_max() > 0;
  };
  for (size_t i = 0; i < arguments.size() && arguments[i] != "--"; ++i) {
    const std::string argument = arguments[i];
    if (!argument.starts_with('-')) {
      if (scope == &app && argument != "grep") break;
      scope = app.get_subcommand("grep");
    } else if (argument.starts_with("--")) {
      const CLI::App* const own = std::exchange(scope, &app);
      const bool is_global = takes_value(argument);
      scope = own;
      if (is_global || takes_value(argument)) ++i;
    } else {
      size_t at = 1;
      while (at < argument.size() && !absl::ascii_isdigit(argument[at]) &&
             !takes_value({'-', argument[at]}))
        ++at;
      const size_t end = std::min(argument.find_first_not_of("0123456789", at), argument.size());
      if (at + 1 == argument.size() && end == at) ++i;  // the next argument is this option's value
      if (end == at || scope == &app) continue;
      // The other flags of this argument are examined next.
      const std::string others = argument.substr(0, at) + argument.substr(end);
      arguments[i] = "-C" + argument.substr(at, end - at);
      if (others != "-") arguments.insert(arguments.begin() + static_cast<int>(i) + 1, others);
    }
  }
  return arguments;
}

void AddGrepVerb(CLI::App& app, Context& context) {
  auto grep = std::make_shared<GrepArguments>();
  CLI::App* verb = AddVerb(
      app, context, "grep", "Print the lines of files that match a pattern",
      [&app, &context, grep] {
        CompleteNameRules(*grep, *app.get_subcommand("grep"));
        const auto run = [&]() -> absl::StatusOr<GrepResult> {
          APPENDFS_RETURN_IF_ERROR(Complete(*grep, context));
          if (grep->max_count == 0) return GrepResult();
          APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<Client> client, context.Connect());
          return Grep(
              *client, grep->paths, grep->options,
              [](std::string_view text) {
                return WriteAll(STDOUT_FILENO, text, "standard output");
              },
              [&context](const absl::Status& status) { context.Report(status); }, HasLostReader);
        };
        const absl::StatusOr<GrepResult> result = run();
        context.Report(result.status());
        return ToExitCode(result, grep->quiet);
      });
  verb->set_help_flag("--help", "Print this help message and exit");
  verb->add_flag("-i,--ignore-case", grep->options.search.syntax.ignore_case, "Ignore case");
  verb->add_flag("-v,--invert-match", grep->options.search.invert,
                 "Select lines that do not match");
  verb->add_flag("-w,--word-regexp", grep->options.search.syntax.whole_word,
                 "Match only whole words");
  verb->add_flag("-x,--line-regexp", grep->options.search.syntax.whole_line,
                 "Match only whole lines");
  verb->add_flag("-F,--fixed-strings", grep->fixed, "Treat the pattern as a fixed string");
  verb->add_flag("-G,--basic-regexp", grep->basic,
                 "Read the pattern as grep(1) does by default (POSIX basic)");
  verb->add_flag("-E,--extended-regexp", grep->extended,
                 "Read the pattern as grep -E does (POSIX extended), with RE2's escapes and flags");
  verb->add_flag("-P,--perl-regexp", grep->perl,
                 "Read the pattern as grep -P does, without back-references and lookaround");
  // Each use of such an option takes one value; the next argument is a file.
  const auto add_list = [&](const char* name, std::vector<std::string>& values, const char* help) {
    verb->add_option(name, values, help)->take_all()->allow_extra_args(false);
  };
  add_list("-e,--regexp", grep->patterns,
           "Pattern to search for; may be repeated to match any of them");
  add_list("--and", grep->options.search.required,
           "Pattern that a line, or with --entries an entry, must match too; may be repeated");
  add_list("-f,--file", grep->pattern_files,
           "Local file with one pattern per line, or - for standard input");
  verb->add_option("-A,--after-context", grep->after, "Print this many lines after each match")
      ->take_last();
  verb->add_option("-B,--before-context", grep->before, "Print this many lines before each match")
      ->take_last();
  verb->add_option("-C,--context", grep->around,
                   "Print this many lines around each match; also as in -3")
      ->take_last();
  verb->add_flag("--entries", grep->entries,
                 "Print the whole entry of each match, such as a message with its stack trace. An "
                 "entry starts at a line with a time or '{', or as in --entries=PATTERN");
  verb->add_flag("-o,--only-matching", grep->options.only_matching,
                 "Print only the matching parts, each on its own line");
  verb->add_flag("-b,--byte-offset", grep->options.offsets, "Print byte offsets");
  verb->add_flag("--color,--colour", grep->color,
                 "Highlight matches: --color=always, never or auto (on a terminal, the default)");
  verb->add_flag("-a,--text")->description("Search binary files as text (always on)");
  verb->add_flag("-s,--no-messages", grep->options.hide_unreadable,
                 "Do not report files that are missing or may not be read");
  verb->add_flag("-c,--count", grep->count, "Print only the number of matching lines per file");
  verb->add_flag("-l,--files-with-matches", grep->files_with,
                 "Print only the names of files with a match");
  verb->add_flag("-L,--files-without-match", grep->files_without,
                 "Print only the names of files without a match");
  verb->add_flag("-q,--quiet", grep->quiet, "Print nothing, and exit at the first match");
  verb->add_option("-m,--max-count", grep->max_count,
                   "Stop after this many matching lines per file");
  verb->add_flag("-n,--line-number", grep->options.numbers, "Print line numbers");
  verb->add_flag("-H,--with-filename", grep->with_name, "Always print file names");
  verb->add_flag("-h,--no-filename", grep->without_name, "Never print file names");
  verb->add_flag("-r,--recursive", grep->options.files.recursive, "Search directories recursively");
  verb->add_flag("-R,--dereference-recursive", grep->options.files.follow_symlinks,
                 "Like -r, and follow the symlinks in directories");
  add_list("--include", grep->includes, "Search only files whose name matches this glob");
  add_list("--exclude", grep->excludes, "Skip files whose name matches this glob");
  add_list("--exclude-dir", grep->options.files.excluded_directories,
           "Skip directories whose name matches this glob");
  verb->add_flag("--line-buffered")->description("Print lines as they are found (always on)");
  verb->add_flag("--timestamps", grep->options.timestamps, "Print when each line was written");
  verb->add_flag("--merge", grep->options.merge,
                 "Interleave the lines of all files by the time of their write");
  verb->add_option("--last", grep->last,
                   "Like --merge, but only this many of the newest lines, also from rotated files");
  verb->add_flag("--follow", grep->options.follow,
                 "Like --merge, and then keep printing the matching lines that are appended");
  grep->times.AddTo(*verb);
  verb->add_option("PATTERN", grep->first, "Pattern to search for; with -e or -f, the first path")
      ->required()
      ->each([&context, verb](const std::string& first) {
        if (verb->count("-e") + verb->count("-f") > 0) context.paths.push_back(first);
      });
  context.ReadsPath(verb->add_option(
      "PATH", grep->paths, "Files or patterns; gzip, zstd, xz, bzip2, lz4 and UTF-16 are decoded"));
}

}  // namespace appendfs::cli
