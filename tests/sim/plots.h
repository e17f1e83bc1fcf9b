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
  kSluggishHost,
  kLateCommands,
  kFullDisk,
  kFailedSync,
  kBitFlip,
  kCutOffPrimary,
  kSleepUnanswered,
  kRestartUnnoticed,
  kEchoedCommands,
  kLoneHolder,
  kSleepAcrossRolls,
  kSleepAcrossPark,
  kSleepAcrossSession,
  kRest,
  kOperator,
  kOutage,
  kClientPowerLoss,
  kRolledBackMaster,  // with one master only
  // With several masters only.
  kHungMaster,
  kIsolatedMaster,
  kHeardByOne,
  kDeathBetween,
  kPowerLossOfMasters,
  kLostVoter,
  kCutCopy,
  kHandOver,
  kChangedMasters,
  kLateChanges,
};

// What strikes in a run, and how likely beside the others. Some bugs need two faults in the right
// order; a plot makes that order likely, never sure.
struct Plot {
  const char* name;
  double pace;  // of faults, compared with the seed's
  bool strikes_recoveries;
  std::vector<std::pair<FaultKind, int>> weights;
  int Weight(FaultKind kind) const;
  bool Is(std::string_view other) const { return other == name; }
};
const std::vector<Plot>& AllPlots();
// Those of several masters.
const std::vector<Plot>& MastersPlots();

// A quarter of all seeds.
inline bool HasSeveralMasters(uint64_t seed) { return seed % 4 == 3; }
const Plot& PlotOf(uint64_t seed);
// Every client has a spool.
inline constexpr char kSpools[] = "spools";
// All clients are guests of a closed cluster (guests.h).
inline constexpr char kChangingKeys[] = "changing keys";

}  // namespace appendfs::sim
