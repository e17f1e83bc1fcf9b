#pragma once

#include <glog/logging.h>

#include <atomic>

#include "common/clock.h"

namespace appendfs {

// Lets one log statement through at most once per period, starting with its first use. Thread-safe.
class LogRateLimiter {
 public:
  bool Admit(Duration period) {
    const Duration now = SystemClock().Monotonic();
    Duration next = next_.load();
    return now >= next && next_.compare_exchange_strong(next, now + period);
  }

 private:
  std::atomic<Duration> next_{Duration::min()};
};

}  // namespace appendfs

// Replaces glog's LOG_EVERY_T, which logs nothing until the host has been up for one period.
#define APPENDFS_LOG_EVERY(severity, period_seconds)            \
  LOG_IF(severity, [] {                                         \
    static ::appendfs::LogRateLimiter limiter;                  \
    return limiter.Admit(std::chrono::seconds(period_seconds)); \
  }())
