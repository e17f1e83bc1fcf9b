// Tests repair, drain, maintenance and balancing under random faults: servers die and return, disks
// are lost, replicas are corrupted, commands fail, and operators cancel their commands. No needed
// replica may be deleted, and all work must finish once the faults stop. Every other seed has
// copysets, in which all chunks must end up. Prints its seed.
// APPENDFS_SEED=n runs only that seed (reproducibly under `setarch -R`), and APPENDFS_RUNS=n runs n
// seeds.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <random>
#include <set>

#include "common/str_cat.h"
#include "master/chunks/cluster/copyset_planner.h"
#include "master/chunks/repair/balancer.h"
#include "master/chunks/repair/repair_planner.h"
#include "master/chunks/repair/replica_counts.h"

namespace appendfs {
namespace {

using Kind = RepairTask::Kind;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr uint64_t kMebibyte = 1 << 20;
constexpr uint64_t kCapacity = 4096 * kMebibyte;

// The true contents of a server's disk, regardless of the master's view.
struct Machine {
  std::map<uint64_t, bool> replicas;  // handle → good
  bool up = true, destroyed = false;
  uint64_t start_id = 1;
};

class FleetSimulation {
 public:
  explicit FleetSimulation(uint64_t seed) : random_(seed), has_copysets_(seed % 2 == 0) {
    const size_t count = 5 + Pick(4);
    const size_t racks = 1 + Pick(4);
    for (size_t i = 0; i < count; ++i) {
      machines_.emplace_back();
      racks_.push_back(StrCat("rack=r", i % racks, ",host=h", i));
      Register(i);
      Report(i);
    }
    for (uint64_t handle = 1; handle <= 60; ++handle) Write(handle, count);
  }

  void Run() {
    for (int step = 0; step < 800; ++step) {
      InjectFault();
      Pass(milliseconds(20 + Pick(400)));
      CheckShortcuts();
      if (testing::Test::HasFatalFailure()) return;
    }
    for (size_t i = 0; i < machines_.size(); ++i) {
      if (!machines_[i].destroyed && !machines_[i].up) Start(i);
      servers_.SetMaintenance(Id(i), std::nullopt);
      planner_.RecheckAll(now_);
    }
    faults_stopped_ = true;
    int quiet = 0;
    for (int step = 0; step < 60'000 && quiet < 400; ++step) {
      Pass(milliseconds(200));
      const bool idle = planner_.waiting() == 0 && planner_.moves() == 0 && in_flight_.empty();
      quiet = idle && Balance() == 0 ? quiet + 1 : 0;
    }
    ASSERT_GE(quiet, 400) << "it never ends: waiting=" << planner_.waiting()
                          << " moves=" << planner_.moves();
    CheckFinalPlacement();
  }

 private:
  struct InFlight {
    RepairTask task;
    Duration ends{};
  };

  size_t Pick(size_t count) { return random_() % count; }
  static ServerId Id(size_t index) { return ServerId(index + 1); }
  static size_t Index(ServerId id) { return id.value() - 1; }
  uint64_t Length(uint64_t handle) const { return (1 + handle * 7 % 64) * kMebibyte; }

  uint64_t Used(size_t i) const {
    uint64_t used = 0;
    for (const auto& [handle, good] : machines_[i].replicas) used += Length(handle);
    return used;
  }
  void Register(size_t i) {
    v1::RegisterRequest request;
    request.set_address(StrCat("cs", i));
    request.set_domain(racks_[i]);
    request.set_start_id(machines_[i].start_id);
    request.set_capacity_bytes(kCapacity);
    request.set_available_bytes(kCapacity - Used(i));
    if (servers_.Register(Id(i), request, now_).marks_reused)
      chunks_.ForEachSealed([slot = servers_.SlotOf(Id(i))](ChunkHandle, SealedChunk& chunk) {
        chunk.Unconfirm(slot);
      });
    planner_.RecheckAll(now_);
  }
  // Processes a full chunk report as the chunk manager does.
  void Report(size_t i) {
    const ServerSlot slot = servers_.SlotOf(Id(i));
    for (const auto& [handle, good] : machines_[i].replicas) {
      ReplicaHealth health = good ? ReplicaHealth::kGood : ReplicaHealth::kDamaged;
      if (planner_.MayBeDeleted(ChunkHandle(handle), Id(i))) health = ReplicaHealth::kStray;
      planner_.SetReplica(ChunkHandle(handle), slot, health);
      planner_.RecheckIfUnhealthy(ChunkHandle(handle), now_, /*safe_mode=*/false);
    }
    servers_.SetReported(Id(i));
    planner_.OnReported(Id(i));
    chunks_.ForEachSealed([&](ChunkHandle handle, SealedChunk& chunk) {
      const SealedChunk::Replica* replica = chunk.Find(slot);
      if (!replica || replica->confirmed(*servers_.Find(Id(i)))) return;
      chunk.Drop(slot);
      planner_.Recheck(handle, now_);
    });
  }
  void Start(size_t i) {
    machines_[i].up = true;
    machines_[i].start_id++;
    Register(i);
    Report(i);
  }
  void Write(uint64_t handle, size_t servers) {
    v1::Chunk record;
    record.set_handle(handle);
    record.set_state(v1::SEALED);
    record.set_length(Length(handle));
    record.set_epoch(1);
    SealedChunk& chunk = chunks_.AddSealed(record);
    // Ignore the placement rules, so that there is something to repair.
    const size_t first = Pick(3);
    for (size_t i = first; i < first + 3; ++i) {
      machines_[i % servers].replicas[handle] = true;
      chunk.Set(*servers_.Find(Id(i % servers)), ReplicaHealth::kGood);
    }
    planner_.Recheck(ChunkHandle(handle), now_);
  }

  // Counts the undamaged replicas on disks that still exist.
  size_t CountIntact(uint64_t handle) const {
    return static_cast<size_t>(std::count_if(machines_.begin(), machines_.end(), [&](auto& m) {
      auto found = m.replicas.find(handle);
      return !m.destroyed && found != m.replicas.end() && found->second;
    }));
  }
  size_t Staying() const {
    size_t count = 0;
    for (size_t i = 0; i < machines_.size(); ++i)
      count += !machines_[i].destroyed && !servers_.Find(Id(i))->draining;
    return count;
  }

  size_t Draining() const {
    return static_cast<size_t>(
        std::ranges::count_if(servers_.all(), [](const ServerState& s) { return s.draining; }));
  }

  void InjectFault() {
    const size_t i = Pick(machines_.size());
    Machine& machine = machines_[i];
    if (machine.destroyed) return;
    switch (Pick(40)) {
      case 0:
      case 1: machine.up = false; break;
      case 2:
      case 3:
      case 4:
      case 5:
        if (!machine.up) Start(i);
        break;
      case 6: {  // destroy the machine, unless its replicas are needed
        const bool last =
            std::any_of(machine.replicas.begin(), machine.replicas.end(),
                        [&](auto& one) { return one.second && CountIntact(one.first) < 2; });
        // The master may rely on a server as long as it considers it alive.
        if (last || Staying() <= 4 || servers_.IsAlive(Id(i))) break;
        machine.destroyed = true;
        machine.replicas.clear();
        break;
      }
      case 7:
        if (Staying() > 4 && Draining() < 2) servers_.SetDraining(Id(i), true);
        planner_.RecheckAll(now_);
        break;
      case 8:
        servers_.SetDraining(Id(i), false);
        planner_.RecheckAll(now_);
        break;
      case 9:
        servers_.SetMaintenance(Id(i), now_ + seconds(Pick(60)));
        planner_.RecheckAll(now_);
        break;
      case 10:  // a replica is corrupted, and its server detects that
        if (machine.up && !machine.replicas.empty()) {
          auto one = std::next(machine.replicas.begin(),
                               static_cast<ptrdiff_t>(Pick(machine.replicas.size())));
          if (CountIntact(one->first) < 2 || !one->second) break;
          one->second = false;
          const ChunkHandle handle(one->first);
          chunks_.FindSealed(handle)->Set(*servers_.Find(Id(i)), ReplicaHealth::kDamaged);
          planner_.Recheck(handle, now_);
        }
        break;
      case 11: Balance(); break;
      case 12: planner_.ForgetMoves(now_); break;
      default: break;
    }
  }

  size_t Balance() {
    if (planner_.moves() > 0) return 0;
    const auto moves = Balancer(chunks_, servers_).PlanRound(5, now_);
    for (const Balancer::Move& move : moves)
      planner_.Move(move.handle, move.from, move.to, now_, move.then);
    return moves.size();
  }

  // Checks that the fast helpers for bulk scans agree with ReplicaCounts.
  void CheckShortcuts() const {
    chunks_.ForEachSealed([this](ChunkHandle handle, const SealedChunk& chunk) {
      const ReplicaCounts counts(chunk, servers_, {}, now_);
      EXPECT_EQ(CountGood(chunk, servers_), counts.good) << "chunk=" << handle;
      EXPECT_EQ(HasSource(chunk, servers_), !counts.sources.empty()) << "chunk=" << handle;
    });
  }

  void Pass(Duration time) {
    now_ += time;
    for (size_t i = 0; i < machines_.size(); ++i) {
      if (!machines_[i].up) continue;
      v1::HeartbeatRequest beat;
      beat.set_server_id(Id(i).value());
      beat.set_registration(servers_.Find(Id(i))->registration);
      beat.set_capacity_bytes(kCapacity);
      beat.set_available_bytes(kCapacity - Used(i));
      if (!servers_.Heartbeat(beat, now_)) {
        Register(i);
        Report(i);
      }
    }
    if (!servers_.Tick(now_).empty()) planner_.RecheckAll(now_);
    if (has_copysets_) UpdateCopysets();
    for (size_t i = 0; i < in_flight_.size();) {
      if (in_flight_[i].ends > now_) {
        ++i;
        continue;
      }
      const RepairTask task = in_flight_[i].task;
      in_flight_.erase(in_flight_.begin() + static_cast<ptrdiff_t>(i));
      const absl::Status status = CarryOut(task);
      planner_.OnDone(task, status, now_);
    }
    for (RepairTask& task : planner_.Plan(now_, false)) {
      ASSERT_FALSE(Runs(task)) << "twice at once";
      if (task.kind == Kind::kDelete) CheckNotNeeded(task);
      if (task.kind == Kind::kCopy) {
        EXPECT_FALSE(servers_.Find(task.server)->draining && !Has(task)) << "nothing new there";
      }
      in_flight_.push_back({std::move(task), now_ + milliseconds(Pick(3000))});
    }
  }
  void UpdateCopysets() {
    std::vector<CopysetServer> all;
    for (const ServerState& server : servers_.all())
      all.push_back({server.id, server.domain_ids, kCapacity, server.alive && !server.draining});
    if (std::exchange(planned_for_, all) == all) return;
    servers_.SetCopysets(CopysetTable(PlanCopysets(servers_.copysets().planned(), all, 4)));
  }
  bool Has(const RepairTask& task) const {
    return machines_[Index(task.server)].replicas.contains(task.handle.value());
  }
  bool Runs(const RepairTask& task) const {
    return std::any_of(in_flight_.begin(), in_flight_.end(), [&](const InFlight& other) {
      return other.task.handle == task.handle && other.task.server == task.server;
    });
  }
  void CheckNotNeeded(const RepairTask& task) {
    auto& replicas = machines_[Index(task.server)].replicas;
    auto found = replicas.find(task.handle.value());
    const bool good = found != replicas.end() && found->second;
    size_t others = CountIntact(task.handle.value()) - good;
    // Replicas that are already being deleted do not count.
    for (const InFlight& other : in_flight_) {
      if (other.task.kind != Kind::kDelete || other.task.handle != task.handle) continue;
      const auto& there = machines_[Index(other.task.server)].replicas;
      auto also = there.find(task.handle.value());
      others -= also != there.end() && also->second;
    }
    ASSERT_GE(others, 3u) << "chunk " << task.handle << " is needed at " << task.server;
  }

  absl::Status CarryOut(const RepairTask& task) {
    Machine& machine = machines_[Index(task.server)];
    const uint64_t handle = task.handle.value();
    if (!machine.up) return MakeError(v1::UNREACHABLE, "down");
    // With a lost response, the task still takes effect.
    const bool answer_lost = !faults_stopped_ && Pick(12) == 0;
    if (!faults_stopped_ && Pick(12) == 0) return MakeError(v1::TIMED_OUT, "lost on the way");
    if (task.kind == Kind::kDelete) {
      machine.replicas.erase(handle);
    } else {
      const bool source = std::any_of(task.sources.begin(), task.sources.end(), [&](ServerId id) {
        const Machine& from = machines_[Index(id)];
        auto found = from.replicas.find(handle);
        return from.up && found != from.replicas.end() && found->second;
      });
      auto own = machine.replicas.find(handle);
      const bool right = own != machine.replicas.end() && own->second;
      if (!source && !right)
        return own == machine.replicas.end() ? MakeError(v1::UNKNOWN_CHUNK, "")
                                             : MakeError(v1::REPLICA_DAMAGED, "");
      machine.replicas[handle] = true;
    }
    return answer_lost ? MakeError(v1::TIMED_OUT, "the answer is lost") : absl::OkStatus();
  }

  void CheckFinalPlacement() {
    const Spread best = BestSpread(servers_.Candidates(now_));
    for (uint64_t handle = 1; handle <= 60; ++handle) {
      std::vector<Domain> domains;
      std::vector<ServerId> holders;
      for (size_t i = 0; i < machines_.size(); ++i) {
        auto found = machines_[i].replicas.find(handle);
        if (found == machines_[i].replicas.end() || servers_.Find(Id(i))->draining) continue;
        EXPECT_TRUE(found->second) << "chunk " << handle << " is damaged at " << Id(i);
        domains.push_back(servers_.Find(Id(i))->domain_ids);
        holders.push_back(Id(i));
      }
      EXPECT_EQ(servers_.copysets().Find(holders).has_value(), has_copysets_) << "chunk " << handle;
      EXPECT_EQ(domains.size(), 3u) << "chunk " << handle;
      EXPECT_EQ(SpreadOf(domains), best) << "chunk " << handle;
    }
  }

  std::mt19937_64 random_;
  const bool has_copysets_;
  std::vector<CopysetServer> planned_for_;
  Duration now_ = seconds(1000);
  std::vector<Machine> machines_;
  std::vector<std::string> racks_;
  ServerTable servers_{{.dead_after = seconds(2), .unseen_after = seconds(3)}, now_};
  ChunkTable chunks_;
  RepairPlanner planner_{chunks_, servers_, {}};
  std::vector<InFlight> in_flight_;
  bool faults_stopped_ = false;
};

TEST(FleetRandom, RandomFaults_NothingNeededIsDeletedAndAllWorkFinishes) {
  const char* only = std::getenv("APPENDFS_SEED");
  const char* runs = std::getenv("APPENDFS_RUNS");
  const uint64_t first = only ? std::strtoull(only, nullptr, 10) : 1;
  const uint64_t count = only ? 1 : runs ? std::strtoull(runs, nullptr, 10) : 60;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    SCOPED_TRACE(StrCat("APPENDFS_SEED=", seed));
    FleetSimulation(seed).Run();
    if (testing::Test::HasFailure()) return;
  }
}

}  // namespace
}  // namespace appendfs
