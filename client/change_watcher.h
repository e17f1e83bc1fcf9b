#pragma once

#include <vector>

#include "client/appendfs.h"
#include "common/clock.h"

namespace appendfs {

// Notices the changes of many files and directories without a request for each. It takes no leases
// on lengths, so no append waits for it. Its requests give up after about a second, because a
// caller can still read open chunks while the master is down. Not thread-safe, and the client must
// outlive it.
class ChangeWatcher {
 public:
  virtual ~ChangeWatcher() = default;

  // Returns the status as StatusAtMaster does. AwaitChanges reports the next change of the inode's
  // attributes or, for a directory, of its entries.
  virtual absl::StatusOr<FileStatus> Watch(InodeId inode) = 0;
  // Like Watch for a regular file, but PollFiles reports all its changes, until Forget.
  virtual absl::StatusOr<FileStatus> Follow(InodeId file) = 0;
  virtual void Forget(InodeId file) = 0;

  // Lets the first Watch or Follow of each of these inodes answer without a request, if it can.
  virtual void Prefetch(std::vector<InodeId> /*directories*/, std::vector<InodeId> /*files*/) {}

  struct Changes {
    bool all = false;  // any watched inode may have changed
    std::vector<InodeId> inodes;
  };
  // Waits for at most `wait`, until something has changed or it is time to call PollFiles.
  virtual Changes AwaitChanges(Duration wait) = 0;
  // Makes the next AwaitChanges and PollFiles include every change that has completed by now.
  virtual absl::Status CatchUp() = 0;

  // Adds the current status of each followed file that is new or may have changed. A file that is
  // gone has no type. Returns an error if the size of some file is unknown for now.
  virtual absl::Status PollFiles(std::vector<FileStatus>& changed) = 0;
};

}  // namespace appendfs
