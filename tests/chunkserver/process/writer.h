#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "absl/strings/str_format.h"
#include "absl/synchronization/notification.h"
#include "client/append/append_stream.h"
#include "client/append/appender.h"
#include "tests/chunkserver/process/fake_master.h"

namespace appendfs {

// A client that continuously appends numbered lines to the file, with several appends in flight.
class Writer {
 public:
  // `identity` is null if the client has not joined yet.
  Writer(MasterClient& master, uint64_t number, std::shared_ptr<const Identity> identity = nullptr)
      : number_(number), master_(master) {
    // The identity is valid.
    if (identity) credentials_->SetIdentity(std::move(identity)).IgnoreError();
    appender_ = std::make_shared<Appender>(InodeId(FakeMaster::kInode), shared_);
    thread_ = std::thread([this] { Run(); });
  }
  // As in a client, the threads end before the objects that their callbacks use.
  ~Writer() {
    Stop();
    appender_.reset();
    links_.Stop();
    executor_.reset();
  }

  // Stops appending, and waits until no append is in flight.
  void Stop() {
    stops_ = true;
    if (thread_.joinable()) thread_.join();
  }
  // Waits until another line has been stored. Returns false after an error or a timeout.
  bool AwaitProgress() {
    absl::MutexLock lock(&mutex_);
    const auto more = [this, before = stored_]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return stored_ > before || !failure_.ok();
    };
    return mutex_.AwaitWithTimeout(absl::Condition(&more), FakeMaster::kTimeout) && failure_.ok();
  }
  Credentials& credentials() { return *credentials_; }
  uint64_t number() const { return number_; }
  uint64_t stored() {
    absl::MutexLock lock(&mutex_);
    return stored_;
  }
  absl::Status failure() {
    absl::MutexLock lock(&mutex_);
    return failure_;
  }

 private:
  static constexpr uint64_t kMaxInFlight = 64;

  void Run() {
    const auto may_send = [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return sent_ < stored_ + kMaxInFlight || !failure_.ok();
    };
    while (!stops_) {
      uint64_t line = 0;
      {
        absl::MutexLock lock(&mutex_);
        mutex_.Await(absl::Condition(&may_send));
        if (!failure_.ok()) return;
        line = sent_++;
      }
      appender_->Append(absl::StrFormat("%d %d\n", number_, line), std::nullopt,
                        [this](const absl::StatusOr<FileOffset>& at) { OnAnswer(at.status()); });
    }
    absl::Notification flushed;
    appender_->Flush([&] { flushed.Notify(); });
    flushed.WaitForNotification();  // bounded by the appender's timeout
  }
  void OnAnswer(const absl::Status& status) {
    absl::MutexLock lock(&mutex_);
    ++stored_;
    failure_.Update(status);
  }

  const uint64_t number_;
  const SystemClock clock_;
  MasterClient& master_;
  const std::shared_ptr<Credentials> credentials_ = std::make_shared<Credentials>();
  IoThreads links_{"writer", 1, credentials_};
  std::unique_ptr<Executor> executor_ = MakeThreadExecutor("writer");
  const std::unique_ptr<AppendStreams> streams_ =
      AppendStreams::Create(FakeMaster::kCluster, links_, *executor_, clock_);
  const std::unique_ptr<Session> session_ =
      Session::Open(master_, clock_, {}, clock_.Monotonic() + std::chrono::seconds(5)).value();
  SequenceSource sequences_;
  QueueBudget budget_{1 << 20};
  Appender::Shared shared_{clock_,     *executor_, master_,           *streams_, *session_,
                           sequences_, budget_,    AppenderOptions(), nullptr};
  std::shared_ptr<Appender> appender_;
  std::atomic<bool> stops_{false};
  absl::Mutex mutex_;
  uint64_t sent_ ABSL_GUARDED_BY(mutex_) = 0, stored_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);
  std::thread thread_;
};

}  // namespace appendfs
