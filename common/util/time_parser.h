#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"

namespace appendfs {

// Which one is meant by a local time that occurs twice, as at the end of summer time.
enum class RepeatedTime { kFirst, kLast };

// Parses a point in time as journalctl's --since does, and returns nanoseconds since the Unix
// epoch. The forms are:
//
//   10m, -10m, 10 min ago       before `now_ns`, in the syntax of ParseDuration, or in months and
//   years +1h, 1h left                after `now_ns` 14:02, 14:02:30             today 2026-03-01
//   at midnight, unless a time follows after a space or "T" now, today, yesterday, tomorrow; the
//   last three also before a time Dec 30 11:00:00             as syslog prints it; also as date(1),
//   Apache and rotated names do
//   @1772373720                 seconds since the Unix epoch
//
// A date may follow its weekday. Dates and times are local, unless they end in "UTC", "Z", an
// offset such as "+01:00", a zone such as "Europe/Paris" or an abbreviation such as "CEST". The
// result is at least 1, so that callers can use 0 for "no bound". Errors are INVALID, and quote the
// text and valid examples.
absl::StatusOr<uint64_t> ParseTimeNs(std::string_view text, uint64_t now_ns,
                                     RepeatedTime repeated = RepeatedTime::kFirst);

// Returns why a valid time probably does not mean what the user thinks, or an empty string.
std::string DoubtAboutTime(std::string_view text);

}  // namespace appendfs
