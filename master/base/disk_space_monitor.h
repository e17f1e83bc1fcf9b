#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/os/file_system.h"
#include "common/status.h"
#include "master/base/events.h"

namespace appendfs {

// Checks whether the master's metadata disk has enough free space for new files and directories.
// The last free space is reserved for operations that must continue: removing files, growing files
// and recovering chunks. A master that cannot write at all has to exit. Thread-safe; queries the
// disk at most once per second.
class DiskSpaceMonitor {
 public:
  // The reserved space, or a tenth of the disk if that is less. It is smaller than the reserve of a
  // chunkserver, which may share the disk.
  static constexpr uint64_t kReservedBytes = 64 << 20;
  // The same for inodes. RocksDB creates a few files for each flush and compaction.
  static constexpr uint64_t kReservedInodes = 32;

  // `files`, `clock` and `events` must outlive this object.
  DiskSpaceMonitor(FileSystem& files, std::string directory, const Clock& clock,
                   ClusterEvents& events)
      : files_(files), directory_(std::move(directory)), clock_(clock), events_(events) {}

  // Returns NO_SPACE, with the directory and the remedy, if only the reserve is left.
  absl::Status Check();
  // Returns a warning, with the directory and the remedy, if the reserve will soon be reached.
  // Otherwise returns an empty string, also once it has been reached.
  std::string Warning();

 private:
  void Refresh() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  FileSystem& files_;
  const std::string directory_;
  const Clock& clock_;
  ClusterEvents& events_;

  absl::Mutex mutex_;
  Duration next_check_ ABSL_GUARDED_BY(mutex_) = Duration::min();
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
  std::string warning_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
