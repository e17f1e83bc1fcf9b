#pragma once

#include <algorithm>
#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "common/clock.h"
#include "common/ids.h"
#include "master/chunks/repair_options.h"

namespace appendfs {

// Limits the concurrency and bandwidth of chunk copies, to protect client traffic. Each server has
// a byte rate for copies, reduced by its append traffic but never below a tenth. Urgent copies
// ignore the byte rate, but not the concurrency limits. A pure state machine; not thread-safe.
class ReplicationThrottle {
 public:
  explicit ReplicationThrottle(const ReplicationThrottleOptions& options) : options_(options) {}

  void SetBytesPerSecond(uint64_t bytes) { options_.bytes_per_second = bytes; }
  uint64_t bytes_per_second() const { return options_.bytes_per_second; }
  // Sets the server's current append traffic.
  void SetAppendRate(ServerId server, uint64_t bytes_per_second);

  // A large cluster may run one copy per server, so that it heals a rack as fast as a small one.
  bool Full() const { return running_ >= std::max(options_.max_in_cluster, servers_.size()); }
  bool MayWrite(ServerId server, bool urgent, Duration now) const;
  bool MayRead(ServerId server, bool urgent, Duration now) const;
  // Records the start of a copy. Requires MayWrite for the target and MayRead for the source.
  void Begin(ServerId target, ServerId source, uint64_t bytes, Duration now);
  void End(ServerId target, ServerId source);

  size_t running() const { return running_; }

 private:
  struct Server {
    size_t in = 0, out = 0;
    uint64_t appends = 0;        // the server's append traffic, in bytes per second
    Duration throttled_until{};  // the server's byte budget for copies is used up until then
  };
  void Spend(Server& server, uint64_t bytes, Duration now) const;

  ReplicationThrottleOptions options_;
  absl::flat_hash_map<ServerId, Server> servers_;
  size_t running_ = 0;
};

}  // namespace appendfs
