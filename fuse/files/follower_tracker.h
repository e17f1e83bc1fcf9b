#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/ids.h"

namespace appendfs::fuse {

// Recognizes programs that follow a file, as `tail -f` does. Their requests must wait for the end
// of an outage instead of timing out: after one error, `tail -f` exits, and `tail -F` prints the
// file again from its start.
//
// A follower keeps a file open for reading and polls it: it asks for the size, or reads at the end
// and gets nothing. Programs such as cat do both too, but right after the open or right before the
// close.
//
// Handles are identified by their FUSE file handle. Process id 0 stands for all processes that the
// mount cannot see. Owned by MountState; thread-safe.
class FollowerTracker {
 public:
  // A poll makes a follower only if the handle has been open for this long.
  static constexpr Duration kMinHandleAge = std::chrono::milliseconds(500);
  // For this long after a poll, the process's path lookups count as following. `tail -F` reopens
  // the name right after a poll, but the kernel may have answered the last polls from its cache.
  static constexpr Duration kLookupWindow = std::chrono::seconds(10);

  // Called under the tracker's lock when a handle's reader becomes a follower, with the file's
  // size.
  using Listener = std::function<void(uint64_t handle, uint64_t size)>;
  explicit FollowerTracker(const Clock& clock, Listener on_follower = nullptr)
      : clock_(clock), on_follower_(std::move(on_follower)) {}

  // Record the open and the release of a read-only handle. `follows_from` is the size that an
  // earlier daemon's listener got for the handle.
  void OnOpen(InodeId inode, uint64_t handle, pid_t process,
              std::optional<uint64_t> follows_from = std::nullopt);
  void OnRelease(InodeId inode, uint64_t handle);
  // Record a successful poll, which found that the file has `size` bytes.
  void OnStat(InodeId inode, pid_t process, uint64_t size);
  void OnEndOfFile(InodeId inode, uint64_t handle, uint64_t size);

  bool HasReaders(InodeId inode) const;
  // Returns true if `process` follows this file.
  bool Follows(InodeId inode, pid_t process) const;
  // Returns true if a read through the handle that ends at `end` looks for appended data. Other
  // reads must time out, because the chunk that they need may be lost for good.
  bool IsFollowingRead(InodeId inode, uint64_t handle, uint64_t end) const;
  // Returns true if `process` has polled a file that it follows within kLookupWindow before `at`.
  bool PolledShortlyBefore(pid_t process, Duration at) const;

 private:
  struct Reader {
    uint64_t handle = 0;
    pid_t process = 0;
    Duration opened_at{}, polled_at{};
    std::optional<uint64_t> follows_from;  // the file's size at the first poll
  };

  void RecordPoll(Reader& reader, uint64_t size) const;

  const Clock& clock_;
  const Listener on_follower_;
  mutable absl::Mutex mutex_;
  absl::flat_hash_map<InodeId, std::vector<Reader>> readers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
