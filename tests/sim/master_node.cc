#include "tests/sim/master_node.h"

#include "tests/sim/invariant_checker.h"
#include "tests/sim/world.h"

namespace appendfs::sim {

MasterNode::MasterNode(World& world, std::string name) : world_(world) {
  host.name = std::move(name);
  world.network.Add(host.name, host);
}

StandaloneMaster::Process::Process(StandaloneMaster& node, Duration offset)
    : tables(node.old_copy_ ? node.old_copy_ : node.tables_),
      clock(node.world_.kernel, offset, 0, &node.host),
      leader_state({.world = node.world_,
                    .host = node.host,
                    .clock = clock,
                    .tables = *tables,
                    .committer = node,
                    .is_old_copy = node.old_copy_ != nullptr}) {}

StandaloneMaster::StandaloneMaster(World& world)
    : MasterNode(world, "master"), tables_(std::make_shared<SimTables>()) {}

absl::Status StandaloneMaster::Start() {
  process_ = std::make_unique<Process>(*this, milliseconds(world_.kernel.Random(2000)));
  APPENDFS_RETURN_IF_ERROR(FormatTables(*tables_, process_->clock));
  return process_->leader_state.StartStandalone();
}

void StandaloneMaster::Crash(bool) {
  world_.kernel.Trace("master is killed");
  world_.kernel.counts["master kills"]++;
  world_.kernel.Die(host);
  process_ = nullptr;
}

void StandaloneMaster::Commit(std::shared_ptr<const Overlay> changes,
                              std::vector<v1::MetaOp> operations, std::function<void()> done) {
  Kernel& kernel = world_.kernel;
  Duration sync = kernel.Between(microseconds(100), milliseconds(kernel.Chance(0.05) ? 50 : 1));
  kernel.After(sync, &host,
               [this, changes = std::move(changes), operations = std::move(operations),
                done = std::move(done)] {
                 if (changes) (void)process_->tables->Commit(*changes);
                 if (process_->tables == tables_)
                   for (const v1::MetaOp& operation : operations) world_.checker->Logged(operation);
                 done();
               });
}

}  // namespace appendfs::sim
