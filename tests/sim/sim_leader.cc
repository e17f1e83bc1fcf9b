#include "tests/sim/sim_leader.h"

#include <utility>

#include "master/chunks/manager/chunk_manager_impl.h"
#include "master/server/leader_jobs.h"
#include "master/state/format.h"
#include "master/state/rotation_rules.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/sim/invariant_checker.h"
#include "tests/sim/server_node.h"
#include "tests/sim/world.h"

namespace appendfs::sim {
namespace {

constexpr Duration kSafeMode = seconds(1);
// The maximum time that a master waits for chunkservers to register.
constexpr Duration kMaxSafeMode = 10 * kSafeMode;

// Exactly-once appends must not depend on a correct judgement of which spools are silent.
class SilencedSessions final : public SessionTable {
 public:
  SilencedSessions(const SessionTable& sessions, bool are_all_silent)
      : sessions_(sessions), are_all_silent_(are_all_silent) {}
  bool IsLive(ClientId client) const override { return sessions_.IsLive(client); }
  size_t count() const override { return sessions_.count(); }
  bool IsSilentSpool(ClientId client) const override {
    return are_all_silent_ || sessions_.IsSilentSpool(client);
  }

 private:
  const SessionTable& sessions_;
  const bool are_all_silent_;
};

}  // namespace

class SimLeader::Servers final : public ServerClient {
 public:
  explicit Servers(const SimLeader& leader_state)
      : leader_state_(leader_state),
        world_(leader_state.deps_.world),
        host_(leader_state.deps_.host) {}
#define APPENDFS_SIM_COMMAND(Name, Method)                                           \
  void Call(const std::string& address, v1::Name##Request request, Duration timeout, \
            Done<v1::Name##Response> done) override {                                \
    Send<v1::Name##Response>(address, std::move(request), timeout, std::move(done),  \
                             &CommandHandler::Method);                               \
  }
  APPENDFS_SIM_COMMAND(CreateChunks, CreateChunks)
  APPENDFS_SIM_COMMAND(Fence, Fence)
  APPENDFS_SIM_COMMAND(Conform, Conform)
  APPENDFS_SIM_COMMAND(OpenChunks, OpenChunks)
  APPENDFS_SIM_COMMAND(DeleteChunks, DeleteChunks)
  APPENDFS_SIM_COMMAND(Inspect, Inspect)
  APPENDFS_SIM_COMMAND(Greet, HandleLeaderAnnouncement)
  APPENDFS_SIM_COMMAND(Presence, Presence)
#undef APPENDFS_SIM_COMMAND

 private:
  template <class Response, class Request>
  void Send(const std::string& address, Request request, Duration timeout, Done<Response> done,
            absl::Status (CommandHandler::*method)(const Request&, Response&)) {
    if constexpr (std::is_same_v<Request, v1::DeleteChunksRequest>) leader_state_.CheckMayDelete();
    if constexpr (!std::is_same_v<Request, v1::PresenceRequest>)
      leader_state_.CheckNotRolledBack("commands a server");
    ServerNode& to = *world_.ServerAt(address);
    world_.network.Call<Response>(
        host_, to.host, timeout,
        [&to, &checker = *world_.checker, request = std::move(request),
         method](Network::Reply<Response> reply) {
          to.process()->RunCommand(
              [&to, &checker, request, method, reply](CommandHandler& handler) {
                Response response;
                absl::Status status = (handler.*method)(request, response);
                if constexpr (std::is_same_v<Response, v1::FenceResponse>)
                  for (int i = 0; i < response.items_size(); ++i)
                    if (!response.items(i).has_error())
                      checker.Promised(to, ChunkHandle(request.items(i).handle()),
                                       Epoch(request.items(i).epoch()),
                                       response.items(i).durable_length());
                status.ok() ? reply(std::move(response)) : reply(status);
              });
        },
        [alive = std::weak_ptr<bool>(alive_), done = std::move(done)](auto response) mutable {
          if (!alive.expired()) std::move(done)(std::move(response));
        });
  }

  const SimLeader& leader_state_;
  World& world_;
  Host& host_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

SimLeader::SimLeader(const Dependencies& deps) : deps_(deps) {}
SimLeader::~SimLeader() = default;

v1::MetaOp SimLeader::StartMaster() const {
  v1::MetaOp op;
  op.mutable_start_master();
  return op;
}

v1::MetaOp SimLeader::SetTrash() const {
  v1::MetaOp op;
  op.mutable_set_trash()->set_keep_seconds(incarnation_ % 2 == 0 ? 2 : 0);
  return op;
}

// A chunkserver that has not registered may still be deleting another replica on the previous
// master's command.
void SimLeader::CheckMayDelete() const {
  if (unregistered_.empty() || deps_.clock.Monotonic() - began_ >= kMaxSafeMode) return;
  deps_.world.kernel.Fail(StrCat(deps_.host.name, " orders a replica deleted, but server=",
                                 *unregistered_.begin(), " has not registered"));
}

void SimLeader::CheckNotRolledBack(std::string_view action) const {
  if (deps_.is_old_copy)
    deps_.world.kernel.Fail(StrCat(deps_.host.name, " ", action, " from rolled-back tables"));
}

absl::Status SimLeader::AdmitCall(uint64_t meant_for) const {
  APPENDFS_RETURN_IF_ERROR(calls_->CheckIncarnation(meant_for));
  APPENDFS_RETURN_IF_ERROR(calls_->CheckMetadataIsCurrent());
  CheckNotRolledBack("answers a client");
  return absl::OkStatus();
}

absl::Status SimLeader::OpenLog() {
  APPENDFS_ASSIGN_OR_RETURN(TablesId identity, ReadTablesId(deps_.tables));
  cluster_uuid_ = identity.cluster_uuid;
  log_ = std::make_unique<SimMetaLog>(deps_.world.kernel, deps_.host, clock_, deps_.tables,
                                      checked_machine_, open_inodes_, deps_.committer,
                                      identity.applied_index);
  return absl::OkStatus();
}

absl::Status SimLeader::StartStandalone() {
  APPENDFS_RETURN_IF_ERROR(OpenLog());
  APPENDFS_ASSIGN_OR_RETURN(v1::MetaResult started, log_->ApplyNow(StartMaster()));
  incarnation_ = started.id();
  APPENDFS_RETURN_IF_ERROR(log_->ApplyNow(SetTrash()).status());
  return StartComponents();
}

void SimLeader::StartReplicated(std::function<void()> begun) {
  auto check = [this](const absl::Status& status) {
    if (!status.ok())
      deps_.world.kernel.Fail(StrCat(deps_.host.name, " cannot begin to lead: ", status.message()));
    return status.ok();
  };
  if (!check(OpenLog())) return;
  log_->Propose(StartMaster(), [this, check, begun = std::move(begun)](auto started) mutable {
    if (!check(started.status())) return;
    incarnation_ = started->id();
    log_->Propose(SetTrash(), [this, check, begun = std::move(begun)](auto set) {
      if (check(set.status()) && check(StartComponents())) begun();
    });
  });
}

absl::Status SimLeader::StartComponents() {
  World& world = deps_.world;
  const Clock& clock = clock_;
  deps_.host.up = true;
  began_ = clock.Monotonic();
  APPENDFS_RETURN_IF_ERROR(
      deps_.tables.Scan(Table::kServers, "", "", [this](std::string_view key, std::string_view) {
        unregistered_.insert(layout::DecodeIdKey<ServerId>(key).value());
        return true;
      }));
  SessionOptions sessions;
  sessions.timeout = world.session_timeout;
  sessions.tick = milliseconds(250);
  APPENDFS_ASSIGN_OR_RETURN(sessions_, Sessions::Create(sessions, *log_, open_inodes_, clock));
  chunk_sessions_ = std::make_unique<SilencedSessions>(*sessions_, world.has_dormant_clients);
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t next_inode,
                            GetNumber(*log_->Snapshot(), layout::kNextInodeKey));
  locks_ = std::make_unique<Locks>(
      *sessions_, sessions_->MayHaveLocks(), clock,
      FormerHolders::Options{InodeId(next_inode), [this](InodeId inode, TailEpoch& ending) {
                               return chunks_->FenceTail(*CurrentFileOf(*log_->Snapshot(), inode),
                                                         ending);
                             }});
  sessions_->OnEnd([this](ClientId client) { locks_->EndClient(client); });
  ChunkManagerOptions options;
  options.chunk_bytes = world.chunk_bytes;
  options.heartbeat_interval = milliseconds(100);
  options.dead_after = milliseconds(700);
  options.safe_mode = kSafeMode;
  // A master that no server reaches within this time cannot detect a rollback.
  options.rollback_check = deps_.is_old_copy ? kMaxSafeMode : kSafeMode;
  options.quarantine = seconds(3);
  options.max_background_recoveries = 1;  // so that the few files of a run fill the queue
  options.misplaced = {milliseconds(100), milliseconds(500), milliseconds(300), milliseconds(700),
                       seconds(4)};
  options.merging.max_chunk_bytes = 5 * world.chunk_bytes;
  options.merging.scan_interval = milliseconds(200);
  options.merging.bytes_per_second = 1 << 20;
  options.merging.keep_parts = milliseconds(world.kernel.Random(1500));
  options.repair.scatter_width = 4;  // so that runs with five servers have copysets
  options.chunk_map_cache = deps_.image;
  options.lease = &deps_.lease;
  options.agreed_clock = &clock_;
  const v1::ListMastersResponse masters = deps_.masters.List();
  if (masters.masters_size() > 0) options.leader_announcement.set_master(deps_.host.name);
  for (const v1::MasterState& master : masters.masters())
    options.leader_announcement.add_masters(master.member().address());
  options.generation = masters.generation();
  APPENDFS_ASSIGN_OR_RETURN(
      chunks_,
      ChunkManagerImpl::Create(options, *log_, *chunk_sessions_, clock, incarnation_, cluster_uuid_,
                               {std::make_unique<Servers>(*this),
                                std::make_unique<SimExecutor>(world.kernel, deps_.host)}));
  sessions_->Start(
      [this](std::vector<ChunkHandle> handles) { chunks_->AddGarbage(std::move(handles)); },
      std::make_unique<SimExecutor>(world.kernel, deps_.host));
  const auto make_executor = [this](const std::string&) {
    return std::make_unique<SimExecutor>(deps_.world.kernel, deps_.host);
  };
  timers_ = make_executor("timers");
  jobs_ = std::make_unique<LeaderJobs>(LeaderJobs::Context{
      .leader = MakeRotationContext(),
      .arrival_log = *log_,
      .open_inodes = open_inodes_,
      .masters = deps_.masters,
      .policies = policies_,
      .events = *ClusterEvents::None(),
      // The real query blocks. To a scan, this is as if no chunkserver had responded.
      .tail_lengths =
          [](const auto& tails) { return std::vector<std::optional<uint64_t>>(tails.size()); },
      .is_archive_failing = [] { return false; },
      .make_executor = make_executor});
  calls_ = std::make_unique<MasterCalls>(LeaderContext{.log = *log_,
                                                       .open_inodes = open_inodes_,
                                                       .sessions = *sessions_,
                                                       .chunks = *chunks_,
                                                       .clock = clock,
                                                       .cluster_uuid = cluster_uuid_,
                                                       .incarnation = incarnation_,
                                                       .chunk_bytes = options.chunk_bytes,
                                                       .lease = deps_.lease,
                                                       .masters = deps_.masters,
                                                       .locks = locks_.get()});
  if (world.rotates && !deps_.is_old_copy) RotateLater();
  return absl::OkStatus();
}

void SimLeader::Propose(v1::MetaOp op) {
  log_->Propose(std::move(op), [](const auto&) {});
}

RotationContext SimLeader::MakeRotationContext() {
  const auto invalidate = [this](const std::vector<InodeId>&, absl::AnyInvocable<void() &&> then) {
    timers_->PostAfter(deps_.world.kernel.Between(microseconds(100), milliseconds(20)),
                       std::move(then));
  };
  return {*log_, *chunks_, clock_, invalidate};
}

void SimLeader::RotateLater() {
  Kernel& kernel = deps_.world.kernel;
  timers_->PostAfter(kernel.Between(milliseconds(10), milliseconds(600)), [this, &kernel] {
    RotateLater();
    const std::unique_ptr<KeyValueReader> tables = log_->Snapshot();
    v1::RotateOp op;
    op.set_parent(kRootInode.value());
    op.set_name(StrCat("file", kernel.Random(3)));
    const absl::StatusOr<v1::DentryRecord> entry = GetDentry(*tables, kRootInode, op.name());
    if (!entry.ok() || !chunks_->CheckMetadataIsCurrent().ok()) return;
    op.set_inode(entry->inode());
    // As if another host had just looked up a name that it will create.
    if (kernel.Chance(0.5))
      chunks_->PrepareFirstChunk(InodeId(*GetNumber(*tables, layout::kNextInodeKey)), ClientId());
    RotateFile(MakeRotationContext(), std::move(op),
               [&kernel](const absl::StatusOr<v1::RotatedFile>& rotated) {
                 if (!rotated.ok())
                   kernel.counts["rotations refused"]++;
                 else if (rotated->successor() != 0)
                   kernel.counts[rotated->parked_handle() != 0 ? "rotations of parked files"
                                                               : "rotations"]++;
               });
  });
}

absl::Status FormatTables(DurableTables& tables, const Clock& clock) {
  Overlay changes(&tables);
  APPENDFS_ASSIGN_OR_RETURN(bool created, FormatIfEmpty(changes, clock.WallNanos()));
  if (!created) return absl::OkStatus();
  // Replace the random cluster id with a fixed one.
  changes.Put(Table::kMeta, layout::kClusterUuidKey, "5eed5eed-0000-4000-8000-000000000001");
  return tables.Commit(changes);
}

}  // namespace appendfs::sim
