#pragma once

#include <optional>
#include <string>

#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/fleet/copyset_driver.h"
#include "master/chunks/fleet/decommissioner.h"
#include "master/chunks/fleet/disk_drain_driver.h"
#include "master/chunks/fleet_control.h"
#include "master/chunks/merging/merge_driver.h"
#include "master/chunks/registry/safe_mode_monitor.h"
#include "master/chunks/repair/balancer_driver.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repair_planner.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The chunk manager's implementation of FleetControl. Dispatches each operator command to the
// component that handles it, and stores cluster-wide settings in the metadata log. Takes the
// cluster mutex itself.
class Fleet final : public FleetControl {
 public:
  struct Components {
    Decommissioner& decommissioner;
    DiskDrainDriver& disk_drain_driver;
    SafeModeMonitor& safe_mode_monitor;
    RepairPlanner& repair;
    BalancerDriver& balancer_driver;
    MergeDriver& merge_driver;
    Quarantine& quarantine;
    CopysetDriver& copyset_driver;
  };
  Fleet(ClusterState& cluster, const Components& components)
      : cluster_(cluster), components_(components) {}

  absl::Status Load(const KeyValueReader& tables) CLUSTER_LOCKED;
  // Updates the copysets, and stores them if they have changed.
  void OnTick(Duration now) CLUSTER_LOCKED;

  void Drain(const v1::DrainRequest& request, std::string host,
             Done<v1::DrainResponse> done) override;
  void ForgetServer(const v1::ForgetServerRequest& request, std::string host,
                    Done<v1::ForgetServerResponse> done) override;
  void Maintain(const v1::MaintainRequest& request, std::string host,
                Done<v1::MaintainResponse> done) override;
  void Balance(const v1::BalanceRequest& request, std::string host,
               Done<v1::BalanceResponse> done) override;
  void Repair(const v1::RepairRequest& request, std::string host,
              Done<v1::RepairResponse> done) override;
  v1::SafeModeResponse SafeMode(const v1::SafeModeRequest& request, std::string host) override;
  void SetRepairAfter(Duration grace) override;
  void SetKeepMerged(Duration keep) override;
  void SetQuarantine(Duration period) override;

 private:
  void ApplySettings(const v1::FleetSettings& settings) CLUSTER_LOCKED;
  // Returns the settings as they will be once all changes in flight are logged. A new change must
  // start from these, or it would undo the others.
  const v1::FleetSettings& LatestSettings() const CLUSTER_LOCKED {
    return stores_in_flight_ > 0 ? proposed_ : settings_;
  }
  // Logs the settings unless they are in effect already, and then calls `then` with the mutex held.
  void Change(v1::FleetSettings settings, const std::string& host,
              absl::AnyInvocable<void(const absl::Status&) &&> then) CLUSTER_LOCKED;
  // Logs the settings together with the current copysets.
  void Store(v1::FleetSettings settings,
             absl::AnyInvocable<void(const absl::Status&) &&> then) CLUSTER_LOCKED;
  v1::BalanceResponse BalanceStatus() const CLUSTER_LOCKED;
  v1::RepairResponse RepairStatus() const CLUSTER_LOCKED;

  ClusterState& cluster_;
  const Components components_;
  v1::FleetSettings settings_ ABSL_GUARDED_BY(cluster_.mutex);  // without the copysets
  v1::FleetSettings proposed_ ABSL_GUARDED_BY(cluster_.mutex);  // those of the newest store
  int stores_in_flight_ ABSL_GUARDED_BY(cluster_.mutex) = 0;
  // When to store the copysets; nullopt if the metadata has the current ones.
  std::optional<Duration> store_copysets_at_ ABSL_GUARDED_BY(cluster_.mutex);
};

}  // namespace appendfs
