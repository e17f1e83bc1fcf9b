#include "common/util/worker_pool.h"

#include <pthread.h>

#include <utility>

namespace appendfs {

WorkerPool::WorkerPool(std::string thread_name, int threads)
    : name_(thread_name.substr(0, 15)), size_(static_cast<size_t>(threads)) {
  AddThreadsForStalled(0);
}

WorkerPool::~WorkerPool() { Stop(); }

void WorkerPool::Post(absl::AnyInvocable<void() &&> work) {
  {
    absl::MutexLock lock(&mutex_);
    if (!stopping_) {
      work_.push_back(std::move(work));
      return;
    }
  }
  std::move(work)();
}

void WorkerPool::AddThreadsForStalled(size_t stalled) {
  absl::MutexLock lock(&mutex_);
  while (!stopping_ && threads_.size() < size_ + stalled) threads_.emplace_back([this] { Run(); });
}

void WorkerPool::Stop() {
  std::vector<std::thread> threads;
  {
    absl::MutexLock lock(&mutex_);
    stopping_ = true;
    threads.swap(threads_);
  }
  for (std::thread& thread : threads) thread.join();
}

void WorkerPool::Run() {
  pthread_setname_np(pthread_self(), name_.c_str());
  absl::MutexLock lock(&mutex_);
  while (true) {
    mutex_.Await(absl::Condition(this, &WorkerPool::HasWorkOrStop));
    if (work_.empty()) return;
    auto work = std::move(work_.front());
    work_.pop_front();
    mutex_.Unlock();
    std::move(work)();
    work = nullptr;
    mutex_.Lock();
  }
}

}  // namespace appendfs
