#include <gmock/gmock.h>

#include "master/expiry/rule_change.h"
#include "master/state/format.h"
#include "master/state/last_restore.h"
#include "master/tables/layout.h"
#include "tests/master/expiry/expiry_fixture.h"

namespace appendfs {
namespace {

using std::chrono::hours;
using std::chrono::seconds;
using testing::ElementsAre;
using testing::IsEmpty;

class ExpiryTest : public ExpiryFixture {
 protected:
  // Runs the job until it has chosen files, and leaves the operation pending.
  void ScanAfter(Duration time) {
    RunAfter({});
    clock_.now += time;
    while (!pending_ && StepJob()) continue;
    ASSERT_TRUE(pending_ && pending_->expire().files_size() > 0);
  }
  absl::StatusOr<ExpiryRuleChange> Plan(const v1::SetExpiryRequest& request) {
    return PlanExpiryRuleChange(
        Snapshot(), request,
        {.time_ns = clock_.WallNanos(),
         .is_open = [this](InodeId inode) { return open_->IsOpen(inode); },
         .is_open_to_append = [this](InodeId inode) { return open_->IsOpenToAppend(inode); },
         .tail_lengths =
             [](const auto& tails) {
               return std::vector<std::optional<uint64_t>>(tails.size(), 900);
             }},
        [] { return false; });
  }
  // Sets a rule as the command does, which leaves out the limits that it does not mention.
  void Expire(const std::string& path, std::optional<uint64_t> after_seconds,
              std::optional<uint64_t> above_bytes) {
    v1::SetExpiryRequest request;
    request.set_path(path);
    if (after_seconds) request.set_after_seconds(*after_seconds);
    if (above_bytes) request.set_above_bytes(*above_bytes);
    v1::MetaOp op;
    *op.mutable_set_expiry() = Plan(request).value().op;
    EXPECT_FALSE(Apply(op).has_error());
  }

  const uint64_t web_ = Make(kRoot, "web", v1::DIRECTORY);
};

TEST_F(ExpiryTest, Age_CountsFromTheLastAppend_NotFromMtimeOrRename) {
  const uint64_t old_file = Write(web_, "old", 10);
  Make(web_, "link", v1::SYMLINK);
  Make(web_, "sub", v1::DIRECTORY);
  SetRule(web_, 100, 0);
  RunAfter(seconds(90));
  const uint64_t copied = Write(web_, "copied", 10);
  v1::MetaOp touch;
  ns_.AssignMutationId(*touch.mutable_set_attributes()->mutable_mutation());
  touch.mutable_set_attributes()->set_inode(copied);
  touch.mutable_set_attributes()->set_mtime_ns(1);
  ASSERT_FALSE(Apply(touch).has_error());
  Apply(ns_.RenameOp(web_, "old", web_, "old.1"));
  RunAfter(seconds(9));
  EXPECT_TRUE(ns_.Exists(old_file));
  RunAfter(seconds(2));
  EXPECT_THAT(ns_.List(web_), ElementsAre("copied", "link", "sub"));
  EXPECT_EQ(ns_.CountPairs(Table::kGarbage), 1);
}

TEST_F(ExpiryTest, ByAge_GoesToTheTrash_AndIsYoungWhenRestored) {
  SetTrash(3600);
  const uint64_t file = Write(web_, "log", 10);
  SetRule(web_, 100, 0);
  RunAfter(seconds(101));
  ASSERT_TRUE(Restore(file));
  RunAfter(seconds(99));
  EXPECT_TRUE(ns_.Exists(file));
  RunAfter(seconds(2));
  EXPECT_FALSE(ns_.Exists(file));
}

TEST_F(ExpiryTest, BySize_PurgesTheOldest_AndIgnoresTheTrash) {
  SetTrash(3600);
  SetRule(web_, 0, 300);
  Write(web_, "removed", 1000);
  Apply(ns_.UnlinkOp(web_, "removed"));
  Make(web_, "empty");
  for (int i = 29; i >= 10; --i) Write(web_, StrCat(i), 100);  // more than one scan can hold
  RunAfter(seconds(1));
  EXPECT_THAT(ns_.List(web_), ElementsAre("10", "11", "12", "empty"));
  EXPECT_EQ(ns_.CountPairs(Table::kTrash), 1);
  EXPECT_FALSE(report_.is_blocked);
  EXPECT_EQ(removed_bytes_, 1700u);
}

TEST_F(ExpiryTest, BySize_OpenAndRetainedFiles_PushOutNoOtherFile_AndBlockTheRule) {
  const uint64_t audit = Make(web_, "audit", v1::DIRECTORY);
  Write(web_, "closed", 200);
  Write(audit, "log", 200);
  ASSERT_TRUE(open_->Open(kClient, InodeId(Write(web_, "open", 200))).ok());
  Retain(audit);
  SetRule(web_, 0, 300);
  for (int scan = 0; scan < 3; ++scan) RunAfter(seconds(20));
  EXPECT_THAT(ns_.List(web_), ElementsAre("audit", "closed", "open"));
  EXPECT_TRUE(report_.is_blocked);
  EXPECT_EQ(report_.open.bytes, 200u);
  EXPECT_EQ(report_.retained.bytes, 200u);
}

TEST_F(ExpiryTest, BySize_AFileLargerThanTheLimit_PushesOutNoOtherFile) {
  Write(web_, "auth.log", 10);
  Write(web_, "flood", 301);
  SetRule(web_, 0, 300);
  RunAfter(seconds(1));
  EXPECT_THAT(ns_.List(web_), ElementsAre("auth.log"));
}

TEST_F(ExpiryTest, BySize_UnderAQuota_LeavesRoomBesideTheOpenLogs) {
  v1::MetaOp quota;
  quota.mutable_set_quota()->set_inode(web_);
  quota.mutable_set_quota()->set_max_bytes(1000);
  ASSERT_FALSE(Apply(quota).has_error());
  SetRule(web_, 0, 1000);
  for (const char* name : {"1", "2", "3"}) Write(web_, name, 280);
  for (const char* name : {"a.log", "b.log"})
    ASSERT_TRUE(open_->Open(kClient, InodeId(Write(web_, name, 80))).ok());
  RunAfter(seconds(1));
  EXPECT_THAT(ns_.List(web_), ElementsAre("2", "3", "a.log", "b.log"));
}

TEST_F(ExpiryTest, BySize_UnderAQuota_OpenLogsDisplaceOnlyTheFilesOfTheirHost) {
  v1::MetaOp quota;
  quota.mutable_set_quota()->set_inode(web_);
  quota.mutable_set_quota()->set_max_bytes(1000);
  ASSERT_FALSE(Apply(quota).has_error());
  SetRule(web_, 0, 1000);
  const uint64_t quiet = MakeHost(web_, "quiet"), loud = MakeHost(web_, "loud");
  Write(quiet, "old", 100);
  const uint64_t displaced = Write(loud, "old", 20);
  for (int i = 0; i < 11; ++i)
    ASSERT_TRUE(open_->Open(kClient, InodeId(Write(loud, StrCat(i), 80))).ok());
  RunAfter(seconds(1));
  EXPECT_THAT(ns_.List(quiet), ElementsAre("old"));
  EXPECT_FALSE(ns_.Exists(displaced));
}

TEST_F(ExpiryTest, NearerSizeLimit_KeepsTheAgeAbove_AlsoWhenThatChanges) {
  const uint64_t host = MakeHost(web_, "host");
  Write(host, "log", 500);
  Expire("/web", 1000, 100);
  Expire("/web/host", std::nullopt, 5000);
  RunAfter(seconds(200));
  EXPECT_THAT(ns_.List(host), ElementsAre("log"));
  Expire("/web", 100, std::nullopt);
  RunAfter(seconds(1));
  EXPECT_THAT(ns_.List(host), IsEmpty());
}

TEST_F(ExpiryTest, NearerAgeLimit_StaysWithinTheTotalAbove_UntilThatIsSwitchedOff) {
  const uint64_t audit = Make(web_, "audit", v1::DIRECTORY);
  Expire("/web/audit", 1'000'000, std::nullopt);
  Expire("/web", 100, 250);
  for (const char* name : {"1", "2"}) Write(audit, name, 100);
  RunAfter(seconds(200));
  EXPECT_THAT(ns_.List(audit), ElementsAre("1", "2"));
  Write(web_, "3", 100);
  RunAfter(seconds(10));
  EXPECT_THAT(ns_.List(audit), ElementsAre("2"));
  Expire("/web/audit", std::nullopt, 0);
  Write(web_, "4", 100);
  RunAfter(seconds(10));
  EXPECT_THAT(ns_.List(audit), ElementsAre("2"));
}

TEST_F(ExpiryTest, StoredRule_InheritsNothing_AlsoAfterAChange) {
  const uint64_t host = Make(web_, "host", v1::DIRECTORY);
  Write(host, "log", 10);
  SetRule(web_, 100, 0);
  SetRule(host, 0, 1000);
  Expire("/web/host", std::nullopt, 2000);
  RunAfter(seconds(200));
  EXPECT_THAT(ns_.List(host), ElementsAre("log"));
}

TEST_F(ExpiryTest, Lift_PreviewsTheLimitsOfBothRulesAbove) {
  const uint64_t keep = Make(web_, "keep", v1::DIRECTORY);
  Write(keep, "old", 10);
  SetRule(keep, 0, 0);
  Expire("/", 100, std::nullopt);
  Expire("/web", std::nullopt, 50);
  RunAfter(seconds(200));
  Write(keep, "large", 100);
  v1::SetExpiryRequest request;
  request.set_path("/web/keep");
  request.set_lift(true);
  const v1::SetExpiryResponse preview = Plan(request)->response;
  EXPECT_EQ(preview.bytes_by_age(), 10u);
  EXPECT_EQ(preview.bytes_by_size(), 100u);
}

TEST_F(ExpiryTest, BySize_AReaderOfTheOldestFile_DoesNotChangeWhichFileGoes) {
  const InodeId oldest(Write(web_, "oldest", 200));
  Write(web_, "newest", 200);
  ASSERT_TRUE(open_->Open(kClient, oldest).ok());
  SetRule(web_, 0, 300);
  RunAfter(seconds(5));
  EXPECT_THAT(ns_.List(web_), ElementsAre("newest", "oldest")) << "the client may be a writer";
  open_->SetAppendable(kClient, oldest, false);
  RunAfter(seconds(1));
  EXPECT_THAT(ns_.List(web_), ElementsAre("newest"));
  EXPECT_EQ(ns_.CountPairs(Table::kGarbage), 0) << "the reader keeps its data";
  open_->Close(kClient, oldest);
  EXPECT_THAT(open_->TakeOrphans(), ElementsAre(oldest));
}

TEST_F(ExpiryTest, HardLinks_CountOnce_AndALinkOutsideKeepsTheData) {
  const uint64_t first = Write(web_, "a", 200), second = Write(web_, "b", 200);
  Apply(ns_.LinkOp(first, web_, "a2"));
  Apply(ns_.LinkOp(first, kRoot, "outside"));
  Apply(ns_.LinkOp(second, web_, "b2"));
  SetRule(web_, 0, 300);
  RunAfter(seconds(1));
  EXPECT_THAT(ns_.List(web_), ElementsAre("b", "b2"));
  EXPECT_EQ(ns_.AttributesOf(first).sealed_bytes(), 200u);
}

TEST_F(ExpiryTest, ChangedAfterTheScan_IsSkipped) {
  const uint64_t moved = Make(web_, "moved", v1::DIRECTORY),
                 kept = Make(web_, "kept", v1::DIRECTORY),
                 exempt = Make(web_, "exempt", v1::DIRECTORY);
  const uint64_t grown = Write(web_, "grown", 10), growing = Write(web_, "growing", 10),
                 opened = Write(web_, "opened", 10);
  const std::vector<uint64_t> below = {Write(moved, "a", 10), Write(kept, "a", 10),
                                       Write(exempt, "a", 10)};
  Write(web_, "replaced", 10);
  Write(web_, "unchanged", 10);
  SetRule(web_, 100, 0);
  ScanAfter(seconds(101));
  FinishAppend(StartAppend(grown), 5, clock_.WallNanos());
  StartAppend(growing);
  ASSERT_TRUE(open_->Open(kClient, InodeId(opened)).ok());
  Apply(ns_.RenameOp(web_, "moved", kRoot, "moved"));
  Retain(kept);
  SetRule(exempt, 0, 0);
  Apply(ns_.UnlinkOp(web_, "replaced"));
  Write(web_, "replaced", 10);
  RunAfter({});
  EXPECT_THAT(ns_.List(web_),
              ElementsAre("exempt", "growing", "grown", "kept", "opened", "replaced"));
  for (const uint64_t file : below) EXPECT_TRUE(ns_.Exists(file));
}

TEST_F(ExpiryTest, RuleChangedAfterTheScan_RemovesNothing) {
  Write(web_, "log", 10);
  SetRule(web_, 100, 0);
  ScanAfter(seconds(101));
  SetRule(web_, 1000, 0);
  RunAfter(seconds(1));
  EXPECT_THAT(ns_.List(web_), ElementsAre("log"));
}

TEST_F(ExpiryTest, OpenDuringTheRemoval_IsRefused) {
  const InodeId file(Write(web_, "log", 10));
  SetRule(web_, 100, 0);
  ScanAfter(seconds(101));
  ASSERT_TRUE(open_->Prepare(*pending_, ns_.tables()).ok());
  open_->Applied(*pending_, ns_.Run(*pending_));
  EXPECT_TRUE(HasReason(open_->Open(kClient, file), v1::NO_ENTRY));
}

TEST_F(ExpiryTest, NewLeader_WaitsForTheOpenFilesOfAllClients) {
  const uint64_t open_file = Write(web_, "open", 10);
  Write(web_, "closed", 10);
  SetRule(web_, 100, 0);
  BecomeLeader();
  open_->ExpectReclaim(kClient);
  RunAfter(seconds(200));
  EXPECT_THAT(ns_.List(web_), ElementsAre("closed", "open"));
  open_->Reclaim(kClient, {InodeId(open_file)});
  RunAfter(seconds(1));
  EXPECT_THAT(ns_.List(web_), ElementsAre("open"));
}

TEST_F(ExpiryTest, ClockJumpsForward_FilesLiveNineTenthsOfTheirTime) {
  Write(web_, "log", 10);
  SetRule(web_, 1000, 0);
  clock_.error = hours(24 * 3650);
  RunAfter(seconds(400));
  BecomeLeader();
  RunAfter(seconds(480));
  EXPECT_THAT(ns_.List(web_), ElementsAre("log"));
  EXPECT_GT(report_.clock_lag, hours(24));
  RunAfter(seconds(120));
  EXPECT_THAT(ns_.List(web_), IsEmpty());
}

TEST_F(ExpiryTest, WrittenWhileAllClocksAreBehind_SurvivesTheCorrection) {
  SetRule(web_, 1000, 0);
  clock_.error = -hours(24 * 3650);
  Write(web_, "log", 10);
  clock_.error = {};
  RunAfter(seconds(900));
  EXPECT_THAT(ns_.List(web_), ElementsAre("log"));
}

TEST_F(ExpiryTest, Restore_PausesTheRuleUntilItIsSetAgain) {
  Write(web_, "log", 10);
  SetRule(web_, 100, 0);
  ns_.Change([](KeyValueTransaction& tables) {
    v1::RestoreRecord restore;
    restore.set_restored_ns(5);
    PutRecord(tables, Table::kMeta, kRestoredKey, restore);
  });
  RunAfter(seconds(200));
  EXPECT_THAT(ns_.List(web_), ElementsAre("log"));
  SetRule(web_, 100, 0);
  RunAfter(seconds(1));
  EXPECT_THAT(ns_.List(web_), IsEmpty());
}

TEST_F(ExpiryTest, MastersAreAdded_TheRuleStaysActive) {
  Write(web_, "log", 10);
  SetRule(web_, 100, 0);
  ns_.Change([](KeyValueTransaction& tables) {
    v1::MasterList masters;
    masters.set_generation(1);
    PutRecord(tables, Table::kMeta, layout::kMastersKey, masters);
  });
  RunAfter(seconds(200));
  EXPECT_THAT(ns_.List(web_), IsEmpty());
}

TEST_F(ExpiryTest, LastRuleGoesWithItsDirectory_NoRulesAreLookedFor) {
  SetRule(web_, 100, 0);
  EXPECT_TRUE(*MayHaveExpiryRules(ns_.tables()));
  Apply(ns_.UnlinkOp(kRoot, "web", true));
  RunAfter(seconds(1));
  EXPECT_FALSE(*MayHaveExpiryRules(ns_.tables()));
}

TEST_F(ExpiryTest, Lift_UnderAStricterRule_NeedsConfirmation) {
  const uint64_t keep = Make(web_, "keep", v1::DIRECTORY);
  Write(keep, "log", 10);
  SetRule(keep, 0, 0);
  SetRule(web_, 100, 0);
  RunAfter(seconds(200));
  v1::SetExpiryRequest request;
  request.set_path("/web/keep");
  request.set_lift(true);
  const v1::SetExpiryResponse preview = Plan(request)->response;
  EXPECT_FALSE(preview.applied());
  ASSERT_EQ(preview.files_size(), 1);
  EXPECT_EQ(preview.files(0).path(), "/web/keep/log");
  request.set_confirmed(true);
  EXPECT_TRUE(Plan(request)->response.applied());
}

TEST_F(ExpiryTest, Preview_CountsFilesThatAreNotAtRestYet) {
  StartAppend(Make(web_, "log"));
  v1::SetExpiryRequest request;
  request.set_path("/web");
  request.set_above_bytes(500);
  EXPECT_EQ(Plan(request)->response.bytes_by_size(), 900u);
}

TEST_F(ExpiryTest, ScanFindsDamage_ItIsReported) {
  const InodeId file(Write(kRoot, "damaged", 10));
  SetRule(kRoot, 1000, 0);
  ns_.Change([file](KeyValueTransaction& tables) {
    tables.Put(Table::kInodes, layout::IdKey(file), "\xff");
  });
  RunAfter(std::chrono::seconds(1));
  EXPECT_TRUE(HasReason(report_.failure, v1::INPUT_OUTPUT));
}

}  // namespace
}  // namespace appendfs
