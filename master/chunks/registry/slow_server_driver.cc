#include "master/chunks/registry/slow_server_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "common/str_cat.h"

namespace appendfs {
namespace {

// Together these replace up to 2,000 primaries a second, and leave room for other recoveries.
constexpr Duration kReplacementInterval = std::chrono::milliseconds(250);
constexpr size_t kMaxRecoveriesInFlight = 512;

std::string DescribeSlowness(const SlowServerDetector::Change& change) {
  return StrCat("its heartbeats were overdue ", std::lround(100 * change.overdue),
                " % of the time, against ", std::lround(100 * change.median_overdue),
                " % for the median server");
}

}  // namespace

void SlowServerDriver::OnHeartbeat(const ServerState& server, Duration now) {
  const Process before =
      std::exchange(processes_[server.id], Process{server.start_id, server.registration});
  if (before.start_id != server.start_id) {
    detector_.Forget(server.id);
    if (!server.slow.empty()) MarkRecovered(server.id);
  } else if (before.registration != server.registration) {
    detector_.Suspend(server.id);
  }
  detector_.OnHeartbeat(server.id, now);
}

void SlowServerDriver::OnTick(Duration now) {
  if (now >= next_evaluation_) {
    next_evaluation_ = now + SlowServerDetector::kPeriod;
    Evaluate(now);
  }
  if (now >= next_replacement_ && !cluster_.safe_mode) {
    next_replacement_ = now + kReplacementInterval;
    ReplacePrimaries();
  }
}

void SlowServerDriver::Evaluate(Duration now) {
  for (const auto& [id, process] : processes_) {
    const ServerState& server = *cluster_.servers.Find(id);
    if (!server.known)
      detector_.Forget(id);
    else if (!server.alive || server.registration != process.registration)
      detector_.Suspend(id);
  }
  for (const SlowServerDetector::Change& change : detector_.Evaluate(now)) {
    if (!change.slow) {
      MarkRecovered(change.server);
      continue;
    }
    const std::string why = DescribeSlowness(change);
    LOG(WARNING) << "slow: server=" << change.server << ": " << why;
    cluster_.servers.SetSlow(change.server, why);
    cluster_.EmitServerEvent("server-slow", ClusterEvent::Level::kWarning, change.server,
                             StrCat("is slow, and is no longer used as a primary: ", why));
  }
}

void SlowServerDriver::MarkRecovered(ServerId server) {
  cluster_.servers.SetSlow(server, "");
  cluster_.EmitServerEvent("server-responsive", ClusterEvent::Level::kInfo, server,
                           "is no longer slow, and may be a primary again");
}

// A recovery helps only if the other members can form a quorum without the slow server.
bool SlowServerDriver::ShouldReplacePrimary(const OpenChunk& chunk) const {
  const ServerState* primary = cluster_.servers.Find(chunk.primary());
  if (primary == nullptr || primary->slow.empty() || recovery_driver_.Find(chunk.handle()))
    return false;
  int responsive = 0;
  for (const OpenChunk::Member& member : chunk.members) {
    const ServerState& server = *cluster_.servers.Find(member.server);
    responsive += server.alive && server.slow.empty() && !member.lagging;
  }
  return responsive >= kWriteQuorum;
}

// Asking the primary to end its chunks would be gentler, but would depend on the slow server, and
// would also seal the chunks of idle files. A recovery parks those, and they keep all replicas.
void SlowServerDriver::ReplacePrimaries() {
  const KnownServers all = cluster_.servers.all();
  if (std::none_of(all.begin(), all.end(), [](const ServerState& server) {
        return server.alive && !server.slow.empty() && server.primaries > 0;
      }))
    return;
  std::vector<ChunkHandle> handles;
  cluster_.chunks.ForEachOpen([&](const OpenChunk& chunk) CLUSTER_LOCKED {
    if (handles.size() + recovery_driver_.count() < kMaxRecoveriesInFlight &&
        ShouldReplacePrimary(chunk))
      handles.push_back(chunk.handle());
  });
  for (ChunkHandle handle : handles)
    if (OpenChunk* chunk = cluster_.chunks.FindOpen(handle))
      recovery_driver_.Recover(*chunk, "its primary is slow", ChunkUse::kNone);
}

}  // namespace appendfs
