#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/appendfs.h"
#include "proto/trash.pb.h"

namespace appendfs::cli {

// Checks the permissions of this process's user for removed files, as `ls` and `mv` would if the
// files still had their names. A directory must allow the access both with the mode that it had at
// the removal and with its present one, so neither recreating nor removing it opens its files. The
// files must be listed with ListTrashRequest.include_modes. Not thread-safe.
class TrashAccess {
 public:
  explicit TrashAccess(std::unique_ptr<Client> client) : client_(std::move(client)) {}

  // Returns whether the user may learn the file's path. `typed` is the beginning of that path which
  // the user already knows, or empty.
  absl::StatusOr<bool> MaySee(const v1::TrashedFile& file, const std::string& typed);
  // Checks a restore of a file that the user may see. `target` is RestoreTrashRequest.path. Errors:
  // ACCESS_DENIED, or NOT_PERMITTED for another user's file from a sticky directory.
  absl::Status MayRestore(const v1::TrashedFile& file, const std::string& target);

 private:
  // What is known of one directory: its present attributes, its recorded ones, both or neither.
  using Versions = std::vector<FileStatus>;

  // Returns the directories above the file, starting with the root.
  absl::StatusOr<std::vector<Versions>> DirectoriesAbove(const v1::TrashedFile& file);
  // Returns the root and the leading components of `path` that are directories. Like a restore, it
  // follows no symlink.
  absl::StatusOr<std::vector<FileStatus>> ExistingDirectories(const std::string& path);

  const std::unique_ptr<Client> client_;
  // The results of ExistingDirectories, because thousands of files may share a directory.
  std::map<std::string, std::vector<FileStatus>> existing_;
};

}  // namespace appendfs::cli
