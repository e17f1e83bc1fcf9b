// Tests directory policies: which inodes they apply to, and how they interact with quotas.

#include "master/state/directory_policy.h"

#include "master/state/compression_rules.h"
#include "master/state/identity_table.h"
#include "master/state/quota_list.h"
#include "master/state/retention_list.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "tests/master/state/quota_check.h"

namespace appendfs {
namespace {

class DirectoryRulesTest : public ::testing::Test {
 protected:
  void Change(uint64_t directory, absl::FunctionRef<void(v1::QuotaRecord&)> change) {
    ns_.Change([&](KeyValueTransaction& tables) {
      EXPECT_TRUE(ChangePolicy(tables, InodeId(directory), change).ok());
    });
  }
  void Keep(uint64_t directory, uint64_t seconds) {
    Change(directory, [seconds](auto& rules) { rules.set_keep_seconds(seconds); });
  }
  void Export(uint64_t directory) {
    Change(directory, [](auto& rules) { rules.set_exported(true); });
  }
  Reason SetQuota(uint64_t directory, std::optional<uint64_t> files) {
    v1::MetaOp op;
    op.mutable_set_quota()->set_inode(directory);
    if (files)
      op.mutable_set_quota()->set_max_files(*files);
    else
      op.mutable_set_quota()->set_remove(true);
    return ns_.ReasonRun(op);
  }
  // Returns the directories with a policy that applies to `inode`, nearest first.
  std::vector<uint64_t> Above(uint64_t inode) {
    std::vector<uint64_t> directories;
    const auto policies = PoliciesFor(ns_.tables(), InodeId(inode));
    for (const v1::QuotaRecord& rules : policies.value()) directories.push_back(rules.directory());
    return directories;
  }
  bool Under(uint64_t inode, uint64_t directory) {
    return IsUnder(ns_.tables(), InodeId(inode), InodeId(directory)).value();
  }
  bool Counting(uint64_t directory) { return IsCounting(ns_.tables(), InodeId(directory)).value(); }
  int QuotasListed(std::string_view path) {
    return ListQuotas(ns_.tables(), path).value().quotas_size();
  }

  using Inodes = std::vector<uint64_t>;
  TinyNamespace ns_;
  const uint64_t web_ = ns_.Make(kRoot, "web", v1::DIRECTORY);
  const uint64_t below_ = ns_.Make(web_, "below", v1::DIRECTORY);
  const uint64_t file_ = ns_.Make(below_, "file");
};

// A partial list would be mistaken for a complete one.
TEST_F(DirectoryRulesTest, DamagedRecord_FailsEveryListing) {
  Keep(web_, 10);
  ns_.Change(
      [](KeyValueTransaction& tables) { tables.Put(Table::kQuotas, layout::QuotaKey(1), "\xff"); });
  EXPECT_TRUE(HasReason(ListQuotas(ns_.tables(), "").status(), v1::INPUT_OUTPUT));
  EXPECT_TRUE(HasReason(ListRetention(ns_.tables(), "").status(), v1::INPUT_OUTPUT));
  EXPECT_TRUE(HasReason(ListCompression(ns_.tables(), "").status(), v1::INPUT_OUTPUT));
}

TEST_F(DirectoryRulesTest, ExistingFiles_AreCoveredAfterTheCount) {
  Keep(web_, 10);
  EXPECT_TRUE(Counting(web_));
  EXPECT_EQ(Above(web_), Inodes{web_});
  EXPECT_EQ(Above(file_), Inodes());
  EXPECT_FALSE(Under(file_, web_));
  CountAll(ns_);
  EXPECT_FALSE(Counting(web_));
  EXPECT_EQ(Above(file_), Inodes{web_});
  EXPECT_TRUE(Under(file_, web_));
  EXPECT_TRUE(Under(web_, web_));
  EXPECT_FALSE(Under(kRoot, web_));
  CheckQuotas(ns_, true);
}

TEST_F(DirectoryRulesTest, Nested_TheNearestComesFirst) {
  Keep(below_, 10);
  Keep(web_, 20);
  CountAll(ns_);
  EXPECT_EQ(Above(file_), (Inodes{below_, web_}));
  EXPECT_TRUE(Under(file_, web_));
}

TEST_F(DirectoryRulesTest, PendingCountOfANestedPolicy_CountsForTheOuterOne) {
  Keep(web_, 20);
  Keep(below_, 10);
  v1::MetaOp step;
  step.mutable_count_quotas();
  ns_.Run(step);
  EXPECT_EQ(Above(below_), (Inodes{below_, web_}));
  EXPECT_EQ(Above(file_), Inodes());
  EXPECT_TRUE(Counting(web_));
  while (Counting(web_)) ASSERT_NE(ns_.Run(step).id(), 0u);
  EXPECT_EQ(Above(file_), (Inodes{below_, web_}));
}

TEST_F(DirectoryRulesTest, Quotas_ShowAndRemoveLimitsOnly) {
  Keep(web_, 10);
  EXPECT_EQ(QuotasListed(""), 0);
  EXPECT_EQ(SetQuota(web_, std::nullopt), v1::NO_ENTRY);
  EXPECT_EQ(SetQuota(web_, 2), v1::REASON_UNSPECIFIED);
  CountAll(ns_);
  EXPECT_EQ(QuotasListed(""), 1);
  EXPECT_EQ(QuotasListed("/web/below"), 1);
  EXPECT_EQ(ns_.ReasonRun(ns_.MakeOp(web_, "more")), v1::QUOTA_EXCEEDED);
  EXPECT_EQ(SetQuota(web_, std::nullopt), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(QuotasListed(""), 0);
  ns_.Make(web_, "more");
  EXPECT_EQ(PoliciesFor(ns_.tables(), InodeId(file_))->front().keep_seconds(), 10u);
  EXPECT_EQ(SetQuota(web_, std::nullopt), v1::NO_ENTRY);
}

TEST_F(DirectoryRulesTest, EmptyPolicy_IsDeleted) {
  Change(web_, [](auto&) {});
  EXPECT_EQ(ns_.CountPairs(Table::kQuotas), 0);
  Keep(web_, 10);
  CountAll(ns_);
  Keep(web_, 0);
  EXPECT_EQ(Above(file_), Inodes()) << "what is still charged to them is free at once";
  CountAll(ns_);
  EXPECT_EQ(ns_.CountPairs(Table::kQuotas), 0);
  CheckQuotas(ns_, true);
}

TEST_F(DirectoryRulesTest, CompressionOff_CountsAsAPolicy) {
  Change(web_, [](auto& rules) { rules.set_compression(0); });
  EXPECT_EQ(Above(web_), Inodes{web_});
}

TEST_F(DirectoryRulesTest, FileInTheTrash_StaysUnderThem) {
  v1::MetaOp trash;
  trash.mutable_set_trash()->set_keep_seconds(100);
  ns_.Run(trash);
  Export(web_);
  CountAll(ns_);
  ns_.Run(ns_.UnlinkOp(below_, "file"));
  EXPECT_TRUE(HasReason(GetInode(ns_.tables(), InodeId(file_)).status(), v1::NO_ENTRY));
  EXPECT_TRUE(Under(file_, web_));
}

TEST_F(DirectoryRulesTest, RemovedBeforeTheDirectoryWasAGuests_ComesBackThere) {
  v1::MetaOp trash;
  trash.mutable_set_trash()->set_keep_seconds(100);
  ns_.Run(trash);
  ns_.Run(ns_.UnlinkOp(below_, "file"));
  Export(web_);
  CountAll(ns_);
  v1::MetaOp restore;
  restore.mutable_restore_trash()->set_inode(file_);
  EXPECT_EQ(ns_.ReasonRun(restore), v1::REASON_UNSPECIFIED);
  EXPECT_TRUE(Under(file_, web_));
  // A file that the guest removed cannot be restored outside its directory.
  ns_.Run(ns_.UnlinkOp(below_, "file"));
  restore.mutable_restore_trash()->set_path("/elsewhere");
  const v1::MetaResult refused = ns_.Run(restore);
  EXPECT_EQ(refused.error().reason(), v1::NOT_PERMITTED);
  EXPECT_NE(refused.error().message().find("--to"), std::string::npos);
  restore.mutable_restore_trash()->set_path("/web/again");
  EXPECT_EQ(ns_.ReasonRun(restore), v1::REASON_UNSPECIFIED);
  CheckQuotas(ns_, true);
}

TEST_F(DirectoryRulesTest, RemovedOutsideAGuestsDirectory_IsNotRestoredIntoIt) {
  v1::MetaOp trash;
  trash.mutable_set_trash()->set_keep_seconds(100);
  ns_.Run(trash);
  const uint64_t beside = ns_.Make(kRoot, "website", v1::DIRECTORY);
  const uint64_t secret = ns_.Make(beside, "secret");
  ns_.Run(ns_.UnlinkOp(beside, "secret"));
  Export(web_);  // the subtree is not counted yet
  v1::MetaOp restore;
  restore.mutable_restore_trash()->set_inode(secret);
  for (const char* path : {"/web", "/web/x", "/web/below/x", "/web/new/x"}) {
    restore.mutable_restore_trash()->set_path(path);
    EXPECT_EQ(ns_.ReasonRun(restore), v1::NOT_PERMITTED) << path;
  }
  EXPECT_EQ(ns_.List(web_), std::vector<std::string>{"below"});
  restore.mutable_restore_trash()->set_path("/elsewhere");
  EXPECT_EQ(ns_.ReasonRun(restore), v1::REASON_UNSPECIFIED);
}

// Otherwise a cleanup of empty directories would lock the guest out before its first write.
TEST_F(DirectoryRulesTest, RootOfAGuest_CannotBeRemovedOrReplaced) {
  const uint64_t root = ns_.Make(kRoot, "web7", v1::DIRECTORY);
  ns_.Make(kRoot, "other", v1::DIRECTORY);
  Export(root);
  v1::IdentityRecord guest;
  guest.mutable_export_()->set_directory(root);
  ns_.Change([&](KeyValueTransaction& tables) { PutIdentity(tables, 7, guest); });
  const v1::MetaResult refused = ns_.Run(ns_.UnlinkOp(kRoot, "web7", /*directory=*/true));
  EXPECT_EQ(refused.error().reason(), v1::NOT_PERMITTED);
  EXPECT_NE(refused.error().message().find("'/web7'"), std::string::npos);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "other", kRoot, "web7")), v1::NOT_PERMITTED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "web7", kRoot, "web8")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "other", kRoot, "web8", TinyNamespace::kExchange)),
            v1::REASON_UNSPECIFIED);
  // No guest uses the directory any more. It is still marked as exported, as after a failed
  // invitation.
  guest.set_ended(true);
  ns_.Change([&](KeyValueTransaction& tables) { PutIdentity(tables, 7, guest); });
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(kRoot, "other", true)), v1::REASON_UNSPECIFIED);
}

TEST_F(DirectoryRulesTest, OverTheBorderOfAGuest_NothingMovesAndNothingIsLinked) {
  Export(web_);
  CountAll(ns_);
  const uint64_t outside = ns_.Make(kRoot, "outside");
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(below_, "file", kRoot, "file")), v1::NOT_PERMITTED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "outside", web_, "in")), v1::NOT_PERMITTED);
  EXPECT_EQ(ns_.ReasonRun(ns_.LinkOp(file_, kRoot, "link")), v1::NOT_PERMITTED);
  EXPECT_EQ(ns_.ReasonRun(ns_.LinkOp(outside, web_, "link")), v1::NOT_PERMITTED);
  const v1::MetaResult refused =
      ns_.Run(ns_.RenameOp(below_, "file", kRoot, "outside", TinyNamespace::kExchange));
  EXPECT_EQ(refused.error().reason(), v1::NOT_PERMITTED);
  EXPECT_NE(refused.error().message().find("'/web'"), std::string::npos);
  // Renames and links inside the directory still work, and so does renaming the directory itself.
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(below_, "file", web_, "file")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.LinkOp(file_, below_, "link")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "web", kRoot, "www")), v1::REASON_UNSPECIFIED);
}

}  // namespace
}  // namespace appendfs
