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

}  // namespace
}  // namespace appendfs::cli
