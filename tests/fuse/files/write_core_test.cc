#include "fuse/files/write_core.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

// The core of `program > file` on a mount with the option `lines`.
class WriteCoreTest : public testing::Test {
 protected:
  using Prerequisite = WriteCore::Plan::Prerequisite;
  using Records = std::vector<std::string>;
  static constexpr size_t kRecordBytes = 1 << 20, kAtomicBytes = kRecordBytes - 4096;

  // Drives one write, and returns its records. A conditional one begins with its offset.
  Records Write(uint64_t offset, std::string_view bytes) {
    Records records;
    while (true) {
      const auto plan = core_.Write(offset, bytes, mode_, WriteCore::Reply::kNow, ends_);
      if (!plan.ok()) return {"refused"};
      if (plan->prerequisite == Prerequisite::kQueryEnd) return {"query"};
      if (plan->prerequisite == Prerequisite::kQueueRemainder) {
        records.push_back(core_.TakeRemainder());
        continue;
      }
      reply_ = plan->reply;
      if (plan->gap.end > 0) records.push_back(StrCat("zeros from ", plan->gap.begin));
      if (!plan->bytes.empty())
        records.push_back(StrCat(plan->expected ? StrCat(plan->expected->bytes(), ":") : "",
                                 plan->old_remainder ? plan->old_remainder->bytes : "",
                                 plan->bytes));
      if (plan->has_more_lines) records.push_back(core_.TakeLines());
      return records;
    }
  }
  static std::string Line(size_t size) { return std::string(size - 1, 'x') + "\n"; }

  const WriteMode mode_{.max_held_bytes = 1 << 20, .observer = 1};
  WriteCore core_{InodeId(5), kRecordBytes, true, {WritePosition(/*from_empty=*/true)}};
  FileEnds ends_;
  WriteCore::Reply reply_{};
};

TEST_F(WriteCoreTest, SequentialBlocks_BecomeWholeLines) {
  EXPECT_EQ(Write(0, "a\nb"), Records{"a\n"});
  EXPECT_EQ(Write(3, "c"), Records{});
  EXPECT_EQ(Write(4, "\nd"), Records{"bc\n"});
}

TEST_F(WriteCoreTest, OverwriteOfTheRemainder_IsRefused) {
  Write(0, "a\nbc");
  for (const uint64_t offset : {0, 2, 3}) EXPECT_EQ(Write(offset, "X"), Records{"refused"});
  EXPECT_EQ(core_.remainder().bytes, "bc");
}

TEST_F(WriteCoreTest, WriteAtAReportedSizeWithoutTheRemainder_IsRefused) {
  Write(0, "a\nb");
  ends_.current = 2;
  EXPECT_EQ(Write(2, "c\n"), Records{"refused"});
}

TEST_F(WriteCoreTest, LargestAtomicWrite_IsOneRecordAfterAnyRemainder) {
  const std::string lines = Line(10) + Line(kAtomicBytes - 10), fits(4096, 'a'), more(4097, 'b');
  EXPECT_EQ(core_.AcceptedSize(kRecordBytes, mode_), kRecordBytes);
  Write(0, fits);
  EXPECT_TRUE(Write(fits.size(), lines) == Records{fits + lines});
  Write(kRecordBytes, more);
  EXPECT_TRUE(Write(kRecordBytes + more.size(), lines) == (Records{more, lines}));
}

TEST_F(WriteCoreTest, LargerWriteAfterARemainder_IsCutBetweenLines) {
  const std::string first = Line(kRecordBytes - 6);
  Write(0, "abc");
  EXPECT_TRUE(Write(3, first + "last\nz") == (Records{"abc" + first, "last\n"}));
  EXPECT_EQ(core_.remainder().bytes, "z");
}

TEST_F(WriteCoreTest, HoleAfterARotation_IsFilledConditionallyAfterTheRemainder) {
  Write(0, "a\n");
  ends_.rotated = 2;
  Write(2, "b\nc");
  EXPECT_EQ(Write(9, "d"), (Records{"c", "zeros from 5", "9:d"}));
  EXPECT_EQ(reply_, WriteCore::Reply::kWhenCommitted);
}

TEST_F(WriteCoreTest, SetSizeAfterARotation_CountsTheSuccessor) {
  Write(0, "a\nb\n");
  ends_.rotated = 2;
  EXPECT_FALSE(core_.SetSize(2, ends_).ok());
  EXPECT_EQ(core_.SetSize(4, ends_)->begin, 4u);
  EXPECT_EQ(core_.SetSize(9, ends_)->begin, 4u);
}

TEST_F(WriteCoreTest, EndsOfARotatedFile_AppendWithoutTheCluster) {
  Write(0, "a\nb\n");
  ends_ = {.largest = 30, .current = 2, .last_write = 20, .rotated = 2};
  EXPECT_EQ(Write(2, "c\n"), Records{"c\n"});
  EXPECT_EQ(Write(9, "hole\n"), Records{"refused"});
  EXPECT_EQ(Write(3, "overwrite\n"), Records{"refused"});
  EXPECT_EQ(Write(20, "d\n"), Records{"d\n"});
}

TEST_F(WriteCoreTest, RotatedSizeBeforeTheLastWrite_IsTheEndOnlyAfterItWasReported) {
  Write(0, "a\nb\n");
  ends_.rotated = 2;
  const WriteMode mode{.targets_rotated_size = true};
  EXPECT_FALSE(core_.Write(2, "c\n", mode, WriteCore::Reply::kNow, ends_).ok());
  core_.OnEndReported(2);
  EXPECT_TRUE(core_.Write(2, "c\n", mode, WriteCore::Reply::kNow, ends_).ok());
  EXPECT_FALSE(core_.SetSize(2, ends_).ok());
}

TEST_F(WriteCoreTest, StatLowersTheSizeAfterASeek_WriteThereIsRefused) {
  Write(0, "a\nb\n");
  core_.OnEndReported(4);
  ends_.current = 2;
  EXPECT_EQ(Write(2, "overwrite\n"), Records{"refused"});
}

TEST_F(WriteCoreTest, HandleThroughTheLog_NeverUsesExactOffsets) {
  ends_ = {.rotated = 2, .is_through_log = true};
  Write(0, "a\n");
  EXPECT_EQ(Write(9, "hole\n"), Records{"refused"});
  EXPECT_FALSE(core_.SetSize(9, ends_).ok());
  core_.OnLost(MakeError(v1::NO_SPACE, "full"));
  EXPECT_EQ(Write(2, "b\n"), Records{"b\n"});
}

TEST_F(WriteCoreTest, RecordLost_TheRemainderDoesNotTakeItsPlace) {
  Write(0, "a\nb");
  core_.OnLost(MakeError(v1::NO_SPACE, "full"));
  EXPECT_EQ(core_.TakeRemainder(), "");
  EXPECT_FALSE(core_.ErrorForClose().ok());
}

TEST_F(WriteCoreTest, FailedWrite_RestoresTheRemainderUnlessItMayBeStored) {
  Write(0, "a");
  for (const bool may_be_stored : {false, true}) {
    EXPECT_EQ(Write(1, "b\nc"), Records{"ab\n"});
    core_.OnRefused(1, 3, WriteCore::Remainder{"a"}, may_be_stored);
    EXPECT_EQ(core_.remainder().bytes, may_be_stored ? "" : "a");
  }
}

}  // namespace
}  // namespace appendfs::fuse
