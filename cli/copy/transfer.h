#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "cli/support/local_io.h"
#include "cli/support/paths.h"
#include "cli/support/progress.h"
#include "cli/support/read_source.h"
#include "client/appendfs.h"

namespace appendfs::cli {

inline constexpr uint64_t kWholeFile = std::numeric_limits<uint64_t>::max();

// Returns the last path component: "c" for "/a/b/c" and "/a/b/c/", and "" for "/".
std::string BaseName(std::string_view path);

struct Transferred {
  std::string path;  // path in the cluster
  uint64_t bytes = 0;
  bool has_lost_date = false;  // CatchUp was not allowed to set the times
};

// Copies a local file to a new file in the cluster, or into a directory. The file appears under its
// name only when it is complete, and never replaces another (ENTRY_EXISTS). `PutAt` applies
// `metadata` if given, and otherwise the defaults for a new file.
absl::StatusOr<Transferred> Put(Client& client, const std::string& local, const std::string& path,
                                bool show_progress);
absl::StatusOr<Transferred> PutAt(Client& client, const LocalSource& source,
                                  const ParentEntry& entry, Progress& progress,
                                  const std::optional<FileMetadata>& metadata = {});
// Appends to an earlier copy what `source` has gained since, and gives it the times of `metadata`.
// Returns EOF_MISMATCH, and changes nothing, unless `copy` is the start of `source`.
absl::StatusOr<Transferred> CatchUp(Client& client, const LocalSource& source, const Resolved& copy,
                                    Progress& progress,
                                    const std::optional<FileMetadata>& metadata);
// Sets the owner, mode and times of an inode in the cluster.
absl::Status SetMetadata(Client& client, InodeId inode, const FileMetadata& metadata);

// Passes bytes [offset, offset + length) of the file to `sink`, or fewer if the file ends before.
absl::StatusOr<Transferred> Fetch(Client& client, const std::string& path, uint64_t offset,
                                  uint64_t length, Sink sink, bool show_progress);
absl::StatusOr<Transferred> FetchFrom(const ReadSource& from, const std::string& path,
                                      uint64_t offset, uint64_t length, Sink sink,
                                      bool show_progress);

// Copies the current contents of a file to a local file, which is replaced only when the copy is
// complete.
absl::StatusOr<Transferred> Get(Client& client, const std::string& path, const std::string& local,
                                bool show_progress);

// Options of `GetTo`, which copies a file from a tree listing to exactly `target`. It opens the
// inode of the listing, whatever has happened to its path since.
struct LocalFile {
  uint32_t mode = 0666;                  // mode of the new file, before the umask is applied
  bool replace = false;                  // if false, an existing file causes ENTRY_EXISTS
  std::optional<FileMetadata> metadata;  // overrides `mode` and the metadata of a replaced file
};
absl::StatusOr<Transferred> GetTo(Client& client, const Resolved& listed, const LocalPath& target,
                                  const LocalFile& file, Progress& progress);

}  // namespace appendfs::cli
