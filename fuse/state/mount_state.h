#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "client/appendfs.h"
#include "client/log_access.h"
#include "client/offline/offline_access.h"
#include "client/restart/restart_journal.h"
#include "common/executor.h"
#include "fuse/files/creation_gate.h"
#include "fuse/files/directory_handle.h"
#include "fuse/files/file_handle.h"
#include "fuse/files/follower_tracker.h"
#include "fuse/files/handle_set.h"
#include "fuse/files/inode_map.h"
#include "fuse/files/kernel_leases.h"
#include "fuse/files/kernel_names.h"
#include "fuse/files/local_changes.h"
#include "fuse/files/local_locks.h"
#include "fuse/files/lookup_pins.h"
#include "fuse/files/open_logs.h"
#include "fuse/files/size_rules.h"
#include "fuse/kernel/current_call.h"
#include "fuse/kernel/init_reply.h"
#include "fuse/kernel/interrupt_monitor.h"
#include "fuse/state/event_problems.h"
#include "fuse/state/inherited_descriptors.h"
#include "fuse/state/kept_names.h"
#include "fuse/state/options.h"
#include "fuse/state/spool_logger.h"
#include "fuse/state/synced_lines.h"

namespace appendfs::fuse {

// Returns true for a log node's result of InodeMap::Observe. It comes from two files, and each
// write through the node changes the kernel's size, so the kernel must not cache it.
inline bool IsLogNode(const FileStatus& status) {
  return status.rotated && !IsSealedNode(status.inode);
}

// Polls the state of the mount's spool every second and logs changes. Owned by MountState.
// Thread-safe.
class SpoolMonitor {
 public:
  // `enabled` means that the mount was configured with a spool. Otherwise nothing is polled.
  SpoolMonitor(Client& client, bool enabled);
  // Returns true if a write would currently be spooled when the cluster does not accept it.
  bool active() const { return active_.load(std::memory_order_relaxed); }

 private:
  void Poll();

  Client& client_;
  SpoolLogger logger_;  // turns reports into log messages; used only on the executor's thread
  std::atomic<bool> active_;
  // The polling thread. Declared last, so that it stops before the other members are destroyed.
  const std::unique_ptr<Executor> executor_;
};

// The last attributes of the mount's root, with which stat(2) is answered during an outage. systemd
// examines every mount point when it reloads, and waits for the answer. Thread-safe.
class RootStatus {
 public:
  explicit RootStatus(RestartJournal* journal);

  void Set(const FileStatus& status);
  // Returns how long the next stat may wait for the cluster. Each of a series waits only briefly.
  Duration MaxWait(Duration now) const;
  // Returns the attributes, if there are any, for a stat that has waited in vain.
  std::optional<FileStatus> Fallback(Duration now);

 private:
  RestartJournal* const journal_;
  mutable absl::Mutex mutex_;
  std::optional<FileStatus> last_ ABSL_GUARDED_BY(mutex_);
  Duration brief_until_ ABSL_GUARDED_BY(mutex_){};
};

// The state shared by all callbacks of one mount. Created by RunMount after the client has
// connected. Must be destroyed before the client, once no callback is running.
struct MountState {
  MountState(Client& client, const MountOptions& options, InodeId root,
             RestartJournal* journal = nullptr)
      : client(client),
        options(options),
        journal(journal),
        init_reply(InitReply::WantedBy(options.read_only, /*has_all=*/root == client.root())),
        inodes(root, /*keeps_status=*/!options.spool.empty(),
               journal == nullptr ? nullptr : &journal->records),
        leases(client, inodes),
        pins(client, clock, MakeThreadExecutor("lookup-pins"),
             [this](pid_t thread) { return IsBlocked(thread); }),
        spool(client, !options.spool.empty()),
        inherited(spool.active() ? std::make_unique<InheritedDescriptors>(
                                       MakeThreadExecutor("inherited-fds"),
                                       MakeThreadExecutor("caller-fds"), options.timeout)
                                 : nullptr),
        kernel_names(options.inotify ? std::make_unique<KernelNames>(inodes, clock, journal)
                                     : nullptr),
        local_changes(options.inotify ? std::make_unique<LocalChanges>(*kernel_names, clock)
                                      : nullptr),
        creation_gate(options.inotify ? std::make_unique<CreationGate>(*kernel_names, clock)
                                      : nullptr) {}

  ~MountState() {
    if (journal != nullptr) journal->queue.SetFailureListener(nullptr);
  }

  Client& client;
  // Null without the option `offline`.
  OfflineAccess* const offline = dynamic_cast<OfflineAccess*>(&client);
  LogAccess* const logs = dynamic_cast<LogAccess*>(&client);  // null if logs are never rotated
  const MountOptions options;
  RestartJournal* const journal;       // null without a keeper
  bool upgrade_failed = false;         // see v1::GetMountStatsResponse
  bool can_invalidate_entries = true;  // false if a keeper's daemon has no EntryInvalidator
  InitReply init_reply;
  // Called once, when the kernel and the mount have agreed on the protocol.
  std::function<void()> on_serving;
  // Makes the kernel drop the cached attributes of a node. Set by Session::Mount.
  std::function<int(uint64_t node)> invalidate_attributes;
  // Returns true once the mount was told to stop, or the kernel has closed the connection.
  std::function<bool()> session_has_ended = [] { return false; };

  const SystemClock clock{};
  const Duration begun = clock.Monotonic();
  KeptNames kept_names{client, clock};
  // True once the unmount has begun: the mount accepts no new requests and flushes its queues.
  std::atomic<bool> unmounting = false;
  // Null if the master keeps this mount's locks. It outlives the calls that wait in it.
  const std::unique_ptr<LocalLocks> local_locks = MakeLocalLocks();
  const std::shared_ptr<CallTracker> calls = std::make_shared<CallTracker>();
  InterruptMonitor interrupts;
  InodeMap inodes;
  KernelLeases leases;  // the kernel's cache leases; Session::Mount starts them
  LookupPins pins;
  // Handle ids are never reused, not even by the next daemon.
  std::atomic<uint64_t> next_handle = journal == nullptr ? 1 : journal->first_unused_number();
  HandleSet<FileHandle> files;
  OpenLogs open_logs;  // the same handles, by log; find them with HandlesOf
  HandleSet<DirectoryHandle> directories;
  FollowerTracker followers{clock, [this](uint64_t handle, uint64_t size) {
                              if (journal != nullptr)
                                HandleJournal(*journal, handle).SaveFollower(size);
                            }};
  std::atomic<int> waiting_followers = 0;  // requests that RetryForFollower is retrying
  std::atomic<int> running_fills = 0;      // threads in ServeFill
  SpoolMonitor spool;
  const std::unique_ptr<InheritedDescriptors> inherited;  // null without a spool
  const std::unique_ptr<SyncedLines> synced_lines =
      offline != nullptr && options.lines && options.ack == Ack::kSpool
          ? std::make_unique<SyncedLines>(*offline, client.locks(), files, open_logs, clock)
          : nullptr;
  // These three are null without the option `inotify`.
  const std::unique_ptr<KernelNames> kernel_names;
  const std::unique_ptr<LocalChanges> local_changes;
  const std::unique_ptr<CreationGate> creation_gate;
  // A process that has an inotify watch on the mount although that option is off, or 0.
  const std::shared_ptr<std::atomic<pid_t>> unserved_watcher =
      std::make_shared<std::atomic<pid_t>>(0);
  EventProblems event_problems;
  RootStatus root_status{journal};
  // Ends the waits of calls that have a shorter limit than the mount's timeout.
  const std::unique_ptr<Executor> call_timers = MakeThreadExecutor("call-timers");

  // Returns true if a request from this thread has been in flight for more than a second.
  bool IsBlocked(pid_t thread) const;

  FileLocks& locks() { return local_locks ? *local_locks : client.locks(); }

  // Returns the durability level that fsync(2) and close(2) wait for.
  DurabilityLevel SyncDurability() const {
    return options.ack == Ack::kSpool ? DurabilityLevel::kInSpool : DurabilityLevel::kOnServers;
  }

  // Return how many seconds the kernel may cache the entry and the attributes of an inode of this
  // type without a lease.
  double EntryTimeout(v1::FileType type) const {
    return options.entry_timeout_seconds.value_or(type == v1::DIRECTORY ? 1.0 : 0.0);
  }
  double AttributeTimeout(v1::FileType type) const {
    const bool by_time = type == v1::DIRECTORY && !client.GivesLeases();
    return options.attr_timeout_seconds.value_or(by_time ? 1.0 : 0.0);
  }
  // Returns the attribute timeout for a result of ObserveKnown.
  double KnownTimeout(const FileStatus& status) const {
    if (IsLogNode(status) || inodes.HasUncachedSize(status.inode)) return 0;
    return status.growing || status.doubtful_size ? 0 : AttributeTimeout(status.type);
  }
  // Returns the attribute timeout for a status that was fetched after `cache_version` was taken,
  // and may therefore get a lease. `with_name` means that the status came with a directory entry,
  // so the size of a growing file was not fetched.
  double LeaseAttributes(KernelLeases::ReplyScope& reply_scope, uint64_t cache_version,
                         const FileStatus& status, bool with_name) const {
    if (status.doubtful_size) return 0;
    if (IsLogNode(status) || inodes.HasUncachedSize(status.inode)) return 0;
    if (options.attr_timeout_seconds)
      return with_name && status.growing ? 0 : *options.attr_timeout_seconds;
    return std::max(reply_scope.Attributes(cache_version, status.inode),
                    AttributeTimeout(status.type));
  }
  // Returns the timeout for an entry in a listing, or 0 if the name may have changed since it was
  // fetched, including through this mount.
  double LeaseName(KernelLeases::ReplyScope& reply_scope, uint64_t cache_version, InodeId parent,
                   std::string_view name, InodeId inode) const {
    if (!options.entry_timeout_seconds) return reply_scope.Name(cache_version, parent, name, inode);
    const bool is_outdated = client.GivesLeases() && client.LeaseOfName(cache_version, parent, name,
                                                                        inode) == Duration::zero();
    return is_outdated ? 0 : *options.entry_timeout_seconds;
  }
  // Returns true if READDIRPLUS is worthwhile, which is only when the kernel may cache both entries
  // and attributes.
  bool ReadDirectoryPlus() const {
    if (leases.has_entry_leases() && !options.entry_timeout_seconds) return true;
    return EntryTimeout(v1::REGULAR) > 0 && AttributeTimeout(v1::REGULAR) > 0;
  }

  // Returns the status to report to the kernel when the current size was not fetched. Never blocks,
  // because metadata operations must work while no chunkserver can report the size. The kernel has
  // already counted locally queued writes, and derives the offset of an RWF_APPEND from that size.
  // So they stay included, and the size is marked as doubtful until the next stat(2).
  FileStatus ObserveKnown(const FileStatus& status);
  // Waits until this mount's records for the node's log are in the cluster. If they are late, it
  // waits only for the spool, because their delivery could take hours. `file` may be null.
  absl::Status AwaitOwnRecords(InodeId node, File* file);
  // Returns a fresh status, after a wait for the mount's own records. If they are still pending,
  // InodeMap::Observe adds them to the size. Blocks.
  absl::StatusOr<FileStatus> Stat(InodeId node);
  // Like Stat without that wait. Returns nullopt unless the size that it would find is known.
  std::optional<FileStatus> StatAtOnce(InodeId node);
  // Makes InodeMap::Observe add the pending records to the size in `status`.
  void PromisePending(const FileStatus& status);
  // Returns the status of a growing file if that needs no request.
  std::optional<FileStatus> StatFromLeases(InodeId node);
  // Completes Stat for a plain node whose file may be rotated. `own` is the result for that file.
  // Descriptors and bind mounts still take appends after it has expired, and programs call fstat(2)
  // before they write.
  absl::StatusOr<FileStatus> StatLogNode(InodeId node, absl::StatusOr<FileStatus> own);
  // Returns the status of the file that takes the writes through a plain node. Blocks.
  absl::StatusOr<FileStatus> StatLog(InodeId node);
  // Finds out whether the node has become a log node. Needs only the master. Blocks.
  absl::Status CheckForRotation(InodeId node);
  // Make a handle known to other requests, and forget it.
  void AddHandle(uint64_t id, const std::shared_ptr<FileHandle>& handle);
  void RemoveHandle(uint64_t id);
  // Returns the matching handles of all files of a log, or of a node's log. `matches` must not
  // block.
  OpenLogs::Handles HandlesOfLog(InodeId log, absl::FunctionRef<bool(const FileHandle&)> matches);
  OpenLogs::Handles HandlesOf(InodeId node, absl::FunctionRef<bool(const FileHandle&)> matches) {
    return HandlesOfLog(LogOf(node), matches);
  }
  OpenLogs::Handles HandlesOf(InodeId node) {
    return HandlesOf(node, [](const FileHandle&) { return true; });
  }
  OpenLogs::Handles HandlesOfFile(InodeId inode) {
    return HandlesOf(inode, [inode](const FileHandle& handle) { return handle.inode() == inode; });
  }
  LogUsage UsageOf(InodeId node);
  InodeId LogOf(InodeId node) const;
  InodeId LogOf(const FileHandle& handle) const;
  // Returns true if the two ids stand for different files.
  bool IsOtherFile(InodeId node, InodeId other) const;
  // Returns the file whose size and bytes a handle of `node` shows. Blocks.
  absl::StatusOr<std::shared_ptr<File>> FileToRead(InodeId node,
                                                   const std::shared_ptr<FileHandle>& handle);

  // Flushes the file before one of its locks is released, so that the next holder sees what was
  // written under the lock. If the program was `killed`, or is killed meanwhile, waits only as long
  // as a healthy cluster needs to respond. Blocks.
  // The holders of a local lock share the log's queue, so they need no wait.
  void WaitToUnlock(File& file, DurabilityLevel durability, bool killed) const;
  // Waits up to `timeout` for all append queues to drain, not counting spooled data. Returns true
  // if they did.
  bool FlushAll(std::chrono::milliseconds timeout);

 private:
  std::unique_ptr<LocalLocks> MakeLocalLocks() const;
  // Adds the handles that were opened during an outage to the logs that their paths have led to.
  void AddResolvedHandles();

  absl::Mutex unresolved_mutex_;
  OpenLogs::Handles unresolved_ ABSL_GUARDED_BY(unresolved_mutex_);
  std::atomic<uint64_t> resolved_paths_ = 0;  // as of the last AddResolvedHandles
};

}  // namespace appendfs::fuse
