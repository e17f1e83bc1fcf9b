#pragma once

#include <concepts>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/status.h"

namespace appendfs {

// Callback of a flush; runs when all earlier records have completed. If the flush times out while
// records are still queued or in the spool, `Fail` sets its status before it runs.
class FlushCallback {
 public:
  template <class Done>
  requires(!std::same_as<std::decay_t<Done>, FlushCallback>)
      // NOLINTNEXTLINE(google-explicit-constructor,bugprone-forwarding-reference-overload)
      FlushCallback(Done&& done, std::shared_ptr<absl::Status> outcome = nullptr,
                    Duration deadline = Duration::max())
      : done_(std::forward<Done>(done)), outcome_(std::move(outcome)), deadline_(deadline) {}

  explicit operator bool() const { return done_ != nullptr; }
  Duration deadline() const { return deadline_; }
  void Fail(const absl::Status& why) {
    if (outcome_) *outcome_ = why;
  }
  void operator()() && { std::move(done_)(); }

 private:
  absl::AnyInvocable<void() &&> done_;
  std::shared_ptr<absl::Status> outcome_;  // the flush's status; null if `done_` ignores it
  Duration deadline_;                      // applies without a spool; see SpoolWaiters
};

}  // namespace appendfs
