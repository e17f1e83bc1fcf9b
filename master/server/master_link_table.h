#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/link/master_probe.h"
#include "proto/masters.pb.h"

namespace appendfs {

// Finds the broken links to masters, from this master's probes, those of the other masters, and the
// reports of clients. A link counts as broken only if its probes failed while its masters answered
// other probes, so a master that is down, restarting or paused is not mistaken for one. Owned by
// the process. Thread-safe.
class MasterLinkTable {
 public:
  // Probes must have failed for this long while the master was running. It is more than one probe.
  static constexpr Duration kBrokenAfter = std::chrono::milliseconds(1500);
  // A failure is forgotten unless it is reported again within this time.
  static constexpr Duration kExpiry = std::chrono::seconds(3);
  // A master counts as running for this long after a probe that it answered.
  static constexpr Duration kRunningFor = std::chrono::seconds(2);
  // Limits the reports of clients, because any client can add to them.
  static constexpr size_t kMaxClientLinks = 100;

  explicit MasterLinkTable(const Clock& clock) : clock_(clock) {}

  // Sets the addresses of this master and of all masters, and evaluates the probes so far. Call it
  // with each round of probes. Without masters, the table is emptied.
  void Update(const std::string& self, const std::vector<std::string>& masters);
  // Records the result of this master's probe of `master`.
  void OnProbe(const std::string& master, const MasterProbe::Result& result);
  // Records that a client on `host` cannot reach the master `link.to()`.
  void OnClientReport(const std::string& host, const v1::BrokenLink& link);

  // Adds this master's own observations to its answer to another master's probe.
  void FillAnswer(v1::LeaderAnswer& answer) const;
  // Adds the broken links, and which masters are running, as of the last Update().
  void FillList(v1::ListMastersResponse& list) const;

 private:
  using Link = std::pair<std::string, std::string>;  // from, to
  // What one master has observed itself, or was told by clients.
  struct Observations {
    std::map<Link, ProbePeriod> client_failures;
    std::map<std::string, ProbePeriod> failing, responding;  // by the master that was probed
  };

  // Returns true if `master` is known to have been running for long enough during `failing`.
  bool WasRunningDuring(const std::string& master, const ProbePeriod& failing) const
      ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  void Evaluate(Duration now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Clock& clock_;
  mutable absl::Mutex mutex_;
  std::string self_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, Observations> by_master_ ABSL_GUARDED_BY(mutex_);  // has all masters
  std::vector<v1::BrokenLink> broken_ ABSL_GUARDED_BY(mutex_);
  std::set<std::string> running_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
