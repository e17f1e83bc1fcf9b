#include "tests/fuse/files/file_handle_fixture.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/synchronization/notification.h"
#include "common/interruption.h"

namespace appendfs::fuse {
namespace {

TEST_F(FileHandleTest, AppendMode_IgnoresTheOffset) {
  client_.AppendElsewhere(inode_, "xyz");
  FileHandle handle = Open(WriteAccess::kAppend);
  EXPECT_EQ(*Write(handle, 0, "abc", kAppend), 3u);
  EXPECT_EQ(*Write(handle, 99, "def", kAppend), 3u);
  EXPECT_TRUE(Sync(handle).ok());
  EXPECT_EQ(Content(), "xyzabcdef");
}

TEST_F(FileHandleTest, BufferedWrite_ReturnsBeforeItIsDurable) {
  client_.HoldQueue();
  FileHandle handle = Open(WriteAccess::kAppend);
  EXPECT_EQ(*Write(handle, 0, "abc", kAppend), 3u);
  EXPECT_EQ(Content(), "");
  std::optional<absl::Status> synced;
  absl::Notification done;
  handle.Sync([&](absl::Status status) {
    synced = std::move(status);
    done.Notify();
  });
  EXPECT_FALSE(done.HasBeenNotified());
  client_.ReleaseQueue();
  done.WaitForNotification();
  EXPECT_TRUE(synced->ok());
  EXPECT_EQ(Content(), "abc");
}

TEST_F(FileHandleTest, DurableWrite_WaitsForTheCommit) {
  client_.HoldQueue();
  FileHandle handle = Open(WriteAccess::kAppend);
  absl::Notification done;
  handle.Write(0, "abc", {.append = true, .durable = true},
               [&](absl::StatusOr<size_t>) { done.Notify(); });
  EXPECT_FALSE(done.HasBeenNotified());
  client_.ReleaseQueue();
  done.WaitForNotification();
  EXPECT_EQ(Content(), "abc");
}

TEST_F(FileHandleTest, SequentialWrites_AreAppends) {
  FileHandle handle = Open(WriteAccess::kFromEmpty);
  EXPECT_TRUE(Write(handle, 0, "abc").ok());
  EXPECT_TRUE(Write(handle, 3, "def").ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "abcdef");
}

TEST_F(FileHandleTest, WriteBeforeTheEnd_IsRefusedAtOnceAndDoesNoHarm) {
  FileHandle handle = Open(WriteAccess::kFromEmpty);
  EXPECT_TRUE(Write(handle, 0, "abc").ok());
  EXPECT_TRUE(HasReason(Write(handle, 1, "X").status(), v1::NOT_PERMITTED));
  EXPECT_TRUE(Write(handle, 3, "def").ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "abcdef");
}

TEST_F(FileHandleTest, GapInWhatWasAllWrittenHere_BecomesZeros) {
  FileHandle handle = Open(WriteAccess::kFromEmpty);
  const uint64_t gap = (2 << 20) + 5;
  EXPECT_TRUE(Write(handle, 0, "abc").ok());
  EXPECT_TRUE(Write(handle, 3 + gap, "def").ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "abc" + std::string(gap, '\0') + "def");
}

TEST_F(FileHandleTest, GapInAnEmptyFile_BecomesZeros) {
  FileHandle handle = Open(WriteAccess::kExisting);
  EXPECT_TRUE(Write(handle, 2, "abc").ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), std::string("\0\0abc", 5));
}

TEST_F(FileHandleTest, GapBehindWhatOthersWrote_IsRefused) {
  client_.AppendElsewhere(inode_, "xyz");
  FileHandle handle = Open(WriteAccess::kExisting);
  EXPECT_TRUE(HasReason(Write(handle, 5, "abc").status(), v1::NOT_PERMITTED));
  EXPECT_TRUE(Write(handle, 3, "abc").ok());
  EXPECT_TRUE(HasReason(Write(handle, 9, "abc").status(), v1::NOT_PERMITTED));
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "xyzabc");
}

TEST_F(FileHandleTest, EnormousGap_IsTooLarge) {
  FileHandle handle = Open(WriteAccess::kFromEmpty);
  EXPECT_TRUE(HasReason(Write(handle, 1ull << 40, "abc").status(), v1::TOO_LARGE));
  EXPECT_EQ(Content(), "");
}

TEST_F(FileHandleTest, AppendFlagTakenAway_WritesOnlyAtTheRealEnd) {
  client_.AppendElsewhere(inode_, "xyz");
  FileHandle handle = Open(WriteAccess::kAppend);
  EXPECT_EQ(ToErrno(Write(handle, 0, "abc").status()), EPERM);
  EXPECT_TRUE(Write(handle, 3, "abc").ok());
  EXPECT_TRUE(Write(handle, 6, "def").ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "xyzabcdef");
}

TEST_F(FileHandleTest, AnotherAppendsInBetween_SequentialWriterContinuesAtTheEnd) {
  FileHandle handle = Open(WriteAccess::kFromEmpty);
  client_.AppendElsewhere(inode_, "!");
  EXPECT_TRUE(Write(handle, 0, "abc").ok());
  EXPECT_TRUE(Sync(handle).ok());
  client_.AppendElsewhere(inode_, "?");
  EXPECT_TRUE(Write(handle, 3, "def").ok());
  EXPECT_TRUE(HasReason(Write(handle, 1, "X").status(), v1::NOT_PERMITTED));
  EXPECT_TRUE(Write(handle, 6, "ghi").ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "!abc?defghi");
}

TEST_F(FileHandleTest, AnotherAppendsBehindAGap_IsALateError) {
  FileHandle handle = Open(WriteAccess::kFromEmpty);
  EXPECT_TRUE(Write(handle, 1, "ab").ok());
  EXPECT_TRUE(Sync(handle).ok());
  client_.AppendElsewhere(inode_, "!");
  EXPECT_TRUE(Write(handle, 3, "def").ok());
  EXPECT_EQ(ToErrno(Close(handle)), EPERM);
  EXPECT_EQ(Content(), std::string("\0ab!", 4));
}

// This is what lseek(SEEK_END) followed by write(2), or RWF_APPEND, does.
TEST_F(FileHandleTest, AnotherAppendsAfterTheEndWasShown_RecordGoesToTheRealEnd) {
  client_.AppendElsewhere(inode_, "xyz");
  FileHandle handle = Open(WriteAccess::kExisting);
  write_state_->RaiseKernelSize(3);
  client_.AppendElsewhere(inode_, "!");
  EXPECT_TRUE(Write(handle, 3, "abc").ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "xyz!abc");
}

// A rejected write must not fail the queued records of other handles.
TEST_F(FileHandleTest, WriteElsewhere_LeavesTheQueueAlone) {
  client_.AppendElsewhere(inode_, "xyz");
  FileHandle log = Open(WriteAccess::kAppend), handle = Open(WriteAccess::kExisting);
  for (int i = 0; i < 20; ++i) {
    EXPECT_TRUE(Write(log, 0, "a", kAppend).ok());
    EXPECT_TRUE(HasReason(Write(handle, 0, "X").status(), v1::NOT_PERMITTED));
  }
  EXPECT_TRUE(Sync(log).ok());
  EXPECT_EQ(Content(), "xyz" + std::string(20, 'a'));
}

TEST_F(FileHandleTest, LateError_IsReportedByNextWriteAndByFsyncOnce) {
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.FailNextRecord(DiskFull());
  EXPECT_TRUE(Write(handle, 0, "lost", kAppend).ok());
  EXPECT_TRUE(WaitForQueue(handle.file()).ok());
  EXPECT_TRUE(HasReason(Write(handle, 0, "not taken", kAppend).status(), v1::NO_SPACE));
  EXPECT_TRUE(Write(handle, 0, "kept", kAppend).ok());
  EXPECT_TRUE(HasReason(Sync(handle), v1::NO_SPACE));
  EXPECT_TRUE(Sync(handle).ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "kept");
}

// A descriptor may be a duplicate or inherited, and the process that closes it may ignore the
// result.
TEST_F(FileHandleTest, LateError_IsReportedByEachCloseAndStaysForFsync) {
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.FailNextRecord(MakeError(v1::IN_DOUBT, "session ended"));
  EXPECT_TRUE(Write(handle, 0, "lost", kAppend).ok());
  EXPECT_EQ(ToErrno(Close(handle)), EIO);
  EXPECT_EQ(ToErrno(Close(handle)), EIO);
  EXPECT_EQ(ToErrno(Sync(handle)), EIO);
  EXPECT_TRUE(Sync(handle).ok());
  EXPECT_TRUE(Close(handle).ok());
}

TEST_F(FileHandleTest, LateError_IsReportedByFsyncOfEveryHandleOpenAtTheTime) {
  FileHandle writer = Open(WriteAccess::kAppend), other = Open(WriteAccess::kAppend);
  FileHandle reader = Open(WriteAccess::kNone);
  client_.FailNextRecord(DiskFull());
  EXPECT_TRUE(Write(writer, 0, "lost", kAppend).ok());
  EXPECT_TRUE(HasReason(Sync(other), v1::NO_SPACE));
  FileHandle later = Open(WriteAccess::kAppend);
  EXPECT_TRUE(HasReason(Sync(writer), v1::NO_SPACE));
  EXPECT_TRUE(HasReason(Sync(reader), v1::NO_SPACE));
  for (FileHandle* handle : {&writer, &other, &reader, &later}) EXPECT_TRUE(Sync(*handle).ok());
}

TEST_F(FileHandleTest, LateErrorOfAnotherHandle_IsNotReportedByWriteOrClose) {
  FileHandle writer = Open(WriteAccess::kAppend), other = Open(WriteAccess::kAppend);
  client_.FailNextRecord(DiskFull());
  EXPECT_TRUE(Write(writer, 0, "lost", kAppend).ok());
  EXPECT_TRUE(WaitForQueue(writer.file()).ok());
  EXPECT_TRUE(Write(other, 0, "kept", kAppend).ok());
  EXPECT_TRUE(Close(other).ok());
  EXPECT_TRUE(HasReason(Sync(other), v1::NO_SPACE));
}

TEST_F(FileHandleTest, FailureOfADurableWrite_IsReportedByThatWriteOnly) {
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.FailNextRecord(DiskFull());
  EXPECT_TRUE(
      HasReason(Write(handle, 0, "x", {.append = true, .durable = true}).status(), v1::NO_SPACE));
  EXPECT_TRUE(Sync(handle).ok());
}

// The kernel sends a large write(2) in consecutive parts. If a later part fails, it returns a short
// write without an error, and the program writes the rest again.
TEST_F(FileHandleTest, LateErrorReportedToALaterPart_IsReportedByTheNextWriteToo) {
  const std::string part = "part";
  const FileHandle::WriteMode kSplit = {.append = true, .is_whole_call = [] { return false; }};
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.FailNextRecord(DiskFull());
  EXPECT_TRUE(Write(handle, 0, part, kSplit).ok());
  EXPECT_TRUE(WaitForQueue(handle.file()).ok());
  EXPECT_TRUE(HasReason(Write(handle, 0, part, kSplit).status(), v1::NO_SPACE));
  EXPECT_TRUE(HasReason(Write(handle, 0, part, kSplit).status(), v1::NO_SPACE));
  EXPECT_TRUE(Write(handle, 0, "kept", kAppend).ok());
  EXPECT_TRUE(HasReason(Sync(handle), v1::NO_SPACE));
  EXPECT_EQ(Content(), "kept");
}

TEST_F(FileHandleTest, LaterPartInDoubt_IsReportedByTheNextWriteToo) {
  const std::string part = "part";
  const FileHandle::WriteMode kDurable = {
      .append = true, .durable = true, .is_whole_call = [] { return false; }};
  FileHandle handle = Open(WriteAccess::kAppend);
  EXPECT_TRUE(Write(handle, 0, part, kDurable).ok());
  client_.FailNextRecord(MakeError(v1::IN_DOUBT, "no answer"));
  EXPECT_TRUE(HasReason(Write(handle, 0, part, kDurable).status(), v1::IN_DOUBT));
  EXPECT_TRUE(HasReason(Write(handle, 0, "rest", kDurable).status(), v1::IN_DOUBT));
  EXPECT_TRUE(Write(handle, 0, "next", kDurable).ok());
  // A part that certainly was not written can be retried immediately.
  EXPECT_TRUE(Write(handle, 0, part, kDurable).ok());
  client_.FailNextRecord(DiskFull());
  EXPECT_TRUE(HasReason(Write(handle, 0, part, kDurable).status(), v1::NO_SPACE));
  EXPECT_TRUE(Write(handle, 0, "rest", kDurable).ok());
  EXPECT_EQ(Content(), part + "next" + part + "rest");
}

TEST_F(FileHandleTest, SizeGrowsDuringTheSeek_WriteThereIsAnAppend) {
  FileHandle other = Open(WriteAccess::kAppend), handle = Open(WriteAccess::kExisting);
  EXPECT_TRUE(Write(other, 0, "one", kAppend).ok());
  handle.OnEndReported(3);
  EXPECT_TRUE(Write(other, 3, "two", kAppend).ok());
  EXPECT_TRUE(Write(other, 6, "three", kAppend).ok());
  EXPECT_TRUE(HasReason(Write(handle, 2, "over", {}).status(), v1::NOT_PERMITTED));
  EXPECT_TRUE(Write(handle, 6, "four", {}).ok());
  EXPECT_TRUE(Sync(handle).ok());
  EXPECT_EQ(Content(), "onetwothreefour");
}

TEST_F(FileHandleTest, PartInDoubt_IsReportedByCloseAndOnceBySync) {
  const FileHandle::WriteMode kSplit = {
      .append = true, .durable = true, .is_whole_call = [] { return false; }};
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.FailNextRecord(MakeError(v1::IN_DOUBT, "no answer"));
  EXPECT_TRUE(HasReason(Write(handle, 0, "part", kSplit).status(), v1::IN_DOUBT));
  EXPECT_TRUE(HasReason(Close(handle), v1::IN_DOUBT));
  EXPECT_TRUE(HasReason(Sync(handle), v1::IN_DOUBT));
  EXPECT_TRUE(Sync(handle).ok());
}

TEST_F(FileHandleTest, RecordLostWhileTheNextWaitsForSpace_NothingIsWrittenBehindIt) {
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.HoldQueue();
  client_.FailNextRecord(DiskFull());
  EXPECT_TRUE(Write(handle, 0, "lost", kAppend).ok());
  client_.BeforeNextQueueWait([this] {
    client_.ReleaseQueue();
    client_.AwaitAnswers();
  });
  EXPECT_TRUE(HasReason(Write(handle, 0, "behind", kAppend).status(), v1::NO_SPACE));
  EXPECT_TRUE(Write(handle, 0, "kept", kAppend).ok());
  EXPECT_TRUE(HasReason(Sync(handle), v1::NO_SPACE));
  EXPECT_EQ(Content(), "kept");
}

// Tests when a write is acknowledged early. A write that waits for durability blocks while the
// queue is held.
class EarlyAckTest : public FileHandleTest {
 protected:
  bool IsAckedEarly(FileHandle& handle) {
    client_.HoldQueue();
    absl::Notification done;
    handle.Write(0, "a", kAppend, [&](const absl::StatusOr<size_t>&) { done.Notify(); });
    const bool early = done.HasBeenNotified();
    client_.ReleaseQueue();
    done.WaitForNotification();
    EXPECT_TRUE(WaitForQueue(handle.file()).ok());
    return early;
  }
};

TEST_F(EarlyAckTest, NoRecentResponse_WriteWaits) {
  FileHandle handle = Open(WriteAccess::kAppend);
  *last_response_ = EarlyAckPolicy::kNever;
  EXPECT_FALSE(IsAckedEarly(handle));
  EXPECT_TRUE(IsAckedEarly(handle));
}

TEST_F(EarlyAckTest, DescriptorWasClosed_NextWriteWaits) {
  FileHandle handle = Open(WriteAccess::kAppend);
  EXPECT_TRUE(IsAckedEarly(handle));
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_FALSE(IsAckedEarly(handle));
  EXPECT_TRUE(IsAckedEarly(handle));
}

TEST_F(EarlyAckTest, RecordNeedsAnotherChunk_WriteWaits) {
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.space_in_chunk = 0;
  EXPECT_FALSE(IsAckedEarly(handle));
  client_.space_in_chunk = 1;
  EXPECT_TRUE(IsAckedEarly(handle));
}

TEST_F(FileHandleTest, AfterAFailure_TheLostRecordsRangeIsNotZeroFilled) {
  FileHandle handle = Open(WriteAccess::kFromEmpty);
  client_.FailNextRecord(DiskFull());
  EXPECT_TRUE(Write(handle, 0, "lost").ok());
  EXPECT_FALSE(Sync(handle).ok());
  EXPECT_EQ(ToErrno(Write(handle, 4, "behind").status()), EPERM);
  EXPECT_TRUE(Write(handle, 0, "again").ok());
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), "again");
}

TEST_F(FileHandleTest, RecordTooLong_IsWrittenShort) {
  FileHandle handle = Open(WriteAccess::kAppend);
  const std::string big(FakeClient::kMaxRecordBytes + 100, 'x');
  EXPECT_EQ(*Write(handle, 0, big, kAppend), FakeClient::kMaxRecordBytes);
  EXPECT_TRUE(Close(handle).ok());
}

TEST_F(FileHandleTest, SetSize_AllowsOnlyTheRealSize) {
  client_.AppendElsewhere(inode_, "abc");
  FileHandle handle = Open(WriteAccess::kAppend);
  EXPECT_TRUE(handle.SetSize(3).ok());
  EXPECT_TRUE(HasReason(handle.SetSize(0), v1::NOT_PERMITTED));
  EXPECT_TRUE(HasReason(handle.SetSize(4), v1::NOT_PERMITTED));
  EXPECT_EQ(Content(), "abc");
}

TEST_F(FileHandleTest, SetSizeOfAnEmptyFile_FillsWithZeros) {
  FileHandle handle = Open(WriteAccess::kExisting);
  EXPECT_TRUE(handle.SetSize(3).ok());
  EXPECT_TRUE(HasReason(handle.SetSize(2), v1::NOT_PERMITTED));
  EXPECT_EQ(Content(), std::string(3, '\0'));
}

TEST_F(FileHandleTest, SetSizeOfWhatWasAllWrittenHere_FillsWithZeros) {
  FileHandle handle = Open(WriteAccess::kFromEmpty);
  EXPECT_TRUE(Write(handle, 0, "abc").ok());
  EXPECT_TRUE(handle.SetSize(5).ok());
  EXPECT_TRUE(Write(handle, 5, "d").ok());
  EXPECT_TRUE(HasReason(handle.SetSize(2), v1::NOT_PERMITTED));
  EXPECT_TRUE(Close(handle).ok());
  EXPECT_EQ(Content(), std::string("abc\0\0d", 6));
}

TEST_F(FileHandleTest, CloseOfAReadOnlyHandle_DoesNotWait) {
  client_.HoldQueue();
  FileHandle writer = Open(WriteAccess::kAppend), reader = Open(WriteAccess::kNone);
  EXPECT_TRUE(Write(writer, 0, "abc", kAppend).ok());
  EXPECT_TRUE(Close(reader).ok());
  client_.ReleaseQueue();
  EXPECT_TRUE(Close(writer).ok());
}

TEST_F(FileHandleTest, BufferedWrite_NothingOfTheCallIsKeptAfterItsAnswer) {
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.HoldQueue();
  auto call = std::make_shared<bool>(false);
  const std::weak_ptr<bool> kept = call;
  handle.Write(0, "abc", kAppend, [call](const absl::StatusOr<size_t>&) { *call = true; });
  EXPECT_TRUE(*call);
  call.reset();
  EXPECT_TRUE(kept.expired());
  client_.ReleaseQueue();
  EXPECT_TRUE(Sync(handle).ok());
}

TEST_F(FileHandleTest, BufferedWriteInterruptedAfterItsAnswer_StaysInTheQueue) {
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.HoldQueue();
  Interruption interruption;
  {
    InterruptionScope scope(&interruption);
    EXPECT_EQ(*Write(handle, 0, "abc", kAppend), 3u);
  }
  interruption.Fire(MakeError(v1::INTERRUPTED, "enough"));
  client_.ReleaseQueue();
  EXPECT_TRUE(Sync(handle).ok());
  EXPECT_EQ(Content(), "abc");
}

TEST_F(FileHandleTest, DurableWriteInterrupted_IsAnsweredAndTakenOut) {
  FileHandle handle = Open(WriteAccess::kAppend);
  client_.HoldQueue();
  Interruption interruption;
  absl::Status answer;
  {
    InterruptionScope scope(&interruption);
    handle.Write(0, "abc", {.append = true, .durable = true},
                 [&](const absl::StatusOr<size_t>& written) { answer = written.status(); });
  }
  EXPECT_TRUE(answer.ok());
  interruption.Fire(MakeError(v1::INTERRUPTED, "enough"));
  EXPECT_TRUE(HasReason(answer, v1::INTERRUPTED));
  client_.ReleaseQueue();
  EXPECT_TRUE(Sync(handle).ok());
  EXPECT_EQ(Content(), "");
}

TEST_F(FileHandleTest, LockLost_NothingIsWrittenOrSynced) {
  FileHandle handle = Open(WriteAccess::kAppend);
  EXPECT_TRUE(handle.CheckLocks().ok());
  handle.lock_user()->lost = true;
  EXPECT_TRUE(HasReason(handle.CheckLocks(), v1::INPUT_OUTPUT));
  EXPECT_TRUE(HasReason(Write(handle, 0, "x", kAppend).status(), v1::INPUT_OUTPUT));
  EXPECT_TRUE(HasReason(Sync(handle), v1::INPUT_OUTPUT));
  EXPECT_EQ(Content(), "");
}

TEST_F(FileHandleTest, RecordLocksForgotten_LocksOfTheOpenFileAreNot) {
  FileHandle handle = Open(WriteAccess::kAppend);
  handle.TrackLock({.inode = inode_, .owner = 1});
  handle.TrackLock({.inode = inode_, .owner = 2});
  handle.TrackLock({.inode = inode_, .whole_file = true, .owner = 1});
  handle.ForgetRecordLocks(1);
  const std::vector<FileLock> noted = handle.TrackedLocks();
  ASSERT_EQ(noted.size(), 2u);
  EXPECT_EQ(noted[0].owner, 2u);
  EXPECT_TRUE(noted[1].whole_file);
}

}  // namespace
}  // namespace appendfs::fuse
