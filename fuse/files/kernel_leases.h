#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "client/appendfs.h"
#include "fuse/files/inode_map.h"

namespace appendfs::fuse {

// Tracks the directory entries and attributes that the kernel caches under a lease, and invalidates
// them. A remote change is acknowledged only after its invalidation is done. The exception is an
// entry invalidation that takes longer than kEntryInvalidationTimeout while a local mutation is in
// progress. That mutation may hold the directory's kernel lock while it waits for the other mount,
// which would deadlock.
//
// Leases can be granted from any thread. Two internal threads notify the kernel without holding a
// lock. Entry invalidations have a thread of their own because they can block.
class KernelLeases final : public Client::Leaseholder {
 public:
  static constexpr std::chrono::milliseconds kEntryInvalidationTimeout{20};

  // The kernel's notification calls. They return 0 or -errno; -ENOENT means that the kernel has not
  // cached the object.
  struct Kernel {
    std::function<int(uint64_t node)> invalidate_attributes;
    std::function<int(uint64_t parent, const std::string& name)> invalidate_name;
    // Set if `invalidate_name` only queues its work. Waits for that work, and returns false if
    // entries can no longer be invalidated.
    std::function<bool()> flush_names = nullptr;
  };

  KernelLeases(Client& client, const InodeMap& inodes) : client_(client), inodes_(inodes) {}
  ~KernelLeases() override;

  // Starts the threads. No leases are granted before this call.
  void Start(Kernel kernel);
  // Enables leases on directory entries. That requires a kernel that can expire an entry without
  // detaching the mounts below it.
  void EnableEntryLeases() { entry_leases_enabled_ = true; }
  bool has_entry_leases() const { return entry_leases_enabled_; }
  // Stops granting leases and sending invalidations to the kernel.
  void Stop();

  // Marks a mutation by this mount for as long as it may hold kernel locks.
  class LocalMutationScope {
   public:
    explicit LocalMutationScope(KernelLeases& leases) : leases_(leases) {
      ++leases_.local_mutations_;
    }
    ~LocalMutationScope() { --leases_.local_mutations_; }
    LocalMutationScope(const LocalMutationScope&) = delete;
    LocalMutationScope& operator=(const LocalMutationScope&) = delete;

   private:
    KernelLeases& leases_;
  };

  // Grants leases for one reply to the kernel. The methods return the cache timeout in seconds. The
  // reply must be written before this object is destroyed, so that no invalidation can overtake it.
  class ReplyScope {
   public:
    explicit ReplyScope(KernelLeases& leases) : leases_(leases), lock_(&leases.gate_) {}
    double Attributes(uint64_t cache_version, InodeId inode);
    double Name(uint64_t cache_version, InodeId parent, std::string_view name, InodeId inode);

   private:
    KernelLeases& leases_;
    absl::ReaderMutexLock lock_;
  };

  void OnChanged(const std::vector<InodeId>& inodes,
                 absl::AnyInvocable<void() &&> acknowledge) override;
  void OnLost() override;

 private:
  using Done = absl::AnyInvocable<void() &&>;
  using Names = std::vector<std::pair<InodeId, std::string>>;
  struct Leased {
    absl::flat_hash_set<InodeId> attributes;
    absl::flat_hash_map<InodeId, absl::flat_hash_set<std::string>> names;
  };
  struct Change {
    std::vector<InodeId> inodes;
    bool everything = false;
    Done done;
  };
  struct EntryInvalidation {
    Names names;
    absl::Time deadline;
    Done done;  // acknowledges the change; null once it has been called
  };

  void RecordLease(const std::function<void(Leased&)>& record);
  std::pair<std::vector<InodeId>, Names> TakeLeased(const Change& change);
  void InvalidateAttributes(InodeId inode);
  void InvalidateNames(const Names& names);
  void RunChanges();
  void RunEntryInvalidations();
  std::vector<Done> TakeOverdue() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Time NextDeadline() const ABSL_SHARED_LOCKS_REQUIRED(mutex_);

  Client& client_;
  const InodeMap& inodes_;
  Kernel kernel_;
  std::atomic<bool> entry_leases_enabled_ = false;
  std::atomic<bool> stopped_ = true;
  std::atomic<int> local_mutations_ = 0;

  // Held shared during replies, and exclusively to wait for earlier replies to finish.
  absl::Mutex gate_;

  absl::Mutex leased_mutex_;
  // The current and the previous generation of leases. Older leases have expired.
  Leased leased_ ABSL_GUARDED_BY(leased_mutex_), leased_before_ ABSL_GUARDED_BY(leased_mutex_);
  absl::Time rotated_at_ ABSL_GUARDED_BY(leased_mutex_) = absl::InfinitePast();

  absl::Mutex mutex_;
  std::deque<Change> changes_ ABSL_GUARDED_BY(mutex_);
  std::deque<EntryInvalidation> entry_invalidations_
      ABSL_GUARDED_BY(mutex_);  // the first invalidation in the queue is in progress
  bool shutting_down_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread changes_thread_, entries_thread_;
};

}  // namespace appendfs::fuse
