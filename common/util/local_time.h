#pragma once

#include <ctime>
#include <string>
#include <string_view>

#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "common/str_cat.h"

namespace appendfs {

// Abseil reads only zone files, and takes a rule such as TZ=JST-9 for UTC. So these ask libc.

inline std::tm LocalTimeParts(absl::Time time) {
  const std::time_t seconds = absl::ToTimeT(time);
  std::tm parts{};
  tzset();
  localtime_r(&seconds, &parts);
  return parts;
}

// Returns a zone that has the local offset at `time`.
inline absl::TimeZone LocalZoneAt(absl::Time time) {
  const auto offset = static_cast<int>(LocalTimeParts(time).tm_gmtoff);
  const absl::TimeZone zone = absl::LocalTimeZone();
  return zone.At(time).offset == offset ? zone : absl::FixedTimeZone(offset);
}

// Like absl::FormatTime in the local zone, for seconds since the Unix epoch.
inline std::string FormatLocalTime(std::string_view format, uint64_t second) {
  const absl::Time time = absl::FromUnixSeconds(static_cast<int64_t>(second));
  const std::tm parts = LocalTimeParts(time);
  return absl::FormatTime(
      absl::StrReplaceAll(ToAbsl(format), {{"%Z", parts.tm_zone == nullptr ? "" : parts.tm_zone}}),
      time, absl::FixedTimeZone(static_cast<int>(parts.tm_gmtoff)));
}

}  // namespace appendfs
