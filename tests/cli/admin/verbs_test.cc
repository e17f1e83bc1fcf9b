#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "cli/copy/transfer.h"
#include "cli/files/listing.h"
#include "cli/files/tail_files.h"
#include "cli/files/verbs.h"
#include "tests/cli/fake_client.h"

namespace appendfs::cli {
namespace {

class Verbs : public ::testing::Test {
 protected:
  Verbs() {
    char name[] = "/tmp/appendfs-cli-test-XXXXXX";
    directory_ = mkdtemp(name);
  }
  ~Verbs() override { std::filesystem::remove_all(directory_); }

  std::string Local(const std::string& name) { return directory_ + "/" + name; }
  std::string WriteLocal(const std::string& name, const std::string& bytes) {
    std::ofstream(Local(name), std::ios::binary) << bytes;
    return Local(name);
  }
  std::string ReadLocal(const std::string& name) {
    std::ifstream file(Local(name), std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
  }
  // Feeds `input` to append as its standard input.
  absl::Status Append(const std::string& input, const AppendOptions& options = {}) {
    LocalSource source = *LocalSource::Open(WriteLocal("input", input));
    return AppendAll(client_, source.fd(), "/log", options, output_);
  }
  absl::Status Tail(uint64_t lines, bool json = false) {
    auto sink = [this](std::string_view bytes) {
      printed_ << bytes;
      return absl::OkStatus();
    };
    return TailFiles(client_, {"/log"}, {.lines = lines}, json, sink, nullptr,
                     [](const absl::Status&) {});
  }

  absl::Status List(const std::string& path, bool details = false) {
    return cli::List(client_, path, {.details = details}, output_, report_);
  }
  absl::StatusOr<uint64_t> Remove(const std::string& path, RemoveOptions options) {
    return cli::Remove(client_, path, options, report_);
  }

  FakeClient client_;
  std::ostringstream printed_;
  Output output_{printed_};
  std::vector<std::string> reported_;
  const std::function<void(const absl::Status&)> report_ = [this](const absl::Status& status) {
    reported_.emplace_back(status.message());
  };
  std::string directory_;
};

TEST_F(Verbs, Ls_MoreThanAPage_ListsAllInOrder) {
  for (const char* name : {"/e", "/d", "/c", "/b", "/.a"}) client_.Add(name, "");
  ASSERT_TRUE(List("/").ok());
  EXPECT_EQ(printed_.str(), ".a\nb\nc\nd\ne\n");
}

TEST_F(Verbs, Ls_Json_HasSizesTypesAndTargets) {
  client_.Add("/a", "12345");
  client_.Add("/l", "a", v1::SYMLINK);
  output_.json = true;
  ASSERT_TRUE(List("/").ok());
  EXPECT_NE(printed_.str().find(R"("size": 5)"), std::string::npos);
  EXPECT_NE(printed_.str().find(R"("target": "a")"), std::string::npos);
}

TEST_F(Verbs, Ls_Missing_NamesThePath) {
  absl::Status status = List("/none");
  EXPECT_TRUE(HasReason(status, v1::NO_ENTRY));
  EXPECT_EQ(status.message(), "/none: no such file or directory");
}

TEST_F(Verbs, Ls_SizeOfOneIsUnknown_AllAreListed) {
  client_.Add("/a", "12345");
  client_.Add("/b", "123").certain_bytes = 1;
  client_.Add("/c", "1");
  ASSERT_TRUE(List("/").ok());
  EXPECT_EQ(printed_.str(), "a\nb\nc\n");
  EXPECT_TRUE(reported_.empty());
  ASSERT_TRUE(List("/b").ok());

  printed_.str("");
  ASSERT_TRUE(List("/", /*details=*/true).ok());
  EXPECT_EQ(std::ranges::count(printed_.str(), '\n'), 3) << printed_.str();
  EXPECT_NE(printed_.str().find(" ? "), std::string::npos) << printed_.str();
  ASSERT_EQ(reported_.size(), 1u);
  EXPECT_TRUE(reported_[0].starts_with("/b: ")) << reported_[0];
}

TEST_F(Verbs, Stat_Symlink_IsTheLinkItself) {
  client_.Add("/a", "x");
  client_.Add("/l", "a", v1::SYMLINK);
  output_.json = true;
  ASSERT_TRUE(ShowStatus(client_, "/l", output_).ok());
  EXPECT_NE(printed_.str().find(R"("type":"symbolic link")"), std::string::npos);
}

TEST_F(Verbs, Put_NewFile_IsCompleteWithoutTemporaryFile) {
  std::string bytes(3500, 'x');  // several records
  absl::StatusOr<Transferred> done = Put(client_, WriteLocal("in", bytes), "/new", false);
  ASSERT_TRUE(done.ok()) << done.status();
  EXPECT_EQ(done->bytes, bytes.size());
  EXPECT_EQ(client_.Contents("/new"), bytes);
  EXPECT_EQ(client_.nodes.at(1).entries.size(), 1u);
}

TEST_F(Verbs, Put_IntoDirectory_TakesTheLocalName) {
  client_.Add("/d", "", v1::DIRECTORY);
  ASSERT_TRUE(Put(client_, WriteLocal("in", "abc"), "/d", false).ok());
  EXPECT_EQ(client_.Contents("/d/in"), "abc");
}

TEST_F(Verbs, Put_StandardInputIntoDirectory_RequiresAName) {
  client_.Add("/d", "", v1::DIRECTORY);
  for (const char* path : {"/d", "/d/"}) {
    const absl::Status status = Put(client_, "-", path, false).status();
    EXPECT_TRUE(HasReason(status, v1::IS_DIRECTORY)) << status;
    EXPECT_EQ(status.message(), "standard input has no name: write /d/NAME");
  }
}

TEST_F(Verbs, Put_ExistingFile_IsRefusedAndUnchanged) {
  client_.Add("/old", "old");
  absl::Status status = Put(client_, WriteLocal("in", "abc"), "/old", false).status();
  EXPECT_TRUE(HasReason(status, v1::ENTRY_EXISTS)) << status;
  EXPECT_EQ(client_.Contents("/old"), "old");
}

TEST_F(Verbs, Put_FailsHalfWay_LeavesNothing) {
  client_.fail_after_appends = 1;
  absl::Status status =
      Put(client_, WriteLocal("in", std::string(3000, 'x')), "/new", false).status();
  EXPECT_TRUE(HasReason(status, v1::QUORUM_LOST)) << status;
  EXPECT_TRUE(client_.nodes.at(1).entries.empty());
}

TEST_F(Verbs, Put_Refused_ReadsNoFurther) {
  client_.fail_after_appends = 1;
  const LocalSource source = *LocalSource::Open(WriteLocal("in", std::string(9000, 'x')));
  Progress progress("", 0, /*enabled=*/false);
  const ParentEntry place{kRootInode, "/", "new"};
  EXPECT_TRUE(HasReason(PutAt(client_, source, place, progress).status(), v1::QUORUM_LOST));
  EXPECT_EQ(lseek(source.fd(), 0, SEEK_CUR), 2000) << "one was taken, one refused";
}

TEST_F(Verbs, Get_ExistingLocalFile_IsReplacedWhenComplete) {
  client_.Add("/a", "remote bytes");
  WriteLocal("out", "local bytes that are longer");
  ASSERT_TRUE(Get(client_, "/a", Local("out"), false).ok());
  EXPECT_EQ(ReadLocal("out"), "remote bytes");
}

TEST_F(Verbs, Get_PrivateFile_CopyIsPrivate) {
  FileStatus& status = client_.Add("/keys.log", "secret\n").status;
  status.mode = 0600;
  status.uid = geteuid();
  ASSERT_TRUE(Get(client_, "/keys.log", Local("out"), false).ok());
  EXPECT_EQ(std::filesystem::status(Local("out")).permissions(), std::filesystem::perms(0600));
}

TEST_F(Verbs, Get_Missing_LeavesLocalAlone) {
  WriteLocal("out", "mine");
  EXPECT_TRUE(HasReason(Get(client_, "/none", Local("out"), false).status(), v1::NO_ENTRY));
  EXPECT_EQ(ReadLocal("out"), "mine");
}

TEST_F(Verbs, Get_PartIsLost_LeavesNothingThatLooksWhole) {
  client_.Add("/a", "0123456789");
  client_.lost_from = 4;
  const absl::Status lost = Get(client_, "/a", Local("out"), false).status();
  EXPECT_TRUE(HasReason(lost, v1::INPUT_OUTPUT)) << lost;
  EXPECT_NE(lost.message().find("'appendfs cat'"), absl::string_view::npos) << lost;
  EXPECT_TRUE(std::filesystem::is_empty(directory_));
  WriteLocal("out", "mine");
  EXPECT_FALSE(Get(client_, "/a", Local("out"), false).ok());
  EXPECT_EQ(ReadLocal("out"), "mine");
}

TEST_F(Verbs, Fetch_RangePastTheEnd_IsShort) {
  client_.Add("/a", "0123456789");
  std::string got;
  auto sink = [&got](std::string_view bytes) {
    got += bytes;
    return absl::OkStatus();
  };
  ASSERT_TRUE(Fetch(client_, "/a", 8, 100, sink, false).ok());
  EXPECT_EQ(got, "89");
  got.clear();
  ASSERT_TRUE(Fetch(client_, "/a", 100, 5, sink, false).ok());
  EXPECT_EQ(got, "");
  EXPECT_TRUE(HasReason(Fetch(client_, "/", 0, 1, sink, false).status(), v1::IS_DIRECTORY));
}

TEST_F(Verbs, FetchAndTail_EndUnknown_PrintWhatIsCertainAndFail) {
  client_.Add("/log", "one\ntwo\nthree\n").certain_bytes = 8;
  std::string got;
  auto sink = [&got](std::string_view bytes) {
    got += bytes;
    return absl::OkStatus();
  };
  const absl::Status fetched = Fetch(client_, "/log", 0, 100, sink, false).status();
  EXPECT_EQ(got, "one\ntwo\n");
  EXPECT_TRUE(HasReason(fetched, v1::TIMED_OUT)) << fetched;
  EXPECT_NE(FromAbsl(fetched.message()).find("its first 8 bytes"), std::string::npos) << fetched;
  EXPECT_TRUE(Fetch(client_, "/log", 0, 8, sink, false).ok()) << "all that was asked for";
  EXPECT_TRUE(HasReason(Tail(1), v1::TIMED_OUT));
  EXPECT_EQ(printed_.str(), "two\n");
}

TEST_F(Verbs, Append_Lines_AreOneRecordEach) {
  ASSERT_TRUE(Append("one\ntwo\nno newline").ok());
  EXPECT_EQ(client_.Contents("/log"), "one\ntwo\nno newline");
  EXPECT_EQ(client_.nodes.at(2).appends, 3);
}

TEST_F(Verbs, Append_Whole_IsOneRecord) {
  ASSERT_TRUE(Append("one\ntwo\n", {.whole = true}).ok());
  EXPECT_EQ(client_.nodes.at(2).appends, 1);
}

TEST_F(Verbs, Append_Nothing_StillMakesTheFile) {
  ASSERT_TRUE(Append("").ok());
  EXPECT_TRUE(client_.Has("/log"));
}

TEST_F(Verbs, Append_NoCreate_MissingFileIsAnError) {
  EXPECT_TRUE(HasReason(Append("x\n", {.no_create = true}), v1::NO_ENTRY));
  EXPECT_FALSE(client_.Has("/log"));
}

TEST_F(Verbs, Append_Verbose_SaysEachOffset) {
  ASSERT_TRUE(Append("one\nthree\n", {.verbose = true}).ok());
  EXPECT_EQ(printed_.str(), "1 0 4\n2 4 6\n");
}

TEST_F(Verbs, Append_LineTooLong_IsSplitAndReportedAtTheEnd) {
  absl::Status status = Append("short\n" + std::string(2000, 'x') + "\nlast\n");
  EXPECT_TRUE(HasReason(status, v1::TOO_LARGE));
  EXPECT_NE(status.ToString().find("record 2"), std::string::npos) << status;
  const std::string full = std::string(999, 'x') + "\n";
  EXPECT_EQ(client_.Contents("/log"), "short\n" + full + full + "xx\nlast\n");
}

TEST_F(Verbs, Append_Failure_NamesTheFirstRecordThatFailed) {
  client_.fail_after_appends = 2;
  absl::Status status = Append("1\n2\n3\n4\n");
  EXPECT_TRUE(HasReason(status, v1::QUORUM_LOST));
  EXPECT_EQ(status.message(), "/log: record 3: two servers are away");
}

TEST_F(Verbs, Tail_LastLines_WithAndWithoutFinalNewline) {
  FakeClient::Node& node = client_.Add("/log", "a\nb\nc\n");
  ASSERT_TRUE(Tail(2).ok());
  EXPECT_EQ(printed_.str(), "b\nc\n");
  printed_.str("");
  node.bytes = "a\nb\nc";
  ASSERT_TRUE(Tail(2).ok());
  EXPECT_EQ(printed_.str(), "b\nc");
}

TEST_F(Verbs, Tail_FewerLinesOrNone_PrintsWhatThereIs) {
  client_.Add("/log", "a\nb\n");
  ASSERT_TRUE(Tail(100).ok());
  EXPECT_EQ(printed_.str(), "a\nb\n");
  printed_.str("");
  ASSERT_TRUE(Tail(0).ok());
  EXPECT_EQ(printed_.str(), "");
}

TEST_F(Verbs, Tail_LinesAcrossBlocks_AreFound) {
  std::string line(50'000, 'x');
  client_.Add("/log", line + "1\n" + line + "2\n" + line + "3\n");
  ASSERT_TRUE(Tail(2).ok());
  EXPECT_EQ(printed_.str(), line + "2\n" + line + "3\n");
}

TEST_F(Verbs, Tail_Json_HasOffsets) {
  client_.Add("/log", "a\nbc\nd");
  ASSERT_TRUE(Tail(2, true).ok());
  EXPECT_EQ(
      printed_.str(),
      "{\"offset\":2,\"bytes\":3,\"text\":\"bc\"}\n{\"offset\":5,\"bytes\":1,\"text\":\"d\"}\n");
}

TEST_F(Verbs, Follow_ReplicasUnavailable_Retries) {
  client_.Add("/log", "one\ntwo\n");
  for (const Reason reason :
       {v1::UNREACHABLE, v1::STALE_EPOCH, v1::UNKNOWN_CHUNK, v1::GRANT_OUTDATED})
    client_.failures_of_reads.push_back(MakeError(reason, "the others are away"));
  std::string lines;
  const auto sink = [&](std::string_view bytes) {
    lines += bytes;
    return absl::OkStatus();
  };
  const absl::Status followed = TailFiles(
      client_, {"/log"}, {.from_line = 1, .follow = true}, /*json=*/false, sink,
      [&] { return lines.size() == 8; }, report_);
  EXPECT_TRUE(followed.ok()) << followed;
  EXPECT_EQ(lines, "one\ntwo\n");
}

TEST_F(Verbs, Tail_FollowsLinesThatItPrints) {
  const std::string line = std::string(17 << 20, 'x') + "\n";
  client_.Add("/log", "first\n" + line);
  std::string printed;
  const auto sink = [&](std::string_view bytes) {
    printed += bytes;
    return absl::OkStatus();
  };
  const auto stop = [&] { return !printed.empty(); };
  const TailOptions options{.lines = 1, .follow = true};
  const absl::Status followed =
      TailFiles(client_, {"/log"}, options, /*json=*/false, sink, stop, report_);
  EXPECT_TRUE(followed.ok()) << followed;
  EXPECT_TRUE(printed == line) << printed.size();
}

TEST(TailVerb, Arguments_CountAfterFlags_IsTheOption) {
  using Words = std::vector<std::string>;
  EXPECT_EQ(WithLineCountAsOption({"tail", "-5", "/f"}), (Words{"tail", "-n", "5", "/f"}));
  EXPECT_EQ(WithLineCountAsOption({"tail", "-f", "-5", "/f"}),
            (Words{"tail", "-f", "-n", "5", "/f"}));
  EXPECT_EQ(WithLineCountAsOption({"tail", "--json", "-3", "/f"}),
            (Words{"tail", "--json", "-n", "3", "/f"}));
  EXPECT_EQ(WithLineCountAsOption({"tail", "--timeout=1s", "-3", "/f"}),
            (Words{"tail", "--timeout=1s", "-n", "3", "/f"}));
  EXPECT_EQ(WithLineCountAsOption({"--master", "m", "tail", "-qF", "-20f", "--follow=name"}),
            (Words{"--master", "m", "tail", "-qF", "-n", "20", "-f", "-F"}));
  for (const Words& kept :
       {Words{"tail", "-fc", "-5", "/f"}, Words{"ls", "tail", "-1"}, Words{"tail", ""},
        Words{"tail", "-n", "-5", "/f"}, Words{"tail", "--lines", "-5", "/f"},
        Words{"tail", "--", "-5"}, Words{"ls", "-5"}})
    EXPECT_EQ(WithLineCountAsOption(kept), kept);
}

TEST_F(Verbs, Rm_Directory_NeedsRecursive) {
  client_.Add("/d", "", v1::DIRECTORY);
  client_.Add("/d/sub", "", v1::DIRECTORY);
  for (int i = 0; i < 10; ++i) client_.Add("/d/sub/" + std::to_string(i), "");
  EXPECT_TRUE(HasReason(Remove("/d", {}).status(), v1::IS_DIRECTORY));
  absl::StatusOr<uint64_t> removed = Remove("/d", {.recursive = true});
  ASSERT_TRUE(removed.ok()) << removed.status();
  EXPECT_EQ(*removed, 12u);
  EXPECT_FALSE(client_.Has("/d"));
}

TEST_F(Verbs, Rm_OneFileIsRetained_RemovesTheOthers) {
  for (const char* directory : {"/d", "/d/b", "/d/c"}) client_.Add(directory, "", v1::DIRECTORY);
  client_.Add("/d/a", "").is_retained = true;
  client_.Add("/d/b/kept", "").is_retained = true;
  for (int i = 0; i < 10; ++i) client_.Add("/d/b/" + std::to_string(i), "");
  client_.Add("/d/c/f", "");
  const absl::Status status = Remove("/d", {.recursive = true}).status();
  EXPECT_TRUE(HasReason(status, v1::NOT_PERMITTED)) << status;
  EXPECT_EQ(status.message(), "/d: could not be removed completely; removed 12 entries");
  EXPECT_EQ(reported_, (std::vector<std::string>{"/d/a: is kept", "/d/b/kept: is kept"}));
  EXPECT_TRUE(client_.Has("/d/b/kept"));
  EXPECT_FALSE(client_.Has("/d/b/0"));
  EXPECT_FALSE(client_.Has("/d/c"));
}

TEST_F(Verbs, Rm_Missing_IsAnErrorUnlessForced) {
  EXPECT_TRUE(HasReason(Remove("/none", {}).status(), v1::NO_ENTRY));
  EXPECT_EQ(*Remove("/none", {.force = true}), 0u);
  EXPECT_EQ(*Remove("/none/x", {.force = true}), 0u);
}

TEST_F(Verbs, Rm_SymlinkToDirectory_RemovesTheLinkOnly) {
  client_.Add("/d", "", v1::DIRECTORY);
  client_.Add("/d/f", "");
  client_.Add("/l", "/d", v1::SYMLINK);
  ASSERT_TRUE(Remove("/l", {.recursive = true}).ok());
  EXPECT_TRUE(client_.Has("/d/f"));
}

TEST_F(Verbs, Rm_PathEndingInDots_IsRefusedEvenIfForced) {
  for (const char* directory : {"/logs", "/logs/web"}) client_.Add(directory, "", v1::DIRECTORY);
  for (const char* path : {"/logs/web/..", "/logs/web/../", "/logs/web/.", "/logs/web/.//", "."}) {
    const absl::Status refused = Remove(path, {.recursive = true, .force = true}).status();
    EXPECT_TRUE(HasReason(refused, v1::INVALID)) << path << ": " << refused;
    EXPECT_TRUE(client_.Has("/logs/web")) << path;
  }
  EXPECT_EQ(Remove("/logs/web/../web/", {.recursive = true}).value(), 1u);
}

TEST_F(Verbs, RmAndMv_TrailingSlashAfterAFileOrSymlink_ChangeNothing) {
  client_.Add("/d", "", v1::DIRECTORY);
  client_.Add("/d/f", "");
  client_.Add("/l", "/d", v1::SYMLINK);
  for (const char* path : {"/d/f/", "/l/"}) {
    EXPECT_TRUE(HasReason(Remove(path, {.recursive = true}).status(), v1::NOT_DIRECTORY)) << path;
    EXPECT_EQ(Remove(path, {.recursive = true, .force = true}).value(), 0u) << path;
    EXPECT_TRUE(HasReason(Move(client_, path, "/new", {}).status(), v1::NOT_DIRECTORY)) << path;
    EXPECT_TRUE(
        HasReason(Move(client_, "/d", path, {.exchange = true}).status(), v1::NOT_DIRECTORY))
        << path;
  }
  EXPECT_TRUE(HasReason(Move(client_, "/d/f", "/d/.", {.exchange = true}).status(), v1::INVALID));
  EXPECT_TRUE(client_.Has("/d/f"));
  EXPECT_TRUE(client_.Has("/l"));
}

TEST_F(Verbs, Mv_ToDirectory_GoesInto) {
  client_.Add("/d", "", v1::DIRECTORY);
  client_.Add("/a", "x");
  EXPECT_EQ(*Move(client_, "/a", "/d", {}), "/d/a");
  EXPECT_EQ(*Move(client_, "/d/a", "/b", {}), "/b");
  EXPECT_EQ(client_.Contents("/b"), "x");
}

TEST_F(Verbs, Mkdir_Parents_MakesWhatIsMissing) {
  EXPECT_TRUE(HasReason(MakeDirectory(client_, "/a/b", {}), v1::NO_ENTRY));
  ASSERT_TRUE(MakeDirectory(client_, "/a/b/c", {.parents = true}).ok());
  EXPECT_TRUE(client_.Has("/a/b/c"));
  EXPECT_TRUE(MakeDirectory(client_, "/a/b/c", {.parents = true}).ok());
  EXPECT_TRUE(MakeDirectory(client_, "/", {.parents = true}).ok());
  EXPECT_TRUE(HasReason(MakeDirectory(client_, "/a", {}), v1::ENTRY_EXISTS));
  client_.Add("/f", "");
  EXPECT_TRUE(HasReason(MakeDirectory(client_, "/f/x", {.parents = true}), v1::NOT_DIRECTORY));
}

TEST_F(Verbs, Mkdir_ParentsWithDanglingSymlink_IsAnError) {
  client_.Add("/l", "/gone", v1::SYMLINK);
  EXPECT_TRUE(HasReason(MakeDirectory(client_, "/l", {.parents = true}), v1::ENTRY_EXISTS));
  EXPECT_TRUE(HasReason(MakeDirectory(client_, "/l/x", {.parents = true}), v1::ENTRY_EXISTS));
}

// Looking up, renaming and appending to a file must not require its length.
TEST_F(Verbs, FileLengthUnknown_MetadataOperationsWork) {
  client_.Add("/log", "one\n").certain_bytes = 1;
  EXPECT_TRUE(Append("two\n").ok());
  EXPECT_TRUE(
      HasReason(Put(client_, WriteLocal("in", ""), "/log", false).status(), v1::ENTRY_EXISTS));
  client_.Add("/new", "");
  EXPECT_EQ(*Move(client_, "/new", "/log", {}), "/log");
}

TEST_F(Verbs, Mkdir_ParentsThroughSymlink_AreCreatedAtItsTarget) {
  for (const char* path : {"/x", "/y", "/y/z"}) client_.Add(path, "", v1::DIRECTORY);
  client_.Add("/x/l", "/y/z", v1::SYMLINK);
  ASSERT_TRUE(MakeDirectory(client_, "x/l/../new/sub/", {.parents = true}).ok());
  EXPECT_TRUE(client_.Has("/y/new/sub"));
  EXPECT_FALSE(client_.Has("/x/new"));
}

}  // namespace
}  // namespace appendfs::cli
