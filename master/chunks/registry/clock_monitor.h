#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "master/chunks/cluster/cluster_state.h"
#include "proto/admin.pb.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Returns the median of `offsets` if more than half of all `clocks`, and at least two, are within a
// second of it. `clocks` also counts those that have not been measured.
std::optional<Duration> FindAgreedOffset(std::vector<Duration> offsets, size_t clocks);

// Compares the wall clocks of the chunkservers and this master (docs/design/faults.md#clocks). It
// gives all of them the time on which most clocks agree, and reports the clocks that differ from
// it. The master's own clock is only one vote. Guarded by the cluster mutex.
class ClockMonitor {
 public:
  explicit ClockMonitor(ClusterState& cluster) : cluster_(cluster), reference_start_(OwnOrigin()) {}

  void OnRegistered(ServerId server, v1::RegisterResponse& response) CLUSTER_LOCKED;
  // Call this for each heartbeat of a current registration.
  void OnHeartbeat(const v1::HeartbeatRequest& request,
                   v1::HeartbeatResponse& response) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

  void AddProblems(v1::GetStatusResponse& status) const CLUSTER_LOCKED;

 private:
  // Returns the time of this machine's wall clock at the monotonic time 0.
  Duration OwnOrigin() const;
  void Fill(v1::ClusterTime& time) const CLUSTER_LOCKED;
  std::string DescribeSkew(ServerId server, Duration skew) const CLUSTER_LOCKED;

  ClusterState& cluster_;
  // All offsets are relative to this value plus the monotonic clock, so that a jump of the master's
  // wall clock changes only the master's offset.
  const Duration reference_start_;
  absl::btree_map<ServerId, Duration> offsets_ ABSL_GUARDED_BY(cluster_.mutex);
  std::optional<Duration> agreed_ ABSL_GUARDED_BY(cluster_.mutex);
  // How far each wrong clock is ahead. The invalid id stands for this master.
  absl::btree_map<ServerId, Duration> skews_ ABSL_GUARDED_BY(cluster_.mutex);
  absl::btree_map<ServerId, Duration> wrong_since_ ABSL_GUARDED_BY(cluster_.mutex);
  Duration next_comparison_ ABSL_GUARDED_BY(cluster_.mutex){};
};

}  // namespace appendfs
