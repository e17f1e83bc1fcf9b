#include "common/util/units.h"

#include <cmath>
#include <cstdlib>
#include <iterator>
#include <optional>
#include <span>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "absl/time/time.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

struct Unit {
  std::string_view name;
  // The unit's multiplier. A long double has 64 bits of precision, which keeps every size and time
  // exact.
  long double factor;
};

constexpr Unit kDurations[] = {
    // The factors of the duration units are in milliseconds.
    {"ns", 1e-6L},
    {"us", 1e-3L},
    {"ms", 1},
    {"msec", 1},
    {"millisecond", 1},
    {"s", 1000},
    {"sec", 1000},
    {"second", 1000},
    {"m", 60'000},
    {"min", 60'000},
    {"minute", 60'000},
    {"h", 3'600'000},
    {"hr", 3'600'000},
    {"hour", 3'600'000},
    {"d", 86'400'000},
    {"day", 86'400'000},
    {"w", 604'800'000},
    {"week", 604'800'000},
    {"y", 31'536'000'000},
    {"year", 31'536'000'000},
    // "M" is rejected rather than read as minutes, because "6M" usually means months.
    {"M", 0},
};
constexpr Unit kSizes[] = {
    {"b", 1},         {"byte", 1},      {"k", 0x1p10L},   {"kb", 0x1p10L},  {"kib", 0x1p10L},
    {"m", 0x1p20L},   {"mb", 0x1p20L},  {"mib", 0x1p20L}, {"g", 0x1p30L},   {"gb", 0x1p30L},
    {"gib", 0x1p30L}, {"t", 0x1p40L},   {"tb", 0x1p40L},  {"tib", 0x1p40L}, {"p", 0x1p50L},
    {"pb", 0x1p50L},  {"pib", 0x1p50L},
};
constexpr Unit kCounts[] = {{"k", 1e3L}, {"m", 1e6L}, {"g", 1e9L}};

// Removes the leading characters that satisfy `wanted` from `text`, and returns them.
std::string_view Take(std::string_view& text, bool (*wanted)(unsigned char)) {
  size_t length = 0;
  while (length < text.size() && wanted(static_cast<unsigned char>(text[length]))) ++length;
  const std::string_view taken = text.substr(0, length);
  text.remove_prefix(length);
  return taken;
}

bool IsNumeric(unsigned char c) { return absl::ascii_isdigit(c) || c == '.'; }

// Returns the unit's factor, or 0 if there is no such unit.
long double Factor(std::string_view unit, std::span<const Unit> units) {
  for (const Unit& known : units)
    if (known.name == unit) return known.factor;
  const std::string lower = absl::AsciiStrToLower(ToAbsl(unit));
  std::string_view name = lower;
  // Words may be plural ("7 days"), but abbreviations may not ("gs").
  if (name.size() > 3 && name.ends_with('s')) name.remove_suffix(1);
  for (const Unit& known : units)
    if (known.name == name) return known.factor;
  return 0;
}

// Returns the sum of all numbers multiplied by their units. A single number without a unit is
// multiplied by `bare`. Returns nullopt if the text is malformed or the sum does not fit in a
// signed 64-bit integer.
std::optional<uint64_t> ParseQuantity(std::string_view text, std::span<const Unit> units,
                                      long double bare) {
  long double sum = 0;
  Take(text, absl::ascii_isspace);
  const bool nothing = text.empty();
  for (bool first = true; !text.empty(); first = false) {
    const std::string number(Take(text, IsNumeric));
    char* end = nullptr;
    const long double value = std::strtold(number.c_str(), &end);
    if (number.empty() || number == "." || *end != '\0') return std::nullopt;
    Take(text, absl::ascii_isspace);
    const std::string_view unit = Take(text, absl::ascii_isalpha);
    Take(text, absl::ascii_isspace);
    // Only a single number may omit its unit, so "1 2" and "1h30" are rejected.
    if (unit.empty() && !(first && text.empty())) return std::nullopt;
    const long double factor = unit.empty() ? bare : Factor(unit, units);
    if (factor == 0) return std::nullopt;
    sum += value * factor;
  }
  sum = std::round(sum);  // round before the range check, because the sum can round up to 2^63
  if (nothing || !(sum < 0x1p63L)) return std::nullopt;
  return static_cast<uint64_t>(sum);
}

absl::Status Malformed(std::string_view text, std::string_view wanted) {
  return MakeError(v1::INVALID, StrCat("'", text, "' is not ", wanted));
}

}  // namespace

absl::StatusOr<std::chrono::milliseconds> ParseDuration(std::string_view text,
                                                        std::chrono::milliseconds bare) {
  constexpr std::string_view kWanted = "a duration: write 30s, 500ms, 2m, 1h30m, 7d, 2w or 1y";
  const std::optional<uint64_t> ms =
      ParseQuantity(text, kDurations, static_cast<long double>(bare.count()));
  if (!ms) return Malformed(text, kWanted);
  return std::chrono::milliseconds(*ms);
}

absl::StatusOr<uint64_t> ParseBytes(std::string_view text, uint64_t bare) {
  std::string_view size = text;
  if (size.ends_with("/s")) size.remove_suffix(2);
  const std::optional<uint64_t> bytes = ParseQuantity(size, kSizes, static_cast<long double>(bare));
  if (!bytes) return Malformed(text, "a size: write 4096, 64k, 1M, 1.5G or 1T");
  return *bytes;
}

absl::StatusOr<uint64_t> ParseCount(std::string_view text) {
  const std::optional<uint64_t> count = ParseQuantity(text, kCounts, 1);
  if (!count) return Malformed(text, "a number: write 5000, 10k or 1M");
  return *count;
}

std::string DurationToString(uint64_t ms) {
  constexpr struct {
    uint64_t ms;
    const char* suffix;
  } kUnits[] = {{86'400'000, "d"}, {3'600'000, "h"}, {60'000, "m"}, {1000, "s"}, {1, "ms"}};
  std::string text;
  for (const auto& unit : kUnits) {
    if (ms >= unit.ms) text += StrCat(ms / unit.ms, unit.suffix);
    ms %= unit.ms;
  }
  return text.empty() ? "0s" : text;
}

std::string BytesToString(uint64_t bytes) {
  constexpr const char* kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
  auto value = static_cast<double>(bytes);
  size_t unit = 0;
  for (; value >= 1024 && unit + 1 < std::size(kUnits); ++unit) value /= 1024;
  return absl::StrFormat("%.4g %s", value, kUnits[unit]);
}

std::string HumanBytes(uint64_t bytes, bool round_up) {
  if (bytes < 1024) return StrCat(bytes);
  const auto round = [=](long double x) { return round_up ? std::ceil(x) : std::nearbyint(x); };
  const char* letter = "KMGTPE";
  for (long double value = bytes / 1024.0L;; value /= 1024, ++letter) {
    if (round(value * 10) < 100) return absl::StrFormat("%.1f%c", round(value * 10) / 10, *letter);
    if (round(value) < (round_up ? 1024 : 1000))
      return absl::StrFormat("%.0f%c", round(value), *letter);
  }
}

std::string FormatByteRate(double bytes) {
  return BytesToString(static_cast<uint64_t>(bytes)) + "/s";
}

std::string FormatRate(double rate) {
  if (rate > 0 && rate < 9.95) return absl::StrFormat("%.1f/s", rate);
  return FormatCount(static_cast<uint64_t>(std::llround(rate))) + "/s";
}

std::string FormatPercent(double share) { return absl::StrFormat("%.0f %%", 100 * share); }

std::string FormatMilliseconds(double ms) {
  return absl::StrFormat("%.*f ms", ms < 1 ? 2 : ms < 10 ? 1 : 0, ms);
}

std::string FormatCount(uint64_t count) {
  std::string digits = StrCat(count);
  for (size_t at = digits.size(); at > 3; at -= 3) digits.insert(at - 3, 1, ',');
  return digits;
}

std::string FormatAge(uint64_t then_ns, uint64_t now_ns) {
  const uint64_t seconds = now_ns > then_ns ? (now_ns - then_ns) / 1'000'000'000 : 0;
  if (seconds < 5) return "now";
  const uint64_t unit = seconds < 60 ? 1 : seconds < 3600 ? 60 : 3600;
  return DurationToString(seconds / unit * unit * 1000) + " ago";
}

std::string FormatTimestamp(uint64_t time_ns) {
  const absl::Time time = absl::FromUnixSeconds(static_cast<int64_t>(time_ns / 1'000'000'000));
  return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", time, absl::UTCTimeZone());
}

}  // namespace appendfs
