#pragma once

#include <functional>
#include <string>
#include <utility>

#include "master/chunks/cluster/cluster.h"
#include "proto/fleet.pb.h"

namespace appendfs {

// Ends the safe mode in which every master starts (Cluster::safe_mode): once it has lasted
// for a while and all live servers have reported, or when an operator says so; never after a
// rollback of the metadata. Guarded by the cluster's mutex.
class SafeModeExit {
 public:
  SafeModeExit(Cluster& cluster, std::function<void()> on_left)
      : cluster_(cluster), on_left_(std::move(on_left)) {}

  // As FleetControl::SafeMode.
  v1::SafeModeResponse Control(const v1::SafeModeRequest& request,
                               const std::string& host) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

 private:
  bool MustLast(Duration now) const CLUSTER_LOCKED;
  void Leave() CLUSTER_LOCKED;

  Cluster& cluster_;
  const std::function<void()> on_left_;
};

}  // namespace appendfs
