#pragma once

#include <string>

#include "absl/status/status.h"
#include "common/clock.h"

namespace appendfs {

// Selects the error to report when all attempts of a request to the masters have failed. The last
// error is often the least useful: retries also visit the followers, and the deadline cuts the last
// attempt short. Each request has its own instance. Not thread-safe.
class RetryErrorSelector {
 public:
  struct Attempt {
    std::string address;
    // The master accepted the connection as the leader.
    bool reached_leader = false;
    Duration timeout{};
    absl::Status error;
  };
  void Add(const Attempt& attempt);

  // Returns the leader's reason for refusing requests, if that still holds, or else the last
  // meaningful error.
  const absl::Status& error() const { return refusal_.ok() ? last_error_ : refusal_; }

 private:
  absl::Status last_error_;
  absl::Status refusal_;
  std::string refused_by_;
};

}  // namespace appendfs
