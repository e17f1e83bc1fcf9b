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

// Formats a duration exactly, in the syntax of ParseDuration: "7d", "1h30m", "500ms", "0s".
std::string DurationToString(uint64_t ms);

// Formats a size in powers of 1024, with up to four digits: "512 B", "1.5 MiB", "5 GiB". Masters of
// different releases compare their flags as the text of this and of DurationToString.
std::string BytesToString(uint64_t bytes);

// Abbreviates a size to one word for a table cell: "512", "1.5K", "64M", "2.0G". With `round_up`,
// the result is that of `ls -h` of coreutils.
std::string HumanBytes(uint64_t bytes, bool round_up = false);

// Formatting of numbers for the web console.
std::string FormatByteRate(double bytes);   // Formats bytes per second: "1.5 MiB/s".
std::string FormatRate(double rate);        // Formats events per second: "12,345/s", "0.4/s".
std::string FormatPercent(double share);    // Formats a fraction from 0 to 1: "42 %".
std::string FormatMilliseconds(double ms);  // Formats a latency: "0.21 ms".
std::string FormatCount(uint64_t count);    // Formats a count with thousands separators: "12,345".
// Formats the time since `then_ns`: "3m ago".
std::string FormatAge(uint64_t then_ns, uint64_t now_ns);
// Formats a wall-clock time: "2025-03-01 13:05:09 UTC".
std::string FormatTimestamp(uint64_t time_ns);

}  // namespace appendfs
