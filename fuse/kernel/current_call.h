#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "client/restart/request_journal.h"
#include "common/clock.h"
#include "common/interruption.h"
#include "fuse/kernel/call_stats.h"
#include "fuse/kernel/caller.h"

namespace appendfs::fuse {

class CallTracker;

// One FUSE request, from its arrival until its reply. Shared by all code that is working on it;
// dropping the last reference completes it.
struct Call {
  Call(std::shared_ptr<CallTracker> owner, uint64_t number, CallKind what, InodeId about, pid_t by,
       Duration at)
      : calls(std::move(owner)), id(number), kind(what), inode(about), caller(by), begun(at) {}
  ~Call();
  Call(const Call&) = delete;

  const std::shared_ptr<CallTracker> calls;
  const uint64_t id;
  const CallKind kind;
  const InodeId inode;
  const pid_t caller;  // the calling thread; 0 if not visible to this process
  const Duration begun;
  const uint64_t request = RequestJournal::Current();  // the kernel's id
  Interruption interruption;
  Caller inspected{caller};  // only for the thread that serves the request
  // True while a request thread is serving the call. Afterwards, another thread sends a deferred
  // reply.
  std::atomic<bool> on_thread = true;
};

// Returns the error with which `appendfs abort` interrupts calls.
absl::Status AbortedByOperator();

// Tracks the FUSE requests in flight and their latencies. It is held by shared_ptr because deferred
// replies can outlive the mount. Thread-safe.
class CallTracker : public std::enable_shared_from_this<CallTracker> {
 public:
  std::shared_ptr<Call> Begin(CallKind kind, InodeId inode, pid_t caller);
  std::shared_ptr<Call> Find(uint64_t id) const;  // returns null if the call has completed
  std::vector<std::shared_ptr<Call>> InFlight() const;
  // Interrupts all calls, or only those that occupy a thread. Returns their number.
  enum class Which { kAll, kOnThread };
  size_t Interrupt(const absl::Status& why, Which which = Which::kAll);
  const CallStats& stats() const { return stats_; }
  Duration Now() const { return clock_.Monotonic(); }

 private:
  friend struct Call;
  void End(const Call& call);

  const SystemClock clock_{};
  CallStats stats_;
  mutable absl::Mutex mutex_;
  uint64_t next_ ABSL_GUARDED_BY(mutex_) = 1;
  absl::flat_hash_map<uint64_t, std::weak_ptr<Call>> in_flight_ ABSL_GUARDED_BY(mutex_);
};

// Marks this thread as serving `call` for the duration of the scope. The thread's waits end when
// the call is interrupted.
class CallScope {
 public:
  explicit CallScope(std::shared_ptr<Call> call);
  ~CallScope();
  CallScope(const CallScope&) = delete;
  // Returns the call that this thread is serving, or null. Code that replies later must hold on to
  // it.
  static std::shared_ptr<Call> Current();

 private:
  const std::shared_ptr<Call> call_;
  InterruptionScope interruption_;
};

// Returns the caller of the request that this thread is serving.
inline Caller& CurrentCaller() { return CallScope::Current()->inspected; }

}  // namespace appendfs::fuse
