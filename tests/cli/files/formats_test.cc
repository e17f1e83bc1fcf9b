// tests/system/cli/test_like_coreutils.py compares the usual cases with coreutils. These tests
// cover the inputs that a real cluster cannot produce on demand.

#include <gtest/gtest.h>

#include <limits>

#include "cli/files/cat_filter.h"
#include "cli/files/status_format.h"
#include "cli/support/format.h"

namespace appendfs::cli {
namespace {

TEST(CatFilterTest, InputSplitAnywhere_GivesTheSameOutput) {
  const std::string input = "a\r\n\n\n\nb\rc\r";
  for (size_t split = 0; split <= input.size(); ++split) {
    CatFilter filter({.number = true, .squeeze_blank = true, .show_ends = true});
    std::string output = filter.Apply(input.substr(0, split));
    output += filter.Apply(input.substr(split));
    EXPECT_EQ(output + filter.Finish(), "     1\ta^M$\n     2\t$\n     3\tb\rc\r") << split;
  }
}

TEST(StatusFormatTest, IncompleteOrUnknownDirective_IsRefused) {
  for (const char* format : {"%-", "%5", "%.", "%s %d", "%\xff"})
    EXPECT_TRUE(HasReason(StatusFormat::Parse(format, true).status(), v1::INVALID)) << format;
  EXPECT_EQ(StatusFormat::Parse("100%", true)->Apply("", {}, ""), "100%");
  EXPECT_EQ(StatusFormat::Parse("a\\", true)->Apply("", {}, ""), "a\\");
}

TEST(HumanBytesRoundedUpTest, Boundaries_RoundUp) {
  EXPECT_EQ(HumanBytes(1023, /*round_up=*/true), "1023");
  EXPECT_EQ(HumanBytes(1025, /*round_up=*/true), "1.1K");
  EXPECT_EQ(HumanBytes(10 * 1024 - 1, /*round_up=*/true), "10K");
  EXPECT_EQ(HumanBytes((1 << 20) - 1, /*round_up=*/true), "1.0M");
  EXPECT_EQ(HumanBytes(std::numeric_limits<uint64_t>::max(), /*round_up=*/true), "16E");
}

}  // namespace
}  // namespace appendfs::cli
