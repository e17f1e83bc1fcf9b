#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/status.h"

namespace appendfs {

// Not included, because that header's File conflicts with the one in client/appendfs.h.
class FileSystem;

// Reads and replaces the small files that other layers keep in a spool directory. Only the client
// that holds the spool's lock may write. Thread-safe for different names.
class SpoolSideFiles {
 public:
  // Has the arguments and errors of OpenSpoolFileSystem.
  static absl::StatusOr<std::unique_ptr<SpoolSideFiles>> Open(const std::string& directory,
                                                              int descriptor = -1);
  // `disk` must outlive this object.
  SpoolSideFiles(std::string directory, FileSystem& disk);
  ~SpoolSideFiles();

  std::string PathOf(std::string_view name) const;
  // Returns NO_ENTRY if the file does not exist.
  absl::StatusOr<std::string> Read(std::string_view name) const;
  // Replaces the file atomically and durably.
  absl::Status Write(std::string_view name, std::string_view content);
  // Writes `content` durably at `offset`, in place of whatever follows there.
  absl::Status WriteTail(std::string_view name, uint64_t offset, std::string_view content);

 private:
  const std::string directory_;
  FileSystem* const disk_;
  std::unique_ptr<FileSystem> own_disk_;  // set by Open
};

}  // namespace appendfs
