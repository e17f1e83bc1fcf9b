#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/search/line_matcher.h"
#include "client/search/pattern_options.h"
#include "common/status.h"

namespace appendfs {

struct CompiledPatterns {
  std::shared_ptr<const LineMatcher> matcher;
  std::string warning;  // why a pattern may not mean what the user expects; usually empty
};

// Returns a matcher for the lines that match any of `patterns`. Each line of a pattern counts as a
// separate pattern. Returns INVALID, naming the pattern, if one cannot be searched for.
//
// The patterns can override `options.bytes`: invalid UTF-8 and \C need bytes, and \p{...} and
// \x{100} need Unicode characters.
absl::StatusOr<CompiledPatterns> CompilePatterns(const std::vector<std::string>& patterns,
                                                 PatternOptions options);

// Returns INVALID if one of the patterns has different operators in different dialects, so that the
// user must choose one. The dialects may still differ in which letters a class knows.
absl::Status CheckUnambiguous(const std::vector<std::string>& patterns);

// Returns true if a locale name, such as "C" or "de_DE.ISO-8859-1", asks for a character set other
// than UTF-8.
bool IsByteLocale(std::string_view name);

}  // namespace appendfs
