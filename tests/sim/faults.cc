#include "tests/sim/faults.h"

#include <algorithm>
#include <utility>

#include "tests/sim/client_node.h"
#include "tests/sim/master_node.h"
#include "tests/sim/server_node.h"

namespace appendfs::sim {

const char* Faults::name() const { return scenario_.name; }

Faults::Faults(World& world, FaultTargets::Machines machines, const Scenario& scenario)
    : world_(world),
      kernel_(world.kernel),
      targets_(world, std::move(machines)),
      disks_(targets_),
      scripted_(targets_),
      paused_clients_(targets_),
      failovers_(targets_),
      rollbacks_(targets_),
      lost_writes_(targets_),
      links_(targets_),
      scenario_(scenario),
      interval_(milliseconds(100 + kernel_.Random(900))) {
  interval_ = std::chrono::duration_cast<Duration>(interval_ * scenario_.interval_scale);
  if (!scenario_.Is(kBrokenLinks)) PickFaultRates();
  const bool harmful = scenario_.Weight(kBitFlip) + scenario_.Weight(kFailedSync) > 2;
  if (harmful || kernel_.Chance(0.3)) disks_.SetCorruptible(targets_.AnyServer());
  // Parked chunks are repaired only after a delay, and the paused client's session must outlast it.
  if (scenario_.Weight(kPauseAcrossPark) > 1) world_.session_timeout = seconds(12);
  // Clients wait for the master's response slightly longer than this timeout.
  if (scenario_.Weight(kPauseAcrossSession) > 1) world_.session_timeout = seconds(2);
  if (scenario_.disrupts_recoveries)
    world_.on_recovery = [this](ChunkHandle) {
      if (!targets_.stopped && kernel_.Chance(0.25)) DisruptRecovery();
    };
}

void Faults::PickFaultRates() {
  Network::Faults& faults = world_.network.faults;
  if (kernel_.Chance(0.5)) faults.lose = 0.003;
  if (kernel_.Chance(0.5)) faults.duplicate = 0.02;
  if (kernel_.Chance(0.6)) faults.slow = kernel_.Chance(0.3) ? 0.1 : 0.01;
  constexpr int kMaxDelayMs[] = {20, 100, 500, 500, 3000};
  faults.max_delay = milliseconds(kMaxDelayMs[kernel_.Random(std::size(kMaxDelayMs))]);
  if (kernel_.Chance(0.4)) faults.break_stream = 0.001;
  if (kernel_.Chance(0.4)) faults.corrupt = 0.002;
}

void Faults::Begin() {
  Schedule();
  if (kernel_.Chance(0.5)) ScheduleWritePause();
}

// Pauses all writers from time to time, so that chunks become idle and are then reopened.
void Faults::ScheduleWritePause() {
  kernel_.After(targets_.Between(200, 3000), nullptr, [this] {
    if (concluding_) return;
    world_.writes_paused_until =
        std::max(world_.writes_paused_until, kernel_.now() + targets_.Between(100, 1800));
    ScheduleWritePause();
  });
}

Duration Faults::Conclude() {
  concluding_ = true;
  return std::max(kernel_.now(), targets_.occupied_until);
}

void Faults::End() {
  targets_.stopped = true;
  world_.network.faults = {};
  world_.network.Heal();
  // Let paused hosts resume by themselves. Otherwise newer events would overtake those that are
  // queued for them.
  for (auto& server : world_.servers) server->disk.SetCapacity(uint64_t{1} << 40);
}

void Faults::Schedule() {
  kernel_.After(kernel_.Between(milliseconds(5), 2 * interval_), nullptr, [this] {
    if (concluding_) return;
    if (kernel_.now() < targets_.occupied_until) return Schedule();
    int all = 0;
    for (const auto& [kind, weight] : scenario_.weights) all += weight;
    int at = static_cast<int>(kernel_.Random(static_cast<uint64_t>(all)));
    auto drawn = scenario_.weights.begin();
    for (; at >= drawn->second; ++drawn) at -= drawn->second;
    Inject(drawn->first);
    Schedule();
  });
}

void Faults::Inject(FaultKind kind) {
  ServerNode& server = targets_.AnyServer();
  switch (kind) {
    case kPowerLoss: return targets_.machines.crash_server(server, true);
    case kKill: return targets_.machines.crash_server(server, false);
    case kPowerLossInWrite:  // during one of its next writes
      kernel_.counts["power losses in a write"]++;
      if (server.host.up) server.disk.FailPowerAfter(1 + kernel_.Random(30));
      return;
    case kPowerLossOfAll:
      for (const auto& one : world_.servers) targets_.machines.crash_server(*one, true);
      return;
    case kTwoInARow: {
      targets_.machines.crash_server(server, kernel_.Chance(0.7));
      kernel_.After(kernel_.Chance(0.5) ? targets_.Between(0, 30) : targets_.Between(30, 1200),
                    nullptr, [this] {
                      if (!targets_.stopped)
                        targets_.machines.crash_server(targets_.AnyServer(), kernel_.Chance(0.7));
                    });
      return;
    }
    case kMasterKill: return targets_.CrashMaster(targets_.Between(1, 1500));
    case kServerPause: return targets_.Pause(server.host, targets_.Between(10, 2500));
    case kClientPause:
      return targets_.Pause(targets_.AnyClient().host,
                            targets_.Between(10, kernel_.Chance(0.4) ? 7000 : 1000));
    case kClientKill: {
      ClientNode& client = targets_.AnyClient();
      if (!client.host.up) return;
      client.Crash(scenario_.Is(kSpools) && kernel_.Chance(0.5));
      return kernel_.After(targets_.Between(10, 500), nullptr, [&client] {
        if (!client.host.up) client.Start();
      });
    }
    case kPartition: return Partition();
    case kCutOffLockHolder: return CutOffLockHolder();
    case kLostReplies: return LoseReplies();
    case kBrokenStreams:
      kernel_.counts["streams broken"]++;
      return world_.network.BreakStreams(server.host);
    case kSlowHost: return SlowDownHost();
    case kLateCommands: return DelayCommands();
    case kFullDisk: return disks_.Fill();
    case kFailedSync: return disks_.FailSync();
    case kBitFlip: return disks_.FlipBit();
    case kCutOffPrimary: return scripted_.CutOffPrimary();
    case kPauseUnacknowledged: return paused_clients_.PauseUnacknowledged();
    case kRestartUnnoticed: return scripted_.RestartUnnoticed();
    case kEchoedCommands: return scripted_.EchoCommands();
    case kLoneHolder: return scripted_.LeaveLoneHolder();
    case kPauseAcrossRollovers: return paused_clients_.PauseAcrossRollovers();
    case kPauseAcrossPark: return paused_clients_.PauseAcrossPark();
    case kPauseAcrossSession: return paused_clients_.PauseAcrossSession();
    case kIdlePeriod: return scripted_.PauseAllWriters();
    case kOperator: return scripted_.DrainOrMaintain();
    case kOutage: return CutOffClients();
    case kClientPowerLoss: return LosePowerOfClient();
    case kDaemonKill: return targets_.AnyClient().KillDaemonSoon();
    case kFullSpoolDisk: {
      SimFileSystem& disk = targets_.AnyClient().disk;
      kernel_.counts["full spool disks"]++;
      disk.SetCapacity(0);
      return kernel_.After(targets_.Between(10, 800), nullptr,
                           [&disk] { disk.SetCapacity(uint64_t{1} << 40); });
    }
    case kLostWrites: return lost_writes_.LoseWrites();
    case kCutLink: return links_.CutLink();
    case kRolledBackMaster: return rollbacks_.RollBackMaster();
    case kHungMaster: return failovers_.HangMaster();
    case kIsolatedMaster: return failovers_.IsolateMaster();
    case kLeaderReachesOneFollower: return failovers_.ReachOneFollower();
    case kLeaderDiesBeforeReply: return failovers_.KillLeaderBeforeReply();
    case kPowerLossOfMasters: return failovers_.LosePower();
    case kLostVoter: return failovers_.LoseVoter();
    case kInterruptedSnapshot: return failovers_.InterruptSnapshot();
    case kLeadershipTransfer: return failovers_.TransferLeadership();
    case kChangedMasters: return failovers_.ChangeMasters();
    case kLateChanges: return failovers_.EchoChanges();
  }
}

// Injects a fault at a random step of a recovery in progress.
void Faults::DisruptRecovery() {
  kernel_.counts["recoveries struck"]++;
  kernel_.After(
      kernel_.Chance(0.7) ? kernel_.Between(Duration{}, milliseconds(4)) : targets_.Between(4, 60),
      nullptr, [this] {
        if (targets_.stopped) return;
        const uint64_t what = kernel_.Random(6);
        if (what < 2)
          return targets_.machines.crash_server(targets_.AnyServer(), kernel_.Chance(0.7));
        if (what == 2) return targets_.CrashMaster(targets_.Between(1, 500));
        if (what == 3) return targets_.Pause(targets_.AnyServer().host, targets_.Between(5, 900));
        Partition();
      });
}

// Cuts the network, in one or both directions, between two hosts or between one host and all
// others.
void Faults::Partition() {
  std::vector<Host*> hosts = targets_.AllHosts();
  Host& from =
      kernel_.Chance(0.6) ? targets_.AnyServer().host : *hosts[kernel_.Random(hosts.size())];
  Host& to = *hosts[kernel_.Random(hosts.size())];
  const bool both = kernel_.Chance(0.4), all = &from == &to || kernel_.Chance(0.2);
  const bool inward = kernel_.Chance(0.3);
  for (Host* host : hosts) {
    if (host == &from || (host != &to && !all)) continue;
    if (both || !inward) world_.network.Block(from, *host);
    if (both || inward) world_.network.Block(*host, from);
  }
  kernel_.counts["partitions"]++;
  kernel_.Trace("partition: ", from.name,
                both     ? " <-> "
                : inward ? " <- "
                         : " -> ",
                all ? "all" : to.name);
  targets_.HealLater(milliseconds(20), milliseconds(2500));
}

// The holder of the lock loses the masters for longer than its session lasts, and keeps writing.
void Faults::CutOffLockHolder() {
  const auto holder = std::ranges::find_if(targets_.machines.clients, &ClientNode::has_lock);
  if (holder == targets_.machines.clients.end()) return;
  const Duration time = world_.session_timeout + targets_.Between(-500, 1500);
  kernel_.counts["lock holders cut off"]++;
  kernel_.Trace((*holder)->host.name, " holds the lock, and is cut from the masters");
  for (const auto& master : world_.masters) world_.network.Block((*holder)->host, master->host);
  // Otherwise its programs go on locking, which they can while the host keeps the lock.
  if (kernel_.Chance(0.7)) (*holder)->KeepLock(kernel_.now() + time + seconds(1));
  targets_.HealLater(time, time + milliseconds(1));
  if (kernel_.Chance(0.7)) targets_.Occupy(time);
}

// A client's requests arrive, but the responses are dropped.
void Faults::LoseReplies() {
  kernel_.counts["partitions"]++;
  Host& client = targets_.AnyClient().host;
  kernel_.Trace(client.name, " gets no responses from servers");
  for (const auto& server : world_.servers) world_.network.Block(server->host, client);
  if (kernel_.Chance(0.3)) world_.network.Block(world_.Leader().host, client);
  targets_.HealLater(milliseconds(20), milliseconds(1200));
}

// The cluster stays up, but all clients either cannot reach it or get no responses.
void Faults::CutOffClients() {
  kernel_.counts["outages"]++;
  const bool requests_arrive = kernel_.Chance(0.3), master = kernel_.Chance(0.5);
  kernel_.Trace("an outage for all clients", requests_arrive ? ", responses only" : "");
  for (ClientNode* client : targets_.machines.clients) {
    for (const auto& server : world_.servers) {
      if (!requests_arrive) world_.network.Block(client->host, server->host);
      world_.network.Block(server->host, client->host);
    }
    if (master) world_.network.Block(world_.Leader().host, client->host);
  }
  targets_.HealLater(milliseconds(400), milliseconds(5000));
}

// Cuts a client's power during one of its spool's next writes.
void Faults::LosePowerOfClient() {
  ClientNode& client = targets_.AnyClient();
  if (!client.host.up) return;
  client.disk.FailPowerAfter(1 + kernel_.Random(8));
  kernel_.After(targets_.Between(5, 300), nullptr, [this, &client] {
    if (client.host.up) client.Crash(true);
    kernel_.After(targets_.Between(10, 500), nullptr, [&client] {
      if (!client.host.up) client.Start();
    });
  });
}

// Delays the messages to or from one server.
void Faults::SlowDownHost() {
  kernel_.counts["sluggish hosts"]++;
  Host& host = targets_.AnyServer().host;
  const Duration max_delay = targets_.Between(5, 200);
  const bool inward = kernel_.Chance(0.7);
  kernel_.Trace(host.name, inward ? " receives late, " : " sends late, ",
                max_delay.count() / 1000000, " ms");
  for (Host* other : targets_.AllHosts())
    if (other != &host && kernel_.Chance(0.8))
      world_.network.Slow(inward ? *other : host, inward ? host : *other, {max_delay, 0});
  targets_.HealLater(milliseconds(500), milliseconds(3000));
}

// Delays and duplicates the master's commands, so that they arrive after the master has timed out
// and after later commands.
void Faults::DelayCommands() {
  kernel_.counts["late commands"]++;
  const bool all = kernel_.Chance(0.3);
  const ServerNode& one = targets_.AnyServer();
  const Duration max_delay = targets_.Between(5, kernel_.Chance(0.5) ? 500 : 4000);
  kernel_.Trace(all ? "all servers" : one.host.name, " get commands late, ",
                max_delay.count() / 1000000, " ms");
  for (const auto& server : world_.servers)
    if (all || server.get() == &one)
      world_.network.Slow(world_.Leader().host, server->host, {max_delay, 0.7});
  targets_.HealLater(milliseconds(300), milliseconds(3000));
}

}  // namespace appendfs::sim
