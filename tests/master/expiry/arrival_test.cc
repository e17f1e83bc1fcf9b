// What happens to files that are copied, moved or restored into a directory with an expiry rule.

#include <gmock/gmock.h>

#include <algorithm>

#include "absl/strings/str_join.h"
#include "master/expiry/arrival_trial.h"
#include "tests/master/expiry/expiry_fixture.h"

namespace appendfs {
namespace {

class ArrivalTest : public ExpiryFixture {
 protected:
  static constexpr uint64_t kDayNs = 86'400'000'000'000;

  // Applies the operation if it passes its trial.
  absl::Status Try(const v1::MetaOp& op) {
    clock_.now += std::chrono::milliseconds(1);
    APPENDFS_ASSIGN_OR_RETURN(const ArrivalTrial trial,
                              ArrivalTrial::Begin(Snapshot(), op, clock_.WallNanos()));
    APPENDFS_RETURN_IF_ERROR(trial.Check(
        [](const auto& tails) { return std::vector<std::optional<uint64_t>>(tails.size(), 900); }));
    EXPECT_FALSE(Apply(op).has_error());
    return absl::OkStatus();
  }
  bool IsRefused(const v1::MetaOp& op) { return HasReason(Try(op), v1::QUOTA_EXCEEDED); }

  v1::MetaOp DateOp(uint64_t file, uint64_t days_ago) {
    clock_.now += std::chrono::milliseconds(1);
    v1::MetaOp op;
    ns_.AssignMutationId(*op.mutable_set_attributes()->mutable_mutation());
    op.mutable_set_attributes()->set_inode(file);
    op.mutable_set_attributes()->set_mtime_ns(clock_.WallNanos() - days_ago * kDayNs);
    return op;
  }
  // Uploads a file as `appendfs put` does, and returns the operation that names it.
  v1::MetaOp PutOp(uint64_t parent, const std::string& name, uint64_t bytes, uint64_t days_ago) {
    clock_.now += std::chrono::milliseconds(1);
    v1::MetaOp make = ns_.MakeOp(parent, name);
    make.mutable_make_node()->set_open(true);
    make.mutable_make_node()->set_unnamed(true);
    const uint64_t file = Apply(make).make_node().entry().attributes().inode();
    open_->Close(ClientId(ns_.client()), InodeId(file));
    FinishAppend(StartAppend(file), bytes, clock_.WallNanos());
    if (days_ago != 0) {
      EXPECT_TRUE(Try(DateOp(file, days_ago)).ok());
    }
    return ns_.LinkOp(file, parent, name);
  }

  const uint64_t web_ = Make(kRoot, "web", v1::DIRECTORY),
                 other_ = Make(kRoot, "other", v1::DIRECTORY);
};

TEST_F(ArrivalTest, Import_InAnyOrder_KeepsEveryFileThatWasAccepted) {
  std::vector<uint64_t> days = {1, 2, 3, 4};
  do {
    const uint64_t directory = Make(kRoot, absl::StrJoin(days, ""), v1::DIRECTORY);
    SetRule(directory, 0, 250);
    std::vector<std::string> accepted;
    for (const uint64_t day : days)
      if (!IsRefused(PutOp(directory, StrCat(day), 100, day))) accepted.push_back(StrCat(day));
    RunAfter(std::chrono::seconds(30));
    EXPECT_THAT(accepted, testing::SizeIs(2));
    EXPECT_THAT(ns_.List(directory), testing::UnorderedElementsAreArray(accepted));
  } while (std::ranges::next_permutation(days).found);
}

TEST_F(ArrivalTest, PutWithoutDates_DoesNotDisplaceItsOwnFiles) {
  SetRule(web_, 0, 150);
  EXPECT_TRUE(Try(PutOp(web_, "a", 100, 0)).ok());
  EXPECT_TRUE(IsRefused(PutOp(web_, "b", 100, 0)));
}

TEST_F(ArrivalTest, NewBackup_DisplacesTheOldest_UnlessItExceedsTheLimitItself) {
  SetRule(web_, 0, 250);
  for (const char* name : {"1", "2", "3"}) {
    Write(other_, name, 100);
    EXPECT_TRUE(Try(ns_.RenameOp(other_, name, web_, name)).ok());
    RunAfter(std::chrono::hours(24));
  }
  EXPECT_THAT(ns_.List(web_), testing::ElementsAre("2", "3"));
  Write(other_, "large", 251);
  EXPECT_TRUE(IsRefused(ns_.RenameOp(other_, "large", web_, "large")));
}

TEST_F(ArrivalTest, OldFile_IsRefusedByAFullLimit_HoweverItArrives) {
  SetTrash(3600);
  const uint64_t trashed = Write(web_, "trashed", 100), old = Write(other_, "old", 100);
  Write(Make(other_, "tree", v1::DIRECTORY), "old", 100);
  Apply(ns_.UnlinkOp(web_, "trashed"));
  Make(web_, "empty");
  Write(web_, "today", 200);
  SetRule(web_, 0, 250);
  v1::MetaOp restore;
  restore.mutable_restore_trash()->set_inode(trashed);
  EXPECT_TRUE(IsRefused(restore));
  EXPECT_TRUE(IsRefused(ns_.RenameOp(other_, "old", web_, "old")));
  EXPECT_TRUE(IsRefused(ns_.RenameOp(web_, "empty", other_, "old", TinyNamespace::kExchange)));
  EXPECT_TRUE(IsRefused(ns_.RenameOp(other_, "tree", web_, "tree")));
  EXPECT_TRUE(IsRefused(ns_.LinkOp(old, web_, "link")));
  EXPECT_TRUE(IsRefused(DateOp(Write(web_, "copied", 100), 5)));
  // Replacing a file makes room.
  Apply(ns_.UnlinkOp(web_, "copied"));
  EXPECT_TRUE(Try(ns_.RenameOp(other_, "old", web_, "today")).ok());
}

TEST_F(ArrivalTest, HardLink_NeitherEscapesTheTrial_NorHidesALaterMove) {
  SetRule(web_, 0, 250);
  const uint64_t old = Write(other_, "old", 100);
  ASSERT_TRUE(Try(ns_.LinkOp(old, web_, "link")).ok());
  Apply(ns_.UnlinkOp(web_, "link"));
  Write(web_, "today", 200);
  EXPECT_TRUE(IsRefused(ns_.LinkOp(old, web_, "link")));
  EXPECT_TRUE(IsRefused(ns_.RenameOp(other_, "old", web_, "old")));
}

TEST_F(ArrivalTest, FileThatIsNotAtRest_CountsWithItsLengthOnTheChunkservers) {
  SetRule(web_, 0, 500);
  StartAppend(Make(other_, "fresh"));
  EXPECT_TRUE(IsRefused(ns_.RenameOp(other_, "fresh", web_, "fresh")));
}

TEST_F(ArrivalTest, MoveWithinALimit_IsNeverRefused) {
  const uint64_t below = Make(web_, "below", v1::DIRECTORY);
  Write(web_, "old", 200);
  Write(web_, "new", 200);
  SetRule(web_, 0, 250);
  EXPECT_TRUE(Try(ns_.RenameOp(web_, "old", below, "old")).ok());
}

TEST_F(ArrivalTest, RetryOfAnAppliedMove_IsNotRefused) {
  SetRule(web_, 0, 250);
  Write(other_, "old", 100);
  const v1::MetaOp move = ns_.RenameOp(other_, "old", web_, "old");
  ASSERT_TRUE(Try(move).ok());
  Write(web_, "new", 200);
  EXPECT_TRUE(Try(move).ok());
}

TEST_F(ArrivalTest, Host_ImportsUpToItsShare_WhileAnotherHasFilledTheLimit) {
  const uint64_t quiet = MakeHost(web_, "quiet"), noisy = MakeHost(web_, "noisy");
  SetRule(web_, 0, 1000);
  for (int i = 0; i < 10; ++i) Write(noisy, StrCat(i), 100);
  for (uint64_t day = 1; day <= 5; ++day)
    EXPECT_TRUE(Try(PutOp(quiet, StrCat(day), 100, day)).ok());
  EXPECT_TRUE(IsRefused(PutOp(quiet, "6", 100, 6)));
  RunAfter(std::chrono::minutes(1));
  EXPECT_THAT(ns_.List(quiet), testing::SizeIs(5));
  EXPECT_THAT(ns_.List(noisy), testing::SizeIs(5));
}

TEST_F(ArrivalTest, Move_RestartsTheAgeLimit_OfAFileAndOfATree) {
  const uint64_t tree = Make(other_, "tree", v1::DIRECTORY);
  const std::vector<uint64_t> files = {Write(other_, "moved", 10), Write(other_, "linked", 10),
                                       Write(Make(tree, "below", v1::DIRECTORY), "old", 10)};
  SetRule(web_, 100, 0);
  RunAfter(std::chrono::hours(1));
  ASSERT_TRUE(Try(ns_.RenameOp(other_, "moved", web_, "moved")).ok());
  ASSERT_TRUE(Try(ns_.RenameOp(other_, "tree", web_, "tree")).ok());
  ASSERT_TRUE(Try(ns_.LinkOp(files[1], web_, "linked")).ok());
  Apply(ns_.UnlinkOp(other_, "linked"));
  RunAfter(std::chrono::seconds(98));
  for (const uint64_t file : files) EXPECT_TRUE(ns_.Exists(file));
  RunAfter(std::chrono::seconds(3));
  for (const uint64_t file : files) EXPECT_FALSE(ns_.Exists(file));
}

}  // namespace
}  // namespace appendfs
