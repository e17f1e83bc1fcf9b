#include "common/util/time_parser.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/time/time.h"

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

}  // namespace
}  // namespace appendfs
