#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/client_node.h"
#include "tests/sim/clock_faults.h"
#include "tests/sim/faults.h"
#include "tests/sim/history.h"
#include "tests/sim/master_node.h"
#include "tests/sim/server_node.h"
#include "tests/sim/world.h"

namespace appendfs::sim {

// One run of the simulator. A cluster runs under load and faults for some simulated seconds. Then
// the faults stop, and the cluster must recover fully. The seed determines everything.
class Simulation {
 public:
  Simulation(uint64_t seed, bool trace);
  ~Simulation();

  // Returns the first violation, or an empty string if there was none.
  std::string Run();
  const std::map<std::string, uint64_t>& counts() const { return world_.kernel.counts; }
  // Returns the number of recoveries that the affected file had before the failure.
  uint64_t RecoveriesBeforeFailure() const;

 private:
  std::vector<Host*> Hosts() const;
  void StartServer(ServerNode& server);
  void MakeMasters(uint64_t seed);
  void StartMaster(MasterNode& master);
  void RunUntil(Duration end);
  void CrashServer(ServerNode& server, bool power);
  void CrashServerFor(ServerNode& server, bool power, Duration down);
  void CrashMaster(MasterNode& master, bool power, Duration down);
  MasterNode& JoinMaster(MemberId member);
  void RestartLater(ServerNode& server, Duration delay);
  bool StopFaultsAndSettle();
  bool Settled();
  // Checks at the end that all masters have the same tables, and that their in-memory chunk maps
  // match them.
  void CheckMasters();

  World world_;
  ClockFaults clock_faults_{world_};
  WorkloadOptions workload_;
  std::vector<std::unique_ptr<ClientNode>> clients_;
  std::unique_ptr<Faults> faults_;
};

}  // namespace appendfs::sim
