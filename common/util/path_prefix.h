#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace appendfs {

// Returns true if `path` is `directory` or is below it. Every path is below "" and "/".
inline bool IsAtOrBelow(std::string_view path, std::string_view directory) {
  if (directory.empty() || directory == "/") return true;
  return path.starts_with(directory) &&
         (path.size() == directory.size() || path[directory.size()] == '/');
}

// Returns `path` as it is seen with `root` as "/": "/hosts/web1/a.log" becomes "/a.log". Returns
// nullopt if `root` is empty, or `path` is not at or below it.
inline std::optional<std::string> PathInRoot(std::string_view path, std::string_view root) {
  if (root.empty() || !IsAtOrBelow(path, root)) return std::nullopt;
  if (root != "/") path.remove_prefix(root.size());
  return std::string(path.empty() ? "/" : path);
}

}  // namespace appendfs
