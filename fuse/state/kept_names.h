#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "common/clock.h"

namespace appendfs::fuse {

// Removes and replaces names for a mount. A host that may only append can do neither, but a program
// that rotates its own log stops logging if such a call fails. There the file gets a rotated name
// instead, and stays until it expires. A rotated name is not kept again, so the master refuses
// those calls. Thread-safe.
class KeptNames {
 public:
  KeptNames(Client& client, const Clock& clock) : client_(client), clock_(clock) {}

  // These are as in Client. Only the kernel's lock of the directory makes the rename atomic, so
  // another host may see the new name missing for a moment.
  absl::Status Unlink(InodeId parent, std::string_view name);
  absl::Status Rename(InodeId parent, std::string_view name, InodeId new_parent,
                      std::string_view new_name, Client::RenameFlags flags);

 private:
  bool Keeps(std::string_view name) const;
  // Returns the file's new name.
  absl::StatusOr<std::string> Keep(InodeId parent, std::string_view name);
  // Returns the current second, or a later one than the last time, so that names sort in order.
  uint64_t NextStamp(InodeId parent, std::string_view name);

  Client& client_;
  const Clock& clock_;
  absl::Mutex mutex_;
  std::map<std::pair<InodeId, std::string>, uint64_t> stamps_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
