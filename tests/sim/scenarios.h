#pragma once

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

namespace appendfs::sim {

enum FaultKind {
  kPowerLoss,
  kKill,
  kPowerLossInWrite,
  kPowerLossOfAll,
  kTwoInARow,
  kMasterKill,
  kServerPause,
  kClientPause,
  kClientKill,
  kPartition,
  kLostReplies,
  kBrokenStreams,
  kSlowHost,
  kLateCommands,
  kFullDisk,
  kFailedSync,
  kBitFlip,
  kCutOffPrimary,
  kPauseUnacknowledged,
  kRestartUnnoticed,
  kEchoedCommands,
  kLoneHolder,
  kPauseAcrossRollovers,
  kPauseAcrossPark,
  kPauseAcrossSession,
  kIdlePeriod,
  kOperator,
  kOutage,
  kClientPowerLoss,
  kLostWrites,
  kCutLink,
  kCutOffLockHolder,
  kDaemonKill,
  kFullSpoolDisk,
  kRolledBackMaster,  // only with a standalone master
  // Only with replicated masters.
  kHungMaster,
  kIsolatedMaster,
  kLeaderReachesOneFollower,
  kLeaderDiesBeforeReply,
  kPowerLossOfMasters,
  kLostVoter,
  kInterruptedSnapshot,
  kLeadershipTransfer,
  kChangedMasters,
  kLateChanges,
};

// A fault scenario: which faults occur in a run, and their relative weights. Some bugs need two
// faults in the right order; a scenario makes that order likely but not certain.
struct Scenario {
  const char* name;
  double interval_scale;  // scales the seed's interval between faults
  bool disrupts_recoveries;
  std::vector<std::pair<FaultKind, int>> weights;
  int Weight(FaultKind kind) const;
  // Whether the clients write their first file under a lock.
  bool has_locks() const { return Weight(kCutOffLockHolder) > 0; }
  bool Is(std::string_view other) const { return other == name; }
};
const std::vector<Scenario>& StandaloneScenarios();
// Returns the scenarios for replicated masters.
const std::vector<Scenario>& ReplicatedScenarios();

// True for a quarter of all seeds.
inline bool HasReplicatedMasters(uint64_t seed) { return seed % 4 == 3; }
// True for the seeds whose clients are mounts, with either kind of master.
inline bool HasMounts(uint64_t seed) { return seed % 11 == 5; }
const std::vector<Scenario>& MountScenarios();
// The scenario in which the mounts have the options of `logger`.
inline constexpr char kLoggers[] = "loggers";
const Scenario& ScenarioOf(uint64_t seed);
// The scenarios in which every client has a spool.
inline constexpr char kSpools[] = "spools", kLocksAndSpools[] = "locks and spools";
// The scenario that checks liveness. It has one fault at a time, on an otherwise perfect network.
inline constexpr char kBrokenLinks[] = "broken links";
// The scenario in which all clients are guests of a closed cluster (guests.h).
inline constexpr char kChangingKeys[] = "changing keys";

// True for the seeds in which the leader rotates the files. A rotation would end the faults of the
// liveness check by moving the file to another chunk.
inline bool RotatesFiles(uint64_t seed) {
  return seed % 7 < (HasMounts(seed) ? 5 : 2) && !ScenarioOf(seed).Is(kBrokenLinks);
}

// True for the seeds in which the servers' wall clocks are stepped.
inline bool StepsClocks(uint64_t seed) { return seed % 5 == 1; }

// True for the seeds in which the leader takes every client for a silent spool. Each new chunk then
// lacks the dedup entries of all clients that are not waiting for it.
inline bool HasDormantClients(uint64_t seed) {
  return seed % 13 == 6 && !ScenarioOf(seed).Is(kBrokenLinks);
}

}  // namespace appendfs::sim
