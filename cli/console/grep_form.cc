#include "cli/console/grep_form.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "common/str_cat.h"
#include "common/util/time_parser.h"
#include "common/web/color_codes.h"
#include "common/web/responses.h"

namespace appendfs::cli {
namespace {

std::string TrimmedValueOf(const HttpServer::Query& query, const std::string& name) {
  std::string value = ValueOf(query, name);
  absl::StripAsciiWhitespace(&value);
  return value;
}

// Returns 0, which means no bound, only for an empty field.
absl::StatusOr<uint64_t> ParseBound(std::string_view field, const std::string& text,
                                    uint64_t now_ns, RepeatedTime repeated) {
  if (text.empty()) return 0;
  const absl::StatusOr<uint64_t> time_ns = ParseTimeNs(text, now_ns, repeated);
  if (!time_ns.ok()) return MakeError(v1::INVALID, StrCat(field, ": ", time_ns.status().message()));
  return *time_ns;
}

// Returns an extended regular expression that finds `text` as the page shows it, without color
// codes. It allows none inside a word, because the chunkservers' word index needs whole words.
std::string AcrossColorCodes(std::string_view text) {
  const auto is_in_word = [](char c) { return absl::ascii_isalnum(c) || !absl::ascii_isascii(c); };
  std::string pattern;
  for (size_t i = 0; i < text.size(); ++i) {
    if (i > 0 && !(is_in_word(text[i - 1]) && is_in_word(text[i]))) pattern += kColorCodesPattern;
    if (std::string_view("\\^$.|?*+()[{").find(text[i]) != text.npos) pattern += '\\';
    pattern += text[i];
  }
  return pattern;
}

std::vector<std::string> RequiredOf(const HttpServer::Query& query) {
  std::vector<std::string> required;
  for (size_t i = 0; query.contains(GrepForm::RequiredField(i)); ++i)
    required.push_back(ValueOf(query, GrepForm::RequiredField(i)));
  std::erase(required, "");
  return required;
}

}  // namespace

std::string GrepForm::RequiredField(size_t index) {
  return index == 0 ? "and" : StrCat("and", index + 1);
}

GrepForm GrepForm::FromQuery(const HttpServer::Query& query) {
  return {.pattern = ValueOf(query, "q"),
          .path = PathOf({{"path", TrimmedValueOf(query, "path")}}),
          .names = TrimmedValueOf(query, "names"),
          .since = TrimmedValueOf(query, "since"),
          .until = TrimmedValueOf(query, "until"),
          .is_regex = query.contains("regex"),
          .ignore_case = query.contains("icase"),
          .is_live = query.contains("live"),
          .before = ValueOf(query, "before"),
          .excluded = ValueOf(query, "exclude"),
          .required = RequiredOf(query),
          .shows_entries = query.contains("entries"),
          .is_submitted = query.contains("q")};
}

std::string GrepForm::ToQuery() const {
  std::string texts = StrCat("q=", QueryValue(pattern));
  for (size_t i = 0; i < required.size(); ++i)
    texts += StrCat("&", RequiredField(i), "=", QueryValue(required[i]));
  return StrCat(
      texts, "&path=", QueryValue(path), "&names=", QueryValue(names), "&since=", QueryValue(since),
      "&until=", QueryValue(until), excluded.empty() ? "" : "&exclude=", QueryValue(excluded),
      is_regex ? "&regex=on" : "", ignore_case ? "&icase=on" : "", is_live ? "&live=on" : "",
      shows_entries ? "&entries=on" : "", before.empty() ? "" : "&before=", QueryValue(before));
}

absl::StatusOr<GrepRequest> GrepForm::ToRequest(uint64_t now_ns) const {
  GrepRequest request;
  request.form = *this;
  if (!before.empty()) {
    const std::vector<std::string> numbers = absl::StrSplit(before, '-');
    MatchKey& key = request.before.emplace();
    for (size_t i = 0; i < key.size(); ++i)
      if (numbers.size() != key.size() || !absl::SimpleAtoi(numbers[i], &key[i]))
        return MakeError(v1::INVALID, "The address of this page is damaged: search again");
  }
  if (is_live && !until.empty())
    return MakeError(v1::INVALID, "A live search has no end: clear Until, or turn Live off");
  request.files.recursive = true;
  if (!names.empty()) request.files.rules.push_back({names, /*include=*/true});
  LineSearch& search = request.search;
  search.patterns = {is_regex ? pattern : AcrossColorCodes(pattern)};
  if (!excluded.empty()) search.excluded = {is_regex ? excluded : AcrossColorCodes(excluded)};
  for (const std::string& text : required)
    search.required.push_back(is_regex ? text : AcrossColorCodes(text));
  search.syntax.dialect = Dialect::kExtended;
  search.syntax.ignore_case = ignore_case;
  search.positions = true;
  APPENDFS_ASSIGN_OR_RETURN(search.since_ns,
                            ParseBound("Since", since, now_ns, RepeatedTime::kFirst));
  APPENDFS_ASSIGN_OR_RETURN(search.until_ns,
                            ParseBound("Until", until, now_ns, RepeatedTime::kLast));
  if (search.until_ns != 0 && search.since_ns > search.until_ns)
    return MakeError(v1::INVALID, "Since is later than Until: swap them");
  // The chart and its links have whole seconds, so the range is rounded outwards.
  constexpr uint64_t kSecond = 1'000'000'000;
  if (search.since_ns > kSecond) search.since_ns -= search.since_ns % kSecond;
  search.until_ns += (kSecond - search.until_ns % kSecond) % kSecond;
  return request;
}

}  // namespace appendfs::cli
