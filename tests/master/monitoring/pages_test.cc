// Tests the pages of the web console, without an HTTP server.

#include "master/monitoring/pages/pages.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "common/str_cat.h"
#include "common/util/units.h"
#include "master/monitoring/pages/chart.h"
#include "master/monitoring/preview/file_end.h"
#include "master/state/name_search.h"
#include "tests/master/master_fixture.h"

namespace appendfs {
namespace {

bool Has(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

TEST(Html, Text_IsEscapedAndMarkupIsNot) {
  Html html;
  html << "<b title=\""_html
       << "\" onclick='x'&\n\xff"
       << "\">"_html << std::string("<script>") << "</b>"_html;
  EXPECT_EQ(html.text(),
            "<b title=\"&quot; onclick=&#39;x&#39;&amp;\\x0a\\xff\">&lt;script&gt;</b>");
  EXPECT_EQ(Html().AddLines("a\tb\n</pre>\x1b[2J\n").text(), "a\tb\n&lt;/pre&gt;\\x1b[2J\n");
  EXPECT_EQ(Html().AddLines("\xc2\x85").text(), "\\xc2\\x85");
}

TEST(Html, QueryValue_KeepsAnyBytes) {
  EXPECT_EQ(QueryValue("/a b+c&d\xff%"), "/a%20b%2bc%26d%ff%25");
}

TEST(Words, Numbers_AreShort) {
  EXPECT_EQ(FormatByteRate(1536), "1.5 KiB/s");
  EXPECT_EQ(FormatCount(1234567), "1,234,567");
  EXPECT_EQ(FormatCount(123), "123");
  EXPECT_EQ(FormatRate(0.4), "0.4/s");
  EXPECT_EQ(FormatMilliseconds(0.214), "0.21 ms");
  EXPECT_EQ(FormatAge(0, 200'000'000'000), "3m ago");
  EXPECT_EQ(FormatAge(5, 0), "now") << "clocks jump";
}

TEST(RateHistory, Steps_AreMeansAndGapsAreZero) {
  RateHistory history;
  const Duration start = RateHistory::kStep * 1000;
  EXPECT_TRUE(history.Steps(start).empty());
  history.Add({.appends = 10}, start);
  history.Add({.appends = 20}, start + std::chrono::seconds(1));
  history.Add({.appends = 7}, start + 2 * RateHistory::kStep);
  const auto steps = history.Steps(start + 2 * RateHistory::kStep);
  ASSERT_EQ(steps.size(), 3u);
  EXPECT_EQ(steps[0].appends, 15);
  EXPECT_EQ(steps[1].appends, 0);
  EXPECT_EQ(steps[2].appends, 7);
  const Duration later = start + RateHistory::kStep * (RateHistory::kSteps + 1);
  EXPECT_EQ(history.Steps(later).size(), RateHistory::kSteps) << "an hour at most";
  history.Add({}, later);
  EXPECT_EQ(history.Steps(later).front().appends, 7);
}

TEST(Chart, Curve_EndsAtTheRightWithItsValue) {
  const std::string text = Draw({"Load", {0, 10, 5}, 3, FormatRate}).text();
  EXPECT_TRUE(Has(text, "points=\"0.0,56.0 120.0,4.0 240.0,30.0 \""));
  EXPECT_TRUE(Has(text, "<strong>5.0/s</strong>"));
  EXPECT_TRUE(Has(text, "peak 10/s"));
  EXPECT_FALSE(Has(Draw({"Load", {}, 3, FormatRate}).text(), "polyline"));
}

// Serves each chunk from one string, starting at the chunk's file offset.
class TextBytes final : public ChunkBytes {
 public:
  absl::StatusOr<uint64_t> Length(const v1::Chunk& chunk) override {
    EXPECT_FALSE(holds_master) << "another one may have to lead meanwhile";
    return std::min<uint64_t>(text.size() - chunk.base_offset(), chunk.capacity());
  }
  absl::StatusOr<std::string> Read(const v1::Chunk& chunk, uint64_t offset,
                                   uint32_t length) override {
    if (chunk.handle() == unreadable) return MakeError(v1::UNREACHABLE, "no server answers");
    return text.substr(chunk.base_offset() + offset, length);
  }
  std::string text;
  uint64_t unreadable = 0;
  bool holds_master = false;
};

class FileEndTest : public ::testing::Test {
 protected:
  // Reads the tail of the text, split into chunks of 100 KiB.
  absl::StatusOr<FileEnd> Read(uint64_t after) {
    constexpr uint64_t kBytes = 100 << 10;
    std::vector<v1::Chunk> chunks;
    for (uint64_t base = 0; base <= bytes_.text.size(); base += kBytes) {
      v1::Chunk& chunk = chunks.emplace_back();
      chunk.set_handle(chunks.size());
      chunk.set_base_offset(base);
      chunk.set_capacity(kBytes);
    }
    return ReadFileEnd(chunks, after, bytes_);
  }
  TextBytes bytes_;
};

TEST_F(FileEndTest, LongFile_BeginsWithAWholeLineAndCrossesChunks) {
  while (bytes_.text.size() < (201 << 10)) bytes_.text += "a line of some length\n";
  const FileEnd end = Read(0).value();
  EXPECT_EQ(end.end, bytes_.text.size());
  EXPECT_LE(end.bytes.size(), FileEnd::kMaxBytes);
  EXPECT_GT(end.bytes.size(), FileEnd::kMaxBytes - 100);
  EXPECT_TRUE(end.bytes.starts_with("a line"));
  EXPECT_EQ(end.bytes, bytes_.text.substr(end.begin));
}

TEST_F(FileEndTest, After_GivesWhatIsNewOrItsEnd) {
  bytes_.text = "one\ntwo\n";
  EXPECT_EQ(Read(0)->bytes, "one\ntwo\n");
  EXPECT_EQ(Read(2)->bytes, "e\ntwo\n") << "nothing between two answers is left out";
  EXPECT_EQ(Read(8)->bytes, "");
  const FileEnd ahead = Read(100).value();
  EXPECT_EQ(ahead.bytes, "") << "a server that does not know the newest bytes yet";
  EXPECT_EQ(ahead.end, 8u);
}

TEST_F(FileEndTest, UnreadableChunk_HidesWhatIsBeforeItOnly) {
  bytes_.text = std::string(100 << 10, 'a') + "\nlast\n";
  bytes_.unreadable = 1;
  EXPECT_EQ(Read(0)->bytes, "last\n");
  bytes_.unreadable = 2;
  EXPECT_EQ(ReasonOf(Read(0).status()), v1::UNREACHABLE);
}

TEST(Preview, Default_ShowsTextOnlyOnAPortOfThisMachine) {
  EXPECT_EQ(PreviewOf("", "127.0.0.1:9401"), Preview::kPublic);
  EXPECT_EQ(PreviewOf("", "localhost:0"), Preview::kPublic);
  EXPECT_EQ(PreviewOf("", "[::1]:9401"), Preview::kPublic);
  EXPECT_EQ(PreviewOf("", "0.0.0.0:9401"), Preview::kNone);
  EXPECT_EQ(PreviewOf("", "localhost.example:9401"), Preview::kNone);
  EXPECT_EQ(PreviewOf("", ":9400"), Preview::kNone);
  EXPECT_EQ(PreviewOf("all", ":9400"), Preview::kAll);
  EXPECT_EQ(PreviewOf("none", "127.0.0.1:9401"), Preview::kNone);
}

class PagesTest : public MasterFixture {
 protected:
  std::string Get(const std::string& path, const HttpServer::Query& query = {}, int status = 200) {
    const HttpServer::Page page = pages_.at(path)({query, "localhost:9401"});
    EXPECT_EQ(page.status, status) << page.body;
    return page.body;
  }
  void Make(const std::string& name) {
    ASSERT_TRUE(ProposeAndWait(*opened_.log, MakeFileOp(session_, ++sequence_, name)).ok());
  }

  const std::unique_ptr<FileSystem> fs_ = MakePosixFileSystem();
  const SystemClock wall_{};
  EventLog events_{*fs_, "/nowhere", wall_};
  RateSampler rates_{[this] { return chunks_.ListServers(); }, wall_};
  TextBytes bytes_;
  v1::ListTrashResponse trash_;
  v1::ListSettingsResponse settings_;
  PageContext page_context_{.master = leader_context(),
                            .events = events_,
                            .rates = rates_,
                            .bytes = bytes_,
                            .preview = Preview::kPublic,
                            .release_master = [this] { bytes_.holds_master = false; },
                            .trash = [this](const v1::ListTrashRequest&) { return trash_; },
                            .settings = [this] { return settings_; }};
  const HttpServer::Pages pages_ = ClusterPages([this](const MakePage& make) {
    bytes_.holds_master = true;
    return make(page_context_);
  });
  const uint64_t session_ = OpenSession(*opened_.log);
  uint64_t sequence_ = 0;
};

TEST_F(PagesTest, Overview_ShowsHealthServersAndEvents) {
  events_.Emit({"disk-failed", ClusterEvent::Level::kWarning, "<i>sdb</i>"});
  const std::string page = Get("/");
  EXPECT_TRUE(Has(page, "<h1 id=\"health\">ok</h1>"));
  EXPECT_TRUE(Has(page, "<li class=\"warning\">"));
  EXPECT_TRUE(Has(page, "&lt;i&gt;sdb&lt;/i&gt;"));
  EXPECT_TRUE(Has(page, "Chunkservers"));
}

TEST_F(PagesTest, Directory_HostileNames_AreTextAndCanBeFollowed) {
  const std::string name = "<script>alert(1)</script>\xff\"'&?#+%";
  // File names cannot contain a slash.
  const std::string hostile = "<img src=x onerror=alert(1)>\xff\"'&?#+% \n";
  ASSERT_NO_FATAL_FAILURE(Make(hostile));
  const std::string page = Get("/files", {{"path", "/"}});
  EXPECT_FALSE(Has(page, "<img src=x"));
  EXPECT_TRUE(Has(page, "&lt;img src=x onerror=alert(1)&gt;\\xff&quot;&#39;&amp;?#+% \\x0a"));
  EXPECT_TRUE(Has(page, "path=" + QueryValue("/" + hostile)));
  EXPECT_TRUE(Has(Get("/files", {{"path", "/" + hostile}}), "inode"));
  EXPECT_FALSE(Has(Get("/files", {{"path", "/" + name}}, 404), "<script>alert"));
}

TEST_F(PagesTest, LargeDirectory_ComesInPages) {
  for (int i = 1000; i < 1250; ++i) ASSERT_NO_FATAL_FAILURE(Make(StrCat("f", i)));
  const std::string first = Get("/files", {{"path", "/"}});
  EXPECT_TRUE(Has(first, ">f1199<"));
  EXPECT_FALSE(Has(first, ">f1200<"));
  EXPECT_TRUE(Has(first, "&amp;after=f1199\">more</a>"));
  const std::string second = Get("/files", {{"path", "/"}, {"after", "f1199"}});
  EXPECT_TRUE(Has(second, ">f1200<"));
  EXPECT_TRUE(Has(second, ">f1249<"));
  EXPECT_FALSE(Has(second, ">more</a>"));
}

TEST_F(PagesTest, File_ShowsItsChunksAndReplicas) {
  absl::StatusOr<v1::MetaResult> made =
      ProposeAndWait(*opened_.log, MakeFileOp(session_, ++sequence_, "log"));
  const uint64_t handle = Allocate(made->make_node().entry().attributes().inode());
  const std::string page = Get("/files", {{"path", "/log"}});
  EXPECT_TRUE(Has(page, StrCat("handle ", handle)));
  EXPECT_TRUE(Has(page, "data-label=\"Replicas\""));
}

// A merged chunk has the index of its first part.
TEST_F(PagesTest, File_IsShownFromTheChunkWithThisNumberOn) {
  const uint64_t inode = ProposeAndWait(*opened_.log, MakeFileOp(session_, ++sequence_, "log"))
                             ->make_node()
                             .entry()
                             .attributes()
                             .inode();
  std::vector<uint64_t> handles;
  for (int i = 0; i < 5; ++i) {
    handles.push_back(Allocate(inode, handles.empty() ? 0 : handles.back()));
    v1::MetaOp op;
    op.mutable_begin_recovery()->set_handle(handles.back());
    op.mutable_begin_recovery()->set_epoch(2);
    ASSERT_FALSE(ProposeAndWait(*opened_.log, op)->has_error());
    op.mutable_seal_chunk()->set_handle(handles.back());
    op.mutable_seal_chunk()->set_epoch(2);
    op.mutable_seal_chunk()->set_length(3);
    ASSERT_FALSE(ProposeAndWait(*opened_.log, op)->has_error());
  }
  v1::MetaOp merge;
  merge.mutable_reserve_handles()->set_count(1);
  const uint64_t merged = ProposeAndWait(*opened_.log, merge)->id();
  for (int part : {0, 1, 2}) merge.mutable_merge_chunks()->add_parts(handles[part]);
  merge.mutable_merge_chunks()->set_handle(merged);
  for (uint64_t member : {1, 2}) merge.mutable_merge_chunks()->add_members(member);
  const v1::MetaResult result = ProposeAndWait(*opened_.log, merge).value();
  ASSERT_FALSE(result.has_error()) << result.error().message();
  const std::string page = Get("/files", {{"path", "/log"}, {"chunk", "4"}});
  EXPECT_TRUE(Has(page, StrCat("handle ", handles[4])));
  EXPECT_FALSE(Has(page, StrCat("handle ", handles[3])));
}

TEST_F(PagesTest, Text_IsShownForWorldReadableFiles) {
  v1::MetaOp op = MakeFileOp(session_, ++sequence_, "log");
  op.mutable_make_node()->set_mode(0644);
  const uint64_t inode = ProposeAndWait(*opened_.log, op)->make_node().entry().attributes().inode();
  Allocate(inode);
  bytes_.text = "</b>1\n2\n";  // a chunk has ten bytes here
  EXPECT_TRUE(Has(Get("/files", {{"path", "/log"}}), ">&lt;/b&gt;1\n2\n</pre>"));
  const std::string more = Get("/text", {{"path", "/log"}, {"after", "6"}});
  EXPECT_TRUE(Has(more, "data-begin=\"6\" data-end=\"8\""));
  EXPECT_TRUE(Has(more, ">2\n</pre>"));
  bytes_.text = std::string("a\0b", 3);
  EXPECT_FALSE(Has(Get("/text", {{"path", "/log"}}), "Binary data is not shown"));
  bytes_.text = std::string("\0\1\2\0b", 5);
  EXPECT_TRUE(Has(Get("/text", {{"path", "/log"}}), "Binary data is not shown"));

  op = MakeFileOp(session_, ++sequence_, "secret");
  op.mutable_make_node()->set_mode(0640);
  ASSERT_TRUE(ProposeAndWait(*opened_.log, op).ok());
  EXPECT_TRUE(Has(Get("/text", {{"path", "/secret"}}, 403), "not world-readable"));
  Get("/text", {{"path", "/gone"}}, 404);
}

TEST_F(PagesTest, RelayedFile_LeavesTheTailToTheConsole) {
  ASSERT_NO_FATAL_FAILURE(Make("log"));
  page_context_.is_relayed = true;
  page_context_.preview = Preview::kNone;
  EXPECT_TRUE(Has(Get("/files", {{"path", "/log"}}), "data-load=\"text?path=/log\""));
  EXPECT_TRUE(Has(Get("/text", {{"path", "/log"}}, 403), "--viewer-preview"));
}

// `appendfs console` serves the pages below a secret path.
TEST_F(PagesTest, Links_AreRelative) {
  ASSERT_NO_FATAL_FAILURE(Make("log"));
  for (const auto& [path, handler] : pages_)
    for (const char* file : {"/", "/log"}) {
      const std::string page = handler({{{"path", file}, {"q", "o"}, {"id", "4"}}, ""}).body;
      EXPECT_FALSE(Has(page, "=\"/")) << path;
    }
}

TEST_F(PagesTest, Search_FindsNamesChunksAndServers) {
  ASSERT_NO_FATAL_FAILURE(Make("Web-access.log"));
  absl::StatusOr<v1::MetaResult> made =
      ProposeAndWait(*opened_.log, MakeFileOp(session_, ++sequence_, "other<b>"));
  const uint64_t handle = Allocate(made->make_node().entry().attributes().inode());
  const std::string page = Get("/search", {{"q", " web-ACC "}});
  EXPECT_TRUE(Has(page, ">/Web-access.log</bdi>"));
  EXPECT_FALSE(Has(page, "other"));
  const std::string chunk = Get("/search", {{"q", StrCat("chunk=", handle)}});
  EXPECT_TRUE(Has(chunk, "/other&lt;b&gt;</bdi></a></p>"));
  EXPECT_TRUE(Has(chunk, "No matching file names")) << "the file is named once";
  EXPECT_TRUE(Has(Get("/search", {{"q", "4"}}), "server?id=4"));
  EXPECT_TRUE(Has(Get("/search", {{"q", "/Web-access.log"}}), "inode")) << "the file itself";
  EXPECT_TRUE(Has(Get("/search", {{"q", "nothing like it"}}), "No matching file names"));
}

TEST_F(PagesTest, Search_LimitReached_ResumesFromCursor) {
  for (int i = 100; i < 110; ++i) ASSERT_NO_FATAL_FAILURE(Make(StrCat("f", i)));
  const std::unique_ptr<KeyValueReader> tables = opened_.log->Snapshot();
  NameSearch search{.text = "f1", .max_results = 4};
  std::vector<std::string> paths;
  do {
    const FoundNames found = SearchNames(*tables, wall_, search).value();
    EXPECT_LE(found.names.size(), 4u);
    for (const FoundNames::Name& name : found.names) paths.push_back(name.path);
    search.after = found.next;
  } while (!search.after.empty());
  EXPECT_EQ(paths.size(), 10u);
  EXPECT_EQ(paths.back(), "/f109");
}

TEST_F(PagesTest, Lists_ShowHostileTextAsText) {
  const std::string hostile = "<img src=x>\"";
  v1::TrashedFile& file = *trash_.add_files();
  file.set_path("/" + hostile + "\xff");
  file.set_deleted_by(hostile);
  v1::Setting& setting = *settings_.add_settings();
  setting.set_name("repair-rate");
  setting.set_kind(v1::Setting::BYTES_PER_SECOND);
  setting.set_value(50 << 20);
  setting.add_exceptions()->set_who(hostile);
  EXPECT_TRUE(Has(Get("/trash"), "/&lt;img src=x&gt;&quot;\\xff"));
  EXPECT_TRUE(Has(Get("/settings"), "50 MiB/s"));
  EXPECT_TRUE(Has(Get("/clients"), "No clients are connected"));
  EXPECT_TRUE(Has(Get("/quotas"), "No quotas are set"));
  for (const char* page : {"/trash", "/settings"}) EXPECT_FALSE(Has(Get(page), "<img src=x"));
  EXPECT_TRUE(Has(Get("/server", {{"id", "4"}}), "Chunkserver 4"));
  Get("/server", {{"id", "x"}}, 404);
}

TEST_F(PagesTest, Assets_AreInTheProgram) {
  EXPECT_TRUE(Has(Get("/page.css"), "prefers-color-scheme: dark"));
  EXPECT_TRUE(Has(Get("/page.js"), "replaceWith"));
  EXPECT_TRUE(Has(Get("/icon.svg"), "<svg"));
}

}  // namespace
}  // namespace appendfs
