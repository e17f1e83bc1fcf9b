// Tests for subcommands that list, measure and print whole trees or several files.
#include <gmock/gmock.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "cli/copy/transfer.h"
#include "cli/copy/tree.h"
#include "cli/files/listing.h"
#include "cli/files/tail_files.h"
#include "cli/files/verbs.h"
#include "tests/cli/fake_client.h"
#include "tests/common/temp_dir.h"

namespace appendfs::cli {
namespace {

using ::testing::ElementsAre;

class Trees : public ::testing::Test {
 protected:
  Trees() {
    client_.Add("/d", "", v1::DIRECTORY);
    client_.Add("/d/a", "12345");
    client_.Add("/d/e", "", v1::DIRECTORY);
    client_.Add("/d/e/b", "123");
    client_.Add("/d/l", "a", v1::SYMLINK);
  }
  std::vector<std::string> Below(const Tree& tree) {
    std::vector<std::string> paths;
    for (const TreeItem& item : tree.items) paths.push_back(item.below);
    return paths;
  }
  std::function<void(const absl::Status&)> RecordErrors() {
    return [this](const absl::Status& status) { reported_.push_back(status); };
  }

  FakeClient client_;
  std::ostringstream printed_;
  Output output_{printed_};
  std::vector<absl::Status> reported_;
};

TEST_F(Trees, List_Namespace_HasParentsFirst) {
  const Tree tree = ListTree(client_, *Follow(client_, "/d"));
  EXPECT_THAT(Below(tree), ElementsAre("", "a", "e", "l", "e/b"));
  EXPECT_EQ(tree.bytes, 8u);
  EXPECT_EQ(tree.items[3].target, "a");
  EXPECT_TRUE(tree.failures.empty());
}

TEST_F(Trees, List_Local_KeepsLinksAndNamesWhatIsMissing) {
  const TempDir here;
  std::filesystem::create_directories(here / "top/empty");
  std::ofstream(here / "top/f") << "1234";
  std::filesystem::create_symlink("nowhere", here / "top/l");
  std::filesystem::create_directory_symlink(here / "top", here / "link");
  for (const char* top : {"top", "link", "top/"}) {
    const Tree tree = ListLocalTree(here / top);
    EXPECT_THAT(Below(tree), ElementsAre("", "empty", "f", "l")) << top;
    EXPECT_EQ(tree.bytes, 4u);
    EXPECT_EQ(tree.items[3].target, "nowhere");
  }
  const Tree none = ListLocalTree(here / "none");
  EXPECT_TRUE(none.items.empty());
  ASSERT_EQ(none.failures.size(), 1u);
  EXPECT_TRUE(HasReason(none.failures[0], v1::NO_ENTRY));
}

TEST_F(Trees, LastPart_OfWhatPeopleType) {
  EXPECT_EQ(BaseName("/a/b"), "b");
  EXPECT_EQ(BaseName("b//"), "b");
  EXPECT_EQ(BaseName("."), ".");
  EXPECT_EQ(BaseName("/"), "");
}

TEST_F(Trees, Usage_CountsEachFileOnce) {
  client_.nodes.at(client_.Resolve("/d/a")->inode.value()).status.nlink = 2;
  ASSERT_TRUE(
      client_.Link(client_.Resolve("/d/a")->inode, client_.Resolve("/d/e")->inode, "a2").ok());
  const auto usage = MeasureUsage(client_, "/d", 5, RecordErrors());
  ASSERT_TRUE(usage.ok()) << usage.status();
  ASSERT_EQ(usage->size(), 2u);
  EXPECT_EQ(usage->front().path, "/d/e");
  EXPECT_EQ(usage->back().path, "/d");
  EXPECT_EQ(usage->back().bytes, 8u);
  EXPECT_EQ(usage->back().files, 3u);
  EXPECT_EQ(MeasureUsage(client_, "/d", 0, RecordErrors())->size(), 1u);
  EXPECT_EQ(MeasureUsage(client_, "/d/a", 0, RecordErrors())->front().bytes, 5u);
}

TEST_F(Trees, SizeOfOneIsUnknown_TheOthersAreThere) {
  client_.Add("/d/b", "1234").certain_bytes = 1;
  EXPECT_THAT(Below(ListTree(client_, *Follow(client_, "/d"))),
              ElementsAre("", "a", "b", "e", "l", "e/b"));
  const auto usage = MeasureUsage(client_, "/d", 0, RecordErrors());
  ASSERT_TRUE(usage.ok()) << usage.status();
  EXPECT_EQ(usage->back().bytes, 8u);
  ASSERT_EQ(reported_.size(), 1u);
  EXPECT_TRUE(HasReason(reported_[0], v1::TIMED_OUT)) << reported_[0];
}

TEST_F(Trees, Ls_Recursive_NamesEachDirectory) {
  ASSERT_TRUE(ListBelow(client_, "/d", {}, output_, RecordErrors()).ok());
  EXPECT_EQ(printed_.str(), "/d:\na\ne\nl\n\n/d/e:\nb\n");
  printed_.str("");
  output_.json = true;
  ASSERT_TRUE(ListBelow(client_, "/d", {}, output_, RecordErrors()).ok());
  EXPECT_NE(printed_.str().find(R"("path": "/d/e/b")"), std::string::npos) << printed_.str();
}

class Tails : public Trees {
 protected:
  absl::Status Tail(const std::vector<std::string>& paths, bool follow, bool json = false) {
    const auto sink = [this](std::string_view bytes) {
      printed_ << bytes;
      return absl::OkStatus();
    };
    return TailFiles(
        client_, paths, {.lines = 2, .follow = follow}, json, sink, [] { return true; },
        RecordErrors());
  }
};

TEST_F(Tails, SeveralFiles_EachHasItsName) {
  client_.Add("/x", "1\n2\n3\n");
  client_.Add("/y", "");
  ASSERT_TRUE(Tail({"/x", "/y", "/x"}, false).ok());
  EXPECT_EQ(printed_.str(), "==> /x <==\n2\n3\n\n==> /y <==\n\n==> /x <==\n2\n3\n");
}

TEST_F(Tails, OneIsMissing_TheOthersContinue) {
  client_.Add("/x", "1\n");
  EXPECT_TRUE(HasReason(Tail({"/none", "/x"}, true), v1::NO_ENTRY));
  EXPECT_EQ(printed_.str(), "==> /x <==\n1\n");
  EXPECT_EQ(reported_.size(), 1u);
}

TEST_F(Tails, Followed_ShowsOnlyWholeLines) {
  client_.Add("/x", "1\nunfinished");
  client_.Add("/y", "2\n");
  ASSERT_TRUE(Tail({"/x", "/y"}, true).ok());
  EXPECT_EQ(printed_.str(), "==> /x <==\n1\n\n==> /y <==\n2\n");
}

TEST_F(Tails, Json_HasPaths) {
  client_.Add("/x", "1\n");
  client_.Add("/y", "2\n");
  for (const bool follow : {false, true}) {
    printed_.str("");
    ASSERT_TRUE(Tail({"/x", "/y"}, follow, true).ok());
    EXPECT_EQ(printed_.str(),
              "{\"path\":\"/x\",\"offset\":0,\"bytes\":2,\"text\":\"1\"}\n"
              "{\"path\":\"/y\",\"offset\":0,\"bytes\":2,\"text\":\"2\"}\n");
  }
}

}  // namespace
}  // namespace appendfs::cli
