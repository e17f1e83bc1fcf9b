#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"
#include "common/util/append_tally.h"
#include "common/util/lru_map.h"
#include "proto/pressure.pb.h"

namespace appendfs {

// Remembers the appends and refusals of the last five minutes in bounded memory, and ranks logs and
// hosts by them. It has no threads, I/O or clock. Owned by the ActivityMonitor. Not thread-safe.
class ActivityWindow {
 public:
  static constexpr Duration kLength = std::chrono::minutes(5);
  static constexpr int kMaxListed = 10;
  static constexpr size_t kMaxHostsPerLog = 3;

  explicit ActivityWindow(Duration now) : began_(now) {}

  // `log` may be null and `host` empty, if only the other one is known.
  void AddBytes(InodeId log, const std::string& host, uint64_t bytes, Duration now);
  void AddRefusal(InodeId log, const std::string& host, Reason reason, Duration now);
  void ClearRefusal(InodeId log) { refusals_.erase(log.value()); }

  // Returns the busiest hosts and logs, without paths. A storm that is being refused appends
  // nothing, so up to kMaxListed refused logs are listed in addition.
  v1::Activity Rank(Duration now);

 private:
  struct Refusal {
    Reason reason = v1::REASON_UNSPECIFIED;
    Duration time{};
    uint64_t count = 0;
    std::set<uint64_t> hosts;
  };

  // Drops what has left the window, and returns the current slot.
  AppendTally& Advance(Duration now);
  uint64_t HostId(const std::string& host);

  const Duration began_;
  std::map<Duration, AppendTally> slots_;  // by the start of the slot
  std::map<uint64_t, Refusal> refusals_;   // by log id
  LruMap<uint64_t, std::string> host_names_{16384};
};

}  // namespace appendfs
