#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "common/link/leader_watch.h"
#include "common/rpc/server.h"
#include "tests/bench/fleet/fleet_context.h"
#include "tests/bench/fleet/master_processes.h"
#include "tests/bench/fleet/simulated_client.h"
#include "tests/bench/fleet/simulated_server.h"

namespace appendfs::bench {

// One run of the fleet benchmark at one size. The simulated servers and clients cannot be stopped,
// so a run needs a process of its own, and must not be destroyed. Methods throw on errors.
class FleetRun {
 public:
  // Writes one line for each figure to `figures`: its value, a space, and its name.
  FleetRun(const FleetOptions& options, const std::filesystem::path& directory,
           std::ostream& figures);

  void Run();
  void StopMasters() { masters_.KillAll(); }

 private:
  void StartServers();
  void StartMasters();
  void ConnectClients();
  void MeasureIdle();
  void MeasureTakeover();
  void MeasureJoin();
  void MeasureHealing(std::string_view what, const std::function<bool(ServerId)>& is_lost);

  void WaitForLeader();
  // Waits until all live servers have reported to a leader with at least this incarnation.
  void WaitForReports(uint64_t incarnation);
  // Runs `work` while a client creates files, and records the latency of that.
  void WhileCreating(std::string_view phase, const std::function<void()>& work);
  void Record(std::string_view name, double value);

  MasterProcesses masters_;
  FleetContext context_;
  std::ostream& figures_;
  std::vector<std::unique_ptr<grpc::Service>> services_;
  std::unique_ptr<RpcServer> grpc_server_;  // serves the gRPC calls to all simulated servers
  std::vector<std::unique_ptr<SimulatedServer>> servers_;
  std::vector<std::unique_ptr<SimulatedClient>> clients_;
  std::shared_ptr<LeaderWatch> leader_watch_;  // finds the leader for all simulated servers
  size_t leader_ = 0;
  uint64_t awaited_copies_ = 0;  // FleetContext::copies when all losses so far are healed
};

}  // namespace appendfs::bench
