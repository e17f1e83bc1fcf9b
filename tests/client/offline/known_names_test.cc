#include "client/offline/known_names.h"

#include <gtest/gtest.h>

#include "common/str_cat.h"

namespace appendfs {
namespace {

class KnownNamesTest : public testing::Test {
 protected:
  static constexpr InodeId kWeb{2}, kLog{3};

  KnownNamesTest() {
    names_.OnSeen({kRootInode, "web", {kWeb, v1::DIRECTORY}});
    names_.OnSeen({kWeb, "app.log", {kLog, v1::REGULAR}});
    names_.MarkUsed(kLog);
  }
  std::string PathOf(InodeId inode) const {
    const auto path = names_.PathOf(inode);
    return path ? path->ToString() : "unknown";
  }

  KnownNames names_{"/logs", {kRootInode, v1::DIRECTORY}, /*max_used=*/4, /*max_seen=*/4};
};

TEST_F(KnownNamesTest, ManyLookups_DoNotEvictUsedNames) {
  for (uint64_t i = 10; i < 20; ++i) names_.OnSeen({kWeb, StrCat(i), {InodeId(i), v1::REGULAR}});
  EXPECT_EQ(PathOf(kLog), "/logs/web/app.log");
  EXPECT_EQ(PathOf(InodeId(10)), "unknown");
}

TEST_F(KnownNamesTest, ManyUsedFiles_EvictTheOldestButNotItsDirectory) {
  for (uint64_t i = 10; i < 20; ++i) {
    names_.OnSeen({kWeb, StrCat(i), {InodeId(i), v1::REGULAR}});
    names_.MarkUsed(InodeId(i));
  }
  EXPECT_EQ(names_.used().size(), 4u);
  EXPECT_EQ(PathOf(kLog), "unknown");
  EXPECT_EQ(PathOf(InodeId(19)), "/logs/web/19");
}

TEST_F(KnownNamesTest, RotationByAnotherHost_ReplacesTheUsedName) {
  const uint64_t before = names_.version();
  names_.OnSeen({kWeb, "app.log", {InodeId(9), v1::REGULAR}});
  EXPECT_GT(names_.version(), before);
  EXPECT_EQ(names_.used().front().node.inode, InodeId(9));
  EXPECT_EQ(PathOf(kLog), "unknown");
}

TEST_F(KnownNamesTest, RenamedDirectory_MovesItsFiles) {
  names_.OnRenamed(kRootInode, "web", kRootInode, "old", /*exchange=*/false);
  EXPECT_EQ(PathOf(kLog), "/logs/old/app.log");
  EXPECT_EQ(names_.Find(kRootInode, "web"), nullptr);
}

TEST_F(KnownNamesTest, OnlyPermissionChanges_NeedSaving) {
  const uint64_t before = names_.version();
  names_.OnAttributes({.inode = kLog, .type = v1::REGULAR, .size = 100});
  names_.OnSeen({kWeb, "app.log", {kLog, v1::REGULAR}});
  EXPECT_EQ(names_.version(), before);
  EXPECT_EQ(names_.Find(kLog)->size, 100u);
  names_.OnAttributes({.inode = kLog, .type = v1::REGULAR, .mode = 0600});
  EXPECT_GT(names_.version(), before);
}

TEST_F(KnownNamesTest, RotatedName_LeavesTheLogsNameAndIsNotSaved) {
  names_.OnSeen(
      {kWeb, "app.log.1", {.inode = kLog, .type = v1::REGULAR, .log = kLog, .rotated = true}});
  EXPECT_TRUE(names_.Find(kWeb, "app.log.1")->rotated);
  EXPECT_EQ(PathOf(kLog), "/logs/web/app.log");
  EXPECT_EQ(names_.used().size(), 2u);
}

TEST_F(KnownNamesTest, CurrentFile_TakesTheNameOfItsLog) {
  const InodeId successor(9);
  names_.OnCurrentFile({.inode = successor, .type = v1::REGULAR, .log = kLog});
  EXPECT_EQ(names_.FindLog(kLog)->node.inode, successor);
  EXPECT_EQ(PathOf(successor), "/logs/web/app.log");
  EXPECT_TRUE(names_.IsUsed(successor));
  EXPECT_EQ(PathOf(kLog), "unknown");
}

}  // namespace
}  // namespace appendfs
