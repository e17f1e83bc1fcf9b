#include "master/server/replicated_master.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "absl/synchronization/notification.h"
#include "common/link/external_event_loop.h"
#include "common/str_cat.h"
#include "master/chunks/chunk_manager.h"
#include "master/raft/raw_raft_node.h"
#include "master/raft/replicated_tables.h"
#include "master/server/local_configuration.h"
#include "master/services/masters_client.h"
#include "master/state/format.h"
#include "master/state/identity_table.h"
#include "master/storage/backup_file.h"

namespace appendfs {
namespace {

constexpr int kConsensusThreads = 2;
constexpr Duration kCheckInterval = std::chrono::seconds(1);
constexpr Duration kMasterProbeInterval = std::chrono::milliseconds(500);
constexpr Duration kLogPinRenewal = std::chrono::minutes(1);

}  // namespace

absl::StatusOr<std::unique_ptr<ReplicatedMaster>> ReplicatedMaster::Start(
    const ProcessContext& context, Storage storage, const std::string& address, Duration since) {
  std::unique_ptr<ReplicatedMaster> master(
      new ReplicatedMaster(context, std::move(storage), address, since));
  ReplicatedMaster* const self = master.get();
  const auto follow = [self] {
    if (self->raft_started_) self->thread_->Post([self] { self->UpdateRole(); });
  };
  APPENDFS_ASSIGN_OR_RETURN(
      self->member_,
      RaftMember::Start(*self->storage_.log, *self->storage_.tables, *self->source_, self->links_,
                        {address, follow, context.options.on_failure}));
  RunLinksOn(self->links_, kConsensusThreads, RawRaftNode::RunOnGoThread);
  context.port.RunMembersOn(&self->links_);
  self->raft_started_ = true;
  context.member.Publish(*self);
  follow();
  self->watch_->Post([self, &watch = *self->watch_] { self->PeriodicCheck(watch); });
  self->watch_->Post([self, &watch = *self->watch_] { self->ProbeMasters(watch); });
  return master;
}

ReplicatedMaster::ReplicatedMaster(const ProcessContext& context, Storage storage,
                                   std::string address, Duration since)
    : context_(context),
      storage_(std::move(storage)),
      address_(std::move(address)),
      since_(since),
      links_("consensus", kConsensusThreads, context.credentials),
      source_(MakeTablesSource(cluster_uuid(), context.credentials)),
      leader_poller_(std::make_shared<LeaderPoller>(context.links, context.timers, context.clock,
                                                    cluster_uuid(), context.tracker)),
      watch_(MakeThreadExecutor("masters-watch")),
      thread_(MakeThreadExecutor("takeover")) {}

ReplicatedMaster::~ReplicatedMaster() {
  if (!member_) return;
  if (member_->leads() != 0 && !IsOnlyVoter())
    if (const absl::Status gone = member_->TransferLeadership(MemberId()); !gone.ok())
      LOG(WARNING) << "cannot transfer the leadership before stopping: " << gone.message();
  // Abort pending commits, because a quorum may never return.
  if (!IsOnlyVoter()) member_->Release(term_);
  Run([this] {
    if (leader_state_ && IsOnlyVoter()) {
      context_.leading.Revoke();
      leader_state_->Finish();
    }
    StopRaft();
  });
}

absl::StatusOr<std::unique_ptr<ChunkMapCache>> ReplicatedMaster::Detach() {
  Run([this] {
    context_.port.Wait();
    StopRaft();
  });
  APPENDFS_RETURN_IF_ERROR(storage_.tables->Flush());
  return std::make_unique<ChunkMapCache>(storage_.tables->image().Copy());
}

void ReplicatedMaster::Run(absl::AnyInvocable<void() &&> work) {
  absl::Notification done;
  thread_->Post([&] {
    std::move(work)();
    done.Notify();
  });
  done.WaitForNotification();
}

void ReplicatedMaster::PeriodicCheck(Executor& watch) {
  member_->SetDiskState(!context_.disk_space.Check().ok(), !context_.disk_space.Warning().empty());
  if (context_.credentials) member_->SetIdentityError(context_.credentials->reload_error());
  member_->SetConfiguration(ReadLocalConfiguration(context_.options, *MakePosixFileSystem()));
  member_->SetWaitingServers(context_.waiting.List());
  if (!member_->Leads()) {
    event_reporter_.reset();
    transfer_policy_.Reset();
  } else {
    if (!event_reporter_) event_reporter_.emplace(context_.events);
    v1::ListMastersResponse masters = member_->List();
    context_.link_table.FillList(masters);
    event_reporter_->Update(masters);
    MaybeTransferLeadership(masters);
  }
  watch.PostAfter(kCheckInterval, [this, &watch] { PeriodicCheck(watch); });
}

void ReplicatedMaster::ProbeMasters(Executor& watch) {
  std::vector<std::string> addresses;
  const v1::MasterList list = member_->masters();
  for (const v1::MasterMember& master : list.masters())
    addresses.push_back(MemberId(master.member_id()) == member_->self() ? address_
                                                                        : master.address());
  context_.link_table.Update(address_, addresses);
  std::erase_if(probes_,
                [&](const auto& one) { return std::ranges::count(addresses, one.first) == 0; });
  v1::LeaderCall call;
  call.set_wants_broken_links(true);
  for (const std::string& address : addresses) {
    if (address == address_) continue;
    std::shared_ptr<MasterProbe>& probe = probes_[address];
    if (!probe)
      probe = std::make_shared<MasterProbe>(context_.links, context_.timers, context_.clock,
                                            address, cluster_uuid());
    probe->Send(call, [&table = context_.link_table, address](const MasterProbe::Result& result) {
      table.OnProbe(address, result);
    });
  }
  watch.PostAfter(kMasterProbeInterval, [this, &watch] { ProbeMasters(watch); });
}

// Transfers the leadership if another master is better suited. In particular, new metadata needs a
// leader with free space, and a master that cannot write at all has to exit.
void ReplicatedMaster::MaybeTransferLeadership(const v1::ListMastersResponse& masters) {
  const std::optional<LeaderTransferPolicy::Recommendation> recommendation =
      transfer_policy_.Evaluate(masters, context_.disk_space.Check(), CountReachability(masters),
                                context_.clock.Monotonic());
  if (!recommendation) return;
  const absl::Status gone = member_->TransferLeadership(recommendation->to);
  LOG(WARNING) << recommendation->why
               << "; transferring the leadership: " << (gone.ok() ? "done" : gone.message());
}

LeaderTransferPolicy::ServerReachability ReplicatedMaster::CountReachability(
    const v1::ListMastersResponse& masters) const {
  std::map<MemberId, std::vector<ServerId>> waiting;
  for (const v1::MasterState& master : masters.masters())
    if (const MemberId other(master.member().member_id()); other != member_->self())
      if (auto servers = member_->ServersWaitingAt(other); !servers.empty())
        waiting[other] = std::move(servers);
  LeaderTransferPolicy::ServerReachability reach;
  const auto leading = context_.leading.Acquire();
  if (waiting.empty() || !leading) return reach;
  v1::GetStatusResponse status;
  leading->context().chunks.FillStatus(status);
  reach.rolled_back = status.rolled_back();
  const v1::ListServersResponse known = leading->context().chunks.ListServers();
  for (const v1::ServerInfo& server : known.servers()) {
    if (server.alive()) {
      ++reach.here;
      continue;
    }
    for (const auto& [other, servers] : waiting)
      reach.elsewhere[other] += std::ranges::count(servers, ServerId(server.server_id()));
  }
  return reach;
}

void ReplicatedMaster::StopRaft() {
  watch_.reset();
  probes_.clear();
  context_.link_table.Update(address_, {});
  leader_poller_->SetLeader("");
  StepDown();
  context_.port.RunMembersOn(nullptr);
  context_.member.Revoke();
  member_.reset();
}

bool ReplicatedMaster::IsOnlyVoter() const {
  int others = 0;
  const v1::MasterList list = member_->masters();
  for (const v1::MasterMember& master : list.masters())
    others += master.votes() && MemberId(master.member_id()) != member_->self();
  return others == 0;
}

void ReplicatedMaster::UpdateRole() {
  if (!member_) return;  // Raft has already stopped
  const uint64_t term = member_->leads();
  if (leader_state_ && (term != term_ || term == lost_term_)) StepDown();
  if (!leader_state_ && term != 0 && term != lost_term_) TakeOver(term);
  if (leader_state_) return leader_poller_->SetLeader("");
  context_.port.Follow();
  const MemberId leader = member_->leader();
  const std::string address = leader == member_->self() ? "" : member_->AddressOf(leader);
  if (address.empty()) context_.tracker.ClearLeader();
  leader_poller_->SetLeader(address);
}

absl::Status ReplicatedMaster::CopyTables(
    const v1::CopyTablesRequest& request, const std::optional<Subject>& caller,
    const std::function<absl::Status(v1::CopyTablesPiece)>& sink) {
  if (request.cluster_uuid() != cluster_uuid())
    return MakeError(v1::WRONG_CLUSTER, StrCat("this is a master of cluster ", cluster_uuid()));
  const std::unique_ptr<KeyValueReader> tables = storage_.tables->Snapshot();
  APPENDFS_RETURN_IF_ERROR(CheckMayCopyMetadata(*tables, caller));
  APPENDFS_ASSIGN_OR_RETURN(const LogPosition position, GetLogPosition(*tables));
  if (position.index < request.least_index() || position == LogPosition())
    return MakeError(v1::NOT_READY,
                     StrCat("master ", address_, " is too far behind to provide the snapshot"));
  member_->PinLogFrom(position);
  v1::CopyTablesPiece first;
  first.set_index(position.index);
  first.set_term(position.term);
  APPENDFS_ASSIGN_OR_RETURN(*first.mutable_masters(), GetMasters(*tables));
  first.set_bytes(table_bytes());
  APPENDFS_RETURN_IF_ERROR(sink(std::move(first)));
  Duration pinned_at = context_.clock.Monotonic();
  const auto send = [&](std::string_view bytes) {
    // Renew the pin, because sending large tables takes longer than one pin lasts.
    if (const Duration now = context_.clock.Monotonic(); now > pinned_at + kLogPinRenewal) {
      member_->PinLogFrom(position);
      pinned_at = now;
    }
    v1::CopyTablesPiece piece;
    piece.set_data(bytes.data(), bytes.size());
    return sink(std::move(piece));
  };
  v1::CopyTablesPiece last;
  APPENDFS_ASSIGN_OR_RETURN(
      const v1::BackupTotals totals,
      WriteBackup(*tables, context_.clock.WallNanos(), send, BackupUse::kSnapshot));
  last.set_bytes(totals.bytes());
  last.set_crc32c(totals.crc32c());
  return sink(std::move(last));
}

Duration ReplicatedMaster::LeadsFor() const {
  // Read the lease before the term, so that the lease is not from a later term.
  const Duration lease = member_->LeadsFor();
  return member_->leads() == term_ ? lease : Duration::zero();
}

LeaderDependencies ReplicatedMaster::MakeLeaderDependencies(uint64_t term) {
  LeaderDependencies dependencies = context_.ForLeader(/*lease=*/*this);
  dependencies.tables = std::make_shared<ReplicatedTables>(*member_, *storage_.tables, term);
  dependencies.image = &storage_.tables->image();
  dependencies.address = address_;
  dependencies.replicated_since = since_;
  dependencies.can_transfer_leadership = [this] {
    return !IsOnlyVoter() && transfer_policy_.other_has_space();
  };
  dependencies.majority_has_space = [this] { return transfer_policy_.majority_has_space(); };
  dependencies.run_log_on = RawRaftNode::RunOnGoThread;
  dependencies.on_deposed = [this, term] {
    thread_->Post([this, term] {
      lost_term_ = term;
      UpdateRole();
    });
  };
  return dependencies;
}

void ReplicatedMaster::TakeOver(uint64_t term) {
  const Duration began = context_.clock.Monotonic();
  term_ = term;
  context_.port.Wait();
  absl::StatusOr<std::unique_ptr<LeaderState>> begun =
      LeaderState::Begin(MakeLeaderDependencies(term), context_.options);
  if (HasReason(begun.status(), v1::NOT_LEADER)) return;
  if (!begun.ok()) return context_.options.on_failure(begun.status());
  leader_state_ = *std::move(begun);
  const uint64_t incarnation = leader_state_->context().incarnation;
  context_.leading.Publish(*leader_state_);
  context_.tracker.SetLeader({incarnation, address_});
  context_.port.Lead();
  const auto took =
      std::chrono::duration_cast<std::chrono::milliseconds>(context_.clock.Monotonic() - began);
  context_.events.Emit({"master-took-over", ClusterEvent::Level::kInfo,
                        StrCat("master ", address_, " is now the leader, incarnation ", incarnation,
                               " (after ", took.count(), " ms)")});
}

// The order matters: first stop new requests, then abort pending commits, and only then destroy the
// LeaderState.
void ReplicatedMaster::StepDown() {
  if (!leader_state_) return;
  context_.tracker.ClearLeader();
  context_.leading.Revoke();
  member_->Release(term_);
  leader_state_.reset();
  context_.events.Emit({"master-deposed", ClusterEvent::Level::kInfo,
                        StrCat("master ", address_, " is no longer the leader")});
}

}  // namespace appendfs
