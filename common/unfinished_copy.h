#pragma once

#include <algorithm>
#include <string_view>

namespace appendfs {

// Part of the temporary name under which `appendfs put` uploads a file until it is complete, as in
// "dump.zst.put-7-4711-1". No other program writes to files with such names.
inline constexpr std::string_view kUnfinishedCopy = ".put-";

// Returns true if a name or path ends as `appendfs put` makes it: with that mark and three numbers.
inline bool IsUnfinishedCopyName(std::string_view name) {
  const size_t mark = name.rfind(kUnfinishedCopy);
  if (mark == name.npos) return false;
  name.remove_prefix(mark + kUnfinishedCopy.size());
  return name.find_first_not_of("0123456789-") == name.npos && std::ranges::count(name, '-') == 2;
}

}  // namespace appendfs
