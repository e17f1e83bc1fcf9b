// Tests the scheduling of merges, without servers.

#include "master/chunks/merging/merge_planner.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>

namespace appendfs {
namespace {

using std::chrono::seconds;

class MergePlannerTest : public ::testing::Test {
 protected:
  static MergeRun RunOf(InodeId inode) {
    MergeRun run;
    run.inode = inode;
    return run;
  }
  // Runs the next scan, and finds `runs` runs in each file. Returns the scanned files.
  std::vector<InodeId> RunScan(int runs = 0) {
    const std::optional<MergeScan> scan = planner_.TakeScan(now_);
    if (!scan) return {};
    std::vector<MergeRun> found;
    for (const InodeId inode : scan->files)
      for (int i = 0; i < runs; ++i) found.push_back(RunOf(inode));
    planner_.OnRuns(std::move(found), "", now_);
    return scan->files;
  }
  void BeginAndAbandon() {
    const ChunkHandle handle(++last_);
    planner_.Begin(handle, {}, now_);
    planner_.Abandon(handle, now_);
  }

  MergePlanner planner_{MergeOptions()};
  Duration now_ = seconds(1000);
  uint64_t last_ = 0;
};

TEST_F(MergePlannerTest, Abandon_FileBacksOffLongerEachTime) {
  RunScan();  // the initial scan of all files
  const InodeId inode(7);
  planner_.OnSmallChunk(inode);
  for (const seconds pause : {seconds(10), seconds(20), seconds(40)}) {
    now_ += seconds(10);
    ASSERT_EQ(RunScan(3), std::vector{inode});
    BeginAndAbandon();
    EXPECT_EQ(planner_.Next(now_ + seconds(1)), nullptr) << "what else was found there";
    for (const Duration until = now_ + pause; now_ + seconds(10) < until; now_ += seconds(10))
      EXPECT_TRUE(RunScan(1).empty());
  }
}

TEST_F(MergePlannerTest, SmallChunks_FileIsScannedFromTheEarliest) {
  RunScan();
  now_ += seconds(10);
  for (const uint64_t offset : {500, 300, 900}) planner_.OnSmallChunk(InodeId(7), offset);
  EXPECT_EQ(planner_.TakeScan(now_)->offsets, std::vector<uint64_t>{300});
  MergeRun run = RunOf(InodeId(7));
  run.rescan_offset = 200;
  planner_.OnRuns({run}, "", now_);
  planner_.Begin(ChunkHandle(1), {}, now_);
  planner_.End(ChunkHandle(1));
  EXPECT_EQ(planner_.TakeScan(now_ + seconds(10))->offsets, std::vector<uint64_t>{200});
}

// There are more such files than one scan covers.
TEST_F(MergePlannerTest, ManyFilesCannotBeMerged_OthersHaveTheirTurn) {
  RunScan();
  for (uint64_t inode = 1; inode <= 300; ++inode) planner_.OnSmallChunk(InodeId(inode));
  for (uint64_t good = 1001; good <= 1003; ++good) {
    planner_.OnSmallChunk(InodeId(good));
    bool is_seen = false;
    for (int looks = 0; looks < 20 && !is_seen; ++looks) {
      now_ += seconds(10);
      const std::vector<InodeId> files = RunScan(1);
      is_seen = std::ranges::count(files, InodeId(good)) > 0;
      while (planner_.Next(now_) != nullptr) BeginAndAbandon();
    }
    EXPECT_TRUE(is_seen) << good;
  }
}

TEST_F(MergePlannerTest, ScanOfAllFiles_TakesATwentiethOfTheTime) {
  using std::chrono::milliseconds;
  ASSERT_TRUE(planner_.TakeScan(now_));
  planner_.OnRuns({}, "next key", now_ + milliseconds(10));
  EXPECT_FALSE(planner_.TakeScan(now_ + milliseconds(199)));
  const std::optional<MergeScan> scan = planner_.TakeScan(now_ + milliseconds(200));
  ASSERT_TRUE(scan);
  EXPECT_EQ(scan->all_from, "next key");
}

}  // namespace
}  // namespace appendfs
