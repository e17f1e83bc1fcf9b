#include "client/search/unicode.h"

#include <algorithm>
#include <clocale>
#include <cstdint>
#include <cwctype>
#include <map>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/synchronization/mutex.h"
#include "client/search/compiled_regex.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr char32_t kInvalidByteBase = 0xdc00;
constexpr char32_t kMaxCasedLetter = 0x1ffff;  // the higher planes have no letters with case

locale_t Utf8LocaleOrNull() {
  static const locale_t locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  return locale;
}

locale_t PropertyLocale() {
  static const locale_t locale =
      HasUnicodeLocale() ? Utf8LocaleOrNull() : newlocale(LC_CTYPE_MASK, "C", nullptr);
  return locale;
}

// Listing a class takes milliseconds, and a file of patterns may use it thousands of times.
template <class List>
std::optional<CharSet> CachedClass(const std::string& key, List list) {
  static absl::Mutex mutex(absl::kConstInit);
  static auto& classes = *new std::map<std::string, std::optional<CharSet>>;
  absl::MutexLock lock(&mutex);
  const auto [found, is_new] = classes.try_emplace(key);
  if (is_new) found->second = list();
  return found->second;
}

// Returns the groups of non-ASCII letters that differ only in case.
const std::vector<std::vector<char32_t>>& CaseGroups() {
  static const auto& groups = *[] {
    std::map<char32_t, std::vector<char32_t>> by_lower_case;
    for (char32_t c = kMaxAscii + 1; c <= kMaxCasedLetter; ++c) {
      const char32_t lower = towlower_l(towupper_l(c, PropertyLocale()), PropertyLocale());
      if (lower != c && lower > kMaxAscii) by_lower_case[lower].push_back(c);
    }
    auto* all = new std::vector<std::vector<char32_t>>;
    for (const auto& [lower, others] : by_lower_case) all->emplace_back(others).push_back(lower);
    return all;
  }();
  return groups;
}

}  // namespace

bool HasUnicodeLocale() { return Utf8LocaleOrNull() != nullptr; }

DecodedChar DecodeChar(std::string_view text, bool bytes) {
  const char32_t first = static_cast<uint8_t>(text[0]);
  if (bytes || first <= kMaxAscii) return {first, 1};
  const DecodedChar c = DecodeUtf8(text);
  return c.length > 0 ? c : DecodedChar{kInvalidByteBase + first, 1};
}

DecodedChar DecodeLastChar(std::string_view text, bool bytes) {
  for (size_t length = std::min<size_t>(text.size(), 4); length > 1; --length) {
    const DecodedChar c = DecodeChar(text.substr(text.size() - length), bytes);
    if (c.length == length) return c;
  }
  return DecodeChar(text.substr(text.size() - 1), bytes);
}

bool IsAsciiText(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return (c & 0x80) == 0; });
}

bool IsWordChar(char32_t c, bool bytes) {
  if (c <= kMaxAscii) return c == '_' || absl::ascii_isalnum(static_cast<unsigned char>(c));
  return !bytes && iswalnum_l(c, PropertyLocale()) != 0;
}

std::optional<CharSet> NamedClass(std::string_view name, bool only_ascii) {
  if (name == "ascii") return CharSet(0, kMaxAscii);
  const bool is_word = name == "word";
  const wctype_t type = wctype_l(is_word ? "alnum" : std::string(name).c_str(), PropertyLocale());
  if (type == 0) return std::nullopt;
  const auto list = [&] {
    CharSet set = is_word ? CharSet('_', '_') : CharSet();
    const char32_t last = only_ascii ? kMaxAscii : kMaxCodePoint;
    for (char32_t c = 0; c <= last; ++c) {
      const char32_t first = c;
      while (c <= last && iswctype_l(c, type, PropertyLocale()) != 0) ++c;
      if (c > first) set.Add(first, c - 1);
    }
    return set;
  };
  return only_ascii ? list() : CachedClass(std::string(name), list);
}

std::optional<CharSet> UnicodeProperty(std::string_view name) {
  return CachedClass(std::string(name), [&]() -> std::optional<CharSet> {
    // RE2 does not export its tables, so run the class over all characters.
    const auto regex = CompiledRegex::Compile(StrCat("\\p{", name, "}+"), {});
    if (!regex.ok()) return std::nullopt;
    CharSet set;
    for (const CharSet::Range& range : {CharSet::Range{0, 0xd7ff}, {0xe000, kMaxCodePoint}}) {
      std::string all;
      for (char32_t c = range.first; c <= range.last; ++c) AppendUtf8(c, all);
      const std::string_view text = all;
      for (auto run = (*regex)->Find(text, 0); run; run = (*regex)->Find(text, run->end))
        set.Add(DecodeChar(text.substr(run->begin), /*bytes=*/false).value,
                DecodeLastChar(text.substr(0, run->end), /*bytes=*/false).value);
    }
    return set;
  });
}

CharSet WithOtherCases(const CharSet& set, bool only_ascii) {
  CharSet all = set;
  for (char32_t upper = 'A', lower = 'a'; upper <= 'Z'; ++upper, ++lower) {
    if (set.Contains(upper)) all.Add(lower, lower);
    if (set.Contains(lower)) all.Add(upper, upper);
  }
  if (only_ascii || set.empty() || set.ranges().back().last <= kMaxAscii) return all;
  for (const std::vector<char32_t>& group : CaseGroups())
    if (std::any_of(group.begin(), group.end(), [&](char32_t c) { return set.Contains(c); }))
      for (const char32_t c : group) all.Add(c, c);
  return all;
}

}  // namespace appendfs
