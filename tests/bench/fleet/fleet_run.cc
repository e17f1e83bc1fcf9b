#include "tests/bench/fleet/fleet_run.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <iostream>
#include <stdexcept>

#include "absl/cleanup/cleanup.h"
#include "absl/time/clock.h"
#include "common/str_cat.h"
#include "proto/chunkserver.grpc.pb.h"
#include "proto/presence.grpc.pb.h"
#include "tests/bench/fleet/metadata_filler.h"
#include "tests/bench/meter.h"
#include "tests/bench/must.h"

namespace appendfs::bench {
namespace {

constexpr double kPhaseTimeoutSeconds = 4 * 3600;
constexpr double kIdleSeconds = 10;
constexpr size_t kConnectingThreads = 16;
constexpr double kMebibyte = 1 << 20;

void WaitUntil(std::string_view what, absl::Duration pause, const std::function<bool()>& holds) {
  const double deadline = NowSeconds() + kPhaseTimeoutSeconds;
  while (!holds()) {
    if (NowSeconds() > deadline) throw std::runtime_error(StrCat("timed out waiting for ", what));
    absl::SleepFor(pause);
  }
}

grpc::ServerUnaryReactor* FinishCall(grpc::CallbackServerContext* context) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  reactor->Finish(grpc::Status::OK);
  return reactor;
}

class GreetingService final : public v1::ChunkControl::CallbackService {
 public:
  explicit GreetingService(const std::vector<std::unique_ptr<SimulatedServer>>& servers)
      : servers_(servers) {}
  grpc::ServerUnaryReactor* Greet(grpc::CallbackServerContext* context,
                                  const v1::GreetRequest* request, v1::GreetResponse*) override {
    servers_.at(request->origin().server_id() - 1)
        ->OnLeader(request->master(), request->origin().incarnation());
    return FinishCall(context);
  }

 private:
  const std::vector<std::unique_ptr<SimulatedServer>>& servers_;
};

class ProbeService final : public v1::Presence::CallbackService {
 public:
  grpc::ServerUnaryReactor* Ask(grpc::CallbackServerContext* context, const v1::PresenceRequest*,
                                v1::PresenceResponse*) override {
    return FinishCall(context);
  }
};

}  // namespace

FleetRun::FleetRun(const FleetOptions& options, const std::filesystem::path& directory,
                   std::ostream& figures)
    : masters_(options.stage, directory),
      context_{options, masters_.addresses()},
      figures_(figures) {}

void FleetRun::Record(std::string_view name, double value) {
  figures_ << value << " " << name << std::endl;
  std::cerr << "  " << name << ": " << value << "\n";  // a large run takes an hour
}

void FleetRun::Run() {
  const FleetOptions& options = context_.options;
  Record("servers", static_cast<double>(options.servers));
  Record("clients", static_cast<double>(options.clients));
  Record("chunks, in thousands", static_cast<double>(options.chunks) / 1000);
  StartServers();
  StartMasters();
  ConnectClients();
  MeasureIdle();
  if (!options.only_healing && !options.no_takeover) MeasureTakeover();
  if (options.replace_master) MeasureJoin();
  MeasureHealing("lost server", [](ServerId server) { return server == ServerId(1); });
  if (options.only_healing || options.racks < 2) return;
  const FleetLayout& fleet = context_.layout;
  MeasureHealing("lost rack", [&](ServerId server) {
    return fleet.RackOf(server) == fleet.RackOf(ServerId(2));
  });
}

// --- starting ------------------------------------------------------------------------------------

void FleetRun::StartServers() {
  services_.push_back(std::make_unique<GreetingService>(servers_));
  services_.push_back(std::make_unique<ProbeService>());
  grpc_server_ = Must(RpcServer::StartPortless({services_[0].get(), services_[1].get()}));
  for (ServerId id(1); id.value() <= context_.options.servers; id = id.Next())
    servers_.push_back(std::make_unique<SimulatedServer>(
        context_, id, [this](int descriptor, bool) { grpc_server_->Adopt(descriptor); }));
}

void FleetRun::WaitForLeader() {
  WaitUntil("three masters", absl::Milliseconds(250), [&] {
    const std::optional<size_t> leader = masters_.FindLeader(MasterProcesses::kCount);
    leader_ = leader.value_or(0);
    return leader.has_value();
  });
}

void FleetRun::WaitForReports(uint64_t incarnation) {
  WaitUntil("the chunk reports", absl::Milliseconds(10), [&] {
    return std::ranges::all_of(servers_, [&](const auto& server) {
      return !server->is_alive() || server->reported_to() >= incarnation;
    });
  });
}

void FleetRun::StartMasters() {
  std::vector<std::string> addresses;
  for (const auto& server : servers_) addresses.push_back(server->address());
  const std::vector<InodeId> files =
      CreateMetadata(masters_.DataDirectory(0), context_.options, context_.layout, addresses);
  masters_.Start(0);
  WaitUntil("the first master", absl::Milliseconds(100),
            [&] { return masters_.FindLeader(1).has_value(); });
  for (size_t master = 1; master < MasterProcesses::kCount; ++master) masters_.Start(master);
  WaitForLeader();
  masters_.KillAll();
  std::vector<std::string> directories;
  for (size_t master = 0; master < MasterProcesses::kCount; ++master)
    directories.push_back(masters_.DataDirectory(master));
  AddChunks(directories, context_.options, context_.layout, files);
  const double began = NowSeconds();
  for (size_t master = 0; master < MasterProcesses::kCount; ++master) masters_.Start(master);
  WaitForLeader();
  Record("start of all masters, s", NowSeconds() - began);
  Record("memory of a follower without clients, MiB",
         masters_.MemoryBytes((leader_ + 1) % MasterProcesses::kCount) / kMebibyte);
  leader_watch_ =
      std::make_shared<LeaderWatch>(context_.server_threads, *context_.timers, context_.clock,
                                    context_.masters, [this](const LeaderWatch::Leader& leader) {
                                      for (const auto& server : servers_)
                                        server->OnLeader(leader.address, leader.incarnation);
                                    });
  leader_watch_->StartPolling(context_.masters, "");
  for (const auto& server : servers_) server->Start();
  WaitForReports(1);
  WaitUntil("the end of safe mode", absl::Milliseconds(100), [&] {
    WaitForLeader();
    return masters_.HasLeftSafeMode(leader_);
  });
  Record("memory of the leader without clients, MiB", masters_.MemoryBytes(leader_) / kMebibyte);
}

void FleetRun::ConnectClients() {
  const double before = masters_.MemoryBytes(leader_);
  for (size_t number = 0; number < context_.options.clients; ++number)
    clients_.push_back(std::make_unique<SimulatedClient>(context_, number));
  std::atomic<size_t> next = 0;
  std::vector<std::future<void>> threads;
  for (size_t thread = 0; thread < kConnectingThreads; ++thread)
    threads.push_back(std::async(std::launch::async, [&] {
      for (size_t number; (number = next++) < clients_.size();) clients_[number]->Connect();
    }));
  for (std::future<void>& thread : threads) thread.get();
  Record("memory of the leader per client with an open log, KiB",
         (masters_.MemoryBytes(leader_) - before) / 1024 / static_cast<double>(clients_.size()));
}

// --- measuring -----------------------------------------------------------------------------------

void FleetRun::WhileCreating(std::string_view phase, const std::function<void()>& work) {
  std::atomic<bool> stopping = false;
  Meter meter;
  std::future<void> creator = std::async(std::launch::async, [&] {
    SimulatedClient& client = *clients_.front();
    do {
      const double began = NowSeconds();
      client.Create("probe", /*keep_open=*/false);
      meter.Add(NowSeconds() - began);
      client.Remove("probe");
      absl::SleepFor(absl::Milliseconds(10));
    } while (!stopping);
  });
  {
    const absl::Cleanup stop = [&] { stopping = true; };
    work();
  }
  creator.get();
  const Result latency = meter.Finish("create");
  Record(StrCat(phase, ": p99 of a create, ms"), latency.p99_us / 1000);
  Record(StrCat(phase, ": slowest create, ms"), latency.max_us / 1000);
}

void FleetRun::MeasureIdle() {
  const double before = masters_.CpuSeconds(leader_);
  absl::SleepFor(absl::Seconds(kIdleSeconds));
  Record("idle: CPU of the leader, % of a core",
         100 * (masters_.CpuSeconds(leader_) - before) / kIdleSeconds);
  WhileCreating("idle", [] { absl::SleepFor(absl::Seconds(kIdleSeconds / 3)); });
  const double began = NowSeconds();
  const v1::GetStatusResponse status = masters_.Status(leader_);
  Record("idle: admin status, ms", 1000 * (NowSeconds() - began));
  const double checking = NowSeconds();
  masters_.CheckDrain(leader_, servers_.front()->address());
  Record("idle: progress of a drain, ms", 1000 * (NowSeconds() - checking));
  if (!status.has_copysets()) return;
  Record("copysets in use", static_cast<double>(status.copysets().in_use()));
  Record("risk of loss from three failures, %", 100 * status.copysets().loss_probability());
}

void FleetRun::MeasureTakeover() {
  WaitForLeader();
  const size_t killed = leader_;
  const uint64_t next = servers_.front()->reported_to() + 1;
  std::vector<double> cpu(MasterProcesses::kCount);
  for (size_t master = 0; master < cpu.size(); ++master) cpu[master] = masters_.CpuSeconds(master);
  WhileCreating("takeover", [&] {
    const double began = NowSeconds();
    masters_.Kill(killed);
    std::future<double> served = std::async(std::launch::async, [&] {
      WaitUntil("the clients' sessions", absl::Milliseconds(10), [&] {
        return std::ranges::all_of(clients_,
                                   [&](const auto& client) { return client->served_by() >= next; });
      });
      return NowSeconds() - began;
    });
    WaitForReports(next);
    Record("takeover: all servers have reported, s", NowSeconds() - began);
    Record("takeover: all clients are served, s", served.get());
    WaitUntil("the end of safe mode", absl::Milliseconds(100), [&] {
      leader_ = masters_.FindLeader(MasterProcesses::kCount - 1).value_or(killed);
      return leader_ != killed && masters_.HasLeftSafeMode(leader_);
    });
    Record("takeover: CPU of the new leader, s", masters_.CpuSeconds(leader_) - cpu[leader_]);
  });
  masters_.Start(killed);
  WaitForLeader();
}

void FleetRun::MeasureJoin() {
  const size_t replaced = leader_ == 1 ? 2 : 1;  // the first master is started without --join
  masters_.Kill(replaced);
  std::filesystem::remove_all(masters_.DataDirectory(replaced));
  WaitUntil("the loss of a master", absl::Milliseconds(100),
            [&] { return !masters_.FindLeader(MasterProcesses::kCount); });
  WhileCreating("new master", [&] {
    const double began = NowSeconds();
    masters_.Start(replaced);
    WaitForLeader();
    Record("new master: joined in, s", NowSeconds() - began);
  });
}

void FleetRun::MeasureHealing(std::string_view what, const std::function<bool(ServerId)>& is_lost) {
  const uint64_t before = context_.copies;
  // An earlier loss may not have been healed within the time limit.
  uint64_t lost = awaited_copies_ - std::min(awaited_copies_, before), healed = 0;
  WhileCreating(what, [&] {
    for (const auto& server : servers_)
      if (server->is_alive() && is_lost(server->id())) lost += server->Kill();
    awaited_copies_ = before + lost;
    Record(StrCat(what, ": replicas"), static_cast<double>(lost));
    // The time until the first copy is the heartbeat timeout plus --repair-after, at any size.
    WaitUntil("the first copy", absl::Milliseconds(2),
              [&] { return lost == 0 || context_.copies > before; });
    const double began = NowSeconds(), cpu = masters_.CpuSeconds(leader_);
    masters_.Status(leader_);
    Record(StrCat(what, ": admin status, ms"), 1000 * (NowSeconds() - began));
    WaitUntil("the last copy", absl::Milliseconds(10), [&] {
      healed = std::min(context_.copies - before, lost);
      return healed == lost || NowSeconds() - began > context_.options.max_healing_seconds;
    });
    const double seconds = NowSeconds() - began,
                 copies = std::max(1.0, static_cast<double>(healed));
    const double share = healed == lost ? 1 : copies / static_cast<double>(lost);
    Record(StrCat(what, ": healed (the rest is projected), %"), 100 * share);
    Record(StrCat(what, ": healed in, s"), seconds / share);
    Record(StrCat(what, ": healed at, MiB/s"), copies * kDefaultChunkBytes / kMebibyte / seconds);
    Record(StrCat(what, ": CPU of the leader per replica, us"),
           1e6 * (masters_.CpuSeconds(leader_) - cpu) / copies);
  });
  Record(StrCat(what, ": peak memory of the leader, MiB"),
         masters_.PeakMemoryBytes(leader_) / kMebibyte);
  if (healed < lost) return;
  // The leader must agree, and the clients' open chunks must have been repaired too.
  v1::GetStatusResponse status;
  WaitUntil("full replication", absl::Seconds(1), [&] {
    WaitForLeader();
    status = masters_.Status(leader_);
    return status.under_replicated_chunks() == 0;
  });
  if (status.has_copysets())
    Record(StrCat(what, ": chunks outside copysets afterwards"),
           static_cast<double>(status.copysets().chunks_outside()));
}

}  // namespace appendfs::bench
