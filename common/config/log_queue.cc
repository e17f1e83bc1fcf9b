#include "common/config/log_queue.h"

#include <glog/logging.h>
#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <thread>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"

namespace appendfs {
namespace {

constexpr size_t kMaxMessages = 10'000;

class Writer {
 public:
  void Post(std::function<void()> write) {
    absl::MutexLock lock(&mutex_);
    if (queue_.size() >= kMaxMessages) {
      ++dropped_;
      return;
    }
    queue_.push_back(std::move(write));
    if (std::exchange(has_thread_, true)) return;
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    std::thread([this] { Run(); }).detach();
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
  }

  void Flush() {
    absl::MutexLock lock(&mutex_);
    mutex_.AwaitWithTimeout(absl::Condition(this, &Writer::IsIdle), absl::Seconds(1));
  }

  const pid_t process = getpid();

 private:
  bool IsIdle() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return queue_.empty(); }
  bool HasWork() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return !queue_.empty(); }

  [[noreturn]] void Run() {
    pthread_setname_np(pthread_self(), "log-writer");
    while (true) {
      // A message stays in the queue until it is written, so that Flush waits for it.
      mutex_.LockWhen(absl::Condition(this, &Writer::HasWork));
      const std::function<void()> write = std::move(queue_.front());
      mutex_.Unlock();
      write();
      mutex_.Lock();
      queue_.pop_front();
      const uint64_t dropped = queue_.empty() ? std::exchange(dropped_, 0) : 0;
      mutex_.Unlock();
      LOG_IF(WARNING, dropped > 0)
          << "dropped " << dropped << " log messages, because their destination was blocked";
    }
  }

  absl::Mutex mutex_;
  std::deque<std::function<void()>> queue_ ABSL_GUARDED_BY(mutex_);
  uint64_t dropped_ ABSL_GUARDED_BY(mutex_) = 0;
  bool has_thread_ ABSL_GUARDED_BY(mutex_) = false;
};

// Never destroyed, because its thread may be blocked when the process exits.
std::atomic<Writer*> g_writer = nullptr;

}  // namespace

void LogQueue::Enable() {
  if (g_writer.exchange(new Writer) == nullptr) std::atexit(&LogQueue::Flush);
}

void LogQueue::Post(std::function<void()> write) {
  Writer* const writer = g_writer.load();
  if (writer == nullptr) return write();
  if (writer->process == getpid()) writer->Post(std::move(write));
}

void LogQueue::Flush() {
  Writer* const writer = g_writer.load();
  if (writer != nullptr && writer->process == getpid()) writer->Flush();
}

}  // namespace appendfs
