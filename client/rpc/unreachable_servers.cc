#include "client/rpc/unreachable_servers.h"

#include <glog/logging.h>

namespace appendfs {
namespace {

constexpr Duration kServerProbeTimeout = std::chrono::milliseconds(600);
constexpr Duration kServerProbePause = std::chrono::milliseconds(100);
constexpr Duration kReportedServerProbePause = std::chrono::milliseconds(400);
// A server is reported after two failed probes, because a pause of this process can fail one. By
// this time the master has also missed the heartbeats of a server that has stopped.
constexpr int kMinFailedProbes = 2;
constexpr Duration kReportServerAfter = std::chrono::milliseconds(1200);

}  // namespace

void UnreachableServers::Suspect(const std::string& address) {
  {
    absl::MutexLock lock(&mutex_);
    if (address.empty() || !suspects_.insert(address).second) return;
  }
  ProbeAfter(Duration::zero(), {address, clock_.Monotonic()});
}

void UnreachableServers::ProbeAfter(Duration delay, Suspicion suspicion) {
  timers_.PostAfter(delay, [this, suspicion = std::move(suspicion)] {
    probe_(suspicion.address, kServerProbeTimeout,
           [this, suspicion](bool responded) { OnProbed(suspicion, responded); });
  });
}

void UnreachableServers::OnProbed(Suspicion suspicion, bool responded) {
  if (responded) {
    if (suspicion.is_reported) report_(suspicion.address, true, [](bool) {});
    return End(suspicion.address);
  }
  if (++suspicion.failures < kMinFailedProbes ||
      clock_.Monotonic() - suspicion.since < kReportServerAfter)
    return ProbeAfter(kServerProbePause, std::move(suspicion));
  VLOG_IF(1, !suspicion.is_reported) << "cannot reach chunkserver " << suspicion.address;
  suspicion.is_reported = true;
  report_(suspicion.address, false, [this, suspicion](bool keep_probing) {
    if (!keep_probing) return End(suspicion.address);
    ProbeAfter(kReportedServerProbePause, suspicion);
  });
}

void UnreachableServers::End(const std::string& address) {
  absl::MutexLock lock(&mutex_);
  suspects_.erase(address);
}

}  // namespace appendfs
