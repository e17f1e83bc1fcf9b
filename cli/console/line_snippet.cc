#include "cli/console/line_snippet.h"

#include <algorithm>

#include "common/escape.h"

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

}  // namespace

std::vector<std::string> LineSnippet(std::string_view line, const LineMatcher& matcher) {
  line = StripNewline(line);
  if (line.ends_with('\r')) line.remove_suffix(1);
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

  std::vector<std::string> parts;
  size_t at = begin;
  const auto add_part = [&](size_t to) {
    parts.push_back(EscapeControls(line.substr(at, to - at), "\t"));
    at = to;
  };
  for (const std::string_view match : matches) {
    if (offset_of(match) >= end) break;
    add_part(offset_of(match));
    add_part(std::min(end, offset_of(match) + match.size()));
  }
  add_part(end);
  if (begin > 0) parts.front().insert(0, "…");
  if (end < line.size()) parts.back() += "…";
  return parts;
}

}  // namespace appendfs::cli
