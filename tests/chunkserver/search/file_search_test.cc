#include "client/search/file_search.h"

#include <gtest/gtest.h>

#include <mutex>
#include <string>
#include <vector>

#include "absl/synchronization/notification.h"
#include "client/search/decompressor.h"
#include "client/search/part_joiner.h"
#include "common/interruption.h"
#include "tests/chunkserver/search/log_lines.h"
#include "tests/chunkserver/search/searched_file.h"
#include "tests/common/search/random_patterns.h"

namespace appendfs {
namespace {

struct Line {
  std::string bytes;
  uint64_t offset = 0, number = 0;
  bool is_context = false;
  bool operator==(const Line&) const = default;
};
void PrintTo(const Line& line, std::ostream* out) {
  *out << line.number << "@" << line.offset << ":" << line.bytes;
}

class Collected final : public LineListener {
 public:
  absl::Status OnLine(const FoundLine& line) override {
    lines.push_back({std::string(line.bytes), line.offset, line.number, line.is_context});
    return absl::OkStatus();
  }
  std::vector<Line> lines;
};

std::vector<Line> GrepPlainly(const std::string& text, const LineSearch& search) {
  const auto matcher = CompilePatterns(search.patterns, search.syntax).value().matcher;
  std::vector<Line> all, found;
  std::vector<size_t> selected;
  for (size_t begin = 0; begin < text.size(); begin += all.back().bytes.size()) {
    const std::string_view line = FirstLine(std::string_view(text).substr(begin));
    const bool is_selected = matcher->Matches(StripNewline(line)) != search.invert &&
                             (search.limit == 0 || selected.size() < search.limit);
    if (is_selected) selected.push_back(all.size());
    all.push_back({std::string(line), search.positions ? begin : 0,
                   search.positions ? all.size() + 1 : 1, !is_selected});
  }
  for (size_t i = 0; i < all.size(); ++i) {
    const auto is_near = [&](size_t one) {
      return i + search.lines_before >= one && i <= one + search.lines_after;
    };
    if (std::any_of(selected.begin(), selected.end(), is_near)) found.push_back(all[i]);
  }
  return found;
}

// Returns ascending random offsets after `begin`, the last of which is `end`. Some are at line
// boundaries.
std::vector<uint64_t> RandomEnds(RandomPatterns& random, const std::string& text, uint64_t begin,
                                 uint64_t end) {
  std::vector<uint64_t> ends;
  const int longest = 1 + random.Below(200);
  const bool behind_lines = random.Below(3) > 0;
  while (begin < end) {
    uint64_t next = std::min(end, begin + 1 + random.Below(longest));
    if (behind_lines) next = std::min<uint64_t>(end, text.find('\n', next - 1) + 1);
    if (next <= begin) next = end;
    ends.push_back(begin = next);
  }
  return ends;
}

// Chunks, frames, pieces and responses end at arbitrary offsets, and servers fail at random. The
// result must equal that of searching the file in one piece.
TEST(FileSearchTest, Run_RandomCutsAndFailures_AsGrep) {
  for (uint32_t seed = 1; seed <= 400; ++seed) {
    RandomPatterns random(seed);
    SearchedFile cluster(random.Text(1 + random.Below(60)));
    const std::string& text = cluster.text();
    if (text.empty()) continue;
    cluster.bounds = {.piece_bytes = 1 + static_cast<uint64_t>(random.Below(100)),
                      .answer_bytes = 1 + static_cast<uint64_t>(random.Below(300)),
                      .answer_positions = 1 + random.Below(10),
                      .max_edge_bytes = static_cast<size_t>(random.Below(60)),
                      .is_late = random.Below(4) == 0};
    uint64_t begin = 0;
    for (const uint64_t end : RandomEnds(random, text, 0, text.size())) {
      cluster.AddChunk(end, random.Below(3) > 0 ? RandomEnds(random, text, begin, end)
                                                : std::vector<uint64_t>());
      begin = end;
    }
    std::mutex mutex;
    const int failing = random.Below(4);
    cluster.on_request = [&](const v1::SearchRequest&) {
      const std::lock_guard lock(mutex);
      return random.Below(10) < failing ? MakeError(v1::UNREACHABLE, "away") : absl::OkStatus();
    };
    const LineSearch search{
        .patterns = {random.Pattern()},
        .syntax = {.dialect = random.Below(2) == 0 ? Dialect::kPerl : Dialect::kExtended,
                   .ignore_case = random.Below(2) == 0},
        .invert = random.Below(4) == 0,
        .positions = random.Below(2) == 0,
        .limit = static_cast<uint64_t>(random.Below(3) == 0 ? 3 : 0),
        .lines_before = random.Below(5) == 0 ? 2u : 0u,
        .lines_after = random.Below(5) == 0 ? 2u : 0u};
    const auto searches = FileSearch::Create(cluster, search, /*small_file=*/0);
    ASSERT_TRUE(searches.ok()) << searches.status();
    Collected found;
    SearchedFile::Opened file(cluster);
    const absl::StatusOr<uint64_t> count = (*searches)->Run(file, text.size(), found);
    ASSERT_TRUE(count.ok()) << count.status() << ", seed " << seed;
    if (!search.positions)
      for (Line& line : found.lines) line.offset = 0, line.number = 1;
    ASSERT_EQ(found.lines, GrepPlainly(text, search))
        << "seed " << seed << ", pattern " << search.patterns[0];
    std::erase_if(found.lines, [](const Line& line) { return line.is_context; });
    ASSERT_EQ(*count, found.lines.size());

    LineSearch counting = search;
    counting.only_count = true;
    Collected none;
    EXPECT_EQ(*(*FileSearch::Create(cluster, counting, 0))->Run(file, text.size(), none), *count)
        << "seed " << seed;
    EXPECT_TRUE(none.lines.empty());
  }
}

TEST(FileSearchTest, Run_ContextInALargeFile_AsGrepAndReadsOnlyAroundTheMatches) {
  for (uint32_t seed = 1; seed <= 40; ++seed) {
    RandomPatterns random(seed);
    const std::string filler(static_cast<size_t>(1) << random.Below(11) << 5, '.');
    std::string text;
    for (int stretch = 0; stretch < 4; ++stretch) {
      for (int left = random.Below(4); left > 0; --left)
        text += random.Below(2) == 0 ? "a match\n" : "\n";
      if (stretch == 3) break;
      for (const size_t end = text.size() + (2 << 20); text.size() < end;) text += filler + "\n";
    }
    if (random.Below(2) == 0) text.pop_back();
    SearchedFile cluster(text);
    cluster.AddChunk(1 + random.Below(3 << 20));
    cluster.AddChunk(text.size());
    const LineSearch search{.patterns = {"match"},
                            .positions = true,
                            .limit = static_cast<uint64_t>(random.Below(4)),
                            .lines_before = static_cast<uint64_t>(random.Below(3)),
                            .lines_after = static_cast<uint64_t>(1 + random.Below(2))};
    Collected found;
    SearchedFile::Opened file(cluster);
    ASSERT_TRUE((*FileSearch::Create(cluster, search))->Run(file, text.size(), found).ok());
    ASSERT_TRUE(found.lines == GrepPlainly(text, search)) << "seed " << seed;
    EXPECT_LT(cluster.read_here, text.size() / 3) << "seed " << seed;
  }
}

TEST(FileSearchTest, RunLines_RandomRangesOfRecords_AsGrepOfTheLinesThatEndInThem) {
  for (uint32_t seed = 1; seed <= 200; ++seed) {
    RandomPatterns random(seed);
    SearchedFile cluster(random.Text(1 + random.Below(60)) + "\n");
    const std::string& text = cluster.text();
    uint64_t begin = 0;
    for (const uint64_t end : RandomEnds(random, text, 0, text.size()))
      cluster.AddChunk(end, RandomEnds(random, text, std::exchange(begin, end), end));
    const auto since = static_cast<uint64_t>(random.Below(static_cast<int>(text.size())));
    const uint64_t until = since + 1 + static_cast<uint64_t>(random.Below(500));
    const LineSearch search{.patterns = {random.Pattern()}, .positions = true};
    std::vector<Line> expected = GrepPlainly(text, search);
    std::erase_if(expected, [&](const Line& line) {
      const uint64_t last_byte = line.offset + line.bytes.size() - 1;
      return last_byte < since || last_byte >= until;
    });
    Collected found;
    SearchedFile::Opened file(cluster);
    const auto searches = FileSearch::Create(cluster, search, /*small_file=*/seed % 2 * 1000);
    const ByteRange lines =
        AlignToLines(file, text.size(), {since, std::min<uint64_t>(until, text.size())}).value();
    ASSERT_TRUE(searches.value()->RunLines(file, lines, found).ok()) << "seed " << seed;
    for (std::vector<Line>* all : {&found.lines, &expected})
      for (Line& line : *all) line.number = 0;  // the lines before the range are not counted
    ASSERT_EQ(found.lines, expected) << "seed " << seed;
  }
}

TEST(FileSearchTest, Run_RareIdInCompressedChunks_ReadsOneFrame) {
  LogLines lines(5);
  std::string text, wanted;
  std::vector<uint64_t> frames;
  for (int frame = 0; frame < 64; ++frame) {
    while (text.size() < static_cast<size_t>(frame + 1) << 18) {
      wanted = frame == 40 ? lines.Json() : wanted;
      text += frame == 40 ? wanted : lines.Json();
    }
    frames.push_back(text.size());
  }
  SearchedFile cluster(text);
  cluster.AddChunk(text.size(), frames);
  const std::string id = wanted.substr(wanted.find("trace_id") + 11, 32);
  const auto search = *FileSearch::Create(cluster, {.patterns = {id}});
  Collected found;
  SearchedFile::Opened file(cluster);
  EXPECT_EQ(*search->Run(file, text.size(), found), 1u);
  EXPECT_EQ(found.lines.at(0).bytes, wanted);
  EXPECT_LT(cluster.read_by_servers, text.size() / 8 / 50);
  EXPECT_LE(cluster.read_here, Decompressor::kMagicBytes);
}

// On a busy server, the time slice can expire before the chunk's word table has been read.
TEST(FileSearchTest, Run_ServersPastTheirDeadline_StillMakeProgress) {
  std::string text;
  std::vector<uint64_t> frames;
  for (int frame = 0; frame < 10; ++frame) {
    for (int line = 0; line < 100; ++line) text += "frame" + std::to_string(frame) + "\n";
    frames.push_back(text.size());
  }
  SearchedFile cluster(text);
  cluster.bounds.is_late = true;
  cluster.AddChunk(text.size(), frames);
  const auto search = *FileSearch::Create(cluster, {.patterns = {"frame9"}}, 0);
  Collected found;
  SearchedFile::Opened file(cluster);
  EXPECT_EQ(*search->Run(file, text.size(), found), 100u);
  EXPECT_LE(cluster.read_here, Decompressor::kMagicBytes);
}

TEST(FileSearchTest, AlignToLines_ShortReadsOfALineThatContinues_LoseNoBytes) {
  SearchedFile cluster("a1\na2\na3 begins, and ends\n");
  cluster.max_read_bytes = 4;
  SearchedFile::Opened file(cluster);
  EXPECT_EQ(AlignToLines(file, cluster.text().size(), {15, cluster.text().size()})->begin, 6u);
}

TEST(FileSearchTest, Run_SlowServer_SendsTheFirstLineEarly) {
  SearchedFile cluster("first\nneedle\n" + std::string(10'000, '\n'));
  cluster.bounds = {.piece_bytes = 100, .read_time = std::chrono::milliseconds(10)};
  cluster.AddChunk(cluster.text().size());
  std::vector<uint64_t> offsets;
  cluster.on_request = [&](const v1::SearchRequest& request) {
    offsets.push_back(request.offset());
    return absl::OkStatus();
  };
  Collected found;
  SearchedFile::Opened file(cluster);
  const auto search = *FileSearch::Create(cluster, {.patterns = {"needle"}}, 0);
  EXPECT_EQ(*search->Run(file, cluster.text().size(), found), 1u);
  ASSERT_EQ(offsets.size(), 2u);
  EXPECT_LT(offsets[1], 1000u);
}

TEST(FileSearchTest, Run_InterruptedWhileChunksAreSearched_SkipsRemainingChunks) {
  std::string text;
  while (text.size() < 1000) text += "line\n";
  SearchedFile cluster(text);
  while (cluster.chunks() < 200) cluster.AddChunk(5 * (cluster.chunks() + 1));
  const auto search = *FileSearch::Create(cluster, {.patterns = {"line"}}, 0);
  Interruption interruption;
  std::atomic<int> asked = 0;
  cluster.on_request = [&](const v1::SearchRequest&) {
    if (++asked == 10) interruption.Fire(MakeError(v1::INTERRUPTED, "cancelled"));
    return absl::OkStatus();
  };
  const InterruptionScope scope(&interruption);
  Collected found;
  SearchedFile::Opened file(cluster);
  EXPECT_TRUE(HasReason(search->Run(file, text.size(), found).status(), v1::INTERRUPTED));
  EXPECT_LT(asked, 100);
}

TEST(FileSearchTest, Run_LimitReached_DoesNotWaitForUnresponsiveServer) {
  SearchedFile cluster("line\nline\n");
  for (const uint64_t end : {5, 10}) cluster.AddChunk(end);
  absl::Notification asked;  // the second chunk has been requested
  std::atomic<int> waited = 0;
  cluster.on_request = [&](const v1::SearchRequest& request) {
    if (request.handle() == 1) {
      EXPECT_TRUE(asked.WaitForNotificationWithTimeout(absl::Seconds(30)));
      return absl::OkStatus();
    }
    if (!asked.HasBeenNotified()) asked.Notify();
    if (SleepUnlessInterrupted(std::chrono::seconds(5))) ++waited;
    return MakeError(v1::TIMED_OUT, "silent");
  };
  const auto search = *FileSearch::Create(cluster, {.patterns = {"line"}, .limit = 1}, 0);
  Collected found;
  SearchedFile::Opened file(cluster);
  EXPECT_EQ(*search->Run(file, cluster.text().size(), found), 1u);
  EXPECT_EQ(waited, 0);
}

TEST(FileSearchTest, Run_LineLongerThanAllBounds_IsWhole) {
  const std::string line = std::string(9 << 20, 'x') + "needle\n";
  SearchedFile cluster("first\n" + line + "last\n");
  cluster.AddChunk(1 << 20);
  cluster.AddChunk(cluster.text().size());
  const auto search = *FileSearch::Create(cluster, {.patterns = {"xneedle"}});
  Collected found;
  SearchedFile::Opened file(cluster);
  EXPECT_EQ(*search->Run(file, cluster.text().size(), found), 1u);
  EXPECT_EQ(found.lines.at(0).bytes, line);
}

// A file without any newline.
class OneLine final : public SearchedFile::Opened {
 public:
  using Opened::Opened;
  absl::StatusOr<Buffer> Read(FileOffset, uint64_t length) override {
    return bytes_.Slice(0, length);
  }

 private:
  const Buffer bytes_ = Buffer::From(std::string(1 << 20, 'x'));
};

TEST(PartJoinerTest, OnPart_LineWithoutEnd_IsTooLong) {
  SearchedFile cluster("");
  OneLine file(cluster);
  const LineSearch search{.patterns = {"y"}};
  const auto matcher = CompilePatterns(search.patterns, {}).value().matcher;
  Collected found;
  const auto join = [&](const SearchedPart& first, const SearchedPart& second) {
    LineJoiner lines(search, *matcher, found);
    PartJoiner parts(file, 1ull << 40, lines);
    EXPECT_TRUE(parts.OnPart(first).ok());
    return parts.OnPart(second);
  };
  const SearchedPart begun{.is_text = true, .payload = Buffer::From("x")};
  SearchedPart unread{.offset = 1};
  unread.answer.set_began_unread(true);
  EXPECT_TRUE(HasReason(join(begun, unread), v1::TOO_LARGE));
}

}  // namespace
}  // namespace appendfs
