#pragma once

#include <string>

#include "absl/functional/any_invocable.h"
#include "common/link/call_link.h"

namespace appendfs {

// Tests whether chunkservers respond to this process, with a request that asks for nothing. It uses
// connections of its own, so a probe never waits behind reads. Thread-safe. Call Stop before the
// link threads and the timers end.
class LinkProber {
 public:
  LinkProber(IoThreads& threads, Executor& timers, const Clock& clock)
      : clock_(clock), links_(threads, timers, clock) {}

  // Calls `done` on a link or timer thread within `timeout`, with true if a chunkserver of this
  // cluster has responded.
  void Probe(const std::string& address, const std::string& cluster_uuid, Duration timeout,
             absl::AnyInvocable<void(bool) &&> done);
  // Fails the probes in flight, and all later ones.
  void Stop() { links_.Stop(); }

 private:
  const Clock& clock_;
  CallLinks links_;
};

}  // namespace appendfs
