// Tests when a file counts as final, and automatic sealing without retention.

#include <gmock/gmock.h>

#include "master/state/chunk_pages.h"
#include "master/state/reads.h"
#include "master/state/retention_list.h"
#include "tests/master/state/retention_fixture.h"

namespace appendfs {
namespace {

class FinalFilesTest : public RetentionTest {
 protected:
  v1::FilePlan PlanOf(uint64_t file) {
    return GetPlanPage(ns_.tables(), InodeId(file), {}).value();
  }
  std::optional<uint64_t> FinalSizeOf(uint64_t file) {
    return FinalSize(ns_.tables(), GetInode(ns_.tables(), InodeId(file)).value()).value();
  }
  // Returns a file in /logs whose auto-seal period has passed.
  uint64_t AutoSealedFile() {
    const uint64_t file = FileOf(logs_, "a");
    EXPECT_EQ(Retain(logs_, std::nullopt, /*seal_after=*/10), v1::REASON_UNSPECIFIED);
    CountAll(ns_);
    EXPECT_TRUE(MayGrow(file).ok());
    Pass(11);
    EXPECT_FALSE(MayGrow(file).ok());
    return file;
  }

  const uint64_t logs_ = ns_.Make(kRoot, "logs", v1::DIRECTORY);
};

TEST_F(FinalFilesTest, SealedFile_IsFinalOnceItsLastChunkIsAtRest) {
  const uint64_t file = ns_.Make(logs_, "a"), handle = ns_.Allocate(file);
  SealFile(file);
  EXPECT_TRUE(PlanOf(file).sealed());
  EXPECT_FALSE(PlanOf(file).is_final()) << "the recovery has not agreed on a length yet";
  v1::MetaOp park;
  park.mutable_park_chunk()->set_handle(handle);
  park.mutable_park_chunk()->set_epoch(2);
  park.mutable_park_chunk()->set_length(10);
  EXPECT_EQ(ns_.ReasonRun(park), v1::REASON_UNSPECIFIED);
  EXPECT_TRUE(PlanOf(file).is_final());
  EXPECT_EQ(FinalSizeOf(file), 10u);
}

TEST_F(FinalFilesTest, FileAtRest_IsFinalOnlyWithASeal) {
  const uint64_t file = FileOf(logs_, "a"), empty = ns_.Make(logs_, "empty");
  EXPECT_EQ(FinalSizeOf(file), std::nullopt);
  EXPECT_EQ(FinalSizeOf(empty), std::nullopt);
  SealFile(file);
  SealFile(empty);
  EXPECT_EQ(FinalSizeOf(file), 10u);
  EXPECT_EQ(FinalSizeOf(empty), 0u);
}

TEST_F(FinalFilesTest, AutoSealedFile_IsNotFinalBecauseAnOperatorCanRemoveTheRule) {
  const uint64_t file = AutoSealedFile();
  EXPECT_TRUE(PlanOf(file).sealed());
  EXPECT_FALSE(PlanOf(file).is_final());
  EXPECT_EQ(Retain(logs_, std::nullopt, /*seal_after=*/0), v1::REASON_UNSPECIFIED);
  EXPECT_TRUE(MayGrow(file).ok());
}

TEST_F(FinalFilesTest, WithoutRetention_SealedFilesCanBeRenamedLinkedAndRemoved) {
  const uint64_t file = AutoSealedFile();
  for (const v1::MetaOp& op :
       {ns_.RenameOp(logs_, "a", logs_, "b"), ns_.LinkOp(file, kRoot, "link"),
        ns_.RenameOp(kRoot, "logs", kRoot, "old"), ns_.RenameOp(logs_, "b", kRoot, "b"),
        ns_.UnlinkOp(kRoot, "b"), ns_.UnlinkOp(kRoot, "link"), ns_.UnlinkOp(kRoot, "old", true)})
    EXPECT_EQ(ns_.ReasonRun(op), v1::REASON_UNSPECIFIED) << op.ShortDebugString();
}

TEST_F(FinalFilesTest, RuleWithoutRetention_DoesNotApplyToRetainedFiles) {
  EXPECT_EQ(Retain(kRoot, std::nullopt, /*seal_after=*/1), v1::REASON_UNSPECIFIED);
  const uint64_t file = FileOf(logs_, "a");
  CountAll(ns_);
  Pass(5);
  EXPECT_FALSE(MayGrow(file).ok());
  EXPECT_TRUE(MayGrow(file_).ok());
  EXPECT_EQ(ListRetention(ns_.tables(), "")->directories_size(), 2);
  EXPECT_EQ(ListRetention(ns_.tables(), "/logs")->directories(0).seal_after_seconds(), 1u);
  EXPECT_EQ(ListRetention(ns_.tables(), "/audit")->directories_size(), 1);
}

TEST_F(FinalFilesTest, DroppingRetentionButKeepingTheSeal_NeedsRoot) {
  EXPECT_EQ(Retain(audit_, 0, /*seal_after=*/1), v1::NOT_PERMITTED);
  EXPECT_EQ(Retain(audit_, 0, /*seal_after=*/1, /*may_shorten=*/true), v1::REASON_UNSPECIFIED);
}

}  // namespace
}  // namespace appendfs
