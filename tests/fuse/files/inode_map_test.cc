#include "fuse/files/inode_map.h"

#include <gtest/gtest.h>

#include "tests/client/restart/killable_memory.h"
#include "tests/fuse/fake_client.h"

namespace appendfs::fuse {
namespace {

FileStatus RegularFile(InodeId inode, uint64_t size) {
  return {.inode = inode, .type = v1::REGULAR, .mode = 0644, .size = size};
}

TEST(InodeMap, RootOfASubtree_IsNodeOne) {
  const InodeMap map(InodeId(77));
  EXPECT_EQ(map.ToInode(1), InodeId(77));
  EXPECT_EQ(map.ToNode(InodeId(77)), 1u);
  EXPECT_EQ(map.ToInode(78), InodeId(78));
  EXPECT_EQ(map.ToNode(InodeId(78)), 78u);
}

TEST(InodeMap, ForgottenAsOftenAsLookedUp_IsDropped) {
  InodeMap map(kRootInode);
  map.AddLookups(InodeId(5));
  map.AddLookups(InodeId(5), 2);
  map.Forget(InodeId(5), 2);
  EXPECT_EQ(map.size(), 1u);
  map.Forget(InodeId(5), 1);
  EXPECT_EQ(map.size(), 0u);
  map.Forget(InodeId(5), 1);  // unknown inodes are ignored
  EXPECT_EQ(map.size(), 0u);
}

TEST(InodeMap, OpenFile_OutlivesLookups) {
  FakeClient client;
  const InodeId inode = client.MakeNode(kRootInode, "a", {})->status.inode;
  InodeMap map(kRootInode);
  map.AddLookups(inode);
  map.AddHandle(inode, *client.OpenInode(inode, false));
  map.AddHandle(inode, *client.OpenInode(inode, false));
  map.Forget(inode, 1);
  EXPECT_NE(map.OpenFile(inode), nullptr);
  map.RemoveHandle(inode);
  EXPECT_EQ(map.OpenFiles().size(), 1u);
  map.RemoveHandle(inode);
  EXPECT_EQ(map.OpenFile(inode), nullptr);
  EXPECT_EQ(map.size(), 0u);
  EXPECT_EQ(client.open_files(), 0u);
}

TEST(InodeMap, ReorderedResponse_DoesNotShrinkTheFile) {
  InodeMap map(kRootInode);
  map.AddLookups(InodeId(5));
  EXPECT_EQ(map.Observe(RegularFile(InodeId(5), 10)).size, 10u);
  EXPECT_EQ(map.Observe(RegularFile(InodeId(5), 7)).size, 10u);
  EXPECT_EQ(map.Observe(RegularFile(InodeId(5), 12)).size, 12u);
}

// An operator has discarded data that only lost servers had.
TEST(InodeMap, DataDiscarded_SizeShrinksAtTheNextSizeQuery) {
  InodeMap map(kRootInode);
  const InodeId inode(5);
  map.AddLookups(inode);
  map.Observe(RegularFile(inode, 10));
  const uint64_t seen = map.LargestSize(inode);
  EXPECT_TRUE(map.Observe(RegularFile(inode, 7)).doubtful_size) << "the size was not queried";
  EXPECT_EQ(map.Observe(RegularFile(inode, 7), seen).size, 7u);
  EXPECT_FALSE(map.Observe(RegularFile(inode, 7)).doubtful_size);

  EXPECT_EQ(map.Observe(RegularFile(inode, 12)).size, 12u);
  EXPECT_EQ(map.Observe(RegularFile(inode, 9), /*seen=*/10).size, 12u) << "it has been overtaken";
}

TEST(InodeMap, DirectorySize_MayShrink) {
  InodeMap map(kRootInode);
  map.AddLookups(InodeId(5));
  FileStatus status = {.inode = InodeId(5), .type = v1::DIRECTORY, .size = 3};
  EXPECT_EQ(map.Observe(status).size, 3u);
  status.size = 1;
  EXPECT_EQ(map.Observe(status).size, 1u);
}

TEST(InodeMap, SetUserIdBit_IsRemembered) {
  InodeMap map(kRootInode);
  map.AddLookups(InodeId(5));
  FileStatus status = RegularFile(InodeId(5), 0);
  map.Observe(status);
  EXPECT_FALSE(map.HasSetId(InodeId(5)));
  status.mode = 04755;
  map.Observe(status);
  EXPECT_TRUE(map.HasSetId(InodeId(5)));
}

// A `chmod -R g+s` meant for directories leaves files with this mode, and every write checks
// HasSetId.
TEST(InodeMap, SetGroupIdBitWithoutExecution_IsNotClearedByWrites) {
  InodeMap map(kRootInode);
  map.AddLookups(InodeId(5));
  FileStatus status = RegularFile(InodeId(5), 0);
  status.mode = 02640;
  map.Observe(status);
  EXPECT_FALSE(map.HasSetId(InodeId(5)));
  status.mode = 02750;
  map.Observe(status);
  EXPECT_TRUE(map.HasSetId(InodeId(5)));
}

FileStatus RotatedFile(InodeId inode, uint64_t size) {
  FileStatus status = RegularFile(inode, size);
  status.rotated = true;
  status.log = InodeId(3);
  return status;
}

TEST(InodeMap, RotatedFile_ShowsTheLogsPermissionsOnlyOnItsLogNode) {
  InodeMap map(kRootInode);
  const FileStatus file = RotatedFile(InodeId(5), 10), entry = map.ForEntry(file);
  EXPECT_NE(entry.inode, file.inode);
  EXPECT_EQ(map.ToInode(map.ToNode(entry.inode)), file.inode);
  map.AddLookups(file.inode);
  map.AddLookups(entry.inode);
  map.SetLogPermissions(file.inode, Permissions{.mode = 0600});
  EXPECT_EQ(map.Observe(file).mode, 0600u);
  EXPECT_EQ(map.Observe(entry).mode, 0644u);
  EXPECT_FALSE(map.FindLogNode(entry.inode));
  // A response from before the rotation arrives late.
  EXPECT_TRUE(map.Observe(RegularFile(file.inode, 4)).rotated);
}

TEST(InodeMap, LogNode_IsKeptForTheNextDaemonUntilItIsForgotten) {
  KillableMemory memory;
  const std::unique_ptr<SharedRecords> records = memory.Open();
  const InodeId inode(5);
  {
    InodeMap first(kRootInode, /*keeps_status=*/false, records.get());
    first.AddLookups(inode, 7);
    first.AddHandle(inode, nullptr)->RaiseKernelSize(25);
    first.Observe(RotatedFile(inode, 10));
  }
  InodeMap next(kRootInode, /*keeps_status=*/false, records.get());
  EXPECT_EQ(next.LogOf(inode), InodeId(3));
  EXPECT_EQ(next.KernelSize(inode), 25u);
  EXPECT_EQ(next.AddHandle(inode, nullptr)->rotated_size, 10u);
  next.RemoveHandle(inode);
  EXPECT_TRUE(next.FindLogNode(inode));
  next.Forget(inode, 7);
  EXPECT_TRUE(records->List(RecordKind::kNode).empty());
  EXPECT_TRUE(records->List(RecordKind::kKernelSize).empty());
}

}  // namespace
}  // namespace appendfs::fuse
