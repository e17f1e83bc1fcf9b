#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/follow/name_cache.h"

namespace appendfs {

// Returns true if `path` contains one of the wildcards *, ? and [.
bool HasWildcard(std::string_view path);
// Returns true if a component of `pattern` is "**".
bool HasDoubleStar(std::string_view pattern);

struct PathMatch {
  std::string path;
  // A symlink is not followed. The inode is unset if the path lies below an unreadable directory;
  // it may then contain the rest of the pattern.
  DirectoryEntry entry;
};

// Returns the paths that match a pattern (glob(7)), in bytewise order within each directory. A
// component that exists under its literal name is not a pattern. If `recurses`, the component "**"
// stands for any number of directories, and at the end for all files below. Fails if the cluster
// does, rather than return an incomplete list.
absl::StatusOr<std::vector<PathMatch>> ExpandPattern(NameCache& names, const std::string& pattern,
                                                     bool recurses);

// Returns the regular files at or below `path`, as `grep -r` finds them.
absl::StatusOr<std::vector<PathMatch>> ListTree(NameCache& names, const std::string& path);

}  // namespace appendfs
