#pragma once

#include <functional>
#include <set>
#include <string>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"

namespace appendfs {

// Finds the chunkservers that this client cannot reach, and reports them to the master, which then
// chooses other primaries (docs/design/faults.md#links). A request can time out for many reasons,
// so the server is first probed. Probes and reports continue until the server responds, or the
// master knows that it is down.
//
// Thread-safe. It must outlive the timers and the callbacks of its two functions.
class UnreachableServers {
 public:
  using Done = absl::AnyInvocable<void(bool) &&>;
  // Calls `done` within `timeout`, with true if the server has responded.
  using Probe = std::function<void(const std::string& address, Duration timeout, Done done)>;
  // Tells the master whether the server responds. `done` gets true if the probes should continue.
  using Report = std::function<void(const std::string& address, bool responds, Done done)>;

  UnreachableServers(Executor& timers, const Clock& clock, Probe probe, Report report)
      : timers_(timers), clock_(clock), probe_(std::move(probe)), report_(std::move(report)) {}

  // Called when a request to this server got no response. Does not block or call back.
  void Suspect(const std::string& address);

 private:
  struct Suspicion {
    std::string address;
    Duration since{};
    int failures = 0;
    bool is_reported = false;
  };

  void ProbeAfter(Duration delay, Suspicion suspicion);
  void OnProbed(Suspicion suspicion, bool responded);
  void End(const std::string& address);

  Executor& timers_;
  const Clock& clock_;
  const Probe probe_;
  const Report report_;

  absl::Mutex mutex_;
  std::set<std::string> suspects_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
