#include "client/spool/spool_budget.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "client/spool/provisional_inode.h"
#include "tests/client/spool/spool_rig.h"

namespace appendfs {
namespace {

class SpoolBudgetTest : public testing::Test {
 protected:
  using Admission = SpoolBudget::Admission;
  static constexpr uint64_t kMiB = 1 << 20, kBlock = 64 << 10;

  SpoolBudget Budget() const {
    SpoolBudget budget({.limit_bytes = limit_}, usage_, disk_, inodes_);
    for (const uint64_t bytes : logs_)
      if (budget.IsLarge(bytes)) budget.AddLarge(bytes);
    return budget;
  }
  // Spools blocks of a new log for as long as they are accepted, and returns their size.
  uint64_t Flood() {
    uint64_t& held = logs_.emplace_back();
    while (Budget().Admit({held}, {kBlock}) == Admission::kAccept) {
      held += kBlock;
      usage_.record_bytes += kBlock;
      disk_.available -= kBlock;
    }
    return held;
  }
  Admission AdmitQuietLine() const { return Budget().Admit({.bytes = 10'000}, {.bytes = 200}); }

  uint64_t limit_ = 64 * kMiB;
  SpoolBudget::Usage usage_;
  SpoolBudget::DiskSpace disk_{1000 * kMiB, 1000 * kMiB}, inodes_;
  std::vector<uint64_t> logs_;
};

TEST_F(SpoolBudgetTest, RoomForSmallBatches_ShowsTheSpoolAsFullWhenItIs) {
  EXPECT_EQ(Budget().RoomFor(0, 0), limit_);
  usage_.record_bytes = limit_ / 8 * 7;
  for (const uint64_t line : {20, 200, 65'536}) {
    const uint64_t batches = usage_.record_bytes / (line + 128), bytes = batches * line;
    EXPECT_EQ(100 * bytes / Budget().RoomFor(bytes, batches), 87u) << line;
  }
}

TEST_F(SpoolBudgetTest, ManyStorms_StayInTheLimitAndLeaveSpaceForAQuietLog) {
  usage_.other_bytes = 8 * kMiB;
  EXPECT_EQ(Flood(), 49 * kMiB);
  for (int storm = 0; storm < 100; ++storm) Flood();
  EXPECT_LT(usage_.record_bytes + usage_.other_bytes, limit_);
  EXPECT_EQ(AdmitQuietLine(), Admission::kAccept);
}

TEST_F(SpoolBudgetTest, StormOfSmallFilesAtAQuota_LeavesHalfOfTheReserve) {
  while (Budget().Admit({}, {.bytes = 200, .is_at_quota = true}) == Admission::kAccept)
    usage_.record_bytes += 200;
  EXPECT_LE(usage_.record_bytes, 60 * kMiB);
  EXPECT_EQ(AdmitQuietLine(), Admission::kAccept);
}

TEST_F(SpoolBudgetTest, DiskSmallerThanTheLimit_KeepsFreeSpace) {
  limit_ = 500 * kMiB;
  disk_.available = 130 * kMiB;
  EXPECT_EQ(Flood(), 70 * kMiB);
  for (int storm = 0; storm < 100; ++storm) Flood();
  EXPECT_GE(disk_.available, 50 * kMiB);
}

TEST_F(SpoolBudgetTest, NearlyFullDisk_GivesHalfOfTheRest) {
  disk_.available = 16 * kMiB;
  EXPECT_EQ(Budget().capacity(), 8 * kMiB);
}

TEST_F(SpoolBudgetTest, CapacityShrinksBelowAStorm_QuietLogKeepsTheReserve) {
  const uint64_t storm = Flood();
  limit_ = 16 * kMiB;
  EXPECT_EQ(AdmitQuietLine(), Admission::kAccept);
  EXPECT_EQ(Budget().Admit({storm}, {200}), Admission::kOnlyDirect);
  EXPECT_EQ(Budget().Admit({storm, storm}, {200}), Admission::kReject);
}

TEST_F(SpoolBudgetTest, QueuedRecords_CountBeforeTheyAreSpooled) {
  EXPECT_EQ(Budget().Admit({}, {kBlock, 56 * kMiB, 56 * kMiB}), Admission::kWait);
  EXPECT_EQ(Budget().Admit({}, {kBlock, 0, 56 * kMiB}), Admission::kAccept);
  EXPECT_EQ(Budget().Admit({}, {kBlock, 0, 64 * kMiB}), Admission::kWait);
}

TEST_F(SpoolBudgetTest, FewInodes_LimitTheSegments) {
  inodes_ = {.total = 1000, .available = 10};
  EXPECT_EQ(Budget().capacity(), 5 * Budget().segment_bytes());
}

TEST_F(SpoolCoreTest, RefusedRecords_CountForTheirPathAfterARestart) {
  options_.limit_bytes = 64'000;
  core_->SetPath(InodeId(5), "/a.log");
  Put(5, 1, std::string(50'000, 'x'));
  core_->RefuseAll(InodeId(5), MakeError(v1::NO_ENTRY, "gone"));
  Work();
  Restart(/*power=*/true);
  SpoolShares shares;
  core_->UpdateShares(shares);
  EXPECT_EQ(shares.HoldingOf(InodeId(6), "a.log").bytes, 50'000u);
  EXPECT_FALSE(shares.budget.FitsCommonPart({10'000}));
  ASSERT_TRUE(disk_.Remove("/spool/refused/a.log.inode-5").ok());
  core_->Recount();
  core_->UpdateShares(shares);
  EXPECT_TRUE(shares.budget.FitsCommonPart({10'000}));
}

TEST_F(SpoolCoreTest, LastInodes_AreNotTakenForRefusedRecords) {
  Put(5, 1, "refused");
  disk_.SetSpace("/spool", {.total_inodes = 1000, .available_inodes = 1});
  Work();
  core_->RefuseAll(InodeId(5), MakeError(v1::NO_ENTRY, "gone"));
  Work();
  EXPECT_EQ(core_->GetContents().batches, 1u);
  EXPECT_EQ(core_->NextWork(), Duration::max());
  disk_.SetSpace("/spool", {.total_inodes = 1000, .available_inodes = 500});
  core_->Recount();
  Work();
  EXPECT_EQ(*ReadWholeFile(disk_, "/spool/refused/inode-5"), "refused");
}

TEST_F(SpoolCoreTest, DropAndErase_LeaveOnlyTheOtherBatchesOnTheDisk) {
  Put(5, 1, "secret");
  Put(6, 2, "other");
  Work();
  Put(5, 3, "secret");
  core_->Drop(InodeId(5), Sequence(3));
  Put(5, 4, "later");
  Work();
  ASSERT_TRUE(core_->Erase(InodeId(5)).ok());
  EXPECT_TRUE(core_->GetContents().is_erasing);
  Work();
  EXPECT_FALSE(core_->GetContents().is_erasing);
  Restart(/*power=*/true);
  EXPECT_EQ(SegmentWith("secret"), "");
  EXPECT_THAT(loaded_[5], testing::ElementsAre("4:later"));
  EXPECT_THAT(loaded_[6], testing::ElementsAre("2:other"));
}

TEST_F(SpoolCoreTest, DropAroundAMove_DeliversOnlyTheRest) {
  const InodeId path = FirstProvisionalInode(1);
  for (uint64_t batch = 1; batch <= 3; ++batch) Put(path.value(), batch, "line");
  Work();
  core_->Drop(path, Sequence(1));
  core_->Move(path, InodeId(5), Sequence(10));
  core_->Drop(InodeId(5), Sequence(12));
  Work();
  Work();
  EXPECT_THAT(loaded_[5], testing::ElementsAre("13:line"));
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], testing::ElementsAre("13:line"));
}

}  // namespace
}  // namespace appendfs
