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
  InodeId directory;  // the one that has `entry`
};

// The names in one directory that a path or pattern selects, whether or not they exist.
struct NameScope {
  InodeId directory;
  std::string path;  // of the directory, with a slash at its end
  std::string name;  // empty for all names
  bool is_glob = false;

  bool Selects(const std::string& candidate) const;
};

// Returns the paths that match a pattern (glob(7)), in bytewise order within each directory. A
// component that exists under its literal name is not a pattern. If `recurses`, the component "**"
// stands for any number of directories, and at the end for all files below. Fails if the cluster
// does, rather than return an incomplete list.
absl::StatusOr<std::vector<PathMatch>> ExpandPattern(NameCache& names, const std::string& pattern,
                                                     bool recurses,
                                                     std::vector<NameScope>* scopes = nullptr);

struct FollowTarget {
  std::string path;
  enum class Kind {
    kPath,     // it need not exist
    kPattern,  // see ExpandPattern; new matches are followed from their beginning
    kTree,     // the regular files at or below the path, as `grep -r` finds them
    kTrees,    // a tree for each match of a pattern
  } kind = Kind::kPath;
};

// Returns the paths that a target selects now.
absl::StatusOr<std::vector<PathMatch>> ExpandTarget(NameCache& names, const FollowTarget& target,
                                                    std::vector<NameScope>& scopes);

}  // namespace appendfs
