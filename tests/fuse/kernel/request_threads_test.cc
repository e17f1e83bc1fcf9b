#include "fuse/kernel/request_threads.h"

#include <gtest/gtest.h>
#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <deque>
#include <fstream>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "absl/synchronization/notification.h"
#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

constexpr absl::Duration kTimeout = absl::Seconds(30);

// Simulates the FUSE device. Requests are functions, and each goes to the thread that has waited
// longest, as in the kernel.
class RequestThreadsTest : public testing::Test {
 protected:
  using Request = std::function<void()>;

  void SetUp() override {
    signal(SIGUSR1, [](int) {});
    run_ = std::thread([this] {
      run_thread_ = gettid();
      threads_.Run();
    });
  }
  void TearDown() override {
    Close();
    if (run_.joinable()) run_.join();
  }

  void Close() {
    absl::MutexLock lock(&mutex_);
    closed_ = true;
  }
  void AwaitEnd() { run_.join(); }
  void Submit(Request request, bool is_throttled = false) {
    absl::MutexLock lock(&mutex_);
    requests_.push_back({std::move(request), ++last_number_, 0, is_throttled});
  }
  // Queues an interrupt for the request with this number.
  void Interrupt(int number) {
    absl::MutexLock lock(&mutex_);
    requests_.push_back({[this] { interrupted_.Notify(); }, ++last_number_, number});
  }
  // Submits a request, waits until it has been served, and returns the id of the serving thread.
  std::thread::id SubmitAndWait() {
    absl::Notification served;
    std::thread::id by;
    Submit([&] {
      by = std::this_thread::get_id();
      served.Notify();
    });
    EXPECT_TRUE(served.WaitForNotificationWithTimeout(kTimeout));
    return by;
  }

  absl::Notification unblock_;  // must outlive the threads that wait for it
  absl::Notification interrupted_;

  // Returns the kernel's count of voluntary context switches for the thread in Run.
  std::string Switches() const {
    std::ifstream status(StrCat("/proc/self/task/", run_thread_.load(), "/status"));
    for (std::string line; std::getline(status, line);)
      if (line.starts_with("voluntary_ctxt_switches")) return line;
    return "none";
  }

 private:
  struct QueuedRequest {
    Request serve;
    int number = 0;
    int interrupts = 0;
    bool is_throttled = false;
  };
  class FakeSlot final : public RequestThreads::RequestSlot {
   public:
    explicit FakeSlot(RequestThreadsTest& test) : test_(test) {}
    bool Take() override {
      absl::MutexLock lock(&test_.mutex_);
      const uint64_t turn = test_.next_turn_++;
      test_.waiting_.push_back(turn);
      auto mine = [&] {
        test_.mutex_.AssertHeld();
        return test_.closed_ || (!test_.requests_.empty() && test_.waiting_.front() == turn);
      };
      test_.mutex_.Await(absl::Condition(&mine));
      if (test_.requests_.empty()) return false;
      test_.waiting_.pop_front();
      request_ = std::move(test_.requests_.front());
      test_.requests_.pop_front();
      return true;
    }
    void Serve() override { request_.serve(); }
    bool NeverBlocks() const override { return request_.interrupts != 0; }
    bool IsThrottled() const override { return request_.is_throttled; }
    bool Interrupts(const RequestThreads::RequestSlot& other) const override {
      return request_.interrupts == static_cast<const FakeSlot&>(other).request_.number;
    }

   private:
    RequestThreadsTest& test_;
    QueuedRequest request_;
  };

  bool HasPendingRequest() {
    absl::MutexLock lock(&mutex_);
    return !requests_.empty();
  }

  absl::Mutex mutex_;
  std::deque<QueuedRequest> requests_ ABSL_GUARDED_BY(mutex_);
  int last_number_ ABSL_GUARDED_BY(mutex_) = 0;
  std::deque<uint64_t> waiting_ ABSL_GUARDED_BY(mutex_);
  uint64_t next_turn_ ABSL_GUARDED_BY(mutex_) = 0;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  RequestThreads threads_{{.make_slot = [this] { return std::make_unique<FakeSlot>(*this); },
                           .has_pending_request = [this] { return HasPendingRequest(); }},
                          /*max_threads=*/64};
  std::thread run_;
  std::atomic<pid_t> run_thread_ = 0;
};

TEST_F(RequestThreadsTest, RequestsThatBlock_HoldUpNoOthers) {
  constexpr int kBlocked = 60;
  std::atomic<int> blocked = 0;
  for (int i = 0; i < kBlocked; ++i)
    Submit([&] {
      ++blocked;
      unblock_.WaitForNotification();
    });
  SubmitAndWait();
  EXPECT_EQ(blocked, kBlocked);
  unblock_.Notify();
}

TEST_F(RequestThreadsTest, MoreThrottledWritesThanThreads_HoldUpNoOthers) {
  constexpr int kWrites = 200;
  std::atomic<int> served = 0;
  const auto write = [&] {
    unblock_.WaitForNotification();
    ++served;
  };
  for (int i = 0; i < kWrites; ++i) Submit(write, /*is_throttled=*/true);
  SubmitAndWait();
  unblock_.Notify();
  Close();
  AwaitEnd();
  EXPECT_EQ(served, kWrites);
}

TEST_F(RequestThreadsTest, AllThreadsBlocked_InterruptsAreStillServed) {
  constexpr int kRequests = 200;  // more than the 64 threads
  std::atomic<int> served = 0;
  absl::Notification let_go;
  for (int i = 1; i < kRequests; ++i)
    Submit([&] {
      unblock_.WaitForNotification();
      ++served;
    });
  Submit([&] { let_go.Notify(); });  // its caller was killed, which only serving it reveals
  Interrupt(kRequests);
  EXPECT_TRUE(interrupted_.WaitForNotificationWithTimeout(kTimeout));
  EXPECT_TRUE(let_go.WaitForNotificationWithTimeout(kTimeout));
  EXPECT_EQ(served, 0);
  unblock_.Notify();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (served < kRequests - 1) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    std::this_thread::yield();
  }
  SubmitAndWait();
}

TEST_F(RequestThreadsTest, EndWhileRequestsWaitForAThread_AllAreServed) {
  std::atomic<int> served = 0;
  for (int i = 0; i < 200; ++i)
    Submit([&] {
      unblock_.WaitForNotification();
      ++served;
    });
  Interrupt(-1);  // matches no request
  EXPECT_TRUE(interrupted_.WaitForNotificationWithTimeout(kTimeout));
  Close();
  unblock_.Notify();
  AwaitEnd();
  EXPECT_EQ(served, 200);
}

TEST_F(RequestThreadsTest, ThreadCreationFails_IsRetried) {
  SubmitAndWait();
  pthread_attr_t usual, too_large;
  pthread_getattr_default_np(&usual);
  pthread_attr_init(&too_large);
  pthread_attr_setstacksize(&too_large, size_t{1} << 46);  // larger than any address space
  pthread_setattr_default_np(&too_large);
  // More requests than threads.
  for (int i = 0; i < 10; ++i) Submit([&] { unblock_.WaitForNotification(); });
  for (int looks = 0; looks < 10; ++looks)
    for (const std::string before = Switches(); before == Switches();) std::this_thread::yield();
  pthread_setattr_default_np(&usual);
  SubmitAndWait();
  unblock_.Notify();
}

TEST_F(RequestThreadsTest, OneAfterTheOther_OneThreadServesThem) {
  Submit([&] { unblock_.WaitForNotification(); });
  std::thread::id last = SubmitAndWait();  // by a second thread
  unblock_.Notify();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  for (int by_one = 0; by_one < 1000;) {
    const std::thread::id by = SubmitAndWait();
    by_one = by == std::exchange(last, by) ? by_one + 1 : 0;
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
  }
}

TEST_F(RequestThreadsTest, NoRequests_NothingRuns) {
  SubmitAndWait();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  for (std::string before, now = Switches(); before != now; now = Switches()) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    before = now;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

}  // namespace
}  // namespace appendfs::fuse
