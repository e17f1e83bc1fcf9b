#pragma once

#include <unistd.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/util/units.h"
#include "proto/types.pb.h"

namespace appendfs::cli {

// Formats a file type and mode as ls(1) does, such as "drwxr-xr-x", including s, S, t and T.
std::string ModeString(v1::FileType type, uint32_t mode);

// Returns the name of a file type, such as "regular file" or "directory".
std::string_view TypeName(v1::FileType type);

// Return the name of a user or group on this machine, or its number if it has none.
std::string UserName(uint32_t uid);
std::string GroupName(uint32_t gid);

// Formats a timestamp in local time: "2025-03-01 14:05:09".
std::string LocalTime(uint64_t time_ns);
// Formats a timestamp in UTC with nanoseconds: "2025-03-01T13:05:09.000000001Z".
std::string IsoTime(uint64_t time_ns);

// Escapes a file name for a terminal. Control bytes, backslashes and invalid UTF-8 become \n, \\ or
// \xHH.
std::string PrintableName(std::string_view name);
// Returns `PrintableName` in single quotes, for the output of -v.
std::string QuotedName(std::string_view name);

// Returns the terminal's width in columns, or 0 if `descriptor` is not a terminal.
size_t TerminalWidth(int descriptor);

// A text table with each column padded to its widest cell. If a row is wider than the terminal, the
// last column wraps.
class Table {
 public:
  // `alignment` has one letter per column: 'l' aligns left, 'r' aligns right.
  explicit Table(std::string alignment) : alignment_(std::move(alignment)) {}
  void Add(std::vector<std::string> row) { rows_.push_back(std::move(row)); }
  std::string Render() const { return Render(TerminalWidth(STDOUT_FILENO)); }
  std::string Render(size_t terminal) const;

 private:
  const std::string alignment_;
  std::vector<std::vector<std::string>> rows_;
};

}  // namespace appendfs::cli
