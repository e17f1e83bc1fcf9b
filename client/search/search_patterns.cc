#include "client/search/search_patterns.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/search/pattern_parser.h"
#include "client/search/regex_matcher.h"
#include "client/search/string_set_matcher.h"
#include "client/search/unicode.h"
#include "common/str_cat.h"
#include "common/utf8.h"

namespace appendfs {
namespace {

// Up to this many fixed strings go to the chunkservers, whose word index can then skip most frames.
// More strings match in most frames, and make RE2 slower than reading the file.
constexpr size_t kMaxStringsForServers = 200;

bool IsOneOf(char c, std::string_view all) { return all.find(c) != std::string_view::npos; }

std::string WithFlags(std::string_view difference, std::string_view flag = "-P") {
  return StrCat("here ", difference, "; use -G to read the pattern as grep(1) does, or ", flag,
                " to keep this meaning");
}

std::string OperatorWarning(std::string_view sign) {
  return WithFlags(StrCat(sign, " is an operator, not plain text"), "-E");
}

std::string AsciiWarning(std::string_view name) {
  return WithFlags(StrCat(name, " knows only ASCII characters"));
}

std::string EscapeWarning(std::string_view escape, bool bytes) {
  const std::string_view sign = escape.substr(1);
  if (IsOneOf(sign[0], "|+?(){<>"))
    return WithFlags(StrCat(escape, " is a plain ", sign, " (the operator is written ",
                            IsOneOf(sign[0], "<>") ? "\\b" : sign, ")"));
  if (IsOneOf(sign[0], "`'")) return WithFlags(StrCat(escape, " is a plain ", sign));
  if (IsOneOf(sign[0], "wWsSbB")) return bytes ? "" : AsciiWarning(escape);
  return absl::ascii_isalnum(sign[0]) ? WithFlags(StrCat(escape, " is an escape of RE2")) : "";
}

// Checks the bracket expression at the start of `rest`, and removes it.
std::string BracketWarning(std::string_view& rest, bool bytes) {
  rest.remove_prefix(rest.starts_with("[^") ? 2 : 1);
  for (bool is_first = true; !rest.empty() && (is_first || rest[0] != ']'); is_first = false) {
    size_t length = 1;
    if (rest.starts_with("\\\\")) {
      length = 2;
    } else if (rest[0] == '\\') {
      return WithFlags("\\ in brackets is an escape, not plain text");
    } else if (rest.starts_with("[.") || rest.starts_with("[=")) {
      return WithFlags(StrCat(rest.substr(0, 2), " in brackets is plain text"));
    } else if (rest.starts_with("[:") && rest.find(":]", 2) != std::string_view::npos) {
      length = rest.find(":]", 2) + 2;
      const std::string_view name = rest.substr(0, length);
      if (!bytes && !name.ends_with("digit:]")) return AsciiWarning(name);
    } else if (const std::string_view items = rest.substr(0, rest.find(']'));
               is_first && items.size() > 2 && items[0] == ':' && items.back() == ':' &&
               absl::ascii_isalpha(items[1])) {
      return StrCat("a class is written [[", items, "]], not [", items, "]");
    }
    rest.remove_prefix(length);
  }
  if (!rest.empty()) rest.remove_prefix(1);
  return "";
}

// RE2 takes a brace as plain text unless it starts {n}, {n,} or {n,m}.
bool StartsWithCounts(std::string_view text) {
  const size_t end = text.find_first_not_of("0123456789,", 1);
  return text[0] == '{' && end != std::string_view::npos && text[end] == '}' &&
         absl::ascii_isdigit(text[1]);
}

// Returns a warning if grep(1), whose default is POSIX basic syntax, would read this valid RE2
// pattern differently, and an empty string otherwise. The warning names the first difference and
// the flags that select each reading. `bytes` is as in PatternOptions.
std::string DialectWarning(std::string_view pattern, bool bytes) {
  if (pattern.starts_with("^*")) return OperatorWarning("*");
  std::string warning;
  for (std::string_view rest = pattern.substr(pattern.starts_with('^') ? 1 : 0);
       !rest.empty() && warning.empty();) {
    if (rest[0] == '[') {
      warning = BracketWarning(rest, bytes);
    } else if (rest[0] == '\\' && rest.size() > 1) {
      warning = EscapeWarning(rest.substr(0, 2), bytes);
      rest.remove_prefix(2);
    } else {
      if (IsOneOf(rest[0], "|+?(^") || (rest[0] == '$' && rest.size() > 1) ||
          StartsWithCounts(rest))
        warning = OperatorWarning(rest.substr(0, 1));
      rest.remove_prefix(1);
    }
  }
  return warning;
}

std::vector<std::string> SplitAtNewlines(const std::vector<std::string>& patterns) {
  std::vector<std::string> lines;
  for (const std::string& pattern : patterns) {
    for (size_t begin = 0, end = 0; end != std::string::npos; begin = end + 1) {
      end = pattern.find('\n', begin);
      lines.push_back(pattern.substr(begin, end - begin));
    }
  }
  return lines;
}

bool NeedsBytes(const std::vector<std::string>& patterns, const PatternOptions& options) {
  if (!std::all_of(patterns.begin(), patterns.end(), IsUtf8)) return true;
  if (options.dialect == Dialect::kFixed || options.dialect == Dialect::kBasic)
    return options.bytes;
  bool bytes = options.bytes;
  for (const std::string_view pattern : patterns) {
    for (size_t at = pattern.find('\\'); at < pattern.size(); at = pattern.find('\\', at + 2)) {
      const std::string_view escape = pattern.substr(at + 1);
      if (escape.starts_with('C')) return true;
      if (escape.starts_with('p') || escape.starts_with('P') ||
          (escape.starts_with("x{") && escape.find('}') > 4))
        bytes = false;
    }
  }
  return bytes;
}

// Returns true if StringSetMatcher can search for this pattern.
bool IsPlainString(std::string_view pattern, const PatternOptions& options) {
  if (pattern.empty() || (options.ignore_case && !options.bytes && !IsAsciiText(pattern)))
    return false;
  return options.dialect == Dialect::kFixed ||
         pattern.find_first_of("\\^$.|?*+()[{") == std::string_view::npos;
}

absl::StatusOr<CompiledPatterns> CompileExpressions(const std::vector<std::string>& patterns,
                                                    const PatternOptions& options) {
  CompiledPatterns compiled;
  PatternNode any{.kind = PatternNode::Kind::kAlternation};
  bool longest = options.dialect != Dialect::kPerl;
  for (const std::string& pattern : patterns) {
    APPENDFS_ASSIGN_OR_RETURN(ParsedPattern parsed, ParsePattern(pattern, options));
    any.children.push_back(std::move(parsed.root));
    if (parsed.has_lazy_repetition) longest = false;
    if (compiled.warning.empty())
      compiled.warning = options.dialect == Dialect::kRe2 ? DialectWarning(pattern, options.bytes)
                                                          : parsed.warning;
  }
  auto matcher = RegexMatcher::Create(any, options, longest);
  if (!matcher.ok())
    return MakeError(v1::INVALID, StrCat(patterns.size() == 1 ? "the pattern " + Quoted(patterns[0])
                                                              : "the patterns",
                                         " cannot be searched for: ", matcher.status().message()));
  compiled.matcher = *std::move(matcher);
  return compiled;
}

}  // namespace

absl::StatusOr<CompiledPatterns> CompilePatterns(const std::vector<std::string>& patterns,
                                                 PatternOptions options) {
  std::vector<std::string> lines = SplitAtNewlines(patterns);
  options.bytes = NeedsBytes(lines, options);
  CompiledPatterns compiled;
  if (lines.size() > kMaxStringsForServers &&
      std::all_of(lines.begin(), lines.end(),
                  [&](const std::string& line) { return IsPlainString(line, options); })) {
    compiled.matcher = std::make_shared<StringSetMatcher>(std::move(lines), options);
  } else {
    APPENDFS_ASSIGN_OR_RETURN(compiled, CompileExpressions(lines, options));
  }
  const bool needs_letters =
      options.ignore_case || options.whole_word || options.HasUnicodeClasses();
  if (needs_letters && !options.bytes && !HasUnicodeLocale())
    compiled.warning =
        "the locale C.UTF-8 is missing, so only ASCII letters are known; install it, or set "
        "LC_ALL=C";
  return compiled;
}

bool IsByteLocale(std::string_view name) {
  if (name == "C" || name == "POSIX") return true;
  const size_t dot = name.find('.');
  return dot != std::string_view::npos &&
         !absl::AsciiStrToLower(ToAbsl(name.substr(dot + 1))).starts_with("utf");
}

}  // namespace appendfs
