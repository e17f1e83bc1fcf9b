#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/search/line_pattern.h"

namespace appendfs {

// Finds a substring of at least two bytes in long texts with SIMD instructions, ignoring the case
// of ASCII letters.
class SubstringFinder {
 public:
  explicit SubstringFinder(std::string_view needle);

  // Returns the position of the first occurrence at or after `from`, or npos.
  size_t Find(std::string_view text, size_t from) const;

 private:
  bool IsAt(const char* position) const;

  std::string needle_;  // the substring to find, in lower case
};

// Finds the lines of a text that match a pattern, or with `invert` those that do not. If every
// match must contain certain substrings, it runs the regular expression only on lines that contain
// one. Thread-safe.
class LineFinder {
 public:
  using Patterns = std::vector<std::shared_ptr<const LinePattern>>;
  // A line matches only if each of `also` matches it too.
  LineFinder(std::shared_ptr<const LinePattern> pattern, bool invert, Patterns also = {});

  // Called for each selected line in order, including its newline if it has one. Return false to
  // stop.
  using Found = absl::FunctionRef<bool(std::string_view line)>;
  void Find(std::string_view text, Found found) const;

  const LinePattern& pattern() const { return *pattern_; }
  const Patterns& also() const { return also_; }
  bool invert() const { return invert_; }

 private:
  // Iterates over the matching lines of a text.
  class Matches;

  const std::shared_ptr<const LinePattern> pattern_;
  const bool invert_;
  const Patterns also_;
  std::vector<SubstringFinder> needles_;
};

}  // namespace appendfs
