#pragma once

#include <cstdint>

#include "tests/sim/disk_faults.h"
#include "tests/sim/plots.h"
#include "tests/sim/rollbacks.h"
#include "tests/sim/schemes.h"
#include "tests/sim/sleepers.h"
#include "tests/sim/stage.h"
#include "tests/sim/takeovers.h"

namespace appendfs::sim {

// What goes wrong in a run. Every seed has its own weather (how the network
// is on the whole) and one of a few plots: which faults strike, how often, and
// whether they go for recoveries that are under way.
class Faults {
 public:
  Faults(World& world, Stage::Machines machines, const Plot& plot);

  const char* name() const;
  void Begin();
  // Nothing more is begun; when what is under way will have come to its end.
  Duration Conclude();
  // Nothing goes wrong from now on, and what is wrong now ends.
  void End();

 private:
  void DrawWeather();
  void Schedule();
  void ScheduleQuiet();
  void Strike(FaultKind kind);
  void StrikeRecovery();
  void Partition();
  void LoseReplies();
  void CutOffClients();
  void LosePowerOfClient();
  void MakeSluggish();
  void DelayCommands();

  World& world_;
  Kernel& kernel_;
  Stage stage_;
  DiskFaults disks_;
  Schemes schemes_;
  Sleepers sleepers_;
  Takeovers takeovers_;
  Rollbacks rollbacks_;
  const Plot& plot_;
  Duration pace_;
  bool concluding_ = false;
};

}  // namespace appendfs::sim
