#include "cli/files/time_options.h"

#include <CLI/CLI.hpp>

#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "common/clock.h"
#include "common/str_cat.h"
#include "common/util/local_time.h"
#include "common/util/time_parser.h"

namespace appendfs::cli {

void TimeOptions::AddTo(CLI::App& verb) {
  verb.add_option("--since", since,
                  "Only what was written at or after this time: 10m, 14:02, yesterday, "
                  "'2026-03-01 14:02:30'");
  verb.add_option("--until", until, "Only what was written before this time");
  verb.add_flag("--gaps", lists_gaps, "List each gap in the time range, instead of a summary");
}

absl::StatusOr<TimeRange> TimeOptions::Parse(const Context& context) const {
  const uint64_t now_ns = SystemClock().WallNanos();
  TimeRange range;
  if (!since.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(range.since_ns, ParseTimeNs(since, now_ns));
  }
  if (!until.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(range.until_ns, ParseTimeNs(until, now_ns, RepeatedTime::kLast));
  }
  for (const std::string& doubt : DoubtsAboutRange(since, until, range.since_ns, now_ns))
    context.Warn(doubt);
  if (range.until_ns > 0 && range.since_ns > range.until_ns)
    return MakeError(v1::INVALID, StrCat("--since '", since, "' is later than --until '", until,
                                         "'; swap them, or add the date"));
  return range;
}

std::vector<std::string> DoubtsAboutRange(const std::string& since, const std::string& until,
                                          uint64_t since_ns, uint64_t now_ns) {
  std::vector<std::string> doubts = {DoubtAboutTime(since), DoubtAboutTime(until)};
  if (doubts[0] == doubts[1]) doubts[1].clear();
  // A script that starts at the next second has made no mistake.
  if (doubts[0].empty() && since_ns > now_ns + 2'000'000'000)
    doubts[0] = StrCat("the time range starts in the future, at ",
                       FormatLocalTime("%Y-%m-%d %H:%M:%S %Z", since_ns / 1'000'000'000),
                       "; for an earlier day, add its date or 'yesterday'");
  for (const std::string& time : {since, until}) {
    if (ParseTimeNs(time, now_ns) == ParseTimeNs(time, now_ns, RepeatedTime::kLast)) continue;
    doubts.push_back(StrCat("the local time '", time,
                            "' occurs twice, because the clocks were set back, so the range "
                            "includes both; add a zone or an offset, as in '02:30 +01:00'"));
    break;
  }
  if (const auto start = ParseTimeNs(since, now_ns);
      start.ok() && start == ParseTimeNs(until, now_ns, RepeatedTime::kLast))
    doubts.push_back(
        "the time range is empty, because it ends where it starts; for a whole minute or day, "
        "write the next one as its end");
  std::erase(doubts, "");
  return doubts;
}

}  // namespace appendfs::cli
