#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace appendfs {

// A pattern for SearchRequest that matches at least the lines that a LineMatcher matches.
struct ServerFilter {
  std::string pattern;
  bool is_exact = false;  // it matches no other lines, so the client need not check them
  std::vector<std::string> also = {};  // as in SearchRequest; only if it is not exact
};

// Matches lines against all patterns of a search, on the client. A `line` does not include its
// newline. Thread-safe.
class LineMatcher {
 public:
  virtual ~LineMatcher() = default;

  virtual bool Matches(std::string_view line) const = 0;
  // Calls `found` for each matching line of `text`, including its newline if it has one, until
  // `found` returns false.
  using Found = absl::FunctionRef<bool(std::string_view line)>;
  virtual void FindLines(std::string_view text, Found found) const = 0;
  // Returns the non-empty matches in a line from left to right, as `grep -o` prints them.
  virtual std::vector<std::string_view> FindMatches(std::string_view line) const = 0;

  // Returns nullopt if chunkservers cannot search for these patterns.
  virtual std::optional<ServerFilter> server_filter() const { return std::nullopt; }
  // Like Matches, but faster, for a line that the server filter has matched.
  virtual bool MatchesFiltered(std::string_view line) const { return Matches(line); }
};

// Returns the first line of `text`, including its newline if it has one.
inline std::string_view FirstLine(std::string_view text) {
  const size_t end = text.find('\n');
  return end == std::string_view::npos ? text : text.substr(0, end + 1);
}

inline std::string_view StripNewline(std::string_view line) {
  if (line.ends_with('\n')) line.remove_suffix(1);
  return line;
}

}  // namespace appendfs
