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

// Removes the bracket expression at the start of `rest`, up to the first part of it that POSIX and
// Perl read differently. Returns that part, or "".
std::string_view SkipBrackets(std::string_view& rest) {
  rest.remove_prefix(rest.starts_with("[^") ? 2 : 1);
  for (bool is_first = true; !rest.empty() && (is_first || rest[0] != ']'); is_first = false) {
    size_t length = 1;
    if (rest.starts_with("\\\\"))
      length = 2;
    else if (rest[0] == '\\' || rest.starts_with("[.") || rest.starts_with("[="))
      return rest.substr(0, 2);
    else if (rest.starts_with("[:") && rest.find(":]", 2) != std::string_view::npos)
      length = rest.find(":]", 2) + 2;
    rest.remove_prefix(length);
  }
  if (!rest.empty()) rest.remove_prefix(1);
  return "";
}

// Perl takes a brace as plain text unless it starts {n}, {n,} or {n,m}.
bool StartsWithCounts(std::string_view text) {
  const size_t end = text.find_first_not_of("0123456789,", 1);
  return text[0] == '{' && end != std::string_view::npos && text[end] == '}' &&
         absl::ascii_isdigit(text[1]);
}

// Returns the first part of `pattern` that is an operator or an escape in only some dialects, or
// "".
std::string_view FindAmbiguity(std::string_view pattern) {
  if (pattern.starts_with("^*")) return "*";
  for (std::string_view rest = pattern.substr(pattern.starts_with('^') ? 1 : 0); !rest.empty();) {
    if (rest[0] == '[') {
      if (const std::string_view part = SkipBrackets(rest); !part.empty()) return part;
    } else if (rest[0] == '\\' && rest.size() > 1) {
      if (IsOneOf(rest[1], "|+?(){<>`'") ||
          (absl::ascii_isalnum(rest[1]) && !IsOneOf(rest[1], "wWsSbB")))
        return rest.substr(0, 2);
      rest.remove_prefix(2);
    } else {
      if (IsOneOf(rest[0], "|+?(^") || (rest[0] == '$' && rest.size() > 1) ||
          StartsWithCounts(rest))
        return rest.substr(0, 1);
      rest.remove_prefix(1);
    }
  }
  return "";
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
    if (compiled.warning.empty()) compiled.warning = parsed.warning;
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
  const auto may_have_class = [](const std::string& pattern) {
    return pattern.find_first_of("\\[") != std::string::npos;
  };
  const bool needs_letters =
      options.ignore_case || options.whole_word ||
      (options.HasUnicodeClasses() && std::ranges::any_of(patterns, may_have_class));
  if (needs_letters && !options.bytes && !HasUnicodeLocale())
    compiled.warning =
        "the locale C.UTF-8 is missing, so only ASCII letters are known; install it, or set "
        "LC_ALL=C";
  return compiled;
}

absl::Status CheckUnambiguous(const std::vector<std::string>& patterns) {
  for (const std::string& pattern : SplitAtNewlines(patterns))
    if (const std::string_view part = FindAmbiguity(pattern); !part.empty())
      return MakeError(
          v1::INVALID,
          StrCat("the pattern ", Quoted(pattern), " is ambiguous, because the meaning of ", part,
                 " depends on the syntax: choose -G (the default of grep(1)), -E, "
                 "-P, or -F for plain text"));
  return absl::OkStatus();
}

bool IsByteLocale(std::string_view name) {
  if (name == "C" || name == "POSIX") return true;
  const size_t dot = name.find('.');
  return dot != std::string_view::npos &&
         !absl::AsciiStrToLower(ToAbsl(name.substr(dot + 1))).starts_with("utf");
}

}  // namespace appendfs
