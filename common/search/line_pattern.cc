#include "common/search/line_pattern.h"

#include <re2/filtered_re2.h>
#include <re2/re2.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "common/str_cat.h"
#include "common/utf8.h"

namespace appendfs {
namespace {

constexpr size_t kMinAtomBytes = 3;  // shorter substrings occur in almost any text
constexpr size_t kMaxNeedles = 8;    // each needle needs its own scan of the text
// With more atoms than this, choosing needles costs more than it saves.
constexpr size_t kMaxAtoms = 64;

bool IsAscii(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return (c & 0x80) == 0; });
}

// Returns the text that a pattern matches if it has no operators, and nullopt otherwise.
std::optional<std::string> LiteralOf(std::string_view pattern) {
  std::string literal;
  for (size_t i = 0; i < pattern.size(); ++i) {
    char c = pattern[i];
    if (c == '\\') {
      if (++i == pattern.size()) return std::nullopt;
      c = pattern[i];
      if ((c & 0x80) != 0 || isalnum(c) != 0) return std::nullopt;
    } else if (std::string_view("^$.|?*+()[]{}").find(c) != std::string_view::npos) {
      return std::nullopt;
    }
    if (c == '\n' || c == '\0') return std::nullopt;
    literal += c;
  }
  return literal;
}

// Returns the longest part of an atom that every matching text contains as ASCII. If `folds` is
// true, k and s are excluded, because some non-ASCII characters fold to them.
std::string RequiredSubstring(const std::string& atom, bool folds) {
  std::string longest, part;
  for (const char c : atom + '\x80') {
    if ((c & 0x80) == 0 && !(folds && (c == 'k' || c == 's'))) {
      part += c;
      continue;
    }
    if (part.size() > longest.size()) longest = part;
    part.clear();
  }
  return longest;
}

}  // namespace

struct LinePattern::Expression {
  Expression() : filter(kMinAtomBytes) {}
  re2::FilteredRE2 filter;
  const re2::RE2* re = nullptr;  // the compiled expression, owned by `filter`
};

LinePattern::LinePattern() : expression_(std::make_unique<Expression>()) {}
LinePattern::~LinePattern() = default;

absl::StatusOr<std::shared_ptr<const LinePattern>> LinePattern::Compile(std::string_view pattern,
                                                                        bool ignore_case,
                                                                        int64_t max_memory) {
  if (pattern.size() > kMaxBytes)
    return MakeError(v1::INVALID, StrCat("the pattern has ", pattern.size(),
                                         " bytes; the limit is ", kMaxBytes));
  re2::RE2::Options options;
  options.set_log_errors(false);
  options.set_never_capture(true);
  options.set_max_mem(max_memory);
  options.set_case_sensitive(!ignore_case);
  if (ToValidUtf8(pattern) != pattern) options.set_encoding(re2::RE2::Options::EncodingLatin1);
  const re2::StringPiece text(pattern.data(), pattern.size());
  std::shared_ptr<LinePattern> made(new LinePattern);
  int id = 0;
  if (made->expression_->filter.Add(text, options, &id) != re2::RE2::NoError) {
    const re2::RE2 refused(text, options);
    return MakeError(v1::INVALID, StrCat("the pattern ", Quoted(pattern),
                                         " cannot be searched for: ", refused.error()));
  }
  made->expression_->filter.Compile(&made->atoms_);
  made->expression_->re = &made->expression_->filter.GetRE2(id);
  made->FindNeedles(pattern, ignore_case);
  return made;
}

void LinePattern::FindNeedles(std::string_view pattern, bool ignore_case) {
  const std::optional<std::string> literal = LiteralOf(pattern);
  if (literal && !ignore_case && literal->size() > 1 && IsAscii(*literal)) {
    is_literal_ = true;
    literal_ = *literal;
    needles_ = {literal_};
    return;
  }
  if (atoms_.empty() || atoms_.size() > kMaxAtoms || MayMatchWith({})) return;
  // In these patterns, an ASCII letter may also match a non-ASCII character through case folding.
  // That cannot happen in a pattern that matches bytes.
  const bool folds =
      IsUtf8(pattern) && (ignore_case || pattern.find("(?") != std::string_view::npos ||
                          pattern.find('\\') != std::string_view::npos || !IsAscii(pattern));
  // Prefer a single needle that every match contains. The longest one has the fewest false hits.
  std::string needle;
  std::vector<std::string> any;
  for (size_t i = 0; i < atoms_.size(); ++i) {
    any.push_back(RequiredSubstring(atoms_[i], folds));
    std::vector<int> others;
    for (size_t other = 0; other < atoms_.size(); ++other)
      if (other != i) others.push_back(static_cast<int>(other));
    if (any.back().size() > needle.size() && !MayMatchWith(others)) needle = any.back();
  }
  const auto is_short = [](const std::string& part) { return part.size() < 2; };
  if (!is_short(needle))
    needles_ = {needle};
  else if (any.size() <= kMaxNeedles && std::none_of(any.begin(), any.end(), is_short))
    needles_ = std::move(any);
}

bool LinePattern::Matches(std::string_view line) const {
  const re2::StringPiece text(line.data(), line.size());
  return expression_->re->Match(text, 0, text.size(), re2::RE2::UNANCHORED, nullptr, 0);
}

bool LinePattern::MayMatchWith(const std::vector<int>& atoms) const {
  std::vector<int> potential;
  expression_->filter.AllPotentials(atoms, &potential);
  return !potential.empty();
}

bool LinePattern::MayMatchIn(absl::FunctionRef<bool(const std::string&)> contains) const {
  std::vector<int> present;
  for (size_t i = 0; i < atoms_.size(); ++i)
    if (contains(atoms_[i])) present.push_back(static_cast<int>(i));
  return MayMatchWith(present);
}

}  // namespace appendfs
