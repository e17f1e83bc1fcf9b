#pragma once

#include <memory>
#include <string>

#include "common/interruption.h"
#include "fuse/state/mount_state.h"

namespace appendfs::fuse {

// Warns when a program has an inotify watch on a mount without the option `inotify`, because that
// program misses the changes of other hosts without any error. Logs the warning, and sets
// MountState::unserved_watcher. Owned by RunMount. Its thread is detached and shares what it uses,
// because a scan can block indefinitely (see WatchScanner).
class WatchWarner {
 public:
  // `device` is the mount's device number in the form "0:53".
  WatchWarner(MountState& state, const std::string& device);
  ~WatchWarner();
  WatchWarner(const WatchWarner&) = delete;

 private:
  const std::shared_ptr<Interruption> stop_ = std::make_shared<Interruption>();
};

}  // namespace appendfs::fuse
