#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"

namespace appendfs {

// Parsers for durations, sizes and counts. Command lines, environment variables, configuration
// files, settings and mount options all use the same syntax. Spaces around the number and the unit
// are ignored, and so is the unit's case unless that is ambiguous. Errors are INVALID, and quote
// the text and valid examples.

// Parses "30s", "500ms", "1.5h", "1h30m", "7 days" or "2w". A number without a unit is a multiple
// of `bare`.
absl::StatusOr<std::chrono::milliseconds> ParseDuration(
    std::string_view text, std::chrono::milliseconds bare = std::chrono::seconds(1));

// Parses "4096", "64k", "10MB", "1.5 GiB" or "1T". All units are powers of 1024, as in AppendFS's
// output. A number without a unit is a multiple of `bare`. A trailing "/s" is ignored.
absl::StatusOr<uint64_t> ParseBytes(std::string_view text, uint64_t bare = 1);

// Parses "1000", "10k", "1.5M" or "1G". The units are powers of 1000.
absl::StatusOr<uint64_t> ParseCount(std::string_view text);

// All formatters of sizes and durations follow. Scripts parse their output, so they keep the
// differences between tables, sentences and web pages.

// Formats a duration exactly, in the syntax of ParseDuration: "7d", "1h30m", "500ms", "0s".
std::string DurationToString(uint64_t ms);

// Formats a size in powers of 1024, with up to four digits: "512 B", "1.5 MiB", "5 GiB".
std::string BytesToString(uint64_t bytes);

// Formats a size in powers of 1024 for table cells: "512", "1.5K", "64M", "2.0G".
std::string HumanBytes(uint64_t bytes);
// Like `HumanBytes`, but rounds up, as `ls -h` of coreutils does.
std::string HumanBytesRoundedUp(uint64_t bytes);
// Like `HumanBytes`, but for sentences instead of table cells: "512 B", "1.5 KiB", "64 MiB".
std::string BytesWithUnit(uint64_t bytes);

// Formats a duration with its two largest units: "3d 4h", "5m 12s".
std::string HumanTime(uint64_t seconds);

// Formatting of numbers for the web console.
std::string FormatSize(double bytes);       // Formats a size: "1.5 GiB".
std::string FormatByteRate(double bytes);   // Formats bytes per second: "1.5 MiB/s".
std::string FormatRate(double rate);        // Formats events per second: "12,345/s", "0.4/s".
std::string FormatPercent(double share);    // Formats a fraction from 0 to 1: "42 %".
std::string FormatMilliseconds(double ms);  // Formats a latency: "0.21 ms".
std::string FormatCount(uint64_t count);    // Formats a count with thousands separators: "12,345".
std::string FormatTimeSpan(uint64_t ms);    // Formats a duration: "15 s", "2.5 h", "14 days".
// Formats the time since `then_ns`: "3 min ago".
std::string FormatAge(uint64_t then_ns, uint64_t now_ns);
// Formats a wall-clock time: "2025-03-01 13:05:09 UTC".
std::string FormatTimestamp(uint64_t time_ns);

}  // namespace appendfs
