#pragma once

#include <cstdint>

#include "tests/sim/disk_faults.h"
#include "tests/sim/failover_faults.h"
#include "tests/sim/fault_targets.h"
#include "tests/sim/link_faults.h"
#include "tests/sim/lost_write_faults.h"
#include "tests/sim/paused_client_faults.h"
#include "tests/sim/rollback_faults.h"
#include "tests/sim/scenarios.h"
#include "tests/sim/scripted_faults.h"

namespace appendfs::sim {

// Injects the faults of a run. Each seed has its own background rates of network faults, and one
// scenario. The scenario determines which faults occur, how often, and whether they target
// recoveries in progress.
class Faults {
 public:
  Faults(World& world, FaultTargets::Machines machines, const Scenario& scenario);

  const char* name() const;
  void Begin();
  // Stops starting new faults. Returns the time at which those in progress will have ended.
  Duration Conclude();
  // Ends all current faults and injects no more.
  void End();

 private:
  void PickFaultRates();
  void Schedule();
  void ScheduleWritePause();
  void Inject(FaultKind kind);
  void DisruptRecovery();
  void Partition();
  void CutOffLockHolder();
  void LoseReplies();
  void CutOffClients();
  void LosePowerOfClient();
  void SlowDownHost();
  void DelayCommands();

  World& world_;
  Kernel& kernel_;
  FaultTargets targets_;
  DiskFaults disks_;
  ScriptedFaults scripted_;
  PausedClientFaults paused_clients_;
  FailoverFaults failovers_;
  RollbackFaults rollbacks_;
  LostWriteFaults lost_writes_;
  LinkFaults links_;
  const Scenario& scenario_;
  Duration interval_;
  bool concluding_ = false;
};

}  // namespace appendfs::sim
