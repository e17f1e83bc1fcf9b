// Tests the behavior of FileHandle that is specific to mounts with a spool.
#include "tests/fuse/files/file_handle_fixture.h"

#include "common/interruption.h"

namespace appendfs::fuse {
namespace {

TEST_F(FileHandleTest, SpooledRecord_IsLate_NotLost) {
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.HoldQueue();
  EXPECT_TRUE(Write(handle, 0, "abc", kAppend).ok());
  client_.SpoolQueue();
  EXPECT_TRUE(Write(handle, 3, "def", {.append = true, .spooled = true}).ok());
  EXPECT_TRUE(HasReason(Sync(handle), v1::SPOOLED));
  EXPECT_EQ(ToErrno(Close(handle)), EIO);
  client_.ReleaseQueue();
  EXPECT_TRUE(Sync(handle).ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "abcdef");
}

TEST_F(FileHandleTest, DurableWriteThatIsSpooled_FailsAndTheNextGoesOnBehindIt) {
  FileHandle handle = Open(WriteAccess::kFromEmpty);
  client_.HoldQueue();
  absl::StatusOr<size_t> written;
  handle.Write(0, "abc", {.durable = true, .spooled = true},
               [&](absl::StatusOr<size_t> answer) { written = std::move(answer); });
  client_.SpoolQueue();
  EXPECT_TRUE(HasReason(written.status(), v1::SPOOLED));
  client_.ReleaseQueue();
  EXPECT_TRUE(Write(handle, 3, "def").ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "abcdef");
}

// The write(2) failed, so the kernel has not advanced the file position.
TEST_F(FileHandleTest, DurableWriteThatIsSpooled_FailsAndTheNextUsesTheSameOffset) {
  FileHandle handle = Open(WriteAccess::kFromEmpty);
  client_.HoldQueue();
  handle.Write(0, "abc", {.durable = true, .spooled = true}, [](const auto&) {});
  client_.SpoolQueue();
  client_.ReleaseQueue();
  EXPECT_TRUE(Write(handle, 0, "def").ok());
  EXPECT_TRUE(Write(handle, 3, "ghi").ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "abcdefghi");
}

TEST_F(FileHandleTest, ClusterIsUnresponsive_WritesToAMountWithASpoolDoNotWait) {
  last_response_->store(EarlyAckPolicy::kNever);
  FileHandle handle = Open(WriteAccess::kAppend);
  EXPECT_TRUE(Close(handle).ok());
  client_.HoldQueue();
  EXPECT_TRUE(Write(handle, 0, "abc", {.append = true, .spooled = true}).ok());
  EXPECT_EQ(Content(), "");
  client_.ReleaseQueue();
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "abc");
}

TEST_F(FileHandleTest, SpoolDurability_SyncsWaitOnlyForTheSpool) {
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.HoldQueue();
  EXPECT_TRUE(Write(handle, 0, "abc", {.append = true, .spooled = true}).ok());
  client_.SpoolQueue();
  const FileHandle::WriteMode kToSpool = {
      .append = true, .durable = true, .spooled = true, .durability = DurabilityLevel::kInSpool};
  EXPECT_EQ(*Write(handle, 3, "def", kToSpool), 3u);
  absl::Status synced = MakeError(v1::INVALID, "not called"), closed = synced;
  handle.Sync([&](absl::Status status) { synced = std::move(status); }, DurabilityLevel::kInSpool);
  handle.Close([&](absl::Status status) { closed = std::move(status); }, DurabilityLevel::kInSpool);
  client_.AwaitAnswers();
  EXPECT_TRUE(synced.ok()) << synced;
  EXPECT_TRUE(closed.ok()) << closed;
  client_.ReleaseQueue();
  EXPECT_TRUE(Sync(handle).ok());
  EXPECT_EQ(Content(), "abcdef");
}

TEST_F(FileHandleTest, WriteToTheSpoolInterrupted_IsAnsweredAndGoesOn) {
  FileHandle handle = Open(WriteAccess::kFromEmpty);
  client_.HoldQueue();
  Interruption interruption;
  absl::Status answer;
  {
    InterruptionScope scope(&interruption);
    handle.Write(0, "abc",
                 {.durable = true, .spooled = true, .durability = DurabilityLevel::kInSpool},
                 [&](const absl::StatusOr<size_t>& written) { answer = written.status(); });
  }
  EXPECT_TRUE(answer.ok());
  interruption.Fire(MakeError(v1::INTERRUPTED, "enough"));
  EXPECT_TRUE(HasReason(answer, v1::IN_DOUBT)) << answer;
  client_.ReleaseQueue();
  EXPECT_TRUE(Write(handle, 0, "def").ok());  // the file position has not advanced
  EXPECT_TRUE(Sync(handle).ok());
  EXPECT_EQ(Content(), "abcdef");
}

TEST_F(FileHandleTest, SomeIsSpooled_StoredDataIsReadable_AndNoFalseEof) {
  client_.AppendElsewhere(inode_, "xyz");
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.HoldQueue();
  EXPECT_TRUE(Write(handle, 0, "abc", kAppend).ok());
  client_.SpoolQueue();
  const auto read = [&](uint64_t offset, uint64_t length) {
    return ReadAfterQueue(handle.file(), FileOffset(offset), length);
  };
  EXPECT_EQ(read(0, 2)->size(), 2u);
  EXPECT_EQ(read(0, 10)->size(), 3u);
  EXPECT_TRUE(HasReason(read(3, 10).status(), v1::SPOOLED));
  client_.ReleaseQueue();
  EXPECT_EQ(read(3, 10)->size(), 3u);
  EXPECT_EQ(read(6, 10)->size(), 0u);
}

}  // namespace
}  // namespace appendfs::fuse
