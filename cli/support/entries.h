#pragma once

#include <string>
#include <vector>

#include "client/appendfs.h"

namespace appendfs::cli {

// A directory entry, with its attributes at the time of the listing.
struct Entry {
  std::string name;
  FileStatus status;
  // An error if too few chunkservers are available to determine the file's length. The size and
  // mtime are then the last known values.
  absl::Status end_unknown;
};

// Returns all entries in name order, with current sizes. The user of this process needs read and
// search permission on the directory.
absl::StatusOr<std::vector<Entry>> ListDirectory(Client& client, const FileStatus& directory,
                                                 const std::string& path);
// Like `ListDirectory`, for a caller that must get each file once. A rename between two pages could
// hide or repeat a file, so a large directory that has changed is listed again, a few times.
absl::StatusOr<std::vector<Entry>> ListForReading(Client& client, FileStatus directory,
                                                  const std::string& path);
// Like `ListDirectory`, but contacts no chunkserver and needs no search permission. Only the inode
// and type of each status are set.
absl::StatusOr<std::vector<Entry>> ListNames(Client& client, const FileStatus& directory,
                                             const std::string& path);

// Returns the status of a listed file, even if it has lost its name since. A file that was listed
// as the current one of its log is not `rotated`. The size is as in Client::Lookup.
absl::StatusOr<FileStatus> StatusOfEntry(Client& client, InodeId directory,
                                         const DirectoryEntry& entry);

}  // namespace appendfs::cli
