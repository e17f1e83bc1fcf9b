#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "master/base/events.h"
#include "proto/masters.pb.h"

namespace appendfs {

// Emits an event when a master joins, is removed, goes down, comes back, or has metadata that
// differs from the majority's, and when a link to a master breaks or is restored. Runs on the
// leader, for as long as it is the leader. Not thread-safe.
class MembershipEventReporter {
 public:
  explicit MembershipEventReporter(ClusterEvents& events)
      : events_(events) {}  // `events` must outlive the reporter

  // Compares `masters` with the previous state and emits events for the changes. Call it about once
  // a second.
  void Update(const v1::ListMastersResponse& masters);

 private:
  struct Known {
    std::string address;
    bool down = false, differs = false, rolled_back = false, damaged = false;
  };
  void Emit(const char* kind, ClusterEvent::Level level, const std::string& text);
  void UpdateLinks(const v1::ListMastersResponse& masters);

  ClusterEvents& events_;
  // The last state of each master, keyed by member ID; empty before the first update.
  std::map<uint64_t, Known> known_;
  // The links that were reported as broken, by the description of their ends.
  std::map<std::string, v1::BrokenLink> broken_links_;
};

}  // namespace appendfs
