#include "common/util/batching_executor.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <utility>

#include "absl/synchronization/mutex.h"
#include "common/util/batch_scope.h"

namespace appendfs {
namespace {

// Bounds the time for which the output of a batch's first task is held back.
constexpr size_t kMaxTasksPerBatch = 1024;

// The tasks of a BatchingExecutor. Shared with deferred flushes, which may outlive the executor.
class BatchedTasks {
 public:
  using Task = absl::AnyInvocable<void() &&>;

  explicit BatchedTasks(Executor& executor) : executor_(&executor) {}

  void Add(Task task) {
    absl::MutexLock lock(&mutex_);
    tasks_.push_back(std::move(task));
  }
  void Schedule() {
    absl::MutexLock lock(&schedule_mutex_);
    if (executor_ != nullptr && !is_scheduled_.exchange(true)) executor_->Post([this] { Run(); });
  }
  // Returns the tasks that have not started. No task is scheduled afterwards.
  std::deque<Task> Stop() {
    absl::MutexLock schedule_lock(&schedule_mutex_);
    executor_ = nullptr;
    absl::MutexLock lock(&mutex_);
    return std::exchange(tasks_, {});
  }

 private:
  size_t CountReady() {
    absl::MutexLock lock(&mutex_);
    return tasks_.size();
  }
  Task TakeNext() {
    absl::MutexLock lock(&mutex_);
    if (tasks_.empty()) return nullptr;
    Task task = std::move(tasks_.front());
    tasks_.pop_front();
    return task;
  }
  void Run() {
    is_scheduled_ = false;
    const BatchScope batch;
    // Tasks that arrive meanwhile form the next batch. Otherwise a job that posts its own next step
    // would hold back the flushes and the timers.
    const size_t ready = CountReady();
    for (size_t left = std::min(ready, kMaxTasksPerBatch); left > 0; --left)
      if (Task task = TakeNext()) std::move(task)();
    if (ready > kMaxTasksPerBatch) Schedule();
  }

  std::atomic<bool> is_scheduled_{false};
  // Separate from `mutex_`, so that the woken thread does not block on the thread that woke it.
  absl::Mutex schedule_mutex_ ABSL_ACQUIRED_BEFORE(mutex_);
  Executor* executor_ ABSL_GUARDED_BY(schedule_mutex_);
  absl::Mutex mutex_;
  std::deque<Task> tasks_ ABSL_GUARDED_BY(mutex_);
};

class BatchingExecutor final : public Executor {
 public:
  explicit BatchingExecutor(std::unique_ptr<Executor> executor)
      : tasks_(std::make_shared<BatchedTasks>(*executor)), executor_(std::move(executor)) {}
  ~BatchingExecutor() override { tasks_->Stop(); }

  void Post(BatchedTasks::Task work) override {
    tasks_->Add(std::move(work));
    BatchScope::Defer(tasks_.get(), [tasks = tasks_] { tasks->Schedule(); });
  }
  void PostAfter(Duration delay, BatchedTasks::Task work) override {
    executor_->PostAfter(delay, std::move(work));
  }

 private:
  const std::shared_ptr<BatchedTasks> tasks_;
  const std::unique_ptr<Executor> executor_;  // declared last because it runs `tasks_`
};

}  // namespace

std::unique_ptr<Executor> MakeBatchingExecutor(std::unique_ptr<Executor> executor) {
  return std::make_unique<BatchingExecutor>(std::move(executor));
}

}  // namespace appendfs
