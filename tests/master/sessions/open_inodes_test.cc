#include "master/sessions/open_inodes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <thread>

#include "absl/synchronization/notification.h"
#include "master/state/ops/namespace_state_machine.h"
#include "master/state/ops/removal.h"
#include "master/state/reads.h"
#include "tests/master/memory_tables.h"
#include "tests/master/storage/log_helpers.h"

namespace appendfs {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr ClientId kOne{101}, kTwo{102};
constexpr InodeId kOpenFile{7};

TEST(OpenInodes, TwoClients_BothMustClose) {
  OpenInodes files;
  ASSERT_TRUE(files.Open(kOne, kOpenFile).ok());
  ASSERT_TRUE(files.Open(kOne, kOpenFile).ok());  // a repeated open counts once
  ASSERT_TRUE(files.Open(kTwo, kOpenFile).ok());
  files.Close(kOne, kOpenFile);
  EXPECT_TRUE(files.IsOpen(kOpenFile));
  files.Close(kOne, kOpenFile);
  EXPECT_TRUE(files.IsOpen(kOpenFile));
  files.CloseAll(kTwo);
  EXPECT_FALSE(files.IsOpen(kOpenFile));
}

TEST(OpenInodes, Reclaiming_EverythingCountsAsOpen) {
  OpenInodes files;
  files.ExpectReclaim(kOne);
  files.ExpectReclaim(kTwo);
  files.AddOrphan(kOpenFile);
  files.AddOrphan(InodeId(8));
  EXPECT_TRUE(files.IsOpen(InodeId(12345)));
  files.Reclaim(kOne, {kOpenFile});
  EXPECT_THAT(files.TakeOrphans(), IsEmpty());
  files.CloseAll(kTwo);  // this client never reconnects
  EXPECT_FALSE(files.IsOpen(InodeId(12345)));
  EXPECT_THAT(files.TakeOrphans(), ElementsAre(InodeId(8)));
  files.Close(kOne, kOpenFile);
  EXPECT_THAT(files.TakeOrphans(), ElementsAre(kOpenFile));
  EXPECT_THAT(files.TakeOrphans(), IsEmpty());
}

TEST(OpenInodes, OrphanThatIsOpenedAgain_WaitsForTheLastToClose) {
  OpenInodes files;
  ASSERT_TRUE(files.Open(kOne, kOpenFile).ok());
  files.AddOrphan(kOpenFile);
  EXPECT_THAT(files.TakeOrphans(), IsEmpty());
  files.Close(kOne, kOpenFile);
  ASSERT_TRUE(files.Open(kTwo, kOpenFile).ok());
  ASSERT_TRUE(files.Open(kOne, kOpenFile).ok());
  files.Close(kTwo, kOpenFile);
  EXPECT_THAT(files.TakeOrphans(), IsEmpty());
  files.CloseAll(kOne);
  EXPECT_THAT(files.TakeOrphans(), ElementsAre(kOpenFile));
  EXPECT_THAT(files.TakeOrphans(), IsEmpty());
}

// Tests OpenInodes together with the state machine, at the moments where they can race.
class OpenFilesGateTest : public ::testing::Test {
 protected:
  OpenFilesGateTest() {
    MetaLogOptions options;
    options.gate = &files_;
    opened_ = OpenMemoryMetaLog(machine_, clock_, options).value();
    client_ = OpenSession(*opened_.log);
    inode_ = InodeId(
        Run(MakeFileOp(client_, ++sequence_, "f")).make_node().entry().attributes().inode());
  }
  v1::MetaResult Run(v1::MetaOp op) { return ProposeAndWait(*opened_.log, std::move(op)).value(); }
  bool Exists() { return GetEntry(*opened_.log->Snapshot(), inode_).ok(); }

  OpenInodes files_;
  NamespaceStateMachine machine_;
  FakeClock clock_;
  OpenedMetaLog opened_;
  uint64_t client_ = 0, sequence_ = 0;
  InodeId inode_;
};

TEST_F(OpenFilesGateTest, OpenBeforeUnlink_KeepsTheFile) {
  ASSERT_TRUE(files_.Open(kOne, inode_).ok());
  ASSERT_FALSE(Run(UnlinkFileOp(client_, ++sequence_, "f")).has_error());
  EXPECT_TRUE(Exists());
  EXPECT_THAT(files_.TakeOrphans(), IsEmpty());
  files_.Close(kOne, inode_);
  EXPECT_THAT(files_.TakeOrphans(), ElementsAre(inode_));
}

TEST_F(OpenFilesGateTest, NotOpen_IsPurged) {
  ASSERT_FALSE(Run(UnlinkFileOp(client_, ++sequence_, "f")).has_error());
  EXPECT_FALSE(Exists());
}

TEST_F(OpenFilesGateTest, CreatedOpen_IsOpenBeforeItCanBeRemoved) {
  v1::MetaOp make = MakeFileOp(client_, ++sequence_, "g");
  make.mutable_make_node()->set_open(true);
  uint64_t made = 0;
  absl::Notification done;
  opened_.log->Propose(make, [&](absl::StatusOr<v1::MetaResult> result) {
    made = result->make_node().entry().attributes().inode();
  });
  opened_.log->Propose(UnlinkFileOp(client_, ++sequence_, "g"),
                       [&](absl::StatusOr<v1::MetaResult>) { done.Notify(); });
  done.WaitForNotification();
  EXPECT_TRUE(GetEntry(*opened_.log->Snapshot(), InodeId(made)).ok());
}

TEST_F(OpenFilesGateTest, OpenWhileItIsDecided_WaitsAndFindsItGone) {
  std::unique_ptr<KeyValueReader> tables = opened_.log->Snapshot();
  v1::MetaOp op = UnlinkFileOp(client_, ++sequence_, "f");
  ASSERT_TRUE(files_.Prepare(op, *tables).ok());
  EXPECT_THAT(op.open_inodes(), IsEmpty());
  absl::Status status;
  std::thread opener([&] { status = files_.Open(kOne, inode_); });
  v1::MetaResult result;
  result.mutable_unlink()->set_inode(inode_.value());
  files_.Applied(op, result);
  opener.join();
  EXPECT_TRUE(HasReason(status, v1::NO_ENTRY));
  files_.Committed();
  EXPECT_FALSE(files_.IsOpen(inode_));
}

TEST_F(OpenFilesGateTest, NameThatMadeAnOpenFail_LeavesOrphansForAWhile) {
  const auto is_orphaned = [this](uint64_t now_ns) {
    v1::MetaOp op = UnlinkFileOp(client_, ++sequence_, "f");
    op.set_now_ns(now_ns);
    EXPECT_TRUE(files_.Prepare(op, *opened_.log->Snapshot()).ok());
    v1::MetaResult result;
    result.mutable_unlink()->set_inode(inode_.value());
    files_.Applied(op, result);
    return !op.open_inodes().empty();
  };
  constexpr uint64_t kSecondNs = 1'000'000'000;
  EXPECT_FALSE(is_orphaned(100 * kSecondNs));
  files_.Committed();
  EXPECT_FALSE(is_orphaned(100 * kSecondNs)) << "no open has failed yet";
  EXPECT_TRUE(HasReason(files_.Open(kOne, inode_), v1::NO_ENTRY));
  files_.Committed();

  EXPECT_TRUE(is_orphaned(101 * kSecondNs));
  EXPECT_TRUE(files_.Open(kOne, inode_).ok()) << "although its removal is not committed";
  files_.Committed();
  files_.Close(kOne, inode_);
  EXPECT_THAT(files_.TakeOrphans(), ElementsAre(inode_));
  EXPECT_FALSE(is_orphaned(110 * kSecondNs));
}

TEST_F(OpenFilesGateTest, EmptyFileUnderRetention_StaysWhileAClientMayHaveItOpen) {
  v1::MetaOp make = MakeFileOp(client_, ++sequence_, "audit");
  make.mutable_make_node()->set_type(v1::DIRECTORY);
  const uint64_t audit = Run(make).make_node().entry().attributes().inode();
  v1::MetaOp retain;
  retain.mutable_set_retention()->set_inode(audit);
  retain.mutable_set_retention()->set_keep_seconds(100);
  ASSERT_FALSE(Run(retain).has_error());
  const auto move = [this](uint64_t from, uint64_t to) {
    v1::MetaOp op;
    v1::RenameRequest& rename = *op.mutable_rename();
    *rename.mutable_mutation() = UnlinkFileOp(client_, ++sequence_, "").unlink().mutation();
    rename.set_parent(from);
    rename.set_name("f");
    rename.set_new_parent(to);
    rename.set_new_name("f");
    return Run(op).error().reason();
  };
  const uint64_t root = kRootInode.value();
  ASSERT_EQ(move(root, audit), v1::REASON_UNSPECIFIED);

  files_.ExpectReclaim(kOne);  // as after a failover
  EXPECT_EQ(move(audit, root), v1::NOT_PERMITTED);
  files_.Reclaim(kOne, {inode_});
  EXPECT_EQ(move(audit, root), v1::NOT_PERMITTED);
  files_.Close(kOne, inode_);
  EXPECT_EQ(move(audit, root), v1::REASON_UNSPECIFIED);
}

TEST_F(OpenFilesGateTest, RefusedUnlink_LeavesTheFileToBeOpened) {
  std::unique_ptr<KeyValueReader> tables = opened_.log->Snapshot();
  v1::MetaOp op = UnlinkFileOp(client_, ++sequence_, "f");
  ASSERT_TRUE(files_.Prepare(op, *tables).ok());
  v1::MetaResult refusal;
  refusal.mutable_error()->set_reason(v1::NOT_DIRECTORY);
  files_.Applied(op, refusal);
  EXPECT_TRUE(files_.Open(kOne, inode_).ok());
}

// A retry gets its original result, regardless of which inode has the name now.
TEST_F(OpenFilesGateTest, UnlinkSentAgain_LeavesANewFileToBeOpened) {
  v1::MetaOp unlink = UnlinkFileOp(client_, ++sequence_, "f");
  const v1::MetaResult first = Run(unlink);
  const InodeId made(
      Run(MakeFileOp(client_, ++sequence_, "f")).make_node().entry().attributes().inode());
  ASSERT_TRUE(files_.Prepare(unlink, *opened_.log->Snapshot()).ok());
  files_.Applied(unlink, first);
  EXPECT_TRUE(files_.Open(kOne, made).ok());
}

// A refused unlink leaves the file marked as a possible orphan.
TEST_F(OpenFilesGateTest, PurgeOfWhatIsNoOrphan_LeavesItToBeOpened) {
  v1::MetaOp purge;
  purge.mutable_purge_orphans()->add_inodes(inode_.value());
  ASSERT_TRUE(files_.Prepare(purge, *opened_.log->Snapshot()).ok());
  v1::MetaResult result;
  result.set_id(1);
  files_.Applied(purge, result);
  EXPECT_TRUE(files_.Open(kOne, inode_).ok());
}

TEST_F(OpenFilesGateTest, PurgeOfAnOrphanOpenedAgain_IsLeftAlone) {
  ASSERT_TRUE(files_.Open(kOne, inode_).ok());
  ASSERT_FALSE(Run(UnlinkFileOp(client_, ++sequence_, "f")).has_error());
  v1::MetaOp purge;
  purge.mutable_purge_orphans()->add_inodes(inode_.value());
  Run(purge);
  EXPECT_TRUE(Exists());
  files_.Close(kOne, inode_);
  Run(purge);
  EXPECT_FALSE(Exists());
}

// Races opens against unlinks: after a successful open, the file must still exist.
TEST_F(OpenFilesGateTest, OpensAndUnlinksAtOnce_NeverLoseAnOpenFile) {
  for (int round = 0; round < 200; ++round) {
    std::string name = "r" + std::to_string(round);
    InodeId inode(
        Run(MakeFileOp(client_, ++sequence_, name)).make_node().entry().attributes().inode());
    absl::Notification unlinked;
    opened_.log->Propose(UnlinkFileOp(client_, ++sequence_, name),
                         [&](absl::StatusOr<v1::MetaResult>) { unlinked.Notify(); });
    bool opened = files_.Open(kOne, inode).ok() && GetEntry(*opened_.log->Snapshot(), inode).ok();
    unlinked.WaitForNotification();
    EXPECT_EQ(GetEntry(*opened_.log->Snapshot(), inode).ok(), opened) << "round " << round;
    files_.Close(kOne, inode);
  }
}

TEST(OpenInodes, OrphansThatAPurgeDidNotReach_AreLeftForTheNext) {
  OpenInodes files;
  v1::MetaOp op;
  for (uint64_t inode : {7, 8, 9}) op.mutable_purge_orphans()->add_inodes(inode);
  ASSERT_TRUE(files.Prepare(op, *MakeMemoryTables()).ok());
  v1::MetaResult result;
  result.set_id(1);
  files.Applied(op, result);
  EXPECT_THAT(files.TakeOrphans(), ElementsAre(InodeId(8), InodeId(9)));
  EXPECT_TRUE(files.Open(kOne, InodeId(8)).ok());
}

TEST(OpenInodes, FilePurgedInPart_IsToBePurgedAgain) {
  OpenInodes files;
  v1::MetaOp op;
  op.mutable_purge_trash()->add_inodes(7);
  v1::MetaResult result;
  result.add_garbage(1);
  files.Applied(op, result);
  EXPECT_THAT(files.TakeOrphans(), IsEmpty());
  for (int i = 1; i < kMaxDiscardedChunks; ++i) result.add_garbage(1);
  files.Applied(op, result);
  EXPECT_THAT(files.TakeOrphans(), ElementsAre(InodeId(7)));
}

}  // namespace
}  // namespace appendfs
