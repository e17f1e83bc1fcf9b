#pragma once

#include <string>
#include <string_view>

namespace appendfs {

// The syntax of a line NAME = VALUE, which the programs' configuration files (config_file.h) and
// the archive file share.

std::string_view StripSpace(std::string_view text);

// Returns the line without its comment and the surrounding whitespace.
std::string_view ConfigLineText(std::string_view line);

// Returns true for an unquoted value with the quotes or no-break spaces of a word processor.
bool HasTypography(std::string_view value);

// Removes one value from the front of `text` and returns it. The value is either quoted, or extends
// to the first character that is in `ends`.
std::string TakeConfigValue(std::string_view& text, std::string_view ends);

}  // namespace appendfs
