#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "client/appendfs.h"

namespace appendfs::cli {

// An open file and the number of bytes to read from it. If too few chunkservers are available to
// determine its length, `size` covers only the bytes known to be committed and `end_unknown` is an
// error. Subcommands print those bytes first, and then fail with that error.
struct ReadSource {
  std::string path;  // the file's path with symlinks resolved
  std::shared_ptr<File> file;
  uint64_t size = 0;
  absl::Status end_unknown;
};
// Determines how much of `file` can be read. `path` is used in messages.
absl::StatusOr<ReadSource> MakeReadSource(std::string path, std::shared_ptr<File> file);
absl::StatusOr<ReadSource> OpenReadSource(Client& client, std::string_view path);

// Opens a file that was found earlier by its inode, because `path` may lead to another file by now.
// Errors include ACCESS_DENIED and VanishedFileError.
absl::StatusOr<std::shared_ptr<File>> OpenListedFile(Client& client, std::string_view path,
                                                     const FileStatus& status);
// Names the bytes of a file that was removed before it was read. The reason is INPUT_OUTPUT, so
// that `grep -s` does not hide the loss.
absl::Status VanishedFileError(Client& client, std::string_view path, const FileStatus& status);

}  // namespace appendfs::cli
