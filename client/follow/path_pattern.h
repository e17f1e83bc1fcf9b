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
// Returns false if no name that ends in the time stamp of a rotation can match.
inline bool MayMatchStamp(std::string_view glob) {
  return glob.find_last_of("*?]Z") == glob.size() - 1;
}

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

struct FollowTarget {
  std::string path;
  enum class Kind {
    kPath,     // it need not exist
    kPattern,  // see ExpandPattern; new matches are followed from their beginning
    kTree,     // the regular files at or below the path, as `grep -r` finds them
    kTrees,    // a tree for each match of a pattern
  } kind = Kind::kPath;
};

}  // namespace appendfs
