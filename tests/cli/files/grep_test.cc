#include "cli/files/grep.h"

#include <gtest/gtest.h>

#include "cli/files/time_options.h"
#include "tests/cli/fake_client.h"

namespace appendfs::cli {
namespace {

using Print = GrepOptions::Print;

class GrepTest : public ::testing::Test {
 protected:
  GrepTest() {
    client_.MakeNode(kRootInode, "web", {.type = v1::DIRECTORY, .mode = 0755}).value();
    client_.Add("/web/a", "one\ntwo\nthree");
    client_.Add("/web/b", "four\n");
    client_.Add("/web/link", "/web/a", v1::SYMLINK);
  }
  std::string Grep(const std::vector<std::string>& paths, const GrepOptions& options) {
    std::string printed;
    const absl::StatusOr<GrepResult> result = cli::Grep(
        client_, paths, options,
        [&](std::string_view text) {
          printed += text;
          return absl::OkStatus();
        },
        [&](const absl::Status& status) { errors_ += std::string(status.message()) + "\n"; });
    EXPECT_TRUE(result.ok()) << result.status();
    if (result.ok()) result_ = *result;
    return printed;
  }

  FakeClient client_;
  GrepResult result_;
  std::string errors_;
};

TEST_F(GrepTest, OneFile_PrintsLinesWithTheirEnds) {
  EXPECT_EQ(Grep({"/web/a"}, {.search = {.patterns = {"t"}}}), "two\nthree\n");
  EXPECT_TRUE(result_.found);
  EXPECT_EQ(Grep({"/web/a"}, {.search = {.patterns = {"x"}}}), "");
  EXPECT_FALSE(result_.found);
  EXPECT_FALSE(result_.failed);
}

TEST_F(GrepTest, Directory_PrintsNames_AndLeavesLinksOut) {
  EXPECT_EQ(Grep({"/web"}, {.search = {.patterns = {"o"}}, .files = {.recursive = true}}),
            "/web/a:one\n/web/a:two\n/web/b:four\n");
  EXPECT_EQ(Grep({"/web"}, {.search = {.patterns = {"o"}}}), "");
  EXPECT_TRUE(result_.failed);
  EXPECT_EQ(errors_, "/web: is a directory; -r searches it\n");
}

TEST_F(GrepTest, Missing_IsReported_AndOthersAreSearched) {
  EXPECT_EQ(Grep({"/none", "/web/b"}, {.search = {.patterns = {"o"}}}), "/web/b:four\n");
  EXPECT_TRUE(result_.failed);
  EXPECT_EQ(errors_, "/none: no such file or directory\n");
}

TEST_F(GrepTest, EndUnknown_WhatIsCertainIsSearched) {
  client_.nodes.at(client_.Resolve("/web/a")->inode.value()).certain_bytes = 8;
  const std::string error =
      "/web/a: its end could not be confirmed; its first 8 bytes can be read, there may be more\n";
  const std::string note =
      SummarizeGaps({.files = {{FileWarning::kInexactRange, {"/web/a"}}}}).at(0).text + "\n";
  const LineSearch search{.patterns = {"o"}, .since_ns = 10'000'000'000};
  EXPECT_EQ(Grep({"/web/a"}, {.search = search}), "one\ntwo\n");
  EXPECT_TRUE(result_.failed);
  EXPECT_EQ(errors_, error + note);
  EXPECT_EQ(Grep({"/web"}, {.search = search, .files = {.recursive = true}}),
            "/web/a:one\n/web/a:two\n");
  EXPECT_EQ(errors_, error + note + error + note);
}

TEST_F(GrepTest, EndUnknown_WhatIsCertainCounts) {
  client_.nodes.at(client_.Resolve("/web/a")->inode.value()).certain_bytes = 8;
  const LineSearch counts{.patterns = {"o"}, .only_count = true};
  EXPECT_EQ(Grep({"/web/a"}, {.search = counts, .print = Print::kFilesWith}), "/web/a\n");
  EXPECT_TRUE(result_.failed);
  EXPECT_EQ(Grep({"/web/a"}, {.search = counts, .print = Print::kCounts}), "2\n");
  const LineSearch none{.patterns = {"x"}, .only_count = true};
  EXPECT_EQ(Grep({"/web/a"}, {.search = none, .print = Print::kFilesWithout}), "")
      << "it may be in the rest";
}

TEST_F(GrepTest, Counts_AreOfEachFile_AndFilesAreNamed) {
  const LineSearch counts{.patterns = {"t"}, .only_count = true};
  EXPECT_EQ(Grep({"/web/a", "/web/b"}, {.search = counts, .print = Print::kCounts}),
            "/web/a:2\n/web/b:0\n");
  EXPECT_EQ(Grep({"/web/a", "/web/b"}, {.search = counts, .print = Print::kFilesWith}), "/web/a\n");
  EXPECT_EQ(Grep({"/web/a", "/web/b"}, {.search = counts, .print = Print::kFilesWithout}),
            "/web/b\n");
  EXPECT_TRUE(result_.found);
  EXPECT_EQ(Grep({"/web/b"}, {.search = counts, .print = Print::kFilesWithout}), "/web/b\n");
  EXPECT_FALSE(result_.found);
  EXPECT_EQ(Grep({"/web/a", "/web/b"}, {.search = counts, .print = Print::kNothing}), "");
  EXPECT_TRUE(result_.found);
}

TEST_F(GrepTest, Print_HasNumbersColorsOrJson) {
  const LineSearch places{.patterns = {"t"}, .positions = true};
  EXPECT_EQ(Grep({"/web/a"}, {.search = places, .numbers = true}), "2:two\n3:three\n");
  EXPECT_EQ(Grep({"/web/b"}, {.search = {.patterns = {"o"}}, .colors = true}),
            "f\x1b[1;31mo\x1b[mur\n");
  EXPECT_EQ(Grep({"/web/a"}, {.search = {.patterns = {"w"}, .positions = true}, .json = true}),
            "{\"path\":\"/web/a\",\"offset\":4,\"line\":2,\"text\":\"two\"}\n");
}

TEST_F(GrepTest, Json_HasMatchesAndContext) {
  const LineSearch search{.patterns = {"w."}, .positions = true, .lines_before = 1};
  EXPECT_EQ(Grep({"/web/a"}, {.search = search, .separators = true, .json = true}),
            "{\"path\":\"/web/a\",\"offset\":0,\"line\":1,\"text\":\"one\",\"context\":true}\n"
            "{\"path\":\"/web/a\",\"offset\":4,\"line\":2,\"text\":\"two\"}\n");
  EXPECT_EQ(Grep({"/web/a"}, {.search = search, .only_matching = true, .json = true}),
            "{\"path\":\"/web/a\",\"offset\":5,\"line\":2,\"text\":\"wo\"}\n");
}

TEST_F(GrepTest, LargeFile_EarlyMatchIsPrintedBeforeTheRestIsSearched) {
  client_.Add("/large", "first\n" + std::string(3 << 20, '\n') + "last\n");
  std::vector<std::string> writes;
  const auto collect = [&](std::string_view text) {
    writes.emplace_back(text);
    return absl::OkStatus();
  };
  // With this many strings the client reads the file, which is all that FakeClient supports.
  const GrepOptions options{.search = {.patterns = std::vector<std::string>(300, "st")}};
  EXPECT_TRUE(cli::Grep(client_, {"/large"}, options, collect, [](const absl::Status&) {}).ok());
  EXPECT_EQ(writes, (std::vector<std::string>{"first\n", "last\n"}));
}

}  // namespace
}  // namespace appendfs::cli
