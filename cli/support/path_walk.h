#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/appendfs.h"
#include "client/meta/path.h"

namespace appendfs::cli {

// Splits a path into components. "." is dropped, except that a path which ends in "/" or "/." gets
// one final ".", which means that the component before it must be a directory. Returns INVALID for
// an empty path or a NUL byte.
absl::StatusOr<std::vector<std::string>> SplitComponents(std::string_view path);

// Resolves a path from the cluster's root, and checks search permission on each directory. Not
// thread-safe.
class PathWalk final : private PathWalker<FileStatus> {
 public:
  explicit PathWalk(Client& client) : client_(client) {}

  // Resolves the components. Errors, which do not include the path: those of Client::Lookup;
  // NOT_DIRECTORY; ACCESS_DENIED; SYMLINK_LOOP after 40 symlinks.
  absl::Status Walk(const std::vector<std::string>& parts, bool follow_last = true);

  // The resolved entry. The name of "/" is empty.
  const FileStatus& status() const { return steps().back().node; }
  const std::string& name() const { return steps().back().name; }
  std::string path() const { return PathTo(steps().size()); }
  // The parent directory. The root is its own parent.
  InodeId parent() const { return ParentNode().inode; }
  std::string parent_path() const { return PathTo(steps().size() - 1); }

 private:
  v1::FileType TypeOf(const FileStatus& node) const override { return node.type; }
  absl::StatusOr<FileStatus> Lookup(const FileStatus& directory, const std::string& name,
                                    size_t left) override;
  absl::StatusOr<std::string> ReadSymlink(const FileStatus& symlink) override {
    return client_.ReadLink(symlink.inode);
  }
  absl::Status NotDirectoryError(const std::string&) const override {
    return MakeError(v1::NOT_DIRECTORY, "not a directory");
  }
  absl::Status SymlinkLoopError() const override {
    return MakeError(v1::SYMLINK_LOOP, "too many levels of symbolic links");
  }
  std::string PathTo(size_t count) const;

  Client& client_;
};

}  // namespace appendfs::cli
