#pragma once

#include <set>
#include <string>
#include <vector>

#include "client/follow/lost_name_feed.h"
#include "client/follow/path_pattern.h"

namespace appendfs {

// Finds the names that a path or pattern selects now, and those that it has selected before.

// Returns the paths that match a pattern (glob(7)), in bytewise order within each directory. A
// component that exists under its literal name is not a pattern. If `recurses`, the component "**"
// stands for any number of directories, and at the end for all files below. Fails if the cluster
// does, rather than return an incomplete list.
absl::StatusOr<std::vector<PathMatch>> ExpandPattern(NameCache& names, const std::string& pattern,
                                                     bool recurses,
                                                     std::vector<NameScope>* scopes = nullptr);

// Returns the paths that a target selects now.
absl::StatusOr<std::vector<PathMatch>> ExpandTarget(NameCache& names, const FollowTarget& target,
                                                    std::vector<NameScope>& scopes);

// The names that a target has selected through a directory or symlink that has lost its name since.
struct FormerScope {
  NameScope names;
  std::string symlink_path;  // if set, the path under which the target has selected the one name
  // The path has led through a directory that was moved or removed. The modes above its new place
  // are unknown, so its files must not be read.
  bool has_departed = false;
  std::vector<DirectoryEntry> files;  // those that have the names now, with their status
  // If set, the user may not reach what this path has led to, and the other fields are unset.
  std::string denied_path;

  std::string PathOf(const std::string& name) const {
    return symlink_path.empty() ? names.path + name : symlink_path;
  }
};

struct FormerScopes {
  std::vector<FormerScope> scopes;  // oldest first for each path
  // The selected names that are symlinks now, because a log may have had such a name before.
  std::vector<FormerScope> symlinks;
  std::set<InodeId> visited;  // the directories that the feed was asked about
};

// Returns the former scopes of `target` since the feed's last complete round.
absl::StatusOr<FormerScopes> FindFormerScopes(NameCache& names, LostNameFeed& feed,
                                              const FollowTarget& target);

}  // namespace appendfs
