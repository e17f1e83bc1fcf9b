#include "fuse/files/line_buffer.h"

#include <gtest/gtest.h>

namespace appendfs::fuse {
namespace {

constexpr LineBuffer::Limits kLineLimits{.per_file = 8, .per_mount = 12};

TEST(LineBuffer, Record_EndsAfterTheLastNewline) {
  const LineBuffer lines;
  EXPECT_EQ(lines.FindRecordEnd("a\nb\n", kLineLimits), 4u);
  EXPECT_EQ(lines.FindRecordEnd("a\nb\nc", kLineLimits), 4u);
  EXPECT_EQ(lines.FindRecordEnd("abc", kLineLimits), 0u);
}

TEST(LineBuffer, RemainderAboveTheFilesLimit_JoinsTheRecord) {
  LineBuffer lines;
  lines.Replace({"123456"});
  EXPECT_EQ(lines.FindRecordEnd("78", kLineLimits), 0u);
  EXPECT_EQ(lines.FindRecordEnd("789", kLineLimits), 3u);
  EXPECT_EQ(lines.FindRecordEnd("\n789", kLineLimits), 1u);
}

TEST(LineBuffer, BinaryWrite_StaysWhole) {
  EXPECT_EQ(LineBuffer().FindRecordEnd(std::string("\x1f\x8b\b\0\nab", 7), kLineLimits), 7u);
}

TEST(LineBuffer, RemaindersOfOtherFiles_CountUntilTheyAreGone) {
  const LineBuffer lines;
  {
    LineBuffer other;
    other.Replace({"12345678"});
    EXPECT_EQ(lines.FindRecordEnd("12345", kLineLimits), 5u);
  }
  EXPECT_EQ(lines.FindRecordEnd("12345", kLineLimits), 0u);
}

}  // namespace
}  // namespace appendfs::fuse
