#include "common/util/time_parser.h"

#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// Returns the parsed time in UTC, or the error. The current time is Sunday, 2026-03-01 14:02:30
// UTC.
std::string ParsedTime(std::string_view text) {
  const absl::StatusOr<uint64_t> time = ParseTimeNs(text, 1'772'373'750'000'000'000);
  if (!time.ok()) return std::string(time.status().message());
  return absl::FormatTime("%Y-%m-%d %H:%M:%E*S", absl::FromUnixNanos(static_cast<int64_t>(*time)),
                          absl::UTCTimeZone());
}

TEST(TimeParserTest, RelativeTimes) {
  for (const char* text : {"10m", "-10m", "10 min ago", "600", " 10 minutes ago "})
    EXPECT_EQ(ParsedTime(text), "2026-03-01 13:52:30") << text;
  for (const char* text : {"+1h", "1 hour left"})
    EXPECT_EQ(ParsedTime(text), "2026-03-01 15:02:30") << text;
  for (const char* text : {"now", "@1772373750"})
    EXPECT_EQ(ParsedTime(text), "2026-03-01 14:02:30") << text;
}

TEST(TimeParserTest, DatesAndTimes) {
  for (const char* text :
       {"2026-03-01 09:05 UTC", "09:05 UTC", "09:05:00 utc", "2026-03-01T09:05:00Z",
        "2026-03-01T10:05:00+01:00", "2026-03-01 10:05 +0100", "Sun 2026-03-01 09:05 UTC",
        "26-03-01 9:05 UTC"})
    EXPECT_EQ(ParsedTime(text), "2026-03-01 09:05:00") << text;
  EXPECT_EQ(ParsedTime("2026-03-01 09:05:01.25 UTC"), "2026-03-01 09:05:01.25");
  EXPECT_EQ(ParsedTime("2026-03-01 09:05:01,250 UTC"), "2026-03-01 09:05:01.25");
  EXPECT_EQ(ParsedTime("2025-12-31 UTC"), "2025-12-31 00:00:00");
  EXPECT_EQ(ParsedTime("yesterday UTC"), "2026-02-28 00:00:00");
  EXPECT_EQ(ParsedTime("tomorrow UTC"), "2026-03-02 00:00:00");
}

TEST(TimeParserTest, FormsOfOtherPrograms) {
  for (const char* text :
       {"Feb 28 11:00:00 UTC", "Sat Feb 28 11:00:00 UTC 2026", "yesterday 11:00 UTC",
        "28/Feb/2026:12:00:00 +0100", "2026-02-28 03:00 PST", "2026-02-28 13:00 CEST"})
    EXPECT_EQ(ParsedTime(text), "2026-02-28 11:00:00") << text;
  EXPECT_EQ(ParsedTime("Dec 30 11:00:00 UTC"), "2025-12-30 11:00:00") << "not in the future";
  EXPECT_EQ(ParsedTime("1 month ago"), "2026-01-30 03:32:30") << "as in systemd: 30.4375 days";
  EXPECT_NE(ParsedTime("09:05 IST").find("IST"), std::string::npos);
}

TEST(TimeParserTest, DateWithoutDashes_KeepsItsMeaningButIsDoubted) {
  EXPECT_EQ(ParsedTime("20261231"), ParsedTime("20261231 seconds ago"));
  EXPECT_NE(DoubtAboutTime("20261231").find("seconds ago"), std::string::npos);
  for (const char* text : {"600", "10m", "2026-12-31", "@1772373750"})
    EXPECT_EQ(DoubtAboutTime(text), "") << text;
}

TEST(TimeParserTest, BeforeTheEpoch_IsStillABound) {
  EXPECT_EQ(ParsedTime("100000 days"), "1970-01-01 00:00:00.000000001");
}

TEST(TimeParserTest, Malformed_IsRefusedWithExamples) {
  for (const char* text : {"", "soon", "25:00", "2026-02-30", "Mon 2026-03-01", "03/01/2026",
                           "infinite-past", "09:05 Nowhere/City", "09:05 ../UTC"})
    EXPECT_EQ(ParsedTime(text), std::string("'") + text +
                                    "' is not a time; write 10m, 14:02, yesterday or "
                                    "'2026-03-01 14:02:30'");
}

class TimeZonesTest : public testing::Test {
 protected:
  TimeZonesTest() {
    if (const char* zone = std::getenv("TZ")) original_ = zone;
  }
  ~TimeZonesTest() override {
    original_ ? setenv("TZ", original_->c_str(), 1) : unsetenv("TZ");
    tzset();
  }

  static std::vector<std::string> AllZones() {
    std::vector<std::string> zones;
    std::ifstream database("/usr/share/zoneinfo/tzdata.zi");
    for (std::string line; std::getline(database, line);)
      if (line.starts_with("Z ")) zones.push_back(line.substr(2, line.find(' ', 2) - 2));
    return zones;
  }

  // Returns times in winter and summer, under former rules, and on both sides of each clock change
  // of 2025.
  static std::string SampleSeconds(const std::string& name) {
    std::string seconds = "1736897400 1752539400 1342353600";
    absl::TimeZone zone;
    EXPECT_TRUE(absl::LoadTimeZone(name, &zone)) << name;
    absl::Time time = absl::FromCivil(absl::CivilYear(2025), zone);
    for (absl::TimeZone::CivilTransition change;
         zone.NextTransition(time, &change) && change.to.year() == 2025; time += absl::Hours(24)) {
      time = zone.At(std::min(change.from, change.to)).trans;
      seconds += StrCat(" ", absl::ToUnixSeconds(time) - 600, " ", absl::ToUnixSeconds(time) + 600);
    }
    return seconds;
  }

  // Returns a row for each time: its Unix time, and then how programs print it in the local zone.
  static std::vector<std::vector<std::string>> PrintWithDate(const std::string& seconds) {
    const std::string command = StrCat("printf '@%s\\n' ", seconds, " | LC_ALL=C date -f - '+@%s|",
                                       "%a %b %e %T %Z %Y|"   // date
                                       "%a %b %e %r %Z %Y|"   // date in en_US
                                       "%a %d %b %Y %r %Z|"   // %c in en_US
                                       "%a %e %b %T %Z %Y|"   // date in en_GB
                                       "%a, %d %b %Y %T %z|"  // date -R
                                       "%FT%T%:z|"            // date -Iseconds
                                       "%a %b %-d %T %Y %z|"  // git log
                                       "%F %T %z %Z|"         // Go
                                       "%a %F %T %Z|"         // journalctl -o short-full
                                       "%FT%T%z'");           // journalctl -o short-iso
    std::vector<std::vector<std::string>> rows;
    FILE* const date = popen(command.c_str(), "r");
    if (date == nullptr) return rows;
    for (char line[1024]; std::fgets(line, sizeof line, date) != nullptr;)
      rows.push_back(absl::StrSplit(line, '|'));
    EXPECT_EQ(pclose(date), 0);
    return rows;
  }

  std::optional<std::string> original_;
};

TEST_F(TimeZonesTest, OutputOfGnuDate_InEveryZone_IsTheSameInstant) {
  const std::vector<std::string> zones = AllZones();
  ASSERT_GT(zones.size(), 300u) << "install tzdata";
  for (const std::string& zone : zones) {
    setenv("TZ", zone.c_str(), 1);
    const auto rows = PrintWithDate(SampleSeconds(zone));
    ASSERT_GE(rows.size(), 3u);
    for (const auto& row : rows)
      for (const std::string& text : row)
        ASSERT_EQ(ParsedTime(text), ParsedTime(row[0])) << "TZ=" << zone << " " << text;

    // Elsewhere, PST and CDT are those of North America, and MSK has its present offset.
    if (zone == "Asia/Manila" || zone == "America/Havana") continue;
    setenv("TZ", "Pacific/Kiritimati", 1);
    for (const auto& row : rows)
      for (const std::string& text : row) {
        const std::string parsed = ParsedTime(text);
        if (row[1].ends_with("MSK 2012") || parsed.find("several time zones") != parsed.npos)
          continue;
        ASSERT_EQ(parsed, ParsedTime(row[0])) << "from " << zone << ": " << text;
      }
  }
}

TEST_F(TimeZonesTest, RepeatedLocalTime_HasAFirstAndALastPass) {
  const auto last = [](const char* text) { return ParseTimeNs(text, 1, RepeatedTime::kLast); };
  for (const char* zone : {"Europe/Berlin", "CET-1CEST,M3.5.0,M10.5.0/3"}) {
    setenv("TZ", zone, 1);
    EXPECT_EQ(ParseTimeNs("2025-10-26 02:30", 1), ParseTimeNs("2025-10-26 00:30 UTC", 1));
    EXPECT_EQ(last("2025-10-26 02:30"), ParseTimeNs("2025-10-26 01:30 UTC", 1));
    for (const char* once : {"2025-10-26 01:59", "2025-10-26 03:00", "2025-03-30 01:30",
                             "2025-03-30 03:30", "2025-10-26 02:30 CEST"})
      EXPECT_EQ(last(once), ParseTimeNs(once, 1)) << zone << " " << once;
  }
}

TEST_F(TimeZonesTest, Abbreviation_OutOfSeason_KeepsItsOffset) {
  for (const char* zone : {"UTC", "Europe/Berlin", "CET", "CET-1CEST", "CEST"}) {
    setenv("TZ", zone, 1);
    EXPECT_EQ(ParsedTime("2025-07-01 12:00 CET"), "2025-07-01 11:00:00") << zone;
    EXPECT_EQ(ParsedTime("2025-01-01 12:00 CEST"), "2025-01-01 10:00:00") << zone;
    EXPECT_EQ(ParsedTime("2025-07-01 12:00 Europe/Berlin"), "2025-07-01 10:00:00") << zone;
  }
}

}  // namespace
}  // namespace appendfs
