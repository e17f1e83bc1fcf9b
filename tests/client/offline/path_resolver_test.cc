#include "client/offline/path_resolver.h"

#include <gtest/gtest.h>

#include "tests/client/offline/fake_namespace.h"

namespace appendfs {
namespace {

class PathResolverTest : public testing::Test {
 protected:
  InodeId Add(InodeId parent, const std::string& name, const KnownNode& node) {
    return cluster_.Create(parent, name, node).value().inode;
  }
  InodeId AddDirectory(uint32_t mode) {
    return Add(kRootInode, "web", {.type = v1::DIRECTORY, .mode = mode});
  }
  absl::StatusOr<InodeId> Resolve() { return ResolvePendingPath(cluster_, entry_); }
  bool IsRefused() { return IsUndeliverable(Resolve().status()); }

  FakeNamespace cluster_;
  PendingPath entry_{.node = InodeId(99),
                     .path = {"/", {{"web", 0750, 0, 0}, {"app.log", 04640, 0, 7}}},
                     .user = {1000, 100, {7}}};
};

TEST_F(PathResolverTest, MissingComponents_AreCreatedOnceForTheUser) {
  const InodeId inode = Resolve().value();
  EXPECT_EQ(Resolve().value(), inode);
  const KnownNode directory = cluster_.Lookup(kRootInode, "web").value();
  const KnownNode file = cluster_.Lookup(directory.inode, "app.log").value();
  EXPECT_EQ(std::tuple(directory.mode, directory.uid, directory.gid), std::tuple(0750, 1000, 100));
  EXPECT_EQ(std::tuple(file.mode, file.uid, file.gid), std::tuple(0640, 1000, 7));
}

TEST_F(PathResolverTest, ExistingFile_NeedsWritePermission) {
  const InodeId inode =
      Add(AddDirectory(0755), "app.log", {.type = v1::REGULAR, .mode = 0664, .gid = 7});
  EXPECT_EQ(Resolve().value(), inode);
  entry_.user.groups.clear();
  EXPECT_TRUE(IsRefused());
  entry_.user.capabilities = UserCredentials::kDacOverride;
  EXPECT_EQ(Resolve().value(), inode);
}

TEST_F(PathResolverTest, DirectoryWithoutWritePermission_IsRefused) {
  AddDirectory(0755);
  EXPECT_TRUE(IsRefused());
}

TEST_F(PathResolverTest, DirectoryWithoutSearchPermission_IsRefused) {
  Add(AddDirectory(0700), "app.log", {.type = v1::REGULAR, .mode = 0666});
  EXPECT_TRUE(IsRefused());
}

TEST_F(PathResolverTest, CallerStartedBelowAPrivateDirectory_WalkStartsAtTheSameInode) {
  const InodeId web = AddDirectory(0700);
  const InodeId app = Add(web, "app", {.type = v1::DIRECTORY, .mode = 0777});
  entry_.path.steps = {{"web", 0700, 0, 0, web}, {"app", 0777, 0, 0, app}, {"app.log", 0644}};
  auto moved = cluster_.names.extract({web, "app"});
  moved.key().second = "old";
  cluster_.names.insert(std::move(moved));
  Add(web, "app", {.type = v1::DIRECTORY, .mode = 0777});
  const InodeId inode = Resolve().value();
  EXPECT_EQ(cluster_.Lookup(app, "app.log").value().inode, inode);
  cluster_.names.erase({web, "old"});
  EXPECT_TRUE(IsRefused());
}

TEST_F(PathResolverTest, AnotherUsersSymlinkInAStickyDirectory_IsRefused) {
  Add(AddDirectory(01777), "app.log", {.type = v1::SYMLINK, .uid = 5, .symlink_target = "other"});
  entry_.user = {0, 0, {}};
  EXPECT_TRUE(IsRefused());
}

TEST_F(PathResolverTest, Symlink_IsFollowedOnlyWithinTheMount) {
  const InodeId web = AddDirectory(0777);
  const InodeId today = Add(kRootInode, "today", {.type = v1::REGULAR, .mode = 0666});
  Add(web, "app.log", {.type = v1::SYMLINK, .symlink_target = "../today"});
  EXPECT_EQ(Resolve().value(), today);
  for (const char* target : {"../../today", "/today", "app.log", "."}) {
    cluster_.names.at({web, "app.log"}).symlink_target = target;
    EXPECT_TRUE(IsRefused()) << target;
  }
}

TEST_F(PathResolverTest, FileInPlaceOfADirectory_IsRefused) {
  Add(kRootInode, "web", {.type = v1::REGULAR, .mode = 0777});
  EXPECT_TRUE(IsRefused());
}

TEST_F(PathResolverTest, QuotaOrRevokedIdentity_IsRetried) {
  for (const Reason reason : {v1::QUOTA_EXCEEDED, v1::ACCESS_DENIED, v1::READ_ONLY, v1::IN_DOUBT}) {
    cluster_.create_error = MakeError(reason, "not now");
    EXPECT_FALSE(Resolve().ok());
    EXPECT_FALSE(IsRefused());
  }
}

}  // namespace
}  // namespace appendfs
