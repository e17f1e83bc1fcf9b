#pragma once

#include <algorithm>
#include <cstdint>
#include <random>
#include <string>

#include "common/os/file_system.h"
#include "common/status.h"

namespace appendfs {

// A file that only occupies space in a spool directory. Draining a spool needs a little space, and
// by then the spool or other programs may have filled the disk. Not thread-safe.
class ReserveFile {
 public:
  ReserveFile(FileSystem& disk, const std::string& spool, const std::string& name, uint64_t bytes)
      : disk_(disk), spool_(spool), path_(spool + "/" + name), bytes_(bytes) {}

  // Creates the file unless it exists. Returns false if the disk has no space for it.
  bool Create() {
    const auto file = disk_.Open(path_, FileSystem::OpenMode::kCreateOrOpen);
    if (!file.ok()) return false;
    const uint64_t size = (*file)->Size().value_or(0);
    if (size == bytes_ || (size > bytes_ && (*file)->Truncate(bytes_).ok())) return true;
    // Incompressible bytes, so that the file really takes disk space.
    std::string filling(bytes_, '\0');
    std::ranges::generate(filling, std::minstd_rand());
    if ((*file)->Write(0, filling).ok() && (*file)->Sync().ok()) return true;
    disk_.Remove(path_).IgnoreError();  // the disk needs the space of a partial file now
    return false;
  }
  // Returns true if it has freed the space.
  bool Release() { return disk_.Remove(path_).ok() && disk_.SyncDirectory(spool_).ok(); }
  // Returns true if the disk would still have as much space after Create.
  bool FitsTwice() const {
    const absl::StatusOr<FileSystem::Space> space = disk_.GetSpace(spool_);
    return space.ok() && space->available_bytes >= 2 * bytes_;
  }

 private:
  FileSystem& disk_;
  const std::string spool_, path_;
  const uint64_t bytes_;
};

}  // namespace appendfs
