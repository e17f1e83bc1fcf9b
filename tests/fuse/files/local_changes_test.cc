#include "fuse/files/local_changes.h"

#include <gtest/gtest.h>

#include "tests/common/fake_time.h"

namespace appendfs::fuse {
namespace {

class LocalChangesTest : public testing::Test {
 protected:
  const FileStatus file_ = {.inode = InodeId(5), .type = v1::REGULAR};
  const EntryName old_name_ = {kRootInode, "a"}, new_name_ = {kRootInode, "b"};
  FakeClock clock_;
  InodeMap inodes_{kRootInode};
  KernelNames names_{inodes_, clock_};
  LocalChanges changes_{names_, clock_};
};

TEST_F(LocalChangesTest, Rename_IsUnsettledUntilItIsTaken) {
  names_.OnLookup(old_name_, file_);
  {
    LocalChanges::Scope change(&changes_, kRootInode, "a", kRootInode, "b");
    EXPECT_EQ(changes_.UnsettledNames().size(), 2u);
    change.Renamed(/*exchange=*/false);
  }
  EXPECT_EQ(changes_.UnsettledNames().size(), 2u);
  const std::vector<LocalChanges::Change> taken = changes_.Take();
  ASSERT_EQ(taken.size(), 2u);
  EXPECT_FALSE(taken[0].status);
  EXPECT_EQ(taken[1].status.value().inode, file_.inode);
  EXPECT_TRUE(changes_.UnsettledNames().empty());
  EXPECT_EQ(names_.Find(file_.inode).value().name, new_name_);
}

TEST_F(LocalChangesTest, RemovedFile_LosesItsRecordOnceTheKernelForgetsIt) {
  names_.OnLookup(old_name_, file_);
  inodes_.AddLookups(file_.inode, 2);
  LocalChanges::Scope(&changes_, kRootInode, "a").Removed();
  for (const bool is_in_kernel : {true, false}) {
    inodes_.Forget(file_.inode, 1);
    names_.OnForget(file_.inode);
    EXPECT_EQ(names_.Find(file_.inode).has_value(), is_in_kernel);
  }
}

TEST_F(LocalChangesTest, FailedRequest_LeavesNoRecord) {
  { const LocalChanges::Scope change(&changes_, kRootInode, "a"); }
  EXPECT_TRUE(changes_.UnsettledNames().empty());
  EXPECT_TRUE(changes_.Take().empty());
}

TEST_F(LocalChangesTest, Growth_IsExplainedOnlyByRecentWritesOfExactlyThatSize) {
  changes_.OnWrite(file_.inode, 10);
  changes_.OnWrite(file_.inode, 5);
  EXPECT_TRUE(changes_.ExplainsGrowth(file_.inode, 15));
  EXPECT_FALSE(changes_.ExplainsGrowth(file_.inode, 15));
  changes_.OnWrite(file_.inode, 10);
  EXPECT_FALSE(changes_.ExplainsGrowth(file_.inode, 4));
  changes_.OnWrite(file_.inode, 10);
  clock_.Advance(LocalChanges::kWriteMemory);
  EXPECT_FALSE(changes_.ExplainsGrowth(file_.inode, 10));
}

TEST_F(LocalChangesTest, CreatedName_IsProtectedBrieflyAndPrunedOnceForgotten) {
  LocalChanges::Scope(&changes_, kRootInode, "a").Created(file_);
  EXPECT_EQ(names_.UseOf(old_name_, InodeId()), KernelNames::Use::kJustLookedUp);
  EXPECT_EQ(names_.UseOf(old_name_, file_.inode), KernelNames::Use::kNone);
  clock_.Advance(KernelNames::kLookupToOpen);
  EXPECT_EQ(names_.UseOf(old_name_, InodeId()), KernelNames::Use::kNone);

  names_.Prune();  // before the reply has raised the lookup count
  inodes_.AddLookups(file_.inode);
  names_.Prune();
  EXPECT_TRUE(names_.Find(old_name_));
  inodes_.Forget(file_.inode, 1);
  names_.Prune();
  EXPECT_FALSE(names_.Find(old_name_));
  EXPECT_FALSE(names_.Find(file_.inode));
}

}  // namespace
}  // namespace appendfs::fuse
