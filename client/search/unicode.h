#pragma once

// Character properties for patterns. They come from the C library's locale C.UTF-8, which grep(1)
// uses too, so both agree on what a letter is. All functions are thread-safe.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "client/search/char_set.h"
#include "common/utf8.h"

namespace appendfs {

// Returns false if the locale is not installed. Only ASCII characters then have properties.
bool HasUnicodeLocale();

// Decodes the first character of `text`, which must not be empty. With `bytes`, that is its first
// byte. A byte that is not valid UTF-8 becomes a surrogate (U+DC80 to U+DCFF, as in PEP 383), which
// no valid text contains.
DecodedChar DecodeChar(std::string_view text, bool bytes);
// Like DecodeChar, for the last character.
DecodedChar DecodeLastChar(std::string_view text, bool bytes);
bool IsAsciiText(std::string_view text);

// Returns true for a letter, a digit or an underscore; with `bytes`, only for those of ASCII.
bool IsWordChar(char32_t c, bool bytes);

// Returns the members of a class such as "alpha" or "word", or nullopt for an unknown name.
std::optional<CharSet> NamedClass(std::string_view name, bool only_ascii);
// Returns the members of a category or script of RE2's \p{NAME}, or nullopt for an unknown name.
std::optional<CharSet> UnicodeProperty(std::string_view name);

// Adds the upper and lower case forms of all members. ASCII letters pair only with each other, not
// with U+017F (long s) or U+212A (Kelvin sign), so that a word stays a single string for the
// chunkservers' substring search.
CharSet WithOtherCases(const CharSet& set, bool only_ascii);

}  // namespace appendfs
