// Copies of trees that change between the listing and the copy, or that a faulty master lists.
#include "cli/copy/tree_transfer.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "cli/copy/local_target.h"
#include "tests/cli/fake_client.h"
#include "tests/common/temp_dir.h"

namespace appendfs::cli {
namespace {

class TreeTransferTest : public ::testing::Test {
 protected:
  TreeTransferTest() {
    std::filesystem::create_directory(top_);
    std::filesystem::create_directory(outside_);
    client_.Add("/d", "", v1::DIRECTORY);
    client_.Add("/d/a", "12345");
  }
  Tree List() { return ListTree(client_, *Follow(client_, "/d")); }
  ExitCode GetInto(const Tree& tree) {
    CopyPool pool(context_, client_, "get", top_, 0, {});
    GetTree(client_, "/d", tree, {.top = top_}, {.replaces = true}, pool);
    return pool.Finish();
  }

  const TempDir dir_;
  const std::string top_ = dir_ / "top", outside_ = dir_ / "outside";
  FakeClient client_;
  const Context context_;
};

TEST_F(TreeTransferTest, List_MasterSendsInvalidNames_TheyAreSkipped) {
  const InodeId directory = client_.Resolve("/d")->inode, file = client_.Resolve("/d/a")->inode;
  for (const char* name : {"..", ".", "../outside/a", "/a"})
    ASSERT_TRUE(client_.Link(file, directory, name).ok());
  const Tree tree = List();
  EXPECT_EQ(tree.items.size(), 2u);
  EXPECT_EQ(tree.failures.size(), 4u);
}

TEST_F(TreeTransferTest, Create_PathLeadsOutOfTheTop_IsRefused) {
  std::filesystem::create_symlink(outside_, top_ + "/link");
  for (const char* below : {"../outside/a", "link/a", "link/new/a", "/a", ".."}) {
    EXPECT_FALSE(LocalTarget::CreateAt({top_, below}, {}).ok()) << below;
    EXPECT_FALSE(MakeParents({top_, below}).ok()) << below;
  }
  EXPECT_TRUE(std::filesystem::is_empty(outside_));
}

TEST_F(TreeTransferTest, Commit_DirectoryBecameALink_StaysInTheDirectory) {
  ASSERT_TRUE(MakeParents({top_, "sub/a"}).ok());
  absl::StatusOr<LocalTarget> target = LocalTarget::CreateAt({top_, "sub/a"}, {});
  ASSERT_TRUE(target.ok()) << target.status();
  std::filesystem::rename(top_ + "/sub", top_ + "/moved");
  std::filesystem::create_symlink(outside_, top_ + "/sub");
  EXPECT_TRUE(target->Commit().ok());
  EXPECT_TRUE(std::filesystem::exists(top_ + "/moved/a"));
  EXPECT_TRUE(std::filesystem::is_empty(outside_));
}

TEST_F(TreeTransferTest, Get_FileBecameALinkInTheCluster_CopiesTheListedFile) {
  const Tree tree = List();
  ASSERT_EQ(GetInto(tree), ExitCode::kDone);
  const auto listed_bytes = std::filesystem::file_size(top_ + "/a");
  ASSERT_TRUE(std::filesystem::remove(top_ + "/a"));
  client_.Add("/secret", "of another user");
  ASSERT_TRUE(client_.Unlink(client_.Resolve("/d")->inode, "a").ok());
  client_.Add("/d/a", "/secret", v1::SYMLINK);
  ASSERT_NE(client_.Resolve("/secret")->size, listed_bytes);
  EXPECT_EQ(GetInto(tree), ExitCode::kDone);
  EXPECT_EQ(std::filesystem::file_size(top_ + "/a"), listed_bytes);
}

TEST_F(TreeTransferTest, Put_FilesBecameLinksOrFifos_AreNotRead) {
  std::filesystem::create_directory(top_ + "/sub");
  for (const char* name : {"/file", "/fifo", "/sub/secret"}) std::ofstream(top_ + name) << "public";
  std::ofstream(outside_ + "/secret") << "secret";
  const Tree tree = ListLocalTree(top_);
  for (const char* name : {"/file", "/fifo", "/sub"}) std::filesystem::remove_all(top_ + name);
  std::filesystem::create_symlink(outside_ + "/secret", top_ + "/file");
  std::filesystem::create_symlink(outside_, top_ + "/sub");
  ASSERT_EQ(mkfifo((top_ + "/fifo").c_str(), 0600), 0);

  CopyPool pool(context_, client_, "put", top_, 0, {});
  PutTree(client_, top_, tree, {client_.Resolve("/d")->inode, "/d", ""}, {}, pool);
  EXPECT_NE(pool.Finish(), ExitCode::kDone);
  EXPECT_TRUE(client_.Resolve("/d/sub").ok());
  for (const char* path : {"/d/file", "/d/fifo", "/d/sub/secret"})
    EXPECT_FALSE(client_.Resolve(path).ok()) << path;
}

}  // namespace
}  // namespace appendfs::cli
