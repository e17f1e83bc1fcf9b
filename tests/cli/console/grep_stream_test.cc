#include "cli/console/grep_stream.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "cli/console/grep_page.h"
#include "cli/support/json.h"
#include "tests/cli/fake_client.h"

namespace appendfs::cli {
namespace {

using testing::HasSubstr;

class GrepStreamTest : public testing::Test {
 protected:
  // Runs a search to its end, and returns the text of the last event.
  std::string Search(const HttpServer::Query& query) {
    events_.clear();
    GrepStream stream(client_, GrepForm::FromQuery(query).ToRequest(0).value());
    while (const std::optional<std::string> bytes = stream.Next()) {
      std::istringstream lines(*bytes);
      for (std::string line; std::getline(lines, line);) {
        const Json event = Json::parse(line);
        events_[event.at("type")].push_back(event);
      }
    }
    EXPECT_EQ(events_["end"].size(), 1u);
    return events_["end"].at(0).at("text");
  }

  FakeClient client_;
  std::map<std::string, std::vector<Json>> events_;  // by type
};

TEST_F(GrepStreamTest, Match_LinksToItsFileAndOffset) {
  client_.Add("/a&\xff.log", "one\nf(x)\n");
  client_.Add("/b.txt", "f(x)\n");
  EXPECT_EQ(Search({{"q", "F(X"}, {"icase", "on"}, {"names", "*.log"}}),
            "1 matching line; 1 file searched.");
  const Json& match = events_["match"].at(0);
  EXPECT_EQ(match["path"], "/a&\\xff.log");
  EXPECT_EQ(match["label"], "line 2");
  EXPECT_EQ(match["link"], "lines?path=/a%26%ff.log&inode=2&offset=4");
  EXPECT_EQ(match["parts"], Json::array({"", "f(x", ")"}));
}

TEST_F(GrepStreamTest, PlainText_IsFoundAcrossColorCodes) {
  client_.Add("/a", "[\x1b[1;31mERROR\x1b[m\x1b[K] a.b{1}\\\n[ERROR] a.b{1}\\\n[ERROR] axb{1}\\\n");
  EXPECT_EQ(Search({{"q", "[ERROR] a.b{1}\\"}}), "2 matching lines; 1 file searched.");
  EXPECT_EQ(Search({{"exclude", "ERROR] a."}}), "1 matching line; 1 file searched.");
}

TEST_F(GrepStreamTest, ManyMatches_AllAreCountedAndThePagesCoverThem) {
  client_.Add("/a", std::string(GrepStream::kPageLines, '\n'));
  EXPECT_EQ(Search({}), "200 matching lines; 1 file searched.");
  EXPECT_FALSE(events_["summary"].back().contains("older"));
  client_.Add("/b", "one more\r\n");
  EXPECT_EQ(Search({}), "201 matching lines; 2 files searched.");
  const Json summary = events_["summary"].back();
  EXPECT_EQ(summary["files"][0]["count"], 200);
  EXPECT_EQ(summary["files"][1]["count"], 1);
  const auto from_b = std::ranges::find(
      events_["match"], "/b", [](const Json& match) { return match["path"].get<std::string>(); });
  ASSERT_NE(from_b, events_["match"].end());
  EXPECT_EQ((*from_b)["parts"], Json::array({"one more"}));

  const std::string older = summary["older"];
  Search({{"before", older.substr(older.find("before=") + 7)}});
  ASSERT_EQ(events_["match"].size(), 1u);
  EXPECT_EQ(events_["match"][0]["label"], "line 1");
  EXPECT_FALSE(events_["summary"].back().contains("older"));
}

TEST(MatchHistogram, Bars_AreFewAndCountEveryMatch) {
  for (const uint64_t step : {1, 7, 3'600, 86'400}) {
    MatchHistogram histogram;
    EXPECT_TRUE(histogram.Bars(0, 0).empty());
    const uint64_t first = 1'000'000'003, matches = 10'000;
    for (uint64_t i = 0; i < matches; ++i) histogram.Add(first + i * step, 2);
    const std::vector<MatchHistogram::Bar> bars = histogram.Bars(0, 0);
    ASSERT_LE(bars.size(), MatchHistogram::kMaxBars + 1);
    uint64_t counted = 0, end = bars.at(0).begin;
    for (const MatchHistogram::Bar& bar : bars) {
      EXPECT_EQ(bar.begin, std::exchange(end, bar.end));
      counted += bar.count;
      EXPECT_EQ(counted, 2 * std::min(matches, (bar.end - first + step - 1) / step)) << step;
    }
    EXPECT_EQ(counted, 2 * matches);
  }
}

TEST_F(GrepStreamTest, UnreadableFiles_MakeTheResultIncomplete) {
  client_.lost_from = 0;
  for (int i = 0; i < 30; ++i) client_.Add(StrCat("/f", i), "one\n");
  EXPECT_THAT(Search({{"q", "one"}}), HasSubstr("incomplete: 30 paths could not be read"));
  EXPECT_EQ(events_["end"][0]["failed"], true);
  ASSERT_EQ(events_["warning"].size(), GrepStream::kMaxWarnings + 1);
  // Several files are searched at once, so their warnings come in any order.
  std::set<std::string> texts;
  for (size_t i = 0; i < GrepStream::kMaxWarnings; ++i)
    texts.insert(events_["warning"][i]["text"].get<std::string>());
  EXPECT_EQ(texts.size(), GrepStream::kMaxWarnings);
  EXPECT_THAT(texts, testing::Each(testing::MatchesRegex("/f[0-9]+: a chunk is lost")));
}

TEST_F(GrepStreamTest, BadPatternOrPath_Fails) {
  EXPECT_THAT(Search({{"q", "(a)\\1"}, {"regex", "on"}}), HasSubstr("back-reference"));
  EXPECT_EQ(Search({{"q", "a"}, {"path", "none"}}), "/none: no such file or directory");
  EXPECT_EQ(events_["end"][0]["failed"], true);
}

TEST(GrepPage, RelativeTimes_AreFixedForTheSearch) {
  const std::string page =
      GrepPage({.pattern = "\"><b>", .since = "10m", .until = "1m"}, 1'000'000'000'000).text();
  EXPECT_THAT(page, HasSubstr("since=%40400&amp;until=%40940"));
  EXPECT_THAT(page, HasSubstr("value=\"10m\""));
  EXPECT_THAT(page, testing::Not(HasSubstr("<b>")));
}

TEST(GrepPage, BadTimes_AreExplainedAndStartNoSearch) {
  for (const auto& [form, error] : std::vector<std::pair<GrepForm, std::string>>{
           {{.until = "soon"}, "Until: "}, {{.since = "1m", .until = "2m"}, "later than Until"}}) {
    const std::string page = GrepPage(form, 1'000'000'000'000).text();
    EXPECT_THAT(page, HasSubstr(error));
    EXPECT_THAT(page, testing::Not(HasSubstr("data-url")));
  }
}

}  // namespace
}  // namespace appendfs::cli
