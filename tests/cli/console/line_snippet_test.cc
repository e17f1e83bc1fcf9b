#include "cli/console/line_snippet.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/search/search_patterns.h"

namespace appendfs::cli {
namespace {

using testing::ElementsAre;

std::vector<std::string> SnippetOf(const std::string& line, const std::string& pattern) {
  return LineSnippet(line, *CompilePatterns({pattern}, {}).value().matcher);
}

TEST(LineSnippet, Matches_AreTheOddParts) {
  EXPECT_THAT(SnippetOf("error: an error\n", "error"),
              ElementsAre("", "error", ": an ", "error", ""));
  EXPECT_THAT(SnippetOf("any line\n", ""), ElementsAre("any line"));
}

TEST(LineSnippet, ControlsAndInvalidBytes_AreEscaped) {
  EXPECT_THAT(SnippetOf("\x1b[0m\tx\xff\r\n", "x"), ElementsAre("\\x1b[0m\t", "x", "\\xff"));
}

TEST(LineSnippet, LongLine_IsCutAroundTheFirstMatchAtCharacters) {
  std::string filler;
  for (int i = 0; i < 2000; ++i) filler += "€";
  const std::vector<std::string> parts = SnippetOf(filler + "hit" + filler + "hit\n", "hit");
  ASSERT_THAT(parts, ElementsAre(testing::StartsWith("…€"), "hit", testing::EndsWith("€…")));
  EXPECT_NEAR(parts[0].size() + parts[2].size(), kMaxSnippetBytes, 10);
  EXPECT_THAT(SnippetOf(std::string(5000, 'a'), "a+"),
              ElementsAre("", std::string(kMaxSnippetBytes, 'a'), "…"));
}

// Returns the runs as "[classes]text", with a star before each match.
std::string ColoredSnippetOf(const std::string& line, const std::string& pattern) {
  std::string runs;
  for (const SnippetRun& run :
       ColoredSnippet(line, *CompilePatterns({pattern}, {}).value().matcher))
    runs += (run.is_match ? "*[" : "[") + run.classes + "]" + run.text;
  return runs;
}

TEST(ColoredSnippet, Codes_StyleTheTextAndTheMatches) {
  EXPECT_EQ(ColoredSnippetOf("\x1b[01;31m\x1b[Kan error\x1b[22;104m:\x1b[m 31\n", "error|31"),
            "[bold fg-red]an *[bold fg-red]error[fg-red bg-blue]:[] *[]31");
  EXPECT_EQ(ColoredSnippetOf("\x1b[38;5;46mx\x1b[38;2;1;4;200my\x1b[39mz", ""),
            "[fg-green]x[fg-blue]y[]z");
}

TEST(ColoredSnippet, OtherOrMalformedCodes_HideNoText) {
  EXPECT_EQ(ColoredSnippetOf("\x1b[8mx\x1b[99999999999my\x1b[2J\x1b[31", ""),
            "[]x[]y\\x1b[2J\\x1b[31");
  EXPECT_EQ(ColoredSnippetOf("\x1b[38;5mx", ""), "[fg-gray]x");
}

}  // namespace
}  // namespace appendfs::cli
