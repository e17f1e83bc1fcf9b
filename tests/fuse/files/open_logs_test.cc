#include "fuse/files/open_logs.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>

#include "tests/fuse/files/file_handle_fixture.h"

namespace appendfs::fuse {
namespace {

class OpenLogsTest : public FileHandleTest {
 protected:
  static constexpr InodeId kLog{5};
  static constexpr uint64_t kReaderOwner = 1, kWriterOwner = 2;
  static constexpr pid_t kReaderProcess = 100;

  void SetUp() override {
    FileHandleTest::SetUp();
    reader_ = std::make_shared<FileHandle>(*client_.OpenInode(inode_, false), WriteAccess::kNone,
                                           write_state_);
    reader_->SetOpener(kReaderProcess, /*is_append_only=*/false, /*uid=*/0);
    logs_.Add(kLog, reader_);
  }
  OpenLogs::Read Begin(uint64_t offset) {
    OpenLogs::Read read{reader_.get(), kReaderOwner, offset};
    logs_.BeginRead(kLog, read, now_);
    return read;
  }
  // Reads 10 bytes of a file that has 30 after the wait, during which `writer` has written.
  void ReadDuringWriteOf(std::optional<uint64_t> writer) {
    const OpenLogs::Read read = Begin(0);
    if (writer) logs_.OnWrite(kLog, *writer);
    logs_.EndRead(kLog, read, 10, 30, now_);
  }

  OpenLogs logs_;
  std::shared_ptr<FileHandle> reader_;
  Duration now_ = std::chrono::seconds(1);
};

TEST_F(OpenLogsTest, HandleOfTwoLogs_LeavesBoth) {
  const auto all = [](const FileHandle&) { return true; };
  logs_.Add(kLog, reader_);
  logs_.Add(InodeId(6), reader_);
  EXPECT_EQ(logs_.Select(kLog, all).size(), 1u);
  EXPECT_EQ(logs_.Select(InodeId(6), all).size(), 1u);
  logs_.Remove(*reader_);
  EXPECT_EQ(reader_.use_count(), 1);
}

TEST_F(OpenLogsTest, SteadyWriter_ReaderGetsOneEndOfFile) {
  ReadDuringWriteOf(kWriterOwner);
  logs_.OnWrite(kLog, kWriterOwner);
  const OpenLogs::Read second = Begin(10);
  EXPECT_EQ(second.end, 30u);
  logs_.EndRead(kLog, second, 20, std::nullopt, now_);
  EXPECT_EQ(Begin(30).end, 30u);
  EXPECT_EQ(Begin(30).end, std::nullopt);
}

TEST_F(OpenLogsTest, NoWriteDuringTheWait_NextReadFindsLaterLines) {
  ReadDuringWriteOf(std::nullopt);
  logs_.OnWrite(kLog, kWriterOwner);
  EXPECT_EQ(Begin(10).end, std::nullopt);
}

TEST_F(OpenLogsTest, ReaderWritesStatsSeeksOrPauses_NextReadWaits) {
  ReadDuringWriteOf(kReaderOwner);
  EXPECT_EQ(Begin(10).end, std::nullopt);
  ReadDuringWriteOf(kWriterOwner);
  logs_.OnWrite(kLog, kReaderOwner);
  EXPECT_EQ(Begin(10).end, std::nullopt);
  ReadDuringWriteOf(kWriterOwner);
  logs_.OnStat(kLog, /*thread=*/101, kReaderProcess);
  EXPECT_EQ(Begin(10).end, std::nullopt);
  ReadDuringWriteOf(kWriterOwner);
  EXPECT_EQ(Begin(11).end, std::nullopt);
  ReadDuringWriteOf(kWriterOwner);
  now_ += OpenLogs::kMaxReadPause;
  EXPECT_EQ(Begin(10).end, std::nullopt);
}

}  // namespace
}  // namespace appendfs::fuse
