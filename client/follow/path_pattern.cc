#include "client/follow/path_pattern.h"

#include <fnmatch.h>

#include <clocale>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr char kWildcards[] = "*?[";

// Matches as a shell does: no wildcard matches a leading dot, and "?" matches a whole UTF-8
// character. The program's own locale may be "C", where it would match one byte.
bool MatchesGlob(const std::string& pattern, const std::string& name) {
  static const locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  const locale_t before = uselocale(utf8);  // changes nothing if that locale is not installed
  const bool matches = fnmatch(pattern.c_str(), name.c_str(), FNM_PERIOD) == 0;
  uselocale(before);
  return matches;
}

}  // namespace

bool NameScope::Selects(const std::string& candidate) const {
  return name.empty() || (is_glob ? MatchesGlob(name, candidate) : name == candidate);
}

bool HasWildcard(std::string_view path) { return path.find_first_of(kWildcards) != path.npos; }

bool HasDoubleStar(std::string_view pattern) {
  return StrCat("/", pattern, "/").find("/**/") != std::string::npos;
}

}  // namespace appendfs
