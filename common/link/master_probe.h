#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/link/call_link.h"
#include "proto/masters.pb.h"

namespace appendfs {

// A period in which all probes of a master had the same result, by the local monotonic clock.
struct ProbePeriod {
  Duration began{}, ended{};

  static ProbePeriod FromAges(const v1::ProbePeriod& ages, Duration now) {
    const auto ago = [now](uint64_t ms) {
      // The cap keeps a peer's number from overflowing.
      return now - std::chrono::milliseconds(std::min<uint64_t>(ms, UINT32_MAX));
    };
    return {ago(ages.began_ms_ago()), ago(ages.ended_ms_ago())};
  }
  v1::ProbePeriod ToAges(Duration now) const {
    const auto age = [now](Duration time) {
      return static_cast<uint64_t>(std::max(now - time, Duration::zero()) /
                                   std::chrono::milliseconds(1));
    };
    v1::ProbePeriod ages;
    ages.set_began_ms_ago(age(began));
    ages.set_ended_ms_ago(age(ended));
    return ages;
  }
};

// Finds out whether a master can be reached, with requests that any master answers immediately, on
// a link of its own. Create it with std::make_shared. Thread-safe.
class MasterProbe : public std::enable_shared_from_this<MasterProbe> {
 public:
  static constexpr Duration kTimeout = std::chrono::seconds(1);
  // A longer gap between two probes starts a new period, because nothing is known about the gap.
  static constexpr Duration kMaxGap = std::chrono::seconds(2);

  struct Result {
    bool responded = false;
    ProbePeriod period;  // since when the probes have had this result
    v1::LeaderAnswer answer;
  };
  // Runs on the link's thread or on the timer thread, and must not block.
  using Done = std::function<void(const Result&)>;

  MasterProbe(IoThreads& threads, Executor& timers, const Clock& clock, std::string address,
              std::string cluster_uuid)
      : clock_(clock),
        link_(std::make_shared<LeaderCallLink>(threads, timers, clock, std::move(address),
                                               std::move(cluster_uuid))) {}
  ~MasterProbe() { link_->Stop(); }

  const std::string& address() const { return link_->address(); }

  // Sends `call` as a probe, unless one is in flight. `done` is not called if the master refuses
  // the link, or if this object has been destroyed.
  void Send(v1::LeaderCall call, Done done) {
    {
      absl::MutexLock lock(&mutex_);
      if (std::exchange(in_flight_, true)) return;
    }
    const Duration sent = clock_.Monotonic();
    link_->Call(std::move(call), sent + kTimeout,
                [weak = weak_from_this(), sent,
                 done = std::move(done)](absl::StatusOr<LeaderCallLink::Answer> answer) {
                  const auto self = weak.lock();
                  if (!self) return;
                  if (const auto result = self->OnAnswer(sent, std::move(answer))) done(*result);
                });
  }

 private:
  std::optional<Result> OnAnswer(Duration sent, absl::StatusOr<LeaderCallLink::Answer> answer) {
    // After a link heals, TCP backoff can stall the old connection, while a new one works at once.
    if (HasReason(answer.status(), v1::TIMED_OUT)) link_->CloseIfIdleSince(sent - kTimeout);
    const Duration now = clock_.Monotonic();
    absl::MutexLock lock(&mutex_);
    in_flight_ = false;
    if (!answer.ok() && !IsTransient(answer.status())) {
      last_.reset();
      return std::nullopt;
    }
    // Count only the time that the result proves, in case this process was paused meanwhile.
    const bool continues =
        last_ && last_->responded == answer.ok() && sent - last_->period.ended <= kMaxGap;
    const Duration began = continues ? last_->period.began : answer.ok() ? now : sent;
    const Duration ended = answer.ok() ? std::max(began, sent) : std::min(now, sent + kTimeout);
    Result result = last_.emplace(Result{answer.ok(), {began, ended}, {}});
    if (answer.ok()) result.answer = std::move(answer->header);
    return result;
  }

  const Clock& clock_;
  const std::shared_ptr<LeaderCallLink> link_;
  absl::Mutex mutex_;
  bool in_flight_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<Result> last_ ABSL_GUARDED_BY(mutex_);  // without its answer
};

}  // namespace appendfs
