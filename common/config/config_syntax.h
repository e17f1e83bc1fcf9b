#pragma once

#include <string>
#include <string_view>

namespace appendfs {

// The syntax of a line NAME = VALUE, which the programs' configuration files (config_file.h) and
// the archive file share.

// Returns the line without its comment and the surrounding whitespace, and with ASCII in place of
// the typographic quotes and non-breaking spaces of word processors.
std::string ConfigLineText(const std::string& line);

// Normalizes a name: "Data_Dir", "--data-dir" and "APPENDFS_DATA_DIR" all become data-dir.
std::string ConfigName(std::string_view written);

// Removes one value from the front of `text` and returns it. The value is either quoted, or extends
// to the first character that is in `ends`.
std::string TakeConfigValue(std::string_view& text, std::string_view ends);

}  // namespace appendfs
