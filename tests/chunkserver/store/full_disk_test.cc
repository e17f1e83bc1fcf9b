// Tests the threaded chunk store on a full disk.

#include <glog/logging.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/clock.h"
#include "chunkserver/store/core/inode_budget.h"
#include "chunkserver/store/layout.h"
#include "tests/chunkserver/store/store_test_util.h"
#include "tests/sim/sim_file_system.h"

namespace appendfs {
namespace {

class FullDiskTest : public ::testing::Test {
 protected:
  static constexpr ChunkHandle kA{1}, kB{2};

  FullDiskTest() {
    FLAGS_minloglevel = google::GLOG_FATAL;  // the tests cause errors on purpose
    options_.segment_bytes = 1 << 20;
    options_.max_journal_bytes = 8 << 20;
    options_.reserved_bytes = 0;
    EXPECT_TRUE(fs_.MakeDirectory("/s").ok());
    EXPECT_TRUE(fs_.SyncDirectory("/").ok());
    Open();
  }

  void Open() {
    auto store = ChunkStore::Open(fs_, clock_, kDirectory, options_);
    ASSERT_TRUE(store.ok()) << store.status();
    store_ = *std::move(store);
    store_->Start(listener_);
  }
  void Reopen() {
    store_.reset();
    Open();
  }
  absl::Status Do(StoreChange change) {
    const uint64_t token = ++token_;
    store_->Submit(std::move(change), token);
    return listener_.Wait(token).status;
  }
  void FillDisk(uint64_t but_for = 0) {
    const FileSystem::Space space = *fs_.GetSpace(kDirectory);
    fs_.SetCapacity(space.total_bytes - space.available_bytes + but_for);
  }
  static bool WaitUntil(const std::function<bool()>& condition) {
    const absl::Time end = absl::Now() + absl::Seconds(30);
    for (; !condition(); absl::SleepFor(absl::Milliseconds(1)))
      if (absl::Now() > end) return false;
    return true;
  }
  // The spare segment is created asynchronously by the segment thread.
  bool HasTwoSegments() {
    const std::vector<std::string> names = *fs_.List(layout::JournalDirectory(kDirectory));
    const auto is_segment = [](const std::string& name) {
      return !!layout::ParseSegmentName(name);
    };
    return std::ranges::count_if(names, is_segment) >= 2;
  }

  static inline const std::string kDirectory = "/s/dir";
  SimFileSystem fs_;
  SystemClock clock_;
  StoreOptions options_;
  FakeStoreListener listener_;
  std::unique_ptr<ChunkStore> store_;
  uint64_t token_ = 0;
};

TEST_F(FullDiskTest, Create_WithoutInodesForItsFiles_IsRefusedUntilSomeAreFree) {
  fs_.SetSpace(kDirectory, {.total_bytes = 1 << 30,
                            .available_bytes = 1 << 30,
                            .total_inodes = 1000,
                            .available_inodes = InodeBudget::kReserved + InodeBudget::kPerReplica});
  Reopen();
  ASSERT_TRUE(Do(MakeCreate(kA)).ok());
  EXPECT_TRUE(HasReason(Do(MakeCreate(kB)), v1::NO_SPACE));
  EXPECT_EQ(store_->usage().available_bytes, 0u);
  EXPECT_TRUE(Do(MakeAppend(kA, 0, RandomBytes(1, 10))).ok());
  ASSERT_TRUE(Do(DeleteReplica{kA}).ok());
  ASSERT_TRUE(WaitUntil([&] { return store_->usage().available_bytes > 0; }));
  EXPECT_TRUE(Do(MakeCreate(kB)).ok());
}

TEST_F(FullDiskTest, Delete_OnFullDisk_RemovesFileAndFreesSpaceForOthers) {
  const std::string bytes = RandomBytes(1, 300 << 10);
  ASSERT_TRUE(Do(MakeCreate(kA)).ok());
  ASSERT_TRUE(Do(MakeCreate(kB)).ok());
  ASSERT_TRUE(Do(MakeAppend(kB, 0, bytes)).ok());
  Reopen();  // moves the data to the chunk file
  ASSERT_TRUE(Do(MakeAppend(kA, 0, bytes)).ok());
  FillDisk();
  store_->SetCommitted(kA, bytes.size());
  ASSERT_TRUE(Do(DeleteReplica{kB}).ok());
  ASSERT_TRUE(WaitUntil([&] { return !*fs_.Exists(layout::DataPath(kDirectory, kB)); }));
  EXPECT_TRUE(WaitUntil([&] { return store_->usage().unapplied_bytes == 0; }));
}

// A change that waited for space would block its caller and everything behind it, including
// shutdown.
TEST_F(FullDiskTest, Journal_AlsoFull_RefusesAllButDeletions) {
  const std::string bytes = RandomBytes(1, 300 << 10);
  ASSERT_TRUE(Do(MakeCreate(kA)).ok());
  ASSERT_TRUE(Do(MakeCreate(kB)).ok());
  ASSERT_TRUE(Do(MakeAppend(kB, 0, bytes)).ok());
  // The deletion below frees enough space for a checkpoint, but not for a segment.
  ASSERT_TRUE(WaitUntil([&] { return HasTwoSegments(); }));
  Reopen();
  FillDisk();
  absl::Status status;
  uint64_t epoch = 1;
  while (status.ok() && epoch < 10000) status = Do(FenceReplica{kA, Epoch(++epoch)});
  EXPECT_TRUE(HasReason(status, v1::NO_SPACE)) << status;
  EXPECT_TRUE(HasReason(Do(MakeAppend(kA, 0, "x", ClientId(), Sequence(), Epoch(epoch - 1))),
                        v1::NO_SPACE));
  status = Do(DeleteReplica{kB});
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_TRUE(WaitUntil([&] { return Do(FenceReplica{kA, Epoch(epoch)}).ok(); }));
}

// Checkpoints succeed, but cannot free the current segment.
TEST_F(FullDiskTest, Journal_NoSpaceForSecondSegment_RefusesWhatDoesNotFit) {
  FillDisk(/*but_for=*/1000 << 10);
  ASSERT_TRUE(Do(MakeCreate(kA)).ok());
  absl::Status status;
  for (uint64_t epoch = 2; status.ok() && epoch < 10000; ++epoch)
    status = Do(FenceReplica{kA, Epoch(epoch)});
  EXPECT_TRUE(HasReason(status, v1::NO_SPACE)) << status;
  EXPECT_TRUE(Do(DeleteReplica{kA}).ok());
}

}  // namespace
}  // namespace appendfs
