#pragma once

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/interruption.h"
#include "fuse/inotify/event_queue.h"
#include "fuse/inotify/notifier_filter.h"
#include "fuse/inotify/notifier_process.h"
#include "fuse/state/mount_state.h"

namespace appendfs::fuse {

// Delivers events through notifier processes, each driven by one thread. There is one at first, and
// more are added when calls are stuck behind kernel locks. A notifier that dies is replaced. Owned
// by InotifyRelay; thread-safe.
class EventSender {
 public:
  // `stop` must be fired before the destructor runs.
  EventSender(MountState& state, NotifierFilter& filter, Interruption& stop)
      : state_(state), filter_(filter), stop_(stop) {}
  ~EventSender();

  // Starts the first notifier. After a failure, each event tries again.
  absl::Status Start();
  // Queues an event. Never blocks.
  void Post(Event event);
  // Adds a notifier if events are waiting and all notifiers are stuck. Call it periodically.
  void AddNotifierIfStalled();

 private:
  struct Result {
    int error = 0;
    NotifierFilter::Conflict conflict = NotifierFilter::Conflict::kNone;
  };

  std::unique_ptr<NotifierProcess> MakeNotifier() const;
  void AddThread(std::unique_ptr<NotifierProcess> notifier) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Run(NotifierProcess& notifier);
  // Delivers the event, or the closest substitute that disturbs no program.
  void Deliver(NotifierProcess& notifier, Event event);
  Result CallWithRetries(NotifierProcess& notifier, const Event& event);
  Result CallOnce(NotifierProcess& notifier, const Event& event, bool yield_to_lookups);
  // Fills in the current path of `name`. Returns 0 or an errno; ENOTDIR if the directory is gone.
  int FindPath(const EntryName& name, NotifierCall::Path& path);
  absl::StatusOr<EntryName> FindDirectoryName(InodeId directory);

  MountState& state_;
  NotifierFilter& filter_;
  Interruption& stop_;

  absl::Mutex mutex_;
  absl::CondVar changed_;
  EventQueue queue_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::thread> threads_ ABSL_GUARDED_BY(mutex_);
  size_t busy_threads_ ABSL_GUARDED_BY(mutex_) = 0;
  Duration last_start_ ABSL_GUARDED_BY(mutex_){};  // when a thread last took an event
};

}  // namespace appendfs::fuse
