#pragma once

#include <chrono>
#include <map>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "fuse/files/kernel_names.h"

namespace appendfs::fuse {

// Delays the readers of a file that another client has just created in a watched directory, until
// the notifier has sent IN_CREATE. That call replaces the kernel's entry for the name. A descriptor
// from before it would appear as deleted in /proc/self/fd, which shippers take for a rotation.
// Owned by MountState, and only with the option `inotify`; thread-safe.
class CreationGate {
 public:
  // Counts from the file's first lookup. A file that is removed at once never gets its event.
  static constexpr Duration kMaxDelay = std::chrono::seconds(2);

  CreationGate(const KernelNames& names, const Clock& clock) : names_(names), clock_(clock) {}

  // `newest_files` has the highest inode number that was listed in each watched directory.
  // `created` are the files whose events are about to be queued.
  void OnListed(std::map<InodeId, InodeId> newest_files, const std::vector<InodeId>& created);
  // Records that the file's event has been sent or given up.
  void OnAnnounced(InodeId file);

  // Waits for the file's event, if one is due. Returns true if the event may have replaced the
  // entry that the caller has looked up.
  bool AwaitAnnouncement(InodeId file) const;

 private:
  const KernelNames& names_;
  const Clock& clock_;
  mutable absl::Mutex mutex_;
  std::map<InodeId, InodeId> newest_files_ ABSL_GUARDED_BY(mutex_);
  // When each recent file was announced; Duration::max() while its event is queued.
  std::map<InodeId, Duration> announced_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
