#include "tests/sim/simulation.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "common/invariants.h"
#include "master/tables/layout.h"
#include "tests/sim/guests.h"
#include "tests/sim/invariant_checker.h"
#include "tests/sim/member_node.h"
#include "tests/sim/raft_invariant_checker.h"
#include "tests/sim/rule_workload.h"

namespace appendfs::sim {
namespace {

constexpr uint64_t kMasters = 3;

Kernel* running_kernel = nullptr;  // a process runs one simulation at a time

}  // namespace

Simulation::Simulation(uint64_t seed, bool trace) : world_(seed) {
  Kernel& kernel = world_.kernel;
  kernel.tracing = trace;
  world_.history = std::make_unique<History>(world_);
  world_.checker = std::make_unique<InvariantChecker>(world_);
  running_kernel = &kernel;
  on_broken_invariant = [](const absl::Status& broken) {
    running_kernel->Fail(std::string(broken.message()));
  };
  kernel.after_event = [this] {
    clock_faults_.AfterEvent();
    world_.checker->Check();
  };
  world_.on_power_lost = [this](ServerNode& server) { CrashServer(server, true); };
  world_.chunk_bytes = 1500 + kernel.Random(9000);
  MakeMasters(seed);
  const Scenario& scenario = ScenarioOf(seed);
  // With tiny chunks, a distant client finds each one full, and frequent rollovers hide a primary
  // that is never replaced. Both would blur the liveness check.
  if (scenario.Is(kBrokenLinks)) world_.chunk_bytes *= 100;
  // A full chunk would stop a holder that is cut from the master, without any fence.
  if (scenario.has_locks()) world_.chunk_bytes *= 50;
  world_.readers_retry = scenario.Is(kBrokenLinks);
  world_.rotates = RotatesFiles(seed);
  world_.steps_clocks = StepsClocks(seed);
  world_.has_dormant_clients = HasDormantClients(seed);
  if (scenario.Is(kChangingKeys)) world_.guests = std::make_unique<Guests>(world_);
  uint64_t servers = 3 + kernel.Random(3);
  if (scenario.Is("asleep across a park") || scenario.Is("busy operators"))
    servers = std::max<uint64_t>(servers, 4);
  for (uint64_t i = 1; i <= servers; ++i) {
    world_.servers.push_back(std::make_unique<ServerNode>(world_, StrCat("cs", i)));
    (void)world_.servers.back()->disk.MakeDirectory("/data");
  }
  workload_.files = 1 + static_cast<int>(kernel.Random(3));
  workload_.record_bytes = 20 + kernel.Random(400);
  workload_.interval = WorkloadOptions::kMinInterval + milliseconds(kernel.Random(20));
  workload_.conditional = kernel.Chance(0.4) ? 0.15 : 0;
  workload_.readers = 1 + static_cast<int>(kernel.Random(2));
  workload_.spools = scenario.Is(kSpools) || scenario.Is(kLocksAndSpools) || scenario.Is(kLoggers);
  workload_.mounts = HasMounts(seed);
  workload_.locks = scenario.has_locks();
  workload_.has_rare_lockers = workload_.locks && kernel.Chance(0.4);
  // A conditional append can be rejected although it is in a spool, which the checker would report
  // as a loss.
  if (workload_.spools) workload_.conditional = 0;
  const uint64_t clients = 2 + kernel.Random(3);
  for (uint64_t i = 1; i <= clients; ++i)
    clients_.push_back(std::make_unique<ClientNode>(world_, StrCat("client", i), workload_));
  FaultTargets::Machines machines;
  machines.crash_server = [this](ServerNode& server, bool power) { CrashServer(server, power); };
  machines.crash_server_for = [this](ServerNode& server, bool power, Duration down) {
    CrashServerFor(server, power, down);
  };
  machines.crash_master = [this](MasterNode& master, bool power, Duration down) {
    CrashMaster(master, power, down);
  };
  machines.join_master = [this](MemberId member) { JoinMaster(member); };
  for (const auto& client : clients_) machines.clients.push_back(client.get());
  faults_ = std::make_unique<Faults>(world_, std::move(machines), scenario);
  // Every other seed of a scenario adds latency between the hosts.
  if (seed / StandaloneScenarios().size() % 2 == 1) world_.network.SetDistances(Hosts(), seed);
  kernel.Trace("scenario: ", faults_->name());
}

std::vector<Host*> Simulation::Hosts() const {
  std::vector<Host*> hosts;
  for (const auto& master : world_.masters) hosts.push_back(&master->host);
  for (const auto& server : world_.servers) hosts.push_back(&server->host);
  for (const auto& client : clients_) hosts.push_back(&client->host);
  return hosts;
}

Simulation::~Simulation() {
  on_broken_invariant = nullptr;
  // Cancel all queued events before the nodes are destroyed.
  for (auto& client : clients_) world_.kernel.Die(client->host);
  for (auto& server : world_.servers) world_.kernel.Die(server->host);
  for (auto& master : world_.masters) world_.kernel.Die(master->host);
}

void Simulation::StartServer(ServerNode& server) {
  if (server.host.up) return;
  Kernel& kernel = world_.kernel;
  absl::Status status = server.Start();
  kernel.Trace(server.host.name,
               status.ok() ? " starts" : " cannot start: ", std::string(status.message()));
  if (status.ok()) return;
  // A start may fail only because the power failed during it, or because the disk is faulty or
  // full.
  if (server.disk.power_is_off())
    server.disk.Crash(kernel.Random(~uint64_t{0}));
  else if (!server.disk_corrupted && !server.disk_failed && !HasReason(status, v1::NO_SPACE))
    return kernel.Fail(StrCat(server.host.name, " cannot start: ", status.message()));
  RestartLater(server, milliseconds(100));
}

void Simulation::MakeMasters(uint64_t seed) {
  if (!HasReplicatedMasters(seed)) {
    world_.masters.push_back(std::make_unique<StandaloneMaster>(world_));
    return;
  }
  RawRaftNode::Seed(static_cast<int64_t>(seed));
  MemberNode::Disk disk;
  disk.position = kInitialLogPosition;
  disk.masters.set_generation(1);
  disk.masters.set_next_member_id(kMasters + 1);
  for (uint64_t member = 1; member <= kMasters; ++member) {
    v1::MasterMember& master = *disk.masters.add_masters();
    master.set_member_id(member);
    master.set_address(StrCat("master", member));
    master.set_votes(true);
  }
  CHECK(FormatTables(disk.tables, SimClock(world_.kernel, {})).ok());
  Overlay changes(&disk.tables);
  changes.Put(Table::kMeta, layout::kMastersKey, disk.masters.SerializeAsString());
  changes.Put(Table::kMeta, layout::kLogPositionKey, layout::EncodeLogPosition(disk.position));
  CHECK(disk.tables.Commit(changes).ok());
  world_.raft_checker =
      std::make_unique<RaftInvariantChecker>(world_, disk.tables, disk.position, disk.masters);
  for (uint64_t member = 1; member <= kMasters; ++member)
    world_.AddMember(std::make_unique<MemberNode>(world_, MemberId(member), disk));
}

void Simulation::StartMaster(MasterNode& master) {
  if (master.host.up) return;
  absl::Status status = master.Start();
  world_.kernel.Trace(master.host.name, " starts");
  if (!status.ok())
    world_.kernel.Fail(StrCat(master.host.name, " cannot start: ", status.message()));
}

MasterNode& Simulation::JoinMaster(MemberId member) {
  world_.AddMember(std::make_unique<MemberNode>(world_, member, MemberNode::Disk()));
  StartMaster(*world_.masters.back());
  return *world_.masters.back();
}

void Simulation::RestartLater(ServerNode& server, Duration delay) {
  world_.kernel.After(delay, nullptr, [this, &server] { StartServer(server); });
}

void Simulation::CrashServer(ServerNode& server, bool power) {
  if (!server.host.up) return;
  server.Crash(power);
  Kernel& kernel = world_.kernel;
  if (kernel.Chance(0.1)) {  // lose power again during the restart
    kernel.counts["power losses at start"]++;
    server.disk.FailPowerAfter(1 + kernel.Random(20));
  }
  RestartLater(server, kernel.Chance(0.5) ? kernel.Between(milliseconds(1), milliseconds(100))
                                          : kernel.Between(milliseconds(100), seconds(3)));
}

void Simulation::CrashServerFor(ServerNode& server, bool power, Duration down) {
  if (!server.host.up) return;
  server.Crash(power);
  RestartLater(server, down);
}

void Simulation::CrashMaster(MasterNode& master, bool power, Duration down) {
  if (!master.host.up) return;
  master.Crash(power);
  world_.kernel.After(down, nullptr, [this, &master] { StartMaster(master); });
}

void Simulation::RunUntil(Duration end) {
  Kernel& kernel = world_.kernel;
  while (kernel.failure().empty() && kernel.now() < end)
    if (!kernel.RunOne()) return;
}

bool Simulation::StopFaultsAndSettle() {
  Kernel& kernel = world_.kernel;
  kernel.Trace("the faults stop");
  faults_->End();
  for (auto& client : clients_) client->StopWriting();
  // A failed disk stays failed until the process is restarted.
  for (auto& server : world_.servers)
    if ((server->disk_corrupted || server->disk_failed) && server->host.up)
      CrashServer(*server, false);
  const Duration deadline = kernel.now() + seconds(90);
  while (kernel.failure().empty() && kernel.now() < deadline) {
    RunUntil(kernel.now() + seconds(1));
    if (Settled()) return true;
  }
  return false;
}

bool Simulation::Settled() {
  if (world_.Leader().leader_state() == nullptr) return false;
  for (const auto& client : clients_)
    if (!client->host.up || !client->idle()) return false;
  for (const auto& server : world_.servers)
    if (server->store() == nullptr) return false;
  return world_.history->FindUnrepaired().empty() && FindUnfinishedJob(world_).empty();
}

void Simulation::CheckMasters() {
  Kernel& kernel = world_.kernel;
  const RaftInvariantChecker& checker = *world_.raft_checker;
  auto behind = [&]() -> std::string {
    for (const v1::MasterMember& master : checker.masters().masters()) {
      const MemberId id(master.member_id());
      // A join can commit after the fault that proposed it has given up.
      if (!world_.Member(id)) JoinMaster(id);
      const MemberNode* member = world_.Member(id);
      if (!member->host.up) return StrCat(member->host.name, " is down");
      if (member->position() != checker.position())
        return StrCat(member->host.name, " is at entry ", member->position().index, " of ",
                      checker.position().index);
    }
    return "";
  };
  const Duration deadline = kernel.now() + seconds(20);
  while (kernel.failure().empty() && kernel.now() < deadline && !behind().empty())
    RunUntil(kernel.now() + milliseconds(5));
  if (const std::string why = behind(); !why.empty())
    return kernel.Fail(StrCat("the masters do not converge: ", why));
  for (const v1::MasterMember& master : checker.masters().masters()) {
    const MemberNode& member = *world_.Member(MemberId(master.member_id()));
    if (const std::string why = member.tables().DifferenceTo(checker.tables()); !why.empty())
      return kernel.Fail(StrCat(member.host.name, " has different tables at the end: ", why));
    if (const std::string why = member.DiffChunkMap(); !why.empty())
      return kernel.Fail(
          StrCat(member.host.name, " has a chunk map that differs from its tables: ", why));
  }
}

uint64_t Simulation::RecoveriesBeforeFailure() const {
  auto named = [&failure = world_.kernel.failure()](const std::string& key) -> uint64_t {
    const size_t at = failure.find(key);
    return at == std::string::npos ? 0 : std::strtoull(&failure[at + key.size()], nullptr, 10);
  };
  const InodeId inode(named("inode="));
  return world_.checker->Recoveries(inode ? inode
                                          : world_.checker->InodeOf(ChunkHandle(named("chunk="))));
}

std::string Simulation::Run() {
  Kernel& kernel = world_.kernel;
  if (world_.steps_clocks) clock_faults_.Begin();
  for (const auto& master : world_.masters) StartMaster(*master);
  for (auto& server : world_.servers) StartServer(*server);
  for (auto& client : clients_) client->Start();
  RunUntil(kernel.now() + milliseconds(600));
  faults_->Begin();
  RunUntil(kernel.now() + seconds(6 + static_cast<int>(kernel.Random(8))));
  RunUntil(faults_->Conclude());
  if (kernel.failure().empty() && !StopFaultsAndSettle() && kernel.failure().empty()) {
    std::string why;
    for (const auto& client : clients_)
      if (!client->idle()) why += StrCat(client->host.name, " still waits. ");
    for (const auto& server : world_.servers)
      if (server->store() == nullptr) why += StrCat(server->host.name, " is down. ");
    if (why.empty()) why = world_.history->FindUnrepaired();
    if (why.empty()) why = FindUnfinishedJob(world_);
    kernel.Fail(StrCat("does not heal: ", why));
  }
  // Let the readers reach the end of every file.
  const Duration deadline = kernel.now() + seconds(30);
  RunUntil(kernel.now() + seconds(2));
  for (int file = 0; file < workload_.files; ++file) {
    const auto number = static_cast<uint32_t>(file);
    auto behind = [&] {
      return world_.history->seen(number) <
             std::max({world_.history->fresh(number), world_.history->acknowledged(number),
                       world_.history->PromisedEnd(number)});
    };
    while (kernel.failure().empty() && behind() && kernel.now() < deadline)
      RunUntil(kernel.now() + milliseconds(200));
    if (kernel.failure().empty() && behind())
      kernel.Fail(StrCat("file ", file,
                         " cannot be read to its end: ", world_.history->seen(number), " of ",
                         world_.history->acknowledged(number), " bytes"));
    if (kernel.failure().empty())
      world_.history->CheckFile(number, world_.history->Content(number));
  }
  if (kernel.failure().empty() && !world_.members.empty()) CheckMasters();
  kernel.counts["events"] = kernel.events();
  kernel.counts["acknowledgements"] = world_.history->acknowledgements();
  return kernel.failure();
}

}  // namespace appendfs::sim
