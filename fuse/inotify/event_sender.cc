#include "fuse/inotify/event_sender.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>

#include "common/rate_limited_log.h"
#include "common/util/backoff.h"
#include "fuse/kernel/attributes.h"

namespace appendfs::fuse {
namespace {

using Conflict = NotifierFilter::Conflict;

constexpr size_t kMaxNotifiers = 4;
constexpr Duration kStallTime = std::chrono::milliseconds(50);
// The retries take 1.3 s in all, which outlasts the kernel's cache of a renamed directory's entry.
constexpr int kMaxCallAttempts = 7;
constexpr Duration kFirstRetryPause = std::chrono::milliseconds(20);
static_assert(kFirstRetryPause >= KernelNames::kLookupToOpen);

bool IsWorthRetrying(int error) {
  return error == EPIPE || error == ESTALE || error == ENOENT || error == EIO;
}

// Returns true if a local write or fsync has held the inode's kernel lock for a while.
bool HasSlowWriter(const CallTracker& calls, InodeId inode) {
  const Duration begun_before = calls.Now() - kStallTime;
  return std::ranges::any_of(calls.InFlight(), [&](const std::shared_ptr<Call>& call) {
    return call->inode == inode && call->begun < begun_before &&
           (call->kind == CallKind::kWrite || call->kind == CallKind::kFsync);
  });
}

// A rename or removal would wait for a slow writer with the directory locked, which blocks all
// lookups there. Returns false if the thread was interrupted.
bool AwaitWriters(const CallTracker& calls, InodeId inode) {
  while (HasSlowWriter(calls, inode))
    if (!SleepUnlessInterrupted(kFirstRetryPause)) return false;
  return true;
}

// Returns the node on which a call for the event acts. For a rotated file, that is the one which
// the kernel has under the name, or else the one which can have watches from before the rotation.
InodeId ChooseNode(const MountState& state, const Event& event) {
  const InodeId inode = event.status.inode;
  if (!event.name.directory) return inode;
  if (const auto known = state.kernel_names->Find(event.name); known && known->inode == inode)
    return known->node;
  const bool may_be_watched = event.kind != Event::Kind::kCreate && state.inodes.Knows(inode);
  return event.status.rotated && !may_be_watched ? SealedNodeOf(inode) : inode;
}

void LogLostEvent(const Event& event, int error) {
  const char* const cause =
      error == EROFS   ? "the mount was remounted read-only; unmount it and mount it again"
      : error == EXDEV ? "the mount is no longer the topmost one at its mount point"
                       : std::strerror(error);
  APPENDFS_LOG_EVERY(WARNING, 60) << "no inotify event for inode=" << event.status.inode << ": "
                                  << cause;
}

}  // namespace

EventSender::~EventSender() {
  std::vector<std::thread> threads;
  {
    absl::MutexLock lock(&mutex_);
    threads.swap(threads_);
    changed_.SignalAll();
  }
  for (std::thread& thread : threads) thread.join();
}

std::unique_ptr<NotifierProcess> EventSender::MakeNotifier() const {
  // A call can wait behind a local write, which takes up to the mount's timeout.
  return std::make_unique<NotifierProcess>(state_.options.mountpoint,
                                           state_.options.timeout + std::chrono::seconds(10));
}

absl::Status EventSender::Start() {
  std::unique_ptr<NotifierProcess> notifier = MakeNotifier();
  absl::Status started = notifier->Start();
  absl::MutexLock lock(&mutex_);
  AddThread(std::move(notifier));
  return started;
}

void EventSender::AddThread(std::unique_ptr<NotifierProcess> notifier) {
  threads_.emplace_back([this, notifier = std::move(notifier)] { Run(*notifier); });
}

void EventSender::Post(Event event) {
  const InodeId created = event.kind == Event::Kind::kCreate ? event.status.inode : InodeId();
  absl::MutexLock lock(&mutex_);
  if (!queue_.Add(std::move(event))) {
    if (created) state_.creation_gate->OnAnnounced(created);
    APPENDFS_LOG_EVERY(WARNING, 60)
        << "dropping inotify events: " << EventQueue::kMaxEvents << " are waiting for the kernel";
  }
  changed_.Signal();
}

void EventSender::AddNotifierIfStalled() {
  absl::MutexLock lock(&mutex_);
  if (!queue_.empty() && busy_threads_ == threads_.size() && threads_.size() < kMaxNotifiers &&
      state_.clock.Monotonic() - last_start_ >= kStallTime)
    AddThread(MakeNotifier());
}

void EventSender::Run(NotifierProcess& notifier) {
  pthread_setname_np(pthread_self(), "inotify-send");
  const InterruptionScope interruption(&stop_);
  absl::MutexLock lock(&mutex_);
  while (!stop_.fired()) {
    const std::optional<Event> event = queue_.Start();
    if (!event) {
      changed_.Wait(&mutex_);
      continue;
    }
    ++busy_threads_;
    last_start_ = state_.clock.Monotonic();
    if (!queue_.empty()) changed_.Signal();
    mutex_.Unlock();
    Deliver(notifier, *event);
    if (event->kind == Event::Kind::kCreate) state_.creation_gate->OnAnnounced(event->status.inode);
    mutex_.Lock();
    --busy_threads_;
    queue_.Finish(*event);
  }
}

void EventSender::Deliver(NotifierProcess& notifier, Event event) {
  if (event.kind == Event::Kind::kEvict) {
    CallOnce(notifier, event, /*yield_to_lookups=*/false);  // a later sample retries a failure
    return;
  }
  if (event.kind == Event::Kind::kRemove) {
    // The kernel subtracts one link, and ends all watches on the file if none is left.
    const absl::StatusOr<FileStatus> now = state_.client.Stat(event.status.inode);
    if (now.ok()) event.status = *now;
    if (HasReason(now.status(), v1::NO_ENTRY)) event.status.nlink = 0;
    ++event.status.nlink;
  }
  // The name leads to a sealed node, so the watches on the log node need a call of their own.
  const InodeId inode = event.status.inode;
  if (ChooseNode(state_, event) != inode && state_.inodes.Knows(inode)) {
    if (event.kind == Event::Kind::kModify) CallWithRetries(notifier, {event.kind, event.status});
    if (event.kind == Event::Kind::kRemove && AwaitWriters(*state_.calls, inode))
      CallWithRetries(notifier,
                      {event.kind, event.status, PlaceholderName(event.name.directory, inode)});
  }
  if (event.kind == Event::Kind::kModify && event.name.directory) {
    if (CallOnce(notifier, event, /*yield_to_lookups=*/true).error == 0) return;
    event.name = {};  // the name is outdated, so use the file handle
  }
  const bool frees_name = event.kind == Event::Kind::kRename || event.kind == Event::Kind::kRemove;
  if (frees_name && !AwaitWriters(*state_.calls, inode)) return;
  Result result = CallWithRetries(notifier, event);
  if (result.conflict == Conflict::kDirectoryInPlace) {
    event.new_name = PlaceholderName(event.name.directory, inode);
    result = CallWithRetries(notifier, event);
  }
  if (frees_name && result.conflict == Conflict::kNameInUse) {
    event.name = PlaceholderName(event.name.directory, event.status.inode);
    result = CallWithRetries(notifier, event);
  }
  if (result.conflict == Conflict::kNewNameInUse) {
    Deliver(notifier, {Event::Kind::kRemove, event.status, event.name});
    Deliver(notifier, {Event::Kind::kModify, event.status, event.new_name});
  } else if (result.conflict == Conflict::kNameInUse) {
    if (event.kind == Event::Kind::kCreate && event.status.type == v1::REGULAR)
      Deliver(notifier, {Event::Kind::kModify, event.status, event.name});
  } else if (result.error != 0 && result.error != ENOTDIR && !stop_.fired()) {
    LogLostEvent(event, result.error);
  }
}

EventSender::Result EventSender::CallWithRetries(NotifierProcess& notifier, const Event& event) {
  for (int attempt = 1;; ++attempt) {
    const Duration pause = ExponentialBackoff(kFirstRetryPause, attempt - 1);
    const Result result = CallOnce(notifier, event, /*yield_to_lookups=*/attempt == 1);
    // For a file handle, ESTALE means that the inode is gone, and its watches with it.
    if (!event.name.directory && result.error == ESTALE) return {};
    const bool retries =
        result.conflict == Conflict::kJustLookedUp || IsWorthRetrying(result.error) ||
        (result.conflict == Conflict::kDirectoryInPlace && event.new_name.directory);
    if (!retries || attempt == kMaxCallAttempts || !SleepUnlessInterrupted(pause)) return result;
  }
}

EventSender::Result EventSender::CallOnce(NotifierProcess& notifier, const Event& event,
                                          bool yield_to_lookups) {
  NotifierCall call = {.kind = event.kind,
                       .type = EncodeType(event.status.type),
                       .inode = event.status.inode.value(),
                       .token = filter_.token()};
  if (const int error = FindPath(event.name, call.path); error != 0) return {error};
  if (const int error = FindPath(event.new_name, call.new_path); error != 0) return {error};
  if (!notifier.Start().ok()) return {EPIPE};
  // The call may hold a directory's lock, which entry invalidations need. Other mounts must not
  // wait for that.
  std::optional<KernelLeases::LocalMutationScope> mutation;
  if (event.kind != Event::Kind::kModify) mutation.emplace(state_.leases);
  const pid_t pid = notifier.pid();
  Event on_node = event;
  on_node.status.inode = ChooseNode(state_, event);
  filter_.Begin(pid, on_node, yield_to_lookups);
  const int error = notifier.Call(call);
  return {error, filter_.End(pid)};
}

int EventSender::FindPath(const EntryName& name, NotifierCall::Path& path) {
  if (!name.directory) return 0;
  std::string directory;
  for (InodeId at = name.directory; at != state_.inodes.root();) {
    const absl::StatusOr<EntryName> step = FindDirectoryName(at);
    if (!step.ok()) return HasReason(step.status(), v1::NO_ENTRY) ? ENOTDIR : EIO;
    directory = directory.empty() ? step->name : StrCat(step->name, "/", directory);
    if (directory.size() >= sizeof path.directory) return ENAMETOOLONG;
    at = step->directory;
  }
  path.directory_inode = name.directory.value();
  directory.copy(path.directory, sizeof path.directory - 1);
  name.name.copy(path.name, sizeof path.name - 1);
  return 0;
}

absl::StatusOr<EntryName> EventSender::FindDirectoryName(InodeId directory) {
  Client& client = state_.client;
  if (const auto known = state_.kernel_names->Find(directory)) {
    const absl::StatusOr<FileStatus> found = client.Lookup(known->name.directory, known->name.name);
    if (found.ok() && found->inode == directory) return known->name;
  }
  // Another client has renamed the directory.
  APPENDFS_ASSIGN_OR_RETURN(DirectoryPage page,
                            client.ReadDirectory(directory, "", 1, /*with_status=*/false));
  const InodeId parent = page.parent;
  std::string after;
  do {
    APPENDFS_ASSIGN_OR_RETURN(page, client.ReadDirectory(parent, after, kListingPageEntries,
                                                         /*with_status=*/false));
    for (const DirectoryEntry& entry : page.entries)
      if (entry.inode == directory) return EntryName{parent, entry.name};
    if (!page.entries.empty()) after = page.entries.back().name;
  } while (!page.end);
  return MakeError(v1::NO_ENTRY, StrCat("inode=", directory, " is not below the mount's root"));
}

}  // namespace appendfs::fuse
