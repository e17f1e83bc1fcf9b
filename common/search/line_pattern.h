#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/status.h"

namespace appendfs {

// A regular expression in RE2 syntax for searching lines. Matching takes linear time in the line's
// length, for any pattern. Chunkservers and clients that search locally use the same class.
// Thread-safe.
//
// A pattern that is valid UTF-8 matches characters, so `.` does not match an invalid byte. Any
// other pattern matches bytes.
class LinePattern {
 public:
  static constexpr size_t kMaxBytes = 64 << 10;
  static constexpr int64_t kMaxMemory = 32 << 20;  // for RE2's automata; beyond it matching is slow

  // Returns INVALID, with RE2's explanation, if the pattern is malformed or needs more memory.
  static absl::StatusOr<std::shared_ptr<const LinePattern>> Compile(
      std::string_view pattern, bool ignore_case, int64_t max_memory = kMaxMemory);

  ~LinePattern();
  LinePattern(const LinePattern&) = delete;

  // Returns true if the pattern matches anywhere in `line`, which must not include its newline.
  bool Matches(std::string_view line) const;

  // Returns false if no line of a text can match. `contains` must return true if a string may occur
  // in the text, ignoring case, where U+212A counts as k and U+017F as s.
  bool MayMatchIn(absl::FunctionRef<bool(const std::string&)> contains) const;

  // The strings that MayMatchIn looks up, and its result if a text has those with these indexes.
  const std::vector<std::string>& atoms() const { return atoms_; }
  bool MayMatchWith(const std::vector<int>& atoms) const;
  // Returns ASCII strings of which every matching line contains at least one, ignoring case. The
  // list is empty if no such strings are known.
  const std::vector<std::string>& needles() const { return needles_; }
  // If this is not null, a line matches if and only if it contains exactly these bytes. They are
  // then also the only needle.
  const std::string* literal() const { return is_literal_ ? &literal_ : nullptr; }

 private:
  struct Expression;  // holds the RE2 objects, to keep RE2 out of this header
  LinePattern();
  void FindNeedles(std::string_view pattern, bool ignore_case);

  std::unique_ptr<Expression> expression_;
  std::vector<std::string> atoms_;
  std::vector<std::string> needles_;
  bool is_literal_ = false;
  std::string literal_;
};

}  // namespace appendfs
