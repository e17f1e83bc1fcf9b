#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "common/clock.h"
#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/cluster/handle_allocator.h"
#include "master/chunks/recovery/recovery_result.h"
#include "master/chunks/repair/gc_driver.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repair_planner.h"

namespace appendfs {

// Measures a rate per second, averaged over the last ten seconds. Not thread-safe.
class RecentRate {
 public:
  void Add(uint64_t amount, Duration now) {
    Slot& slot = slots_[static_cast<size_t>(SecondOf(now)) % kSlots];
    if (slot.second != SecondOf(now)) slot = {SecondOf(now), 0};
    slot.amount += amount;
  }
  uint64_t PerSecond(Duration now) const {
    uint64_t sum = 0;
    for (const Slot& slot : slots_)
      if (SecondOf(now) - slot.second < static_cast<int64_t>(kSlots)) sum += slot.amount;
    return sum / kSlots;
  }

 private:
  static constexpr size_t kSlots = 10;
  struct Slot {
    int64_t second = -static_cast<int64_t>(kSlots);
    uint64_t amount = 0;
  };
  static int64_t SecondOf(Duration now) { return now / std::chrono::seconds(1); }
  std::array<Slot, kSlots> slots_;
};

// Executes the RepairPlanner's tasks, passes their results back to it, and emits an event when
// re-replication is complete. Other components ask the planner to recheck chunks. Guarded by the
// cluster mutex.
class RepairDriver {
 public:
  // `on_sealed` is called with the file after one of its parked chunks was sealed.
  RepairDriver(ClusterState& cluster, HandleAllocator& handle_allocator, GcDriver& gc_driver,
               Quarantine& quarantine, std::function<void(InodeId)> on_sealed)
      : cluster_(cluster),
        handle_allocator_(handle_allocator),
        gc_driver_(gc_driver),
        quarantine_(quarantine),
        on_sealed_(std::move(on_sealed)),
        planner_(cluster.chunks, cluster.servers, cluster.options().repair) {}

  RepairPlanner& planner() { return planner_; }
  const RepairPlanner& planner() const { return planner_; }

  void OnSettled(const RecoveryResult& chunk) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

  // Returns the recent re-replication rate.
  uint64_t BytesPerSecond(Duration now) const CLUSTER_LOCKED { return rate_.PerSecond(now); }

 private:
  using Record = absl::StatusOr<std::optional<v1::ChunkRecord>>;

  void RunDue(Duration now, bool is_tick = false) CLUSTER_LOCKED;
  void Run(const RepairTask& task) CLUSTER_LOCKED;
  void Seal(const RepairTask& task, Record record) CLUSTER_LOCKED;
  void Conform(const RepairTask& task, Record record) CLUSTER_LOCKED;
  void SendConform(const RepairTask& task, v1::ConformRequest::Item item) CLUSTER_LOCKED;
  void OnRescued(const RepairTask& task, const v1::ConformRequest::Item& item) CLUSTER_LOCKED;
  void Finish(const RepairTask& task, const absl::Status& status) CLUSTER_LOCKED;
  void ReportIfDone() CLUSTER_LOCKED;

  ClusterState& cluster_;
  HandleAllocator& handle_allocator_;
  GcDriver& gc_driver_;
  Quarantine& quarantine_;
  const std::function<void(InodeId)> on_sealed_;
  RepairPlanner planner_;
  RecentRate rate_ ABSL_GUARDED_BY(cluster_.mutex);
  // The replicas and bytes that were re-replicated since the last repair-done event.
  uint64_t replicas_made_ ABSL_GUARDED_BY(cluster_.mutex) = 0;
  uint64_t bytes_made_ ABSL_GUARDED_BY(cluster_.mutex) = 0;
};

}  // namespace appendfs
