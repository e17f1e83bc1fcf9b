#include "master/base/disk_space_monitor.h"

#include <algorithm>
#include <utility>

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs {
namespace {

// Returns what is left of the bytes or the inodes, if that is less than both `reserves` times the
// reserve and `tenths` of the disk. Otherwise returns an empty string.
std::string ScarceResource(const FileSystem::Space& space, uint64_t reserves, uint64_t tenths) {
  if (space.available_bytes <
      std::min(reserves * DiskSpaceMonitor::kReservedBytes, space.total_bytes / 10 * tenths))
    return BytesToString(space.available_bytes);
  if (space.available_inodes <
      std::min(reserves * DiskSpaceMonitor::kReservedInodes, space.total_inodes / 10 * tenths))
    return Counted(space.available_inodes, "inode");
  return "";
}

}  // namespace

absl::Status DiskSpaceMonitor::Check() {
  absl::MutexLock lock(&mutex_);
  Refresh();
  return status_;
}

std::string DiskSpaceMonitor::Warning() {
  absl::MutexLock lock(&mutex_);
  Refresh();
  return warning_;
}

void DiskSpaceMonitor::Refresh() {
  const Duration now = clock_.Monotonic();
  if (now < next_check_) return;
  next_check_ = now + std::chrono::seconds(1);
  // If free space cannot be measured, assume that there is enough. If the disk is in fact full, a
  // later write reports the error.
  const FileSystem::Space space = files_.GetSpace(directory_).value_or(FileSystem::Space());
  const absl::Status before = std::exchange(status_, absl::OkStatus());
  warning_.clear();
  if (const std::string left = ScarceResource(space, /*reserves=*/1, /*tenths=*/1); !left.empty())
    status_ =
        MakeError(v1::NO_SPACE,
                  StrCat("the master's disk is full (", left, " left at ", directory_,
                         "): no files or directories can be created until you free space on it"));
  else if (const std::string low = ScarceResource(space, /*reserves=*/16, /*tenths=*/2);
           !low.empty())
    warning_ = StrCat("the master's disk is almost full (", low, " left at ", directory_,
                      "): free space on it, or soon no files can be created");
  if (before.ok() && !status_.ok())
    events_.Emit({"master-disk-full", ClusterEvent::Level::kError,
                  std::string(FromAbsl(status_.message())), ServerId(), ChunkHandle()});
  if (!before.ok() && status_.ok())
    events_.Emit({"master-disk-has-room", ClusterEvent::Level::kInfo,
                  "the master's disk has free space again: files and directories can be created",
                  ServerId(), ChunkHandle()});
}

}  // namespace appendfs
