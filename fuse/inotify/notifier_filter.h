#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "fuse/inotify/event.h"
#include "fuse/kernel/request_filter.h"
#include "fuse/state/mount_state.h"
#include "fuse/state/options.h"

struct fuse_in_header;

namespace appendfs::fuse {

// Enforces `ro` together with `inotify`. The notifier needs a writable superblock, so only the
// mount is marked read-only. Copies of it in other mount namespaces do not get that flag, and the
// daemon must refuse their changes itself. Owned by NotifierFilter; thread-safe.
class ReadOnlyGuard {
 public:
  explicit ReadOnlyGuard(const MountOptions& options)
      : options_(options), is_active_(options.read_only) {}

  // Returns true if this FUSE request must fail with EROFS.
  bool Refuses(std::string_view request);

 private:
  const MountOptions& options_;
  // False after a remount with `rw`. A later `ro` applies to the superblock, where the kernel
  // enforces it.
  std::atomic<bool> is_active_;
};

// Answers the requests of notifiers as if their event were still to happen: a lookup sees the old
// state, and the mutation succeeds without any effect. The kernel may cache none of these answers.
//
// A notifier never changes the cluster. Its requests are recognized by kNotifierGroup alone, and
// only those that read reach the callbacks; all others are answered or refused here. That includes
// the requests of a dead daemon's notifiers, for which the next daemon has no script.
//
// Owned by InotifyRelay; thread-safe. Never blocks.
class NotifierFilter final : public RequestFilter {
 public:
  // `on_reader` gets the thread id of each program that looks up or opens something, and may
  // therefore be about to add a watch.
  NotifierFilter(MountState& state, std::function<void(pid_t)> on_reader);

  // The value for NotifierCall::token.
  uint64_t token() const { return token_; }

  // Why the filter made a call fail: the kernel would have dropped an entry that a program needs.
  enum class Conflict { kNone, kJustLookedUp, kNameInUse, kNewNameInUse, kDirectoryInPlace };
  // Begin and End bracket one call of the notifier with this process id. Without
  // `yield_to_lookups`, the conflict kJustLookedUp is ignored. The event's status has the id of the
  // node.
  void Begin(pid_t notifier, const Event& event, bool yield_to_lookups);
  Conflict End(pid_t notifier);

  bool Intercept(std::string_view request, int device) override;

 private:
  struct Script {
    Event event;
    bool yield_to_lookups = false;
    bool name_looked_up = false, new_name_looked_up = false;
    Conflict conflict = Conflict::kNone;
  };
  struct Reply {
    int error = 0;
    std::string body;
    InodeId looked_up;  // the inode that has gained a lookup count for this reply, if any
  };

  // These return nullopt if the script does not cover the request.
  std::optional<Reply> Answer(Script& script, const fuse_in_header& header, std::string_view body);
  std::optional<Reply> AnswerLookup(Script& script, const EntryName& name);
  Reply AnswerDirectoryLookup(Script& script, const EntryName& name);
  Reply EntryReply(const EntryName& name, const FileStatus& status);
  Reply AttributesReply(const FileStatus& status);
  void Send(int device, uint64_t unique, const Reply& reply);

  MountState& state_;
  const std::function<void(pid_t)> on_reader_;
  const uint64_t token_;
  ReadOnlyGuard read_only_;
  absl::Mutex mutex_;
  absl::flat_hash_map<pid_t, Script> scripts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
