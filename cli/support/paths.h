#pragma once

#include <string>
#include <string_view>

#include "client/appendfs.h"

namespace appendfs::cli {

// Makes a cluster path absolute and normalizes it lexically: "a//b/../c" becomes "/a/c". Use it for
// paths that may no longer exist and so cannot be resolved. Returns INVALID for an empty path or a
// NUL byte.
absl::StatusOr<std::string> NormalizePath(std::string_view path);

// "/a/b" splits into "/a" and "b", and the root into "/" and "".
struct SplitPath {
  std::string parent, name;
};
SplitPath Split(std::string_view normalized);
std::string Join(std::string_view parent, std::string_view name);

// The result of resolving a path as path_resolution(7) describes, including symlinks and "..".
struct Resolved {
  std::string path;  // the absolute path without symlinks, "." or ".."
  FileStatus status;
};
// Resolves a path, following a final symlink too. Errors: those of Client::Lookup and Client::Stat;
// INVALID for an empty path or a NUL byte; SYMLINK_LOOP after 40 symlinks.
absl::StatusOr<Resolved> Follow(Client& client, std::string_view path);
// Like `Follow`, but does not follow a final symlink, as in stat(1).
absl::StatusOr<Resolved> FollowButLast(Client& client, std::string_view path);
// Like `Follow`, but contacts no chunkserver, so it works when too few are available. The size of a
// growing file may be stale.
absl::StatusOr<Resolved> FollowWithoutSize(Client& client, std::string_view path);
absl::StatusOr<Resolved> FollowButLastWithoutSize(Client& client, std::string_view path);

// A parent directory and the name of a new or existing entry in it.
struct ParentEntry {
  InodeId parent;
  std::string parent_path, name;
};
// Resolves the parent of `path`. Returns NO_ENTRY, NOT_DIRECTORY or ACCESS_DENIED for a bad parent,
// and INVALID for the root.
absl::StatusOr<ParentEntry> ResolveParent(Client& client, std::string_view path);

// Like `ResolveParent`, for an entry that is to be removed or renamed. Further errors: INVALID if
// the path ends in "." or ".."; NO_ENTRY or NOT_DIRECTORY if it ends in a slash and the entry
// itself is not a directory (a symlink to one is not).
absl::StatusOr<ParentEntry> FindEntry(Client& client, std::string_view path);

// Like `ResolveParent`, for a new file. Returns NO_ENTRY for "NAME/", which refers to a directory
// that does not exist.
absl::StatusOr<ParentEntry> ResolveFileParent(Client& client, std::string_view path);

// Returns INVALID if creating the directory `path`, with its parents, would create one with a
// wildcard in its name. A name that exists is never a pattern, so that directory would hide all
// others from the searches that use the pattern.
absl::Status CheckNewDirectory(Client& client, std::string_view path);

// Returns `status` with the path prefixed to its message, unless the message already contains it.
absl::Status WithPath(std::string_view path, const absl::Status& status);

}  // namespace appendfs::cli
