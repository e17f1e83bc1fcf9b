#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "absl/functional/function_ref.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/status.h"

namespace appendfs {

// Cuts short the requests that have a local fallback, and remembers that the master did not
// respond, so that later requests need not wait at all. Thread-safe.
class OutageDetector {
 public:
  OutageDetector(Duration limit, bool is_offline)
      : limit_(limit), is_offline_(is_offline), timers_(MakeThreadExecutor("afs-outage")) {}

  bool is_offline() const { return is_offline_.load(); }
  void OnMasterResponded() { is_offline_ = false; }

  // Runs `request` for a limited time. Returns nullopt if it has found the cluster unavailable; a
  // mutation may then still take effect.
  template <class Request>
  auto Try(Request request) {
    std::optional<decltype(request())> result;
    if (!IsAnswered([&] { return result.emplace(request()).status(); })) result.reset();
    return result;
  }
  // Like Try, for a request that needs only the master. Its failure begins an outage, during which
  // this returns nullopt immediately.
  template <class Request>
  auto TryMaster(Request request) -> decltype(Try(request)) {
    if (is_offline()) return std::nullopt;
    auto result = Try(request);
    if (!result) BeginOutage();
    return result;
  }

 private:
  bool IsAnswered(absl::FunctionRef<absl::Status()> request);
  void BeginOutage();

  const Duration limit_;
  std::atomic<bool> is_offline_;
  const std::unique_ptr<Executor> timers_;
};

}  // namespace appendfs
