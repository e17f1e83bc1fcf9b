#include "common/util/time_parser.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/civil_time.h"
#include "absl/time/time.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/local_time.h"
#include "common/util/units.h"

namespace appendfs {
namespace {

// The abbreviations that have one usual meaning, with their offsets in minutes. AST, CST, IST and
// SST have several.
constexpr std::pair<std::string_view, int> kZoneAbbreviations[] = {
    {"HST", -600}, {"HDT", -540}, {"AKST", -540}, {"AKDT", -480}, {"PST", -480}, {"PDT", -420},
    {"MST", -420}, {"MDT", -360}, {"CDT", -300},  {"EST", -300},  {"EDT", -240}, {"NST", -210},
    {"ADT", -180}, {"NDT", -150}, {"WET", 0},     {"WEST", 60},   {"BST", 60},   {"CET", 60},
    {"MET", 60},   {"WAT", 60},   {"CEST", 120},  {"MEST", 120},  {"EET", 120},  {"CAT", 120},
    {"SAST", 120}, {"EEST", 180}, {"EAT", 180},   {"IDT", 180},   {"MSK", 180},  {"PKT", 300},
    {"WIB", 420},  {"WITA", 480}, {"AWST", 480},  {"HKT", 480},   {"WIT", 540},  {"JST", 540},
    {"KST", 540},  {"ACST", 570}, {"ChST", 600},  {"AEST", 600},  {"ACDT", 630}, {"AEDT", 660},
    {"NZST", 720}, {"NZDT", 780}};

// Returns the offset that the local zone has under this abbreviation around `near`.
std::optional<absl::TimeZone> FindLocalAbbreviation(const std::string& name, absl::Time near) {
  for (const int days : {0, -1, 1, -90, -180, -270}) {
    const std::tm local = LocalTimeParts(near + absl::Hours(24) * days);
    if (local.tm_zone != nullptr && name == local.tm_zone)
      return absl::FixedTimeZone(static_cast<int>(local.tm_gmtoff));
  }
  return std::nullopt;
}

// `near` is within a day of the time that the name belongs to.
std::optional<absl::TimeZone> FindZone(const std::string& name, absl::Time near) {
  absl::TimeZone zone = absl::UTCTimeZone();
  if (absl::EqualsIgnoreCase(name, "UTC") || name == "GMT") return zone;
  // The name selects a file of the time zone database, so it must not lead out of that.
  if (name.empty() || !absl::ascii_isupper(static_cast<uint8_t>(name[0])) ||
      name.find_first_of(".:") != name.npos)
    return std::nullopt;
  const auto* const usual =
      std::ranges::find(kZoneAbbreviations, name, [](auto& one) { return one.first; });
  const bool is_usual = usual != std::end(kZoneAbbreviations);
  // CET, EET, MET and WET are also zones of the database, but those have summer time.
  if (!is_usual && absl::LoadTimeZone(name, &zone)) return zone;
  // libc takes an unknown name, as in TZ=PST, for an abbreviation of UTC.
  const std::optional<absl::TimeZone> local = FindLocalAbbreviation(name, near);
  if (!is_usual || (local && local->At(near).offset != 0)) return local;
  return absl::FixedTimeZone(usual->second * 60);
}

// Removes an offset such as -03, +0545 or +01:00 from `word`, where it is alone or follows a time.
std::optional<absl::TimeZone> TakeUtcOffset(std::string& word) {
  const size_t sign = word.find_last_of("+-Z");
  absl::Time epoch;
  if (sign == word.npos || (sign != 0 && word.find(':') > sign) ||
      !absl::ParseTime("%Ez", word.substr(sign), &epoch, nullptr))
    return std::nullopt;
  word.erase(sign);
  return absl::FixedTimeZone(static_cast<int>(-absl::ToUnixSeconds(epoch)));
}

// Removes a leading weekday from `text`, and returns its abbreviation or an empty string.
std::string TakeWeekday(std::string_view& text) {
  const absl::string_view word = ToAbsl(text.substr(0, text.find_first_of(", ")));
  for (const absl::string_view day :
       {"Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"}) {
    if (!absl::EqualsIgnoreCase(word, day) && !absl::EqualsIgnoreCase(word, day.substr(0, 3)))
      continue;
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(", ", word.size())));
    return std::string(day.substr(0, 3));
  }
  return "";
}

std::optional<absl::Time> ParseDateAndTime(std::string text, absl::TimeZone zone) {
  std::ranges::replace(text, ',', '.');  // as Python and Log4j write milliseconds
  absl::Time time;
  // The first check rejects "infinite-past" and negative years, which Abseil accepts.
  if (text.empty() || !absl::ascii_isdigit(static_cast<uint8_t>(text[0]))) return std::nullopt;
  const std::string date = text.find('-') == 2 ? "%y-%m-%d" : "%E4Y-%m-%d";
  if (absl::ParseTime(date, text, zone, &time, nullptr)) return time;
  for (const char* clock : {" %H:%M", " %H:%M:%E*S", "T%H:%M", "T%H:%M:%E*S"})
    for (const char* offset : {"", " %Ez"})
      if (absl::ParseTime(StrCat(date, clock, offset), text, zone, &time, nullptr)) return time;
  return std::nullopt;
}

// Parses the forms in which other programs print a time.
std::optional<absl::Time> ParsePrintedTime(const std::string& text, absl::TimeZone zone,
                                           absl::CivilDay today) {
  absl::Time time;
  if (absl::StartsWith(text, "infinite")) return std::nullopt;
  for (const char* format :
       {"%b %d %H:%M:%E*S %E4Y", "%b %d %I:%M:%S %p %E4Y", "%d %b %E4Y %H:%M:%S",
        "%d %b %E4Y %I:%M:%S %p", "%d %b %H:%M:%S %E4Y", "%d/%b/%E4Y:%H:%M:%S", "%E4Y%m%dT%H%M%S"})
    for (const char* offset : {"", " %Ez"})
      if (absl::ParseTime(StrCat(format, offset), text, zone, &time, nullptr)) return time;
  // Without a year, it is the latest such day that is not far in the future.
  for (const absl::civil_year_t year : {today.year(), today.year() - 1})
    for (const char* clock : {"", " %H:%M", " %H:%M:%E*S"})
      if (absl::ParseTime(StrCat("%Y %b %d", clock), StrCat(year, " ", text), zone, &time,
                          nullptr) &&
          absl::ToCivilDay(time, zone) <= today + 1)
        return time;
  return std::nullopt;
}

std::optional<absl::Time> ParseInZone(std::string_view text, absl::TimeZone zone,
                                      absl::CivilDay today) {
  for (const auto& [name, days] :
       {std::pair<std::string_view, int>("today", 0), {"yesterday", -1}, {"tomorrow", 1}})
    if (absl::EqualsIgnoreCase(ToAbsl(text.substr(0, text.find(' '))), ToAbsl(name)))
      return ParseDateAndTime(StrCat(absl::FormatCivilTime(today + days), text.substr(name.size())),
                              zone);
  const std::string weekday = TakeWeekday(text);
  if (text.empty()) return std::nullopt;
  const bool has_date = text.find('-') < text.find(':');
  std::optional<absl::Time> time = ParseDateAndTime(
      has_date ? std::string(text) : StrCat(absl::FormatCivilTime(today), " ", text), zone);
  if (!time) time = ParsePrintedTime(std::string(text), zone, today);
  if (time && !weekday.empty() && absl::FormatTime("%a", *time, zone) != weekday)
    return std::nullopt;
  return time;
}

// Removes a time zone from `text`, where it is last or, as date(1) prints it, before the year. Of
// an offset and a name, the offset counts. Also reduces each run of spaces to one.
std::optional<absl::TimeZone> TakeZone(std::string& text, absl::Time now) {
  std::vector<std::string> words = absl::StrSplit(text, ' ', absl::SkipEmpty());
  std::optional<absl::TimeZone> offset, named;
  for (size_t back = 1; !offset && back <= 2 && back <= words.size(); ++back)
    offset = TakeUtcOffset(words[words.size() - back]);
  std::erase(words, "");
  for (size_t back = 1; !named && back <= 2 && back < words.size(); ++back) {
    const std::string name = words[words.size() - back];
    if (!absl::ascii_isalpha(static_cast<uint8_t>(name[0]))) continue;
    std::vector<std::string> rest = words;
    rest.erase(rest.end() - static_cast<int>(back));
    const absl::TimeZone utc = absl::UTCTimeZone();
    const auto near = ParseInZone(absl::StrJoin(rest, " "), utc, absl::ToCivilDay(now, utc));
    named = FindZone(name, near.value_or(now));
    if (named) words = std::move(rest);
  }
  text = absl::StrJoin(words, " ");
  return offset ? offset : named;
}

std::optional<absl::Time> ParseCalendarTime(std::string text, absl::Time now,
                                            RepeatedTime repeated) {
  if (const std::optional<absl::TimeZone> zone = TakeZone(text, now))
    return ParseInZone(text, *zone, absl::ToCivilDay(now, *zone));
  const absl::CivilDay today = absl::ToCivilDay(now, LocalZoneAt(now));
  const std::optional<absl::Time> near = ParseInZone(text, LocalZoneAt(now), today);
  const auto time = near ? ParseInZone(text, LocalZoneAt(*near), today) : std::nullopt;
  if (!time) return time;
  // The same local time may also exist with the offset of the day before or after.
  const auto offset_at = [](absl::Time at) { return absl::Seconds(LocalTimeParts(at).tm_gmtoff); };
  const absl::Duration offset =
      offset_at(*time + absl::Hours(repeated == RepeatedTime::kFirst ? -24 : 24));
  const absl::Time other = *time + offset_at(*time) - offset;
  return offset_at(other) == offset ? other : time;
}

// Parses a duration that may start with years and months, which have systemd's average lengths.
std::optional<absl::Duration> ParseLongDuration(std::string_view text) {
  constexpr std::pair<std::string_view, double> kLongUnits[] = {
      {"y", 365.25},  {"year", 365.25},   {"years", 365.25},
      {"M", 30.4375}, {"month", 30.4375}, {"months", 30.4375}};
  absl::Duration sum;
  while (true) {
    const size_t number_end = std::min(text.find_first_not_of("0123456789. "), text.size());
    const size_t unit_end = std::min(text.find_first_of("0123456789. ", number_end), text.size());
    const auto* const unit =
        std::ranges::find(kLongUnits, text.substr(number_end, unit_end - number_end),
                          [](auto& one) { return one.first; });
    double number = 0;
    if (unit == std::end(kLongUnits) ||
        !absl::SimpleAtod(ToAbsl(text.substr(0, number_end)), &number))
      break;
    sum += absl::Hours(24) * number * unit->second;
    text.remove_prefix(unit_end);
    if (text.empty()) return sum;
  }
  const auto rest = ParseDuration(text);
  return rest.ok() ? std::optional(sum + absl::FromChrono(*rest)) : std::nullopt;
}

std::optional<absl::Time> ParseRelativeTime(std::string_view text, absl::Time now) {
  if (text == "now") return now;
  if (text == "epoch") return absl::UnixEpoch();
  int direction = -1;
  if (text.starts_with('@')) now = absl::UnixEpoch();
  if (text.starts_with('@') || text.starts_with('+') || text.ends_with(" left")) direction = 1;
  if (text.starts_with('@') || text.starts_with('+') || text.starts_with('-'))
    text.remove_prefix(1);
  else if (text.ends_with(" ago") || text.ends_with(" left"))
    text = text.substr(0, text.rfind(' '));
  const std::optional<absl::Duration> duration = ParseLongDuration(text);
  return duration ? std::optional(now + direction * *duration) : std::nullopt;
}

}  // namespace

absl::StatusOr<uint64_t> ParseTimeNs(std::string_view text, uint64_t now_ns,
                                     RepeatedTime repeated) {
  const absl::Time now = absl::FromUnixNanos(static_cast<int64_t>(now_ns));
  const std::string_view stripped = FromAbsl(absl::StripAsciiWhitespace(ToAbsl(text)));
  std::optional<absl::Time> time = ParseRelativeTime(stripped, now);
  if (!time) time = ParseCalendarTime(std::string(stripped), now, repeated);
  for (const std::string_view name : {" AST", " CST", " IST", " SST"})
    if (!time && stripped.find(name) != stripped.npos)
      return MakeError(v1::INVALID, StrCat("'", EscapeControls(text), "':", name,
                                           " names several time zones; write an offset such as "
                                           "+08:00, or a zone such as America/Chicago"));
  if (!time)
    return MakeError(
        v1::INVALID,
        StrCat("'", EscapeControls(text),
               "' is not a time; write 10m, 14:02, yesterday or '2026-03-01 14:02:30'"));
  // ToUnixNanos saturates after the year 2262.
  return static_cast<uint64_t>(std::max<int64_t>(absl::ToUnixNanos(*time), 1));
}

std::string DoubtAboutTime(std::string_view text) {
  text = FromAbsl(absl::StripAsciiWhitespace(ToAbsl(text)));
  const auto count_digits = [](std::string_view number) {
    const bool is_number = number.find_first_not_of("0123456789.") == number.npos;
    return is_number ? std::min(number.find('.'), number.size()) : 0;
  };
  if (count_digits(text) >= 4)
    return StrCat("'", text, "' means ", text,
                  " seconds ago; write a date as 2026-03-01, and Unix time as @1772373720");
  if (text.starts_with('@') && count_digits(text.substr(1)) >= 12)
    return StrCat("'", text, "' is in the far future, because @ takes seconds, not milliseconds");
  // libc takes a name that it does not know for UTC.
  const char* const variable = std::getenv("TZ");
  const std::string zone = variable == nullptr ? "" : variable + (variable[0] == ':' ? 1 : 0);
  absl::TimeZone loaded;
  if (!zone.empty() && zone.find_first_of("0123456789") == zone.npos && zone != "localtime" &&
      !absl::LoadTimeZone(zone, &loaded) && text.find_first_of(":-") != text.npos)
    return StrCat("TZ=", EscapeControls(zone),
                  " is not a known time zone, so local times are in UTC");
  return "";
}

}  // namespace appendfs
