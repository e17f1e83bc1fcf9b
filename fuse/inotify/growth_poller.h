#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "common/interruption.h"
#include "common/util/worker_pool.h"
#include "fuse/inotify/event.h"
#include "fuse/state/mount_state.h"

namespace appendfs::fuse {

// A file that a watcher wants IN_MODIFY for.
struct PolledFile {
  EntryName name;              // empty if the file is in no listed directory
  size_t directory_names = 0;  // the size of that directory
  // The size from which growth counts, and the cache version (Client::DrawTicket) of the listing
  // that reported it. Both are used only when the file is first polled.
  uint64_t size = 0;
  std::optional<uint64_t> cache_version;
};
using PolledFiles = absl::flat_hash_map<InodeId, PolledFile>;

// Detects appends to watched files. A file at rest needs no request, because the master invalidates
// the mount's cache before the file can grow. The sizes of the others are polled through a second
// client that takes no leases, so that no writer ever waits for a watcher.
//
// Owned by InotifyRelay; thread-safe. Requests run on its own threads, so that a file without a
// quorum does not hold up the others.
class GrowthPoller {
 public:
  using Connect = std::function<absl::StatusOr<std::unique_ptr<Client>>()>;

  // `connect` creates the second client when it is first needed. `post` receives the events and
  // must not block. `stop` must be fired before the destructor runs.
  GrowthPoller(MountState& state, Connect connect, std::function<void(Event)> post,
               Interruption& stop)
      : state_(state), connect_(std::move(connect)), post_(std::move(post)), stop_(stop) {}

  // Posts `name_events` and replaces the set of files in one step, so that no kModify carries a
  // name that is outdated at its position in the stream of events.
  void SetFiles(PolledFiles files, std::vector<Event> name_events);
  // Starts a request for each file that may have grown and has none in flight.
  void Poll();
  // Returns the second client, or the mount's own while the second one cannot connect.
  Client& PollingClient();

 private:
  struct Tracked {
    PolledFile file;  // `size` is kept up to date; `cache_version` is set while the file is at rest
    bool in_flight = false;
    Duration next_rest_check{};
  };
  struct Request {
    std::vector<InodeId> inodes;
    InodeId directory;         // if set, one listing of it replaces a request per file
    bool checks_rest = false;  // use the mount's client, to learn whether the file is at rest
  };

  void Start(Request request) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Run(const Request& request);
  void Execute(const Request& request);
  void OnStatus(const FileStatus& status, std::optional<uint64_t> cache_version);
  bool IsAtRest(InodeId inode, std::optional<uint64_t> cache_version) const;

  MountState& state_;
  const Connect connect_;
  const std::function<void(Event)> post_;
  Interruption& stop_;

  absl::Mutex mutex_;
  absl::flat_hash_map<InodeId, Tracked> files_ ABSL_GUARDED_BY(mutex_);
  size_t unfinished_requests_ ABSL_GUARDED_BY(mutex_) = 0;
  std::unique_ptr<Client> client_ ABSL_GUARDED_BY(mutex_);
  Duration next_connect_ ABSL_GUARDED_BY(mutex_){};
  WorkerPool workers_{"inotify-poll", 0};  // declared last: its threads use the other members
};

}  // namespace appendfs::fuse
