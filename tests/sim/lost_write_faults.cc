#include "tests/sim/lost_write_faults.h"

#include <glog/logging.h>
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "common/str_cat.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/sim/master_node.h"
#include "tests/sim/server_node.h"
#include "tests/sim/sim_leader.h"

namespace appendfs::sim {
namespace {

// Replaces the files below `directory` with those on the old disk.
void RestoreFiles(SimFileSystem& disk, SimFileSystem& old_disk, const std::string& directory) {
  const std::vector<std::string> names = disk.List(directory).value();
  for (const std::string& name : names) {
    const std::string path = StrCat(directory, "/", name);
    if (disk.List(path).ok())
      RestoreFiles(disk, old_disk, path);
    else
      CHECK(disk.Remove(path).ok());
  }
  const std::vector<std::string> old_names = old_disk.List(directory).value();
  for (const std::string& name : old_names) {
    const std::string path = StrCat(directory, "/", name);
    if (old_disk.List(path).ok() || name.ends_with(".tmp")) continue;
    CHECK(ReplaceFile(disk, path, ReadWholeFile(old_disk, path).value()).ok());
  }
  CHECK(disk.SyncDirectory(directory).ok());
}

}  // namespace

void LostWriteFaults::LoseWrites() {
  const std::optional<FaultTargets::Tail> tail = targets_.AnyTail();
  if (!tail || tail->others.size() < 2) return;
  std::vector<ServerNode*> members = {tail->primary, tail->others[0], tail->others[1]};
  if (faulty_ == nullptr) faulty_ = members[kernel_.Random(members.size())];
  if (std::erase(members, faulty_) == 0) return;
  // The primary has to stay, or the chunk would be recovered before anything is lost.
  if (members[0] != tail->primary && kernel_.Chance(0.5)) std::swap(members[0], members[1]);
  const Plan plan{members[0], faulty_->disk.DurableCopy(), kernel_.Chance(0.4),
                  kernel_.now() + milliseconds(1500)};
  World& world = targets_.world;
  world.writes_paused_until = {};
  targets_.Occupy(seconds(4));
  kernel_.Trace("chunk=", tail->handle, ": ", members[1]->host.name, " misses the next batches");
  world.network.Block(tail->primary->host, members[1]->host);
  world.network.Block(faulty_->host, members[1]->host);
  world.network.Block(world.Leader().host, members[1]->host);
  targets_.Later(targets_.Between(15, 60), [this, plan] {
    targets_.world.writes_paused_until = kernel_.now() + milliseconds(1500);
    CrashOnceReported(plan);
  });
}

uint64_t LostWriteFaults::KnownPosition(bool in_metadata) {
  World& world = targets_.world;
  if (in_metadata) {
    const auto record =
        GetRecord<v1::ServerRecord>(world.Tables(), Table::kServers, layout::IdKey(faulty_->id()));
    return record.ok() && *record && !(*record)->disks().empty() ? (*record)->disks(0).position()
                                                                 : 0;
  }
  SimLeader* leader = world.Leader().leader_state();
  if (leader == nullptr) return 0;
  const v1::ListServersResponse list = leader->chunks().ListServers();
  for (const v1::ServerInfo& server : list.servers())
    if (server.server_id() == faulty_->id().value() && !server.disks().empty())
      return server.disks(0).position();
  return 0;
}

void LostWriteFaults::CrashOnceReported(const Plan& plan) {
  World& world = targets_.world;
  if (kernel_.now() >= plan.give_up_at || faulty_->store() == nullptr) return world.network.Heal();
  // Replicated masters may change their leader at any time.
  const bool needs_metadata = plan.crashes_master || !world.members.empty();
  if (KnownPosition(needs_metadata) < faulty_->store()->disks().front().position)
    return targets_.Later(milliseconds(5), [this, plan] { CrashOnceReported(plan); });

  const bool only_journal = kernel_.Chance(0.5);
  kernel_.counts["disks that lost writes"]++;
  kernel_.Trace(faulty_->host.name, " goes back to an old copy of its ",
                only_journal ? "journal" : "disk");
  targets_.machines.crash_server_for(*plan.intact, true, targets_.Between(500, 2000));
  targets_.machines.crash_server_for(*faulty_, true, targets_.Between(5, 200));
  faulty_->AllowLostWrites();
  RestoreFiles(faulty_->disk, *plan.old_disk, only_journal ? "/data/journal" : "/data");
  if (plan.crashes_master) targets_.CrashMaster(targets_.Between(1, 300));
  world.network.Heal();
}

}  // namespace appendfs::sim
