#include "client/search/pattern_parser.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "client/search/char_class_parser.h"
#include "client/search/pattern_cursor.h"

namespace appendfs {
namespace {

constexpr int kMaxNesting = 250;        // bounds the recursion over the tree
constexpr int kMaxRepetitions = 32767;  // as in grep(1)

// A recursive descent parser for all dialects. Used once.
class PatternParser {
 public:
  PatternParser(std::string_view pattern, const PatternOptions& options)
      : cursor_(pattern, options), flags_{.ignore_case = options.ignore_case} {}

  absl::StatusOr<ParsedPattern> Parse() {
    PatternNode root;
    if (cursor_.Is(Dialect::kFixed)) {
      while (!cursor_.done()) root.children.push_back(Literal(cursor_.Next()));
    } else {
      APPENDFS_ASSIGN_OR_RETURN(root, ParseAlternation());
      if (!cursor_.done()) return cursor_.Error(StrCat("unexpected ): ", cursor_.pattern()));
    }
    return ParsedPattern{std::move(root), has_lazy_repetition_, cursor_.warning()};
  }

 private:
  using Kind = PatternNode::Kind;
  using Nodes = std::vector<PatternNode>;
  // The settings that (?i) and (?U) change until the end of their group.
  struct Flags {
    bool ignore_case = false, lazy = false;
  };
  struct Counts {
    int min = 0, max = 0;
  };

  bool IsBasic() const { return cursor_.Is(Dialect::kBasic); }
  // Operators other than * need a backslash in basic expressions.
  std::string Operator(char sign) const { return std::string(IsBasic() ? "\\" : "") + sign; }
  bool IsAt(char sign) const { return cursor_.rest().starts_with(Operator(sign)); }
  bool Consume(char sign) { return cursor_.Consume(Operator(sign)); }

  bool IsAtEndOfSequence() const {
    // grep -E takes a parenthesis that closes no group as plain text.
    const bool may_close = depth_ > 0 || !cursor_.Is(Dialect::kExtended);
    return cursor_.done() || IsAt('|') || (may_close && IsAt(')'));
  }

  PatternNode Literal(char32_t c) const {
    const CharSet set(c, c);
    return {.kind = Kind::kChar,
            .set = flags_.ignore_case ? WithOtherCases(set, cursor_.options().bytes) : set};
  }

  absl::Status Unsupported(std::string_view what) const {
    return cursor_.Error(StrCat(what, " are not supported; pipe 'appendfs cat' into grep instead"));
  }

  absl::StatusOr<PatternNode> ParseAlternation() {
    PatternNode any{.kind = Kind::kAlternation};
    do {
      Nodes& sequence = any.children.emplace_back().children;
      while (!IsAtEndOfSequence()) {
        APPENDFS_RETURN_IF_ERROR(ParseRepetitions(sequence));
        if (!IsAtEndOfSequence()) APPENDFS_RETURN_IF_ERROR(ParseAtom(sequence));
      }
    } while (Consume('|'));
    if (any.children.size() == 1) return std::move(any.children[0]);
    return any;
  }

  // Applies all repetition operators at the cursor to the last node of `sequence`.
  absl::Status ParseRepetitions(Nodes& sequence) {
    // In a basic expression, an operator with nothing to repeat is plain text.
    if (IsBasic() &&
        (sequence.empty() || (sequence.size() == 1 && sequence[0].kind == Kind::kLineStart)))
      return absl::OkStatus();
    for (int stacked = 0;; ++stacked) {
      const bool is_plus = IsAt('+');
      APPENDFS_ASSIGN_OR_RETURN(const std::optional<Counts> counts, ParseCounts());
      if (!counts) return absl::OkStatus();
      if (!cursor_.IsPosix()) {
        if (sequence.empty()) return cursor_.Error("a repetition operator has nothing to repeat");
        if (stacked > 0 && is_plus && cursor_.Is(Dialect::kPerl))
          return Unsupported("possessive quantifiers");
        if (stacked > 0) return cursor_.Error("a repetition operator follows another");
      }
      if (!sequence.empty() && sequence.back().kind == Kind::kRepetition) ++nesting_;
      if (nesting_ > kMaxNesting) return cursor_.Error("it is nested too deeply");
      if (sequence.empty()) {
        cursor_.Warn(
            "a repetition operator has nothing to repeat; use -F to search for plain text");
        sequence.emplace_back();
      }
      const bool has_question_mark = !IsBasic() && cursor_.Consume("?");
      if (has_question_mark && counts->min > 0 && cursor_.Is(Dialect::kExtended))
        cursor_.Warn(
            "here ? makes a repetition lazy, but grep -E makes it optional; write (a+)? for that, "
            "or use -P for lazy repetitions");
      PatternNode repetition{.kind = Kind::kRepetition,
                             .min = counts->min,
                             .max = counts->max,
                             .lazy = has_question_mark != flags_.lazy};
      has_lazy_repetition_ = has_lazy_repetition_ || repetition.lazy;
      repetition.children.push_back(std::move(sequence.back()));
      sequence.back() = std::move(repetition);
    }
  }

  // Parses a repetition operator. Returns nullopt if the cursor is not at one.
  absl::StatusOr<std::optional<Counts>> ParseCounts() {
    using Result = std::optional<Counts>;
    if (cursor_.Consume("*")) return Result({0, PatternNode::kUnbounded});
    if (Consume('+')) return Result({1, PatternNode::kUnbounded});
    if (Consume('?')) return Result({0, 1});
    if (!IsAt('{')) return Result();
    const PatternCursor before = cursor_;
    Consume('{');
    const std::optional<int> min = ParseCount();
    const bool has_comma = cursor_.Consume(",");
    const std::optional<int> max = has_comma ? ParseCount() : min;
    if (!(min || (has_comma && cursor_.IsPosix())) || !Consume('}')) {
      if (IsBasic()) return cursor_.Error("\\{ must start a count such as \\{2,5\\}");
      cursor_ = before;
      return Result();
    }
    if (std::max(min, max) > kMaxRepetitions)
      return cursor_.Error(StrCat("a repetition count is larger than ", kMaxRepetitions));
    if (max && min > max) return cursor_.Error("a repetition's minimum exceeds its maximum");
    return Result({min.value_or(0), max.value_or(PatternNode::kUnbounded)});
  }

  std::optional<int> ParseCount() {
    std::optional<int> count;
    for (; absl::ascii_isdigit(cursor_.Peek()); cursor_.Skip(1))
      count = std::min(count.value_or(0) * 10 + (cursor_.Peek() - '0'), kMaxRepetitions + 1);
    return count;
  }

  absl::Status ParseAtom(Nodes& sequence) {
    if (Consume('(')) return ParseGroup(sequence);
    if (cursor_.Consume("\\")) return ParseEscape(sequence);
    if (cursor_.Consume("[")) {
      APPENDFS_ASSIGN_OR_RETURN(CharSet set, ParseBrackets(cursor_, flags_.ignore_case));
      sequence.push_back({.kind = Kind::kChar, .set = std::move(set)});
      return absl::OkStatus();
    }
    const char32_t c = cursor_.Next();
    if (c == '.')
      sequence.push_back({.kind = Kind::kChar, .set = CharSet(0, kMaxCodePoint)});
    else if (c == '^' && (!IsBasic() || sequence.empty()))
      sequence.push_back({.kind = Kind::kLineStart});
    else if (c == '$' && (!IsBasic() || IsAtEndOfSequence()))
      sequence.push_back({.kind = Kind::kLineEnd});
    else
      sequence.push_back(Literal(c));
    return absl::OkStatus();
  }

  absl::Status ParseGroup(Nodes& sequence) {
    const Flags outer = flags_;
    if (!IsBasic() && cursor_.Consume("?")) {
      APPENDFS_ASSIGN_OR_RETURN(const bool has_body, ParseGroupOptions());
      if (!has_body) return absl::OkStatus();
    } else {
      ++groups_;
    }
    if (++depth_ > kMaxNesting) return cursor_.Error("it is nested too deeply");
    APPENDFS_ASSIGN_OR_RETURN(PatternNode group, ParseAlternation());
    if (!Consume(')')) return cursor_.Error(StrCat("missing ): ", cursor_.pattern()));
    --depth_;
    flags_ = outer;
    sequence.push_back(std::move(group));
    return absl::OkStatus();
  }

  // Parses what follows "(?". Returns false for a group that only sets flags, such as (?i).
  absl::StatusOr<bool> ParseGroupOptions() {
    for (const char* start : {"=", "!", "<=", "<!"})
      if (cursor_.Consume(start)) return Unsupported("lookahead and lookbehind");
    if (cursor_.Consume("P=")) return Unsupported("back-references");
    if (cursor_.Consume("P<") || cursor_.Consume("<")) {
      while (absl::ascii_isalnum(cursor_.Peek()) || cursor_.Peek() == '_') cursor_.Skip(1);
      if (!cursor_.Consume(">")) return cursor_.Error("a group's name must end with >");
      ++groups_;
      return true;
    }
    for (bool value = true; !cursor_.done();) {
      const char32_t flag = cursor_.Next();
      if (flag == ':' || flag == ')') return flag == ':';
      if (flag == '-')
        value = false;
      else if (flag == 'i')
        flags_.ignore_case = value;
      else if (flag == 'U')
        flags_.lazy = value;
      else if (flag != 'm' && flag != 's')  // these two concern newlines, which no line contains
        return Unsupported("groups with (? other than names and the flags i, m, s and U");
    }
    return cursor_.Error(StrCat("missing ): ", cursor_.pattern()));
  }

  // Returns the meaning of an escape that matches a position, such as \b.
  std::optional<Kind> PositionEscape(char letter) const {
    const bool posix = cursor_.IsPosix(), perl = cursor_.Is(Dialect::kPerl);
    if (letter == 'b') return Kind::kWordBoundary;
    if (letter == 'B') return Kind::kNoWordBoundary;
    if (posix && letter == '<') return Kind::kWordStart;
    if (posix && letter == '>') return Kind::kWordEnd;
    if ((posix && letter == '`') || (!IsBasic() && letter == 'A')) return Kind::kLineStart;
    if ((posix && letter == '\'') || (!IsBasic() && letter == 'z') || (perl && letter == 'Z'))
      return Kind::kLineEnd;
    if (perl && letter == 'K') return Kind::kMatchStart;
    return std::nullopt;
  }

  bool IsAtBackReference() const {
    const std::string_view rest = cursor_.rest();
    const char c = cursor_.Peek();
    if (c == 'g' || c == 'k') return !cursor_.IsPosix();
    if (c < '1' || c > '9') return false;
    // RE2 reads several digits as an octal code, and grep(1) as a group number and plain digits.
    const bool is_octal = c <= '7' && rest.size() > 1 && rest[1] >= '0' && rest[1] <= '7';
    return !is_octal || IsBasic() || c - '0' <= groups_;
  }

  absl::Status ParseEscape(Nodes& sequence) {
    if (IsAtBackReference()) return Unsupported("back-references");
    if (const std::optional<Kind> position = PositionEscape(cursor_.Peek())) {
      cursor_.Skip(1);
      sequence.push_back({.kind = *position});
    } else if (!IsBasic() && cursor_.Consume("Q")) {
      while (!cursor_.done() && !cursor_.Consume("\\E"))
        sequence.push_back(Literal(cursor_.Next()));
    } else if (!IsBasic() && cursor_.Consume("C")) {
      sequence.push_back({.kind = Kind::kChar, .set = CharSet(0, kMaxCodePoint)});
    } else {
      APPENDFS_ASSIGN_OR_RETURN(const std::optional<CharSet> set,
                                ParseClassEscape(cursor_, flags_.ignore_case));
      if (set) {
        sequence.push_back({.kind = Kind::kChar, .set = *set});
        return absl::OkStatus();
      }
      APPENDFS_ASSIGN_OR_RETURN(const char32_t c, ParseCharEscape(cursor_));
      sequence.push_back(Literal(c));
    }
    return absl::OkStatus();
  }

  PatternCursor cursor_;
  Flags flags_;
  int depth_ = 0;    // open groups
  int nesting_ = 0;  // repetitions of repetitions so far
  int groups_ = 0;   // capturing groups so far
  bool has_lazy_repetition_ = false;
};

}  // namespace

absl::StatusOr<ParsedPattern> ParsePattern(std::string_view pattern,
                                           const PatternOptions& options) {
  return PatternParser(pattern, options).Parse();
}

}  // namespace appendfs
