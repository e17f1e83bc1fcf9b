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

std::string DescribeSlowness(const SlowDiskDetector::Change& change) {
  return StrCat("its disk syncs take ", std::lround(1000 * ToSeconds(change.sync_time)),
                " ms, against ", std::lround(1000 * ToSeconds(change.median_sync_time)),
                " ms for the median server");
}

}  // namespace

void SlowServerDriver::OnHeartbeat(const ServerState& server, Duration now) {
  Process& process = processes_[server.id];
  if (process.start_id != server.start_id) {
    process = {.start_id = server.start_id};
    detector_.Forget(server.id);
    disk_detector_.Forget(server.id);
    Publish(server.id);
  } else if (process.registration != server.registration) {
    detector_.Suspend(server.id);
  }
  process.registration = server.registration;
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
    if (!server.known) {
      detector_.Forget(id);
      disk_detector_.Forget(id);
    } else if (!server.alive || server.registration != process.registration) {
      detector_.Suspend(id);
    } else if (server.pressure && server.pressure->sync_ms() > 0) {
      const std::chrono::duration<float, std::milli> time(
          std::min(server.pressure->sync_ms(), 1e6f));
      disk_detector_.OnSyncs(id, std::chrono::duration_cast<Duration>(time), now);
    }
  }
  for (const SlowServerDetector::Change& change : detector_.Evaluate(now)) {
    processes_[change.server].late_heartbeats = change.slow ? DescribeSlowness(change) : "";
    Publish(change.server);
  }
  for (const SlowDiskDetector::Change& change : disk_detector_.Evaluate(now)) {
    processes_[change.server].slow_syncs = change.slow ? DescribeSlowness(change) : "";
    Publish(change.server);
  }
}

void SlowServerDriver::Publish(ServerId id) {
  const Process& process = processes_[id];
  // A process that does not run also measures long syncs, so its heartbeats come first.
  const bool is_disk = process.late_heartbeats.empty() && !process.slow_syncs.empty();
  const std::string& why = is_disk ? process.slow_syncs : process.late_heartbeats;
  const bool was_slow = !cluster_.servers.Find(id)->slow.empty();
  cluster_.servers.SetSlow(id, why, is_disk);
  if (was_slow && why.empty()) {
    cluster_.EmitServerEvent("server-responsive", ClusterEvent::Level::kInfo, id,
                             "is no longer slow, and may be a primary again");
  } else if (!was_slow && !why.empty()) {
    LOG(WARNING) << "slow: server=" << id << ": " << why;
    cluster_.EmitServerEvent("server-slow", ClusterEvent::Level::kWarning, id,
                             StrCat("is slow, and is no longer used as a primary: ", why));
  }
}

// A recovery helps only if there is a better primary, and a quorum without slow servers.
bool SlowServerDriver::ShouldReplacePrimary(const OpenChunk& chunk) const {
  const ServerState* primary = cluster_.servers.Find(chunk.primary());
  if (primary == nullptr || !primary->IsPoorPrimary() || recovery_driver_.Find(chunk.handle()))
    return false;
  int responsive = 0;
  std::vector<ServerId> members;
  for (const OpenChunk::Member& member : chunk.members) {
    const ServerState& server = *cluster_.servers.Find(member.server);
    responsive += server.alive && server.slow.empty() && !member.lagging;
    members.push_back(member.server);
  }
  const ServerId next = cluster_.servers.ChoosePrimary(members, cluster_.Now());
  return responsive >= kWriteQuorum && !cluster_.servers.Find(next)->IsPoorPrimary();
}

// Asking the primary to end its chunks would be gentler, but would depend on the slow server, and
// would also seal the chunks of idle files. A recovery parks those, and they keep all replicas.
void SlowServerDriver::ReplacePrimaries() {
  auto all = cluster_.servers.all();
  if (std::none_of(all.begin(), all.end(), [](const ServerState& server) {
        return server.alive && server.IsPoorPrimary() && server.primaries > 0;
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
      recovery_driver_.Recover(*chunk, "its primary is slow, or a client cannot reach it",
                               ChunkUse::kNone);
}

}  // namespace appendfs
