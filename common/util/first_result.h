#pragma once

#include <atomic>
#include <utility>

#include "absl/functional/any_invocable.h"

namespace appendfs {

// Calls a callback with the first result of several competing waits. Thread-safe.
template <class Result>
class FirstResult {
 public:
  explicit FirstResult(absl::AnyInvocable<void(Result) &&> done) : done_(std::move(done)) {}

  void Set(Result result) {
    if (!is_set_.exchange(true)) std::exchange(done_, nullptr)(std::move(result));
  }
  bool is_set() const { return is_set_; }

 private:
  std::atomic<bool> is_set_ = false;
  absl::AnyInvocable<void(Result) &&> done_;
};

}  // namespace appendfs
