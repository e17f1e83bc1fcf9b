#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <thread>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"

namespace appendfs::fuse {

// An adaptive thread pool that serves FUSE requests with as few threads as possible. If several
// threads are reading the device, the kernel wakes the one that has waited longest, which has cold
// caches and a sleeping CPU. So only one thread reads, until a request stays pending because that
// thread is busy or blocked. The thread in Run polls for this while requests are arriving, and
// sleeps otherwise. Compared with libfuse's own pool, in 31-66 alternating runs, this gives 1.6
// times as many stats, 1.3 times as many 200-byte lines, and 1.2 times as many files created,
// renamed and removed. With sixteen writers there is no difference.
//
// These alternatives do not help:
//  - Spinning for the next request reduces throughput on a busy machine (20 µs) or gains little (50
//    µs).
//  - Pinning the daemon to a CPU keeps it apart from the program.
//  - With one pinned thread per CPU, the kernel does not wake the local one (0.75 times as many
//    stats, 0.55 times as many lines).
//  - Moving the thread to the program's CPU is undone by the scheduler at the next reply.
//
// At the thread limit, one thread keeps reading, because a pending request may be the interrupt of
// a killed program, which frees another thread. That reader defers requests that can block to the
// next free thread.
//
// Writes that wait for buffer space in a log storm, and reads in an outage, could block all
// threads. Once half of the threads are in use, such requests get only another quarter, and queue
// for those.
class RequestThreads {
 public:
  // Holds one request at a time for a thread, which reads it and then serves it.
  class RequestSlot {
   public:
    virtual ~RequestSlot() = default;
    // Waits for a request. Returns false if the session has ended. Checks again for the end of the
    // session when a signal interrupts the wait.
    virtual bool Take() = 0;
    virtual void Serve() = 0;
    // The current request has to wait for a thread, and is the last one in this slot.
    virtual void OnDeferred() {}
    // Returns true if serving the current request cannot block.
    virtual bool NeverBlocks() const = 0;
    // Returns true if the current request is a read(2), or a write that would wait for space.
    virtual bool IsThrottled() const { return false; }
    // Returns true if the current request is the interrupt for the request in `other`.
    virtual bool Interrupts(const RequestSlot& other) const = 0;
  };
  struct Source {
    // Creates an empty request slot. Must be thread-safe.
    std::function<std::unique_ptr<RequestSlot>()> make_slot;
    std::function<bool()> has_pending_request;  // returns true if an unread request is waiting
  };

  RequestThreads(Source source, size_t max_threads)
      : source_(std::move(source)), max_threads_(max_threads) {}

  // Serves requests until a Take returns false or End is called, and returns once all requests that
  // were read have been served. Call at most once.
  void Run();
  // Stops the pool. Thread-safe. The caller must make sure that Take returns false from now on.
  void End();

 private:
  struct Worker {
    std::atomic<bool> listens = false;
    bool exited = false;                 // the thread has finished; guarded by mutex_
    std::unique_ptr<RequestSlot> first;  // a deferred request to serve first, or null
    std::thread thread;
  };

  void Work(Worker& self);
  // Called at the thread limit, after this thread has read a request. Returns true if the request
  // was deferred to another thread, so that this one can continue reading.
  bool Defer(std::unique_ptr<RequestSlot>& slot);
  // Serves deferred requests for as long as another thread is reading, then marks this thread as a
  // reader.
  void ServeDeferred(Worker& self);
  // Serves a throttled request and those that queue up meanwhile, or queues it.
  void ServeThrottled(std::unique_ptr<RequestSlot>& slot);
  // Starts threads for queued writes that have space now. A quiet log that lacked it for a moment
  // must not wait until the storm's writes time out.
  void ResumeThrottled() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // If `interrupt` refers to a deferred request, starts an extra thread for that request. The
  // signal may be fatal, so the caller must not have to wait for a free thread.
  void ServeInterrupted(const RequestSlot& interrupt);
  bool Start(std::unique_ptr<RequestSlot>& first) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SetActive(size_t threads) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Parks a surplus thread until it is needed. Returns false after the idle timeout, and the thread
  // then exits.
  bool Park();
  void Poll() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SetTarget(size_t threads) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool HasListener() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void JoinExited() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Source source_;
  const size_t max_threads_;

  std::atomic<uint64_t> taken_ = 0;
  std::atomic<bool> asleep_ = false;    // Run is sleeping; the next reader wakes it
  std::atomic<bool> too_many_ = false;  // there are surplus threads (active_ > target_)
  std::atomic<bool> at_limit_ = false;  // the pool is at its thread limit (active_ >= max_threads_)
  std::atomic<bool> crowded_ = false;   // half of the threads are active

  absl::Mutex mutex_;
  std::list<Worker> workers_ ABSL_GUARDED_BY(mutex_);
  size_t active_ ABSL_GUARDED_BY(mutex_) = 0;  // threads that are reading or serving
  size_t parked_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t target_ ABSL_GUARDED_BY(mutex_) = 0;          // target number of active threads
  uint64_t taken_before_ ABSL_GUARDED_BY(mutex_) = 0;  // `taken_` at the previous poll
  int calm_polls_ ABSL_GUARDED_BY(mutex_) = 0;
  // Requests waiting for a thread. Used only at the thread limit.
  std::list<std::unique_ptr<RequestSlot>> deferred_ ABSL_GUARDED_BY(mutex_);
  // Throttled requests that wait for one of the `throttled_threads_`.
  std::list<std::unique_ptr<RequestSlot>> throttled_ ABSL_GUARDED_BY(mutex_);
  size_t throttled_threads_ ABSL_GUARDED_BY(mutex_) = 0;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace appendfs::fuse
