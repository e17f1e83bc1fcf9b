#include "client/search/char_class_parser.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string>

#include "absl/strings/ascii.h"

namespace appendfs {
namespace {

// Case is folded before negation, so that [^a] with -i matches neither a nor A.
CharSet FinishClass(CharSet set, const PatternCursor& cursor, bool ignore_case, bool negated) {
  if (ignore_case) set = WithOtherCases(set, cursor.options().bytes);
  return negated ? set.Complement() : set;
}

CharSet SetOf(std::u32string_view members) {
  CharSet set;
  for (const char32_t c : members) set.Add(c, c);
  return set;
}

// Returns the class of \d, \s, \w, \h or \v.
std::optional<CharSet> ShorthandClass(char letter, const PatternCursor& cursor) {
  const bool only_ascii = !cursor.options().HasUnicodeClasses();
  if (letter == 'w') return NamedClass("word", only_ascii);
  if (letter == 's') return NamedClass("space", only_ascii);
  if (letter == 'd' && !cursor.Is(Dialect::kBasic)) return CharSet('0', '9');
  if (!cursor.Is(Dialect::kPerl)) return std::nullopt;
  if (letter == 'v') return SetOf(U"\n\v\f\r\x85\x2028\x2029");
  if (letter != 'h') return std::nullopt;
  CharSet horizontal_space = SetOf(U"\t \xa0\x1680\x180e\x202f\x205f\x3000");
  horizontal_space.Add(0x2000, 0x200a);
  return horizontal_space;
}

// Parses the rest of \pL, \p{Greek} or \p{^Greek}.
absl::StatusOr<CharSet> ParseProperty(PatternCursor& cursor, bool ignore_case, bool negated) {
  const bool has_braces = cursor.Consume("{");
  if (has_braces && cursor.Consume("^")) negated = !negated;
  const size_t length = has_braces ? cursor.rest().find('}') : 1;
  if (length > cursor.rest().size()) return cursor.Error("\\p needs a name, such as \\p{Greek}");
  const std::string_view name = cursor.rest().substr(0, length);
  cursor.Skip(length + (has_braces ? 1 : 0));
  const std::optional<CharSet> set = UnicodeProperty(name);
  if (!set) return cursor.Error(StrCat("unknown Unicode property ", Quoted(name)));
  return FinishClass(*set, cursor, ignore_case, negated);
}

// Consumes up to `max_digits` digits. Returns nullopt if there are fewer than `min_digits`.
std::optional<char32_t> ConsumeCode(PatternCursor& cursor, int base, size_t min_digits,
                                    size_t max_digits) {
  const std::string_view digits = cursor.rest().substr(0, max_digits);
  uint32_t code = 0;
  const auto [end, error] =
      std::from_chars(digits.data(), digits.data() + digits.size(), code, base);
  const auto length = static_cast<size_t>(end - digits.data());
  if (error != std::errc() || length < min_digits || code > kMaxCodePoint) return std::nullopt;
  cursor.Skip(length);
  return code;
}

// Parses [:alpha:]. Returns nullopt if the pattern does not continue with such a class.
absl::StatusOr<std::optional<CharSet>> ParseNamedClass(PatternCursor& cursor, bool ignore_case) {
  if (!cursor.rest().starts_with("[:")) return std::optional<CharSet>();
  const size_t end = cursor.rest().find(":]", 2);
  if (end == std::string_view::npos) return std::optional<CharSet>();
  std::string_view name = cursor.rest().substr(2, end - 2);
  cursor.Skip(end + 2);
  const bool negated = name.starts_with('^');
  if (negated) name.remove_prefix(1);
  if (ignore_case && (name == "upper" || name == "lower")) name = "alpha";
  const std::optional<CharSet> set = NamedClass(name, !cursor.options().HasUnicodeClasses());
  if (!set) return cursor.Error(StrCat("unknown character class ", Quoted(name)));
  return std::optional(FinishClass(*set, cursor, ignore_case, negated));
}

// Parses a single character in brackets, which may be one end of a range.
absl::StatusOr<char32_t> ParseBracketChar(PatternCursor& cursor, bool has_escapes) {
  if (has_escapes && cursor.Consume("\\")) return ParseCharEscape(cursor);
  if (cursor.IsPosix()) {
    PatternCursor element = cursor;
    const bool is_collating = element.Consume("[.");
    if ((is_collating || element.Consume("[=")) && !element.done()) {
      const char32_t c = element.Next();
      if (element.Consume(is_collating ? ".]" : "=]")) {
        cursor = element;
        return c;
      }
    }
  }
  return cursor.Next();
}

absl::StatusOr<CharSet> ParseBracketItems(PatternCursor& cursor, bool ignore_case,
                                          bool has_escapes) {
  const bool negated = cursor.Consume("^");
  CharSet set;
  for (bool is_first = true; is_first || !cursor.Consume("]"); is_first = false) {
    if (cursor.done()) return cursor.Error(StrCat("missing ]: ", cursor.pattern()));
    APPENDFS_ASSIGN_OR_RETURN(std::optional<CharSet> members, ParseNamedClass(cursor, ignore_case));
    if (PatternCursor escape = cursor; !members && has_escapes && escape.Consume("\\")) {
      APPENDFS_ASSIGN_OR_RETURN(members, ParseClassEscape(escape, ignore_case));
      if (members) cursor = escape;
    }
    if (members) {
      set.Add(*members);
      continue;
    }
    APPENDFS_ASSIGN_OR_RETURN(const char32_t first, ParseBracketChar(cursor, has_escapes));
    char32_t last = first;
    if (cursor.rest().size() > 1 && cursor.rest()[1] != ']' && cursor.Consume("-")) {
      APPENDFS_ASSIGN_OR_RETURN(last, ParseBracketChar(cursor, has_escapes));
      if (last < first) return cursor.Error("a range in brackets ends before it starts");
    }
    set.Add(first, last);
  }
  return FinishClass(set, cursor, ignore_case, negated);
}

}  // namespace

absl::StatusOr<CharSet> ParseBrackets(PatternCursor& cursor, bool ignore_case) {
  if (!cursor.IsPosix()) return ParseBracketItems(cursor, ignore_case, /*has_escapes=*/true);
  const std::string_view items = cursor.rest().substr(0, cursor.rest().find(']'));
  if (items.size() > 2 && items.starts_with(':') && items.ends_with(':') &&
      std::all_of(items.begin() + 1, items.end() - 1, absl::ascii_isalpha))
    return cursor.Error(StrCat("a class is written [[", items, "]], not [", items, "]"));
  PatternCursor with_escapes = cursor;
  absl::StatusOr<CharSet> posix = ParseBracketItems(cursor, ignore_case, /*has_escapes=*/false);
  if (cursor.Is(Dialect::kBasic) || cursor.pattern().find('\\') == std::string_view::npos)
    return posix;
  // In brackets, POSIX takes a backslash as plain text and RE2 as an escape. Scripts use -E with
  // both, so RE2's reading applies if it is valid.
  absl::StatusOr<CharSet> escaped = ParseBracketItems(with_escapes, ignore_case, true);
  if (!escaped.ok() || with_escapes.warning() != cursor.warning()) return posix;
  if (!posix.ok() || *posix != *escaped || cursor.rest() != with_escapes.rest())
    with_escapes.Warn(
        "here \\ in brackets is an escape, but grep -E takes it as plain text; write \\\\ for a "
        "backslash, or use -P for escapes");
  cursor = with_escapes;
  return escaped;
}

absl::StatusOr<std::optional<CharSet>> ParseClassEscape(PatternCursor& cursor, bool ignore_case) {
  const char letter = absl::ascii_tolower(cursor.Peek());
  const bool negated = letter != cursor.Peek();
  if (letter == 'p' && !cursor.Is(Dialect::kBasic)) {
    cursor.Skip(1);
    APPENDFS_ASSIGN_OR_RETURN(const CharSet set, ParseProperty(cursor, ignore_case, negated));
    return std::optional(set);
  }
  std::optional<CharSet> set = ShorthandClass(letter, cursor);
  if (!set) return set;
  cursor.Skip(1);
  return std::optional(FinishClass(*set, cursor, /*ignore_case=*/false, negated));
}

absl::StatusOr<char32_t> ParseCharEscape(PatternCursor& cursor) {
  if (cursor.done()) return cursor.Error("it ends with a backslash");
  const char letter = cursor.Peek();
  if (!absl::ascii_isalnum(letter)) return cursor.Next();
  if (!cursor.Is(Dialect::kBasic)) {
    if (const size_t index = std::string_view("afnrtv").find(letter);
        index != std::string_view::npos) {
      cursor.Skip(1);
      return U"\a\f\n\r\t\v"[index];
    }
    if (cursor.Is(Dialect::kPerl) && cursor.Consume("e")) return U'\x1b';
    if (const auto octal = ConsumeCode(cursor, 8, letter == '0' ? 1 : 2, 3)) return *octal;
    PatternCursor hex = cursor;
    std::optional<char32_t> code;
    if (hex.Consume("x{")) {
      code = ConsumeCode(hex, 16, 1, std::string_view::npos);
      if (!hex.Consume("}")) code.reset();
    } else if (hex.Consume("x")) {
      code = ConsumeCode(hex, 16, 2, 2);
    }
    if (code) {
      cursor = hex;
      return *code;
    }
  }
  const std::string_view name = cursor.rest().substr(0, 1);
  if (!cursor.IsPosix()) return cursor.Error(StrCat("the escape \\", name, " is not supported"));
  cursor.Warn(StrCat("here \\", name, " is a plain ", name, "; use -P for the escapes of Perl"));
  return cursor.Next();
}

}  // namespace appendfs
