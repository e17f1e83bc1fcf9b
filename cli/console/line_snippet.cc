#include "cli/console/line_snippet.h"

#include <algorithm>

#include "common/escape.h"
#include "common/web/color_codes.h"

namespace appendfs::cli {
namespace {

constexpr size_t kBytesBeforeMatch = 200;
// A line can have hundreds of megabytes, and FindMatches returns all of its matches.
constexpr size_t kMaxHighlightedBytes = 1 << 20;

// Moves `at` back to the start of a UTF-8 character.
size_t CharacterStart(std::string_view line, size_t at) {
  for (int i = 0; i < 3 && at > 0 && at < line.size() && (line[at] & 0xc0) == 0x80; ++i) --at;
  return at;
}

std::string_view WithoutLineEnd(std::string_view line) {
  line = StripNewline(line);
  return line.substr(0, line.size() - (line.ends_with('\r') ? 1 : 0));
}

// Returns the offset at which each part of the snippet begins, and then the end of the last.
std::vector<size_t> SnippetBounds(std::string_view line, const LineMatcher& matcher) {
  const std::vector<std::string_view> matches =
      matcher.FindMatches(line.substr(0, kMaxHighlightedBytes));
  const auto offset_of = [line](std::string_view match) {
    return static_cast<size_t>(match.data() - line.data());
  };
  size_t begin = 0;
  if (line.size() > kMaxSnippetBytes && !matches.empty()) {
    const size_t first = offset_of(matches.front());
    begin = CharacterStart(
        line, std::min(first - std::min(first, kBytesBeforeMatch), line.size() - kMaxSnippetBytes));
  }
  const size_t end = CharacterStart(line, std::min(line.size(), begin + kMaxSnippetBytes));

  std::vector<size_t> bounds = {begin};
  for (const std::string_view match : matches) {
    if (offset_of(match) >= end) break;
    bounds.push_back(offset_of(match));
    bounds.push_back(std::min(end, offset_of(match) + match.size()));
  }
  bounds.push_back(end);
  return bounds;
}

}  // namespace

std::vector<std::string> LineSnippet(std::string_view line, const LineMatcher& matcher) {
  line = WithoutLineEnd(line);
  const std::vector<size_t> bounds = SnippetBounds(line, matcher);
  std::vector<std::string> parts;
  for (size_t i = 0; i + 1 < bounds.size(); ++i)
    parts.push_back(EscapeControls(line.substr(bounds[i], bounds[i + 1] - bounds[i]), "\t"));
  if (bounds.front() > 0) parts.front().insert(0, "…");
  if (bounds.back() < line.size()) parts.back() += "…";
  return parts;
}

std::vector<SnippetRun> ColoredSnippet(std::string_view line, const LineMatcher& matcher) {
  line = WithoutLineEnd(line);
  const std::vector<size_t> bounds = SnippetBounds(line, matcher);
  std::vector<SnippetRun> runs;
  if (bounds.front() > 0) runs.push_back({"…"});
  const auto add = [&](std::string_view run, const std::string& classes) {
    const auto at = static_cast<size_t>(run.data() - line.data());
    for (size_t i = 0; i + 1 < bounds.size() && bounds[i] < at + run.size(); ++i) {
      const size_t begin = std::max(at, bounds[i]), end = std::min(at + run.size(), bounds[i + 1]);
      if (begin < end)
        runs.push_back(
            {EscapeControls(line.substr(begin, end - begin), "\t"), classes, i % 2 == 1});
    }
  };
  // The snippet may end inside a code.
  ForEachColorRun(line.substr(0, bounds.back() + kMaxSnippetBytes), add);
  if (bounds.back() < line.size()) runs.push_back({"…"});
  return runs;
}

}  // namespace appendfs::cli
