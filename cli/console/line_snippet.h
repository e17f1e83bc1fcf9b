#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "client/search/line_matcher.h"

namespace appendfs::cli {

inline constexpr size_t kMaxSnippetBytes = 1000;

// Splits a line for display, so that the parts with an odd index are the matches. A long line is
// cut to kMaxSnippetBytes around its first match, and "…" marks the cuts. The parts are valid
// UTF-8, with control characters escaped.
std::vector<std::string> LineSnippet(std::string_view line, const LineMatcher& matcher);

struct SnippetRun {
  std::string text, classes;  // see ForEachColorRun
  bool is_match = false;
};
// Like LineSnippet, but applies the line's color codes instead of showing them.
std::vector<SnippetRun> ColoredSnippet(std::string_view line, const LineMatcher& matcher);

}  // namespace appendfs::cli
