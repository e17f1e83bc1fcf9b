#pragma once

#include <set>
#include <string>
#include <vector>

#include "client/follow/follow_options.h"
#include "client/follow/lost_name_feed.h"
#include "client/follow/path_pattern.h"

namespace appendfs {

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

// Returns the former scopes of `target` since the feed's last complete round, oldest first for each
// path. Adds the directories that it has asked the feed about to `visited`. `symlinks` gets the
// selected names that are symlinks now, because a log may have had such a name before.
absl::StatusOr<std::vector<FormerScope>> FindFormerScopes(
    NameCache& names, LostNameFeed& feed, const FollowTarget& target, std::set<InodeId>& visited,
    std::vector<FormerScope>* symlinks = nullptr);

}  // namespace appendfs
