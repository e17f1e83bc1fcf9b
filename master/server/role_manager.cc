#include "master/server/role_manager.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
#include "common/os/listen_sockets.h"
#include "common/str_cat.h"
#include "common/util/adaptive_timeout.h"
#include "common/util/address_list.h"
#include "common/util/units.h"
#include "master/auth/identities.h"
#include "master/calls/client_stream.h"
#include "master/raft/raw_raft_node.h"
#include "master/services/masters_client.h"
#include "master/state/format.h"
#include "master/state/identity_table.h"
#include "master/state/root_only.h"
#include "master/storage/data_directory.h"

namespace appendfs {
namespace {

constexpr Duration kFirstElectionTimeout = std::chrono::seconds(10);
constexpr absl::Duration kJoinRetryInterval = absl::Milliseconds(200);
// The initial timeout of a request to another master while joining.
constexpr Duration kJoinTimeout = std::chrono::seconds(2);
constexpr int kLogEveryAttempts = 50;  // log once per this many join attempts
// How long the other masters may still consider a killed master to be running.
constexpr Duration kStaleMemberWindow = std::chrono::seconds(3);
constexpr absl::Duration kIdentitySyncTimeout = absl::Seconds(3);

const v1::MasterState* FindMaster(const v1::ListMastersResponse& list, uint64_t member,
                                  std::string_view address) {
  for (const v1::MasterState& state : list.masters())
    if (member != 0 ? state.member().member_id() == member
                    : IsSameAddress(state.member().address(), std::string(address)))
      return &state;
  return nullptr;
}

// Checks that a joining master expects this cluster, and has enough free space for the tables.
absl::Status CheckFits(const v1::JoinMastersRequest& wanted, const std::string& cluster_uuid,
                       uint64_t table_bytes) {
  if (!wanted.cluster_uuid().empty() && wanted.cluster_uuid() != cluster_uuid)
    return MakeError(v1::WRONG_CLUSTER, StrCat("the masters to join belong to cluster ",
                                               cluster_uuid, ", not ", wanted.cluster_uuid()));
  if (wanted.has_room_bytes() && wanted.room_bytes() < 2 * table_bytes)
    return MakeError(v1::NO_SPACE,
                     StrCat("the metadata takes ", BytesToString(table_bytes),
                            ", and twice that is needed on the disk of master ", wanted.address()));
  return absl::OkStatus();
}

// Makes the leader update the masters' identities after a membership change, and waits for that. If
// this leader does not finish in time, it or its successor catches up at a later tick.
void SyncMasterIdentities(Revocable<LeaderState>& leading) {
  const auto synced = std::make_shared<absl::Notification>();
  {
    // Release the reference before waiting, because a leader that steps down blocks until it is
    // released.
    const auto leader = leading.Acquire();
    if (!leader || !leader->identities()) return;
    leader->identities()->SyncMasterIdentities([synced] { synced->Notify(); });
  }
  synced->WaitForNotificationWithTimeout(kIdentitySyncTimeout);
}

}  // namespace

// --- startup and shutdown ------------------------------------------------------------------

absl::Status RoleManager::Start(const ProcessContext& context) {
  context_.emplace(context);
  APPENDFS_RETURN_IF_ERROR(StartFromDataDir());
  started_ = true;
  context.identity_updater.Begin(address_);
  return absl::OkStatus();
}

absl::Status RoleManager::StartFromDataDir() {
  const ProcessContext& context = *context_;
  absl::MutexLock lock(&changing_);
  const std::string& data_dir = context.options.data_dir;
  APPENDFS_ASSIGN_OR_RETURN(const bool is_member, HasConsensusLog(context.files, data_dir));
  APPENDFS_ASSIGN_OR_RETURN(const bool holds, HoldsMetadata(context.files, data_dir));
  if (!is_member && (holds || context.options.join.empty())) {
    LOG_IF(INFO, !context.options.join.empty() && !context.options.invitation)
        << "--join is ignored: " << data_dir << " already holds a cluster";
    APPENDFS_RETURN_IF_ERROR(StartStandalone(nullptr));
    APPENDFS_RETURN_IF_ERROR(Listen());
    APPENDFS_RETURN_IF_ERROR(BeginIdentity());
    standalone_->Serve(address_);
    return absl::OkStatus();
  }
  APPENDFS_RETURN_IF_ERROR(Listen());
  if (!is_member) APPENDFS_RETURN_IF_ERROR(JoinOthers());
  return StartAsMember(nullptr);
}

absl::Status RoleManager::Listen() {
  const MasterOptions& options = context_->options;
  APPENDFS_RETURN_IF_ERROR(context_->port.Listen(options.listen));
  address_ = options.advertise.empty() ? AdvertisedAddress(options.listen, context_->port.port())
                                       : options.advertise;
  listens_ = true;
  context_->port.ListenLocally(options.data_dir + "/admin.sock");
  return absl::OkStatus();
}

absl::Status RoleManager::BeginIdentity() {
  const MasterOptions& options = context_->options;
  LeaderState& leadership = standalone_->leader_state();
  const bool is_new = leadership.bootstrapped_cluster();
  APPENDFS_ASSIGN_OR_RETURN(const bool must_close, MustClose(*leadership.context().log.Snapshot()));
  if (must_close) APPENDFS_RETURN_IF_ERROR(leadership.identities()->BeginClosed());
  APPENDFS_RETURN_IF_ERROR(context_->identity.Sync(*leadership.context().log.Snapshot(), address_));
  if (context_->credentials->refuses_open()) return absl::OkStatus();
  if (options.must_be_closed && options.join.empty())
    return MakeError(v1::INVALID,
                     StrCat(options.data_dir,
                            " holds an open cluster: start it without --closed, then close it with "
                            "'appendfs admin close'"));
  if (options.closed)
    LOG(WARNING) << "this cluster is open (unauthenticated): close it with 'appendfs admin close'";
  if (is_new && !IsLoopbackAddress(address_))
    context_->events.Emit(
        {"cluster-open", ClusterEvent::Level::kWarning,
         StrCat("any host that can reach ", address_,
                " can read, change and remove everything: close this cluster with "
                "'appendfs admin close'")});
  return absl::OkStatus();
}

absl::Status RoleManager::StartStandalone(std::unique_ptr<ChunkMapCache> image) {
  APPENDFS_ASSIGN_OR_RETURN(standalone_, StandaloneMaster::Start(*context_, std::move(image)));
  const LeaderContext& leading = standalone_->leader_state().context();
  if (standalone_->leader_state().bootstrapped_cluster())
    LOG(INFO) << "new cluster " << leading.cluster_uuid << " in " << context_->options.data_dir;
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList masters, GetMasters(*leading.log.Snapshot()));
  generation_ = masters.generation();
  context_->port.SetCluster(leading.cluster_uuid);
  return absl::OkStatus();
}

absl::Status RoleManager::StartAsMember(std::unique_ptr<ChunkMapCache> image) {
  const std::string& data_dir = context_->options.data_dir;
  Duration since = context_->clock.Monotonic();
  if (image) since -= ClientStream::kCacheLease - ClientStream::kReplicatedCacheLease;
  ReplicatedMaster::Storage storage;
  APPENDFS_ASSIGN_OR_RETURN(storage.log, OpenConsensusLog(context_->files, data_dir));
  const std::string cluster = storage.log->self().cluster_uuid, &wanted = context_->options.cluster;
  if (!wanted.empty() && wanted != cluster)
    return MakeError(v1::WRONG_CLUSTER,
                     StrCat(data_dir, " holds cluster ", cluster, ", not ", wanted));
  APPENDFS_ASSIGN_OR_RETURN(storage.tables,
                            MemberTables::Open(context_->files, data_dir, std::move(image)));
  // The other masters and this one's identity know it by the spelling with which it has joined.
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList masters, GetMasters(*storage.tables));
  for (const v1::MasterMember& member : masters.masters())
    if (IsSameAddress(member.address(), address_)) address_ = member.address();
  if (!started_) APPENDFS_RETURN_IF_ERROR(context_->identity.Sync(*storage.tables, address_));
  APPENDFS_ASSIGN_OR_RETURN(
      member_, ReplicatedMaster::Start(*context_, std::move(storage), address_, since));
  context_->port.SetCluster(cluster);
  return absl::OkStatus();
}

void RoleManager::End() {
  absl::MutexLock lock(&changing_);
  standalone_.reset();
  member_.reset();
}

// --- joining and role changes ------------------------------------------------------------

absl::Status RoleManager::JoinOthers() {
  const MasterOptions& options = context_->options;
  APPENDFS_RETURN_IF_ERROR(RawRaftNode::Check());
  context_->port.Follow();
  std::vector<std::string> others = absl::StrSplit(options.join, ',');
  v1::JoinMastersRequest request;
  request.set_address(address_);
  request.set_cluster_uuid(options.cluster);
  APPENDFS_ASSIGN_OR_RETURN(const FileSystem::Space space,
                            context_->files.GetSpace(options.data_dir));
  request.set_room_bytes(space.available_bytes);
  const Duration begun = context_->clock.Monotonic();
  absl::StatusOr<v1::JoinMastersResponse> joined =
      MakeError(v1::NOT_READY, "no other master was contacted");
  std::map<std::string, AdaptiveTimeout> timeouts;
  for (int round = 0; !joined.ok(); ++round) {
    if (round % kLogEveryAttempts == 1)
      LOG(INFO) << "waiting for a master to join (" << options.join
                << "): " << joined.status().message();
    if (round > 0) absl::SleepFor(kJoinRetryInterval);
    for (size_t i = 0; i < others.size() && !joined.ok(); ++i) {
      const std::string other = others[i];
      if (other == address_) continue;
      AdaptiveTimeout& timeout = timeouts.try_emplace(other, kJoinTimeout).first->second;
      joined = RequestJoin(other, request, context_->credentials, timeout.Get());
      if (HasReason(joined.status(), v1::TIMED_OUT) ||
          DetailOf(joined.status()) == v1::Error::HANDSHAKE_TIMEOUT)
        timeout.OnTimeout();
      // The current leader may be a master that is not in the --join list.
      if (HasReason(joined.status(), v1::NOT_LEADER))
        for (const std::string& known :
             FetchMasterAddresses(other, context_->credentials, timeout.Get()))
          if (std::ranges::find(others, known) == others.end()) others.push_back(known);
      // INTERRUPTED is retried below: a standalone master restarts its gRPC server when it becomes
      // replicated for this request.
      if (HasReason(joined.status(), v1::ACCESS_DENIED) && !context_->credentials->identity())
        return MakeError(v1::ACCESS_DENIED,
                         StrCat(other,
                                " accepts only invited masters: run 'appendfs admin invite master' "
                                "there, and pass the join token to --join"));
      const bool may_be_gone = HasReason(joined.status(), v1::ENTRY_EXISTS) &&
                               context_->clock.Monotonic() < begun + kStaleMemberWindow;
      if (!joined.ok() && !IsTransient(joined.status()) && !may_be_gone &&
          !HasReason(joined.status(), v1::INTERRUPTED))
        return joined.status();
    }
  }
  LOG(INFO) << "joining cluster " << joined->cluster_uuid() << " as master " << joined->member_id()
            << ", " << address_;
  return CreateConsensusLog(
      context_->files, options.data_dir,
      {MemberId(joined->member_id()), joined->cluster_uuid(), joined->masters()}, LogPosition());
}

absl::Status RoleManager::CheckMayBegin() const {
  APPENDFS_RETURN_IF_ERROR(RawRaftNode::Check());
  return context_->disk_space.Check();
}

absl::Status RoleManager::CheckStarted() const {
  return started_ ? absl::OkStatus() : MakeError(v1::NOT_READY, "this master is still starting");
}

absl::Status RoleManager::Begin() {
  APPENDFS_RETURN_IF_ERROR(CheckStarted());
  absl::MutexLock lock(&changing_);
  if (member_) return absl::OkStatus();
  if (!standalone_) return MakeError(v1::NOT_READY, "this master is shutting down");
  APPENDFS_RETURN_IF_ERROR(CheckMayBegin());
  APPENDFS_RETURN_IF_ERROR(standalone_->PrepareForReplication());
  absl::Status begun = ConvertToReplicated();
  if (begun.ok() || standalone_) return begun;
  LOG(ERROR) << "cannot become a replicated master, continuing standalone: " << begun.message();
  RevertToStandalone().IgnoreError();  // on_failure has reported any error
  return begun;
}

absl::Status RoleManager::ConvertToReplicated() {
  const Duration began = context_->clock.Monotonic();
  const LeaderContext& leading = standalone_->leader_state().context();
  ConsensusLog::Self self{MemberId(), leading.cluster_uuid, {}};
  APPENDFS_ASSIGN_OR_RETURN(self.masters, GetMasters(*leading.log.Snapshot()));
  const uint64_t number = std::max<uint64_t>(self.masters.next_member_id(), 1);
  self.member = MemberId(number);
  self.masters.set_next_member_id(number + 1);
  self.masters.set_generation(self.masters.generation() + 1);
  v1::MasterMember& member = *self.masters.add_masters();
  member.set_member_id(number);
  member.set_address(address_);
  member.set_votes(true);

  absl::StatusOr<std::unique_ptr<ChunkMapCache>> image = standalone_->Detach(self.masters);
  standalone_.reset();
  APPENDFS_RETURN_IF_ERROR(image.status());
  APPENDFS_RETURN_IF_ERROR(
      CreateConsensusLog(context_->files, context_->options.data_dir, self, kInitialLogPosition));
  APPENDFS_RETURN_IF_ERROR(StartAsMember(*std::move(image)));
  absl::Notification known;
  LeaderTracker::Leader leader;
  context_->tracker.WaitForLeader(0, kFirstElectionTimeout, [&](const LeaderTracker::Leader& now) {
    leader = now;
    known.Notify();
  });
  known.WaitForNotification();
  if (leader.incarnation == 0) return MakeError(v1::TIMED_OUT, "the first Raft election timed out");
  const auto took =
      std::chrono::duration_cast<std::chrono::milliseconds>(context_->clock.Monotonic() - began);
  LOG(INFO) << "now running as the first replicated master, after a pause of " << took.count()
            << " ms";
  return absl::OkStatus();
}

absl::Status RoleManager::RevertToStandalone() {
  absl::Status standalone = TryRevertToStandalone();
  if (!standalone.ok()) {
    member_.reset();
    context_->options.on_failure(standalone);
  }
  return standalone;
}

absl::Status RoleManager::TryRevertToStandalone() {
  std::unique_ptr<ChunkMapCache> image;
  if (member_) {
    APPENDFS_ASSIGN_OR_RETURN(image, member_->Detach());
    member_.reset();
  }
  APPENDFS_RETURN_IF_ERROR(RemoveConsensusLog(context_->files, context_->options.data_dir));
  APPENDFS_RETURN_IF_ERROR(StartStandalone(std::move(image)));
  standalone_->Serve(address_);
  return absl::OkStatus();
}

// --- membership -----------------------------------------------------------------------------

v1::ListMastersResponse RoleManager::List() const {
  v1::ListMastersResponse list;
  if (!context_) return list;
  if (const auto member = context_->member.Acquire())
    list = member->member().List();
  else
    list.set_generation(generation_);
  context_->link_table.FillList(list);
  list.set_incarnation(context_->tracker.leader().incarnation);
  return list;
}

absl::Status RoleManager::CheckLeads() const {
  if (!member_) return MakeError(v1::NOT_READY, "this master is standalone, or shutting down");
  return member_->member().Leads() ? absl::OkStatus() : NotLeaderError(context_->tracker.leader());
}

absl::StatusOr<v1::JoinMastersResponse> RoleManager::Join(const v1::JoinMastersRequest& request,
                                                          const std::optional<Subject>& caller) {
  APPENDFS_RETURN_IF_ERROR(CheckStarted());
  const std::string& address = request.address();
  if (const bool here = IsLoopbackAddress(address_); here != IsLoopbackAddress(address))
    return MakeError(
        v1::INVALID,
        StrCat(here ? "this master" : "the new master", " serves at ", here ? address_ : address,
               ", where others cannot reach it: start it with --listen or --advertise "
               "HOST:PORT"));
  const auto check_may_join = [&](const KeyValueReader& tables) -> absl::Status {
    APPENDFS_RETURN_IF_ERROR(CheckMayCopyMetadata(tables, caller));
    return CheckServerRelease(tables, request.version(), StrCat("master ", address));
  };
  if (List().masters().empty()) {
    if (const auto standalone = context_->leading.Acquire()) {
      APPENDFS_RETURN_IF_ERROR(check_may_join(*standalone->context().log.Snapshot()));
      APPENDFS_RETURN_IF_ERROR(CheckFits(request, standalone->context().cluster_uuid, 0));
    }
    // Becoming replicated shuts down the gRPC server that handles this request, so the caller has
    // to retry.
    APPENDFS_RETURN_IF_ERROR(Begin());
    return MakeError(v1::NOT_READY, "this master has just switched to replication: try again");
  }
  absl::MutexLock lock(&changing_);
  APPENDFS_RETURN_IF_ERROR(CheckLeads());
  APPENDFS_RETURN_IF_ERROR(check_may_join(*member_->Tables()));
  APPENDFS_RETURN_IF_ERROR(CheckFits(request, member_->cluster_uuid(), member_->table_bytes()));
  RaftMember& member = member_->member();
  const v1::ListMastersResponse list = List();
  if (const v1::MasterState* there = FindMaster(list, 0, address)) {
    if (there->reachable())
      return MakeError(v1::ENTRY_EXISTS, StrCat("a master is already running at ", address,
                                                ", with another data directory"));
    // The joining master's data directory is empty, so the previous member at this address will
    // never return.
    APPENDFS_RETURN_IF_ERROR(member.Remove(MemberId(there->member().member_id())));
  }
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterMember added, member.Add(address));
  context_->tracker.NotifyAll();
  v1::JoinMastersResponse response;
  response.set_cluster_uuid(member_->cluster_uuid());
  response.set_member_id(added.member_id());
  *response.mutable_masters() = member.masters();
  response.set_table_bytes(member_->table_bytes());
  return response;
}

absl::StatusOr<v1::RemoveMasterResponse> RoleManager::Remove(const v1::RemoveMasterRequest& which,
                                                             bool is_local) {
  APPENDFS_RETURN_IF_ERROR(CheckStarted());
  absl::MutexLock lock(&changing_);
  // A follower may not know yet about the master that is to be removed.
  if (member_) APPENDFS_RETURN_IF_ERROR(CheckLeads());
  v1::RemoveMasterResponse response;
  const v1::ListMastersResponse list = List();
  const v1::MasterState* there = FindMaster(list, which.member_id(), which.address());
  if (!there && which.member_id() == 0)
    return MakeError(v1::NO_ENTRY, StrCat("there is no master ", which.address(),
                                          ": see 'appendfs admin masters'"));
  if (!member_) return response;  // the request is a retry of a completed removal
  if (!is_local)
    APPENDFS_RETURN_IF_ERROR(CheckNothingRetained(*member_->Tables(), "remove a master"));
  RaftMember& member = member_->member();
  // The identity of a master that has only just joined may not be linked to its member id yet.
  SyncMasterIdentities(context_->leading);
  if (there && list.masters_size() > 1)
    APPENDFS_RETURN_IF_ERROR(member.Remove(MemberId(there->member().member_id())));
  *response.mutable_left() = member.masters().masters();
  // Revert to standalone even if this call removed no master: none had joined yet, or the process
  // exited before this point during an earlier removal.
  if (response.left_size() == 1) APPENDFS_RETURN_IF_ERROR(RevertToStandalone());
  SyncMasterIdentities(context_->leading);  // Revoke the removed master's identity before replying.
  return response;
}

absl::StatusOr<v1::LeadResponse> RoleManager::Lead(const std::string& address, bool is_local) {
  APPENDFS_RETURN_IF_ERROR(CheckStarted());
  absl::MutexLock lock(&changing_);
  const v1::ListMastersResponse list = List();
  const v1::MasterState* next = address.empty() ? nullptr : FindMaster(list, 0, address);
  v1::LeadResponse response;
  response.set_leader(address);
  // The transfer can cut off its own reply, and a local caller cannot retry at the new leader.
  if (is_local && next && next->leads()) return response;
  APPENDFS_RETURN_IF_ERROR(CheckLeads());
  RaftMember& member = member_->member();
  if (!address.empty() && !next)
    return MakeError(v1::NO_ENTRY, StrCat("there is no master with the address ", address,
                                          ": see 'appendfs admin masters'"));
  if (next && next->leads()) return response;
  if (!is_local)
    APPENDFS_RETURN_IF_ERROR(CheckNothingRetained(*member_->Tables(), "transfer leadership"));
  APPENDFS_RETURN_IF_ERROR(
      member.TransferLeadership(next ? MemberId(next->member().member_id()) : MemberId()));
  const v1::MasterList now = member.masters();
  for (const v1::MasterMember& master : now.masters())
    if (MemberId(master.member_id()) == member.leader()) response.set_leader(master.address());
  return response;
}

std::vector<std::string> RoleManager::Addresses() const {
  std::vector<std::string> addresses;
  const v1::ListMastersResponse list = List();
  for (const v1::MasterState& master : list.masters())
    addresses.push_back(master.member().address());
  if (addresses.empty() && listens_) addresses.push_back(address_);
  return addresses;
}

absl::Status RoleManager::CopyTables(const v1::CopyTablesRequest& request,
                                     const std::optional<Subject>& caller,
                                     const std::function<absl::Status(v1::CopyTablesPiece)>& sink) {
  const auto member = context_->member.Acquire();
  if (!member) return MakeError(v1::NOT_READY, "this master is standalone");
  return member->CopyTables(request, caller, sink);
}

}  // namespace appendfs
