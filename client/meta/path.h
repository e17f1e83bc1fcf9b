#pragma once

#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "proto/master.pb.h"

namespace appendfs {

inline constexpr int kMaxSymlinks = 40;  // the same limit as in path_resolution(7)
// Returns the SYMLINK_LOOP error for a path that traverses more than kMaxSymlinks symlinks.
absl::Status TooManySymlinks(std::string_view path);

// The last component of `path` without trailing slashes: "b" for "/a/b//", empty for "/".
std::string_view LastComponent(std::string_view path);
// Whether the last component is "." or "..". Such a path does not name a directory entry, so it
// cannot be removed, renamed or created.
bool EndsInDots(std::string_view path);
// Whether `path` can only name a directory: it ends in a slash, "." or "..".
bool RequiresDirectory(std::string_view path);
// Returns true if any component of `path` is "..".
bool HasDotDot(std::string_view path);

// How often a call by path starts over because another client removed or replaced the file between
// the lookup and the request for its inode. The bound only guards against a livelock.
inline constexpr int kMaxLookupAttempts = 100;

// Returns the components of `path`. "." is kept, because the one before it must be a directory.
std::deque<std::string> PathComponents(std::string_view path);

// Walks a path as path_resolution(7) describes: symlinks are followed as they are encountered, and
// ".." is the parent of the directory that was reached. A subclass looks up the nodes, checks
// permissions and words the errors. Not thread-safe.
template <class Node>
class PathWalker {
 public:
  virtual ~PathWalker() = default;

 protected:
  struct Step {
    std::string name;  // empty for the root
    Node node;
  };

  // Walks `names` from `root`. A symlink in the last component is followed only with `follow_last`
  // or `requires_directory`, which stands for a trailing slash.
  absl::Status WalkFrom(Node root, std::deque<std::string> names, bool follow_last,
                        bool requires_directory = false);
  // The nodes from the root to the one that was reached, without symlinks.
  const std::vector<Step>& steps() const { return steps_; }
  // The directory that contains the last step. The root is its own parent.
  const Node& ParentNode() const { return steps_[steps_.size() < 2 ? 0 : steps_.size() - 2].node; }
  // Whether the walk ended with a lookup, and not with "/", "." or "..".
  bool ends_in_name() const { return ends_in_name_; }
  bool requires_directory() const { return requires_directory_; }

 private:
  virtual v1::FileType TypeOf(const Node& node) const = 0;
  // `left` is the number of components after `name`.
  virtual absl::StatusOr<Node> Lookup(const Node& directory, const std::string& name,
                                      size_t left) = 0;
  virtual absl::StatusOr<std::string> ReadSymlink(const Node& symlink) = 0;
  // Called for an absolute symlink, and for ".." in the root. After OK, both lead to the root.
  virtual absl::Status CheckLeavingRoot() const { return absl::OkStatus(); }
  virtual absl::Status NotDirectoryError(const std::string& name) const = 0;
  virtual absl::Status SymlinkLoopError() const = 0;

  std::vector<Step> steps_;
  bool ends_in_name_ = false;
  bool requires_directory_ = false;
};

template <class Node>
absl::Status PathWalker<Node>::WalkFrom(Node root, std::deque<std::string> names, bool follow_last,
                                        bool requires_directory) {
  steps_.clear();
  steps_.push_back({"", std::move(root)});
  ends_in_name_ = false;
  requires_directory_ = requires_directory;
  for (int symlinks = 0; !names.empty();) {
    std::string name = std::move(names.front());
    names.pop_front();
    if (TypeOf(steps_.back().node) != v1::DIRECTORY) return NotDirectoryError(steps_.back().name);
    ends_in_name_ = false;
    if (name == ".") continue;
    if (name == "..") {
      if (steps_.size() > 1)
        steps_.pop_back();
      else
        APPENDFS_RETURN_IF_ERROR(CheckLeavingRoot());
      continue;
    }
    APPENDFS_ASSIGN_OR_RETURN(Node node, Lookup(steps_.back().node, name, names.size()));
    if (TypeOf(node) != v1::SYMLINK || (names.empty() && !follow_last && !requires_directory_)) {
      steps_.push_back({std::move(name), std::move(node)});
      ends_in_name_ = true;
      continue;
    }
    if (++symlinks > kMaxSymlinks) return SymlinkLoopError();
    APPENDFS_ASSIGN_OR_RETURN(const std::string target, ReadSymlink(node));
    if (target.starts_with('/')) {
      APPENDFS_RETURN_IF_ERROR(CheckLeavingRoot());
      steps_.resize(1);
    }
    if (names.empty() && target.ends_with('/')) requires_directory_ = true;
    const std::deque<std::string> further = PathComponents(target);
    names.insert(names.begin(), further.begin(), further.end());
  }
  if (requires_directory_ && TypeOf(steps_.back().node) != v1::DIRECTORY)
    return NotDirectoryError(steps_.back().name);
  return absl::OkStatus();
}

// The namespace operations that path resolution needs.
class PathNodes {
 public:
  virtual ~PathNodes() = default;
  virtual absl::StatusOr<v1::Entry> Root() = 0;
  virtual absl::StatusOr<v1::Entry> LookupEntry(InodeId parent, std::string_view name) = 0;
  virtual absl::StatusOr<std::string> ReadSymlink(InodeId inode) = 0;
};

struct ResolvedPath {
  std::optional<v1::Entry> entry;   // nullopt if only the last component is missing
  InodeId parent;                   // the directory of the last component
  std::string name;                 // the last component; empty for "/", "." and ".."
  bool requires_directory = false;  // the missing component is followed by a slash
};

// Resolves an absolute path, as in path_resolution(7). Symlinks are followed in intermediate
// components, and in the last one only with `follow_last`. Errors: INVALID (not absolute), NO_ENTRY
// (an intermediate directory is missing), NOT_DIRECTORY, NAME_TOO_LONG, SYMLINK_LOOP (more than
// kMaxSymlinks).
absl::StatusOr<ResolvedPath> ResolvePath(PathNodes& nodes, std::string_view path, bool follow_last);

}  // namespace appendfs
