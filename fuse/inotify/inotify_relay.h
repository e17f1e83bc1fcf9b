#pragma once

#include <memory>
#include <thread>

#include "common/interruption.h"
#include "fuse/inotify/directory_tracker.h"
#include "fuse/inotify/event_sender.h"
#include "fuse/inotify/growth_poller.h"
#include "fuse/inotify/notifier_filter.h"
#include "fuse/state/mount_state.h"

namespace appendfs::fuse {

// Implements the mount option `inotify` (docs/design/caching.md) by connecting these components:
//
//   WatchScanner ─> DirectoryTracker ─> GrowthPoller ─> EventSender ─> notifier process
//                                                            │                │ system call
//                                                            └> NotifierFilter <─ kernel
//
// Owned by RunMount, which makes all calls. The destructor ends the threads and the notifiers. It
// does not wait for the cluster or for requests on the mount, so it may run after Session::Serve.
class InotifyRelay {
 public:
  // Starts the first notifier. A failure is only logged, because appends matter more than events.
  InotifyRelay(MountState& state, GrowthPoller::Connect connect);
  ~InotifyRelay();

  // The filter that the session must apply to every request.
  RequestFilter& filter() { return filter_; }
  // Starts to look for watches. The mount must be in the mount table.
  absl::Status Start();

 private:
  struct Scans;

  void Run();

  MountState& state_;
  const std::shared_ptr<Scans> scans_;
  Interruption stop_;
  NotifierFilter filter_;
  EventSender sender_;
  GrowthPoller poller_;
  DirectoryTracker tracker_;
  std::thread thread_, evictor_thread_;
};

}  // namespace appendfs::fuse
