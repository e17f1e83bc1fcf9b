#include "client/spool/spool_reader.h"

#include <gtest/gtest.h>

#include <string>

#include "client/spool/unfinished_lines.h"
#include "tests/client/spool/spool_rig.h"

namespace appendfs {
namespace {

class SpoolReaderTest : public SpoolCoreTest {
 protected:
  SpoolReader Snapshot() { return *SpoolReader::Open(disk_, "/spool"); }
  static std::string Cat(SpoolReader& reader, uint64_t inode) {
    std::string all;
    const auto collect = [&all](std::string_view bytes) {
      all += bytes;
      return absl::OkStatus();
    };
    EXPECT_TRUE(reader.Read(InodeId(inode), collect).ok());
    return all;
  }
  void Overwrite(uint64_t offset, std::string_view bytes) {
    const auto file = disk_.Open(kFirstSegment, FileSystem::OpenMode::kReadWrite);
    ASSERT_TRUE((*file)->Write(offset, bytes).ok());
  }
};

TEST_F(SpoolReaderTest, SomeAreDelivered_ReturnsTheRestByFile) {
  core_->SetPath(InodeId(5), "/web/a 100%.log");
  Put(5, 1, "one ");
  Put(6, 2, "other");
  Put(5, 3, "two ");
  Put(5, 4, "three");
  Work();
  Done(5, 1);
  Work();
  SpoolReader reader = Snapshot();
  ASSERT_EQ(reader.files().size(), 2u);
  EXPECT_EQ(reader.files()[0].path, "/web/a 100%.log");
  EXPECT_EQ(reader.files()[0].records, 2u);
  EXPECT_EQ(reader.files()[0].bytes, 9u);
  EXPECT_EQ(reader.files()[1].path, "");
  EXPECT_EQ(Cat(reader, 5), "two three");
  EXPECT_EQ(Cat(reader, 6), "other");
}

TEST_F(SpoolReaderTest, UnfinishedLines_FollowTheirBatchesUnlessALaterOneHasThem) {
  Put(5, 1, "one\n");
  Put(6, 5, "whole\n");
  Work();
  const UnfinishedLines::ByLog lines = {{InodeId(5), {Sequence(2), "tw"}},
                                        {InodeId(6), {Sequence(3), "wh"}},
                                        {InodeId(7), {Sequence(4), "alone"}}};
  ASSERT_TRUE(UnfinishedLines::Write(disk_, "/spool", lines).ok());
  SpoolReader reader = Snapshot();
  ASSERT_EQ(reader.files().size(), 3u);
  EXPECT_EQ(reader.files()[0].bytes, 6u);
  EXPECT_EQ(Cat(reader, 5), "one\ntw");
  EXPECT_EQ(Cat(reader, 6), "whole\n");
  EXPECT_EQ(Cat(reader, 7), "alone");
}

TEST_F(SpoolReaderTest, UnfinishedLinesAreDamaged_TheyAreCounted) {
  Put(5, 1, "one\n");
  Work();
  ASSERT_TRUE(ReplaceFile(disk_, "/spool/unfinished", "rubbish").ok());
  SpoolReader reader = Snapshot();
  EXPECT_EQ(reader.damaged_bytes(), 7u);
  EXPECT_EQ(Cat(reader, 5), "one\n");
}

TEST_F(SpoolReaderTest, SpoolDrainsAfterTheOpen_TheSnapshotStaysReadable) {
  Put(5, 1, "one");
  Work();
  SpoolReader reader = Snapshot();
  Done(5, 1);
  Work();
  ASSERT_FALSE(*disk_.Exists(kFirstSegment));
  EXPECT_EQ(Cat(reader, 5), "one");
}

TEST_F(SpoolReaderTest, WriteInProgress_IsIgnoredAndNotTruncated) {
  Put(5, 1, "one");
  Work();
  Overwrite(ReadWholeFile(disk_, kFirstSegment)->size(), "half of a header");
  const std::string before = *ReadWholeFile(disk_, kFirstSegment);
  SpoolReader reader = Snapshot();
  EXPECT_EQ(Cat(reader, 5), "one");
  EXPECT_EQ(reader.damaged_bytes(), 0u);
  EXPECT_EQ(*ReadWholeFile(disk_, kFirstSegment), before);
}

TEST_F(SpoolReaderTest, CorruptBatch_IsSkippedAndCounted) {
  Put(5, 1, "first");
  Work();
  Put(5, 2, "second");
  Work();
  Overwrite(OffsetOf("first", kFirstSegment) + spool_format::kRecordHeaderBytes, "F");
  SpoolReader reader = Snapshot();
  EXPECT_EQ(Cat(reader, 5), "second");
  EXPECT_GT(reader.damaged_bytes(), 0u);
}

TEST_F(SpoolReaderTest, OtherDirectory_IsRejected) {
  EXPECT_TRUE(HasReason(SpoolReader::Open(disk_, "/").status(), v1::INVALID));
}

}  // namespace
}  // namespace appendfs
