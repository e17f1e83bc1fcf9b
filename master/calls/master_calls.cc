#include "master/calls/master_calls.h"

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "common/expected_cluster.h"
#include "common/log_chain.h"
#include "common/planted.h"
#include "common/protocol.h"
#include "common/security/audit.h"
#include "common/security/subject.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "master/activity/activity_monitor.h"
#include "master/base/master_addresses.h"
#include "master/base/peer_version.h"
#include "master/calls/lease_check.h"
#include "master/calls/security_update.h"
#include "master/sessions/locks.h"
#include "master/state/accepted_batches.h"
#include "master/state/chunk_pages.h"
#include "master/state/dormant_entries.h"
#include "master/state/format.h"
#include "master/state/identity_table.h"
#include "master/state/quota_left.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/state/rotation_rules.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr Duration kMaxTailWait = std::chrono::seconds(30);
// A quarter of the caller's timeout, within these limits, is left for the response, so that the
// caller learns the cause of the delay even from a busy master.
constexpr Duration kMinResponseMargin = std::chrono::milliseconds(50);
constexpr Duration kMaxResponseMargin = std::chrono::milliseconds(500);
constexpr size_t kMaxDescriptionBytes = 1024;
constexpr int kMaxOpenedAhead = 64;
// Timeout for opening a tail chunk that no client has requested yet.
constexpr Duration kEarlyTailTimeout = std::chrono::seconds(2);

std::vector<InodeId> ToInodes(const google::protobuf::RepeatedField<uint64_t>& numbers) {
  std::vector<InodeId> inodes;
  inodes.reserve(numbers.size());
  for (uint64_t number : numbers) inodes.emplace_back(number);
  return inodes;
}

std::vector<ChunkHandle> GarbageOf(const v1::MetaResult& result) {
  std::vector<ChunkHandle> handles;
  for (uint64_t handle : result.garbage()) handles.emplace_back(handle);
  return handles;
}

// Returns the file size that `plan` shows, or nullopt if its last chunk is not at rest.
std::optional<uint64_t> SizeAtRest(const v1::FilePlan& plan) {
  const v1::Chunk* last = LastChunkOf(plan);
  if (last == nullptr) return 0;
  if (last->state() != v1::SEALED && last->state() != v1::PARKED) return std::nullopt;
  return last->base_offset() + last->length();
}

// Returns true if the file is final, and has not grown since `plan` was read.
bool IsFinalAsPlanned(const KeyValueReader& tables, const v1::FilePlan& plan) {
  const absl::StatusOr<v1::InodeRecord> file = GetInode(tables, InodeId(plan.attributes().inode()));
  if (!file.ok()) return false;
  const absl::StatusOr<std::optional<uint64_t>> size = FinalSize(tables, *file);
  return size.ok() && size->has_value() && *size == SizeAtRest(plan);
}

#define APPENDFS_DEFINE_TO_META_OP(Name, Request, Response, field, ...) \
  v1::MetaOp ToMetaOp(const v1::Request& request) {                     \
    v1::MetaOp op;                                                      \
    *op.mutable_##field() = request;                                    \
    return op;                                                          \
  }
APPENDFS_FOR_EACH_MUTATION(APPENDFS_DEFINE_TO_META_OP)
#undef APPENDFS_DEFINE_TO_META_OP

// Returns the client if the operation creates a file that the client is about to append to.
std::optional<ClientId> AppenderOfNewFile(const v1::MetaOp& op) {
  if (!op.make_node().open() || !op.make_node().appends()) return std::nullopt;
  return ClientId(op.make_node().mutation().client_id());
}

// Returns the response to a namespace mutation, with the new entries of the inodes that it changed.
template <class Response>
Response WithChangedEntries(const MasterReads& reads, v1::MetaResult& result, Response& response) {
  if (result.changed().empty()) return std::move(response);
  response.mutable_after()->set_index(result.index());
  response.mutable_after()->mutable_entries()->Swap(result.mutable_changed());
  for (v1::Entry& entry : *response.mutable_after()->mutable_entries()) reads.FillTail(entry);
  return std::move(response);
}

// Moves the response to a mutation out of its result. A response that has fields needs a branch.
template <class Response>
Response TakeResponse(const MasterReads& reads, v1::MetaResult& result) {
  if constexpr (std::is_same_v<Response, v1::Entry>) {
    reads.FillTail(*result.mutable_entry());
    return std::move(*result.mutable_entry());
  } else if constexpr (std::is_same_v<Response, v1::MakeNodeResponse>) {
    reads.FillTail(*result.mutable_make_node()->mutable_entry());
    return WithChangedEntries(reads, result, *result.mutable_make_node());
  } else if constexpr (std::is_same_v<Response, v1::UnlinkResponse>) {
    return WithChangedEntries(reads, result, *result.mutable_unlink());
  } else if constexpr (std::is_same_v<Response, v1::RenameResponse>) {
    return WithChangedEntries(reads, result, *result.mutable_rename());
  } else {
    return Response();
  }
}

absl::Status AuditDrop(const LeaderContext& context, ClientId client, const Caller& caller,
                       const v1::DroppedBacklog& dropped) {
  if (context.audit == nullptr) return absl::OkStatus();
  AuditEntry entry{.act = "Spool/Drop"};
  APPENDFS_ASSIGN_OR_RETURN(const auto identity,
                            FindIdentity(*context.log.Snapshot(), caller.identity));
  if (identity) entry.identity = StrCat(RoleName(identity->role()), " ", identity->name());
  const absl::Time time = absl::FromUnixNanos(static_cast<int64_t>(dropped.time_ns()));
  entry.target =
      StrCat("client=", client, " inode=", dropped.inode(), " bytes=", dropped.bytes(),
             " time=", absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", time, absl::UTCTimeZone()),
             " user=", dropped.user(), " path=", dropped.path());
  context.audit->Done(std::move(entry));
  return absl::OkStatus();
}

// Returns the request for the chunk after `tail`, which will have the caller's dormant entry.
v1::OpenTailRequest WakeRequest(v1::OpenTailRequest request, const v1::Chunk& tail) {
  request.set_failed_handle(tail.handle());
  request.set_failed_epoch(tail.epoch());
  request.set_failed_reason(v1::CHUNK_FULL);
  request.set_is_dormant(true);
  return request;
}

// Clients send no stamps until they have been told the time.
void FillTime(const LeaderContext& context, auto& response) {
  if (!AllowsStamps(*context.log.Snapshot())) return;
  response.set_time_ns(context.clock.WallNanos());
  response.set_is_time_in_doubt(context.agreed_clock && context.agreed_clock->IsInDoubt());
}

}  // namespace

ClientId RecentSessionRequests::Record(uint64_t identity, uint64_t request_id, ClientId opened) {
  const Key key(identity, request_id);
  absl::MutexLock lock(&mutex_);
  if (const auto [known, is_new] = clients_.try_emplace(key, opened); !is_new) {
    if (!sessions_.IsLive(known->second)) known->second = opened;
    return known->second;
  }
  oldest_first_.push_back(key);
  if (oldest_first_.size() > kMaxRequests) {
    clients_.erase(oldest_first_.front());
    oldest_first_.pop_front();
  }
  return opened;
}

absl::Status MasterCalls::CheckIncarnation(uint64_t incarnation) const {
  if (incarnation == 0 || incarnation == context_.incarnation || PLANTED(kAnyIncarnation))
    return absl::OkStatus();
  return MakeError(v1::NOT_LEADER, StrCat("the request is for leader incarnation ", incarnation,
                                          ", but this is incarnation ", context_.incarnation));
}

absl::Status MasterCalls::CheckSession(uint64_t client) const {
  return context_.sessions.Check(ClientId(client));
}

// --- sessions ------------------------------------------------------------------

void MasterCalls::OpenSession(const v1::OpenSessionRequest& request,
                              Reply<v1::OpenSessionResponse> reply, const Caller& caller) {
  absl::Status compatible = CheckProtocol(request.version(), "the client");
  if (compatible.ok()) compatible = CheckExpectedCluster(request.cluster_uuid(), cluster_uuid());
  if (!compatible.ok()) return std::move(reply)(compatible);
  if (request.description().size() > kMaxDescriptionBytes)
    return std::move(reply)(MakeError(v1::INVALID, "the client's description is too long"));
  auto opened = [this, caller, request,
                 reply = std::move(reply)](absl::StatusOr<ClientId> client) mutable {
    if (!client.ok()) return std::move(reply)(client.status());
    client = DeduplicateSession(request, caller, *client);
    context_.sessions.RecordVersion(*client, PeerVersion(request.program_version()));
    v1::OpenSessionResponse response;
    *response.mutable_version() = OurProtocol();
    response.set_client_id(client->value());
    response.set_cluster_uuid(context_.cluster_uuid);
    response.set_incarnation(context_.incarnation);
    response.set_session_timeout_ms(static_cast<uint32_t>(
        std::chrono::duration_cast<std::chrono::milliseconds>(context_.sessions.timeout())
            .count()));
    response.set_chunk_bytes(context_.chunk_bytes);
    response.set_spool_owner(request.spool_owner());
    FillTime(context_, response);
    FillMasterAddresses(context_.masters, response);
    ExchangeSecurityState(*client, caller, 0, "", response);
    std::move(reply)(std::move(response));
  };
  v1::OpenSessionOp op;
  op.set_description(request.description());
  op.set_identity(caller.identity);
  if (!request.spool()) {
    op.set_keeps_removed(request.keeps_removed());
    return context_.sessions.Open(op, std::move(opened));
  }
  op.set_host(request.host());
  op.set_spool_owner(request.spool_owner());
  op.set_resume_client_id(request.resume_client_id());
  op.set_previous_owner(request.previous_owner());
  context_.sessions.OpenSpool(std::move(op), std::move(opened));
}

// Runs after the commit, because a retry usually arrives while the first attempt is in the log.
ClientId MasterCalls::DeduplicateSession(const v1::OpenSessionRequest& request,
                                         const Caller& caller, ClientId opened) {
  // A resumed spool session may have batches in flight. Only a new session may be ended here.
  if (request.request_id() == 0 || opened.value() == request.resume_client_id()) return opened;
  const ClientId first = session_requests_.Record(caller.identity, request.request_id(), opened);
  if (first != opened) context_.sessions.Close(opened, [](const absl::Status&) {});
  return first;
}

template <class Response>
void MasterCalls::ExchangeSecurityState(ClientId client, const Caller& caller, uint64_t known_state,
                                        const std::string& next_key, Response& response) const {
  if (context_.peers) context_.peers->Record(client, caller, known_state);
  if (context_.identities)
    FillSecurityState(*context_.identities, v1::ROLE_MOUNT, caller, known_state, next_key,
                      response);
}

absl::StatusOr<v1::KeepAliveResponse> MasterCalls::DoKeepAlive(const v1::KeepAliveRequest& request,
                                                               const Caller& caller) {
  ClientId client(request.client_id());
  v1::KeepAliveResponse response;
  response.set_incarnation(context_.incarnation);
  FillTime(context_, response);
  FillMasterAddresses(context_.masters, response);
  if (request.has_inherited()) {
    APPENDFS_ASSIGN_OR_RETURN(
        *response.mutable_spool_state(),
        context_.sessions.RecordInherited(client, request.inherited(), request.host()));
    return response;
  }
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  if (request.reclaim())
    for (const v1::OpenSuccessor& file : request.open_successors())
      context_.open_inodes.OpenSuccessor(client, InodeId(file.inode()), InodeId(file.log_id()));
  APPENDFS_RETURN_IF_ERROR(request.reclaim()
                               ? context_.sessions.Reclaim(client, ToInodes(request.open_inodes()))
                               : context_.sessions.KeepAlive(client, caller.identity));
  if (request.has_spool()) {
    context_.sessions.RecordFill(client, request.spool(), request.host());
    response.set_session_timeout_ms(
        static_cast<uint32_t>(context_.sessions.timeout() / std::chrono::milliseconds(1)));
  }
  if (request.has_dropped() && context_.sessions.IsSpool(client)) {
    APPENDFS_RETURN_IF_ERROR(AuditDrop(context_, client, caller, request.dropped()));
    response.set_drop_recorded(true);
  }
  // A path claim may come from another process than the session's owner.
  if (!request.has_path_claim())
    context_.sessions.RecordVersion(client, PeerVersion(request.program_version()));
  ExchangeSecurityState(client, caller, request.security_number(), request.next_key(), response);
  for (v1::RemovedLog& log : FindRemovedLogs(client)) *response.add_removed() = std::move(log);
  AddRemovedRotated(client, response);
  return response;
}

void MasterCalls::AddRemovedRotated(ClientId client, v1::KeepAliveResponse& response) const {
  const std::vector<InodeId> orphans = context_.open_inodes.OrphansHeldBy(client);
  if (orphans.empty()) return;
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  for (const InodeId inode : orphans) {
    const absl::StatusOr<v1::InodeRecord> file = GetInode(*tables, inode);
    // A large file loses its inode before its last chunks.
    if (file.ok() ? file->attributes().rotated() && file->attributes().nlink() == 0
                  : HasReason(file.status(), v1::NO_ENTRY))
      response.add_removed_rotated(inode.value());
  }
}

std::vector<v1::RemovedLog> MasterCalls::FindRemovedLogs(ClientId client) const {
  std::vector<v1::RemovedLog> removed;
  const std::vector<InodeId> logs = context_.open_inodes.OrphanedLogs(client);
  if (logs.empty()) return removed;
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  const uint64_t now_ns = context_.clock.WallNanos();
  for (const InodeId log : logs) {
    const absl::StatusOr<v1::InodeRecord> file = GetCurrentFile(*tables, log);
    if (!file.ok() || file->attributes().nlink() != 0 || !file->has_removal() ||
        (ClientId(file->removal().client_id()) == client &&
         !context_.open_inodes.WasRemovedByWriter(log)))
      continue;
    v1::RemovedLog& one = removed.emplace_back();
    one.set_log_id(log.value());
    one.set_inode(file->attributes().inode());
    one.set_name(file->removal().name());
    one.set_removed_ms_ago((now_ns - std::min(now_ns, file->removal().time_ns())) / 1'000'000);
    const auto trash = GetRecord<v1::TrashRecord>(
        *tables, Table::kOrphans, layout::IdKey(InodeId(file->attributes().inode())));
    one.set_is_kept(trash.ok() && *trash && !(*trash)->path().empty());
  }
  return removed;
}

void MasterCalls::CloseSession(const v1::CloseSessionRequest& request,
                               Reply<v1::CloseSessionResponse> reply) {
  context_.sessions.Close(ClientId(request.client_id()), request.delivered(),
                          [reply = std::move(reply)](absl::Status status) mutable {
                            if (!status.ok()) return std::move(reply)(status);
                            std::move(reply)(v1::CloseSessionResponse());
                          });
}

// --- mutations -----------------------------------------------------------------

template <class Response, class Take>
void MasterCalls::Propose(v1::MetaOp op, const v1::MutationId& mutation, Take take,
                          Reply<Response> reply) {
  if (absl::Status admitted = context_.sessions.Admit(mutation); !admitted.ok())
    return std::move(reply)(CheckLeaderLease<Response>(context_, admitted));
  if (std::optional<v1::MetaResult> first = context_.sessions.Remembered(mutation)) {
    absl::StatusOr<Response> again = FromProto(first->error());
    if (!first->has_error()) again = take(*first);
    return std::move(reply)(CheckLeaderLease(context_, std::move(again)));
  }
  const InodeId creates_in(op.make_node().parent());
  if (const std::optional<ClientId> appender = AppenderOfNewFile(op)) AddFirstChunk(*appender, op);
  v1::AllocateChunkOp chunk = op.first_chunk();
  context_.arrival_log->Propose(
      std::move(op), [this, mutation, take, creates_in, chunk = std::move(chunk),
                      reply = std::move(reply)](absl::StatusOr<v1::MetaResult> result) mutable {
        if (chunk.handle() != 0)
          context_.chunks.OnFirstChunk(
              chunk, result.ok() ? result->make_node().entry().tail() : v1::Chunk());
        if (!result.ok()) return std::move(reply)(result.status());
        context_.sessions.Remember(mutation, *result);
        if (creates_in && context_.activity && result->error().reason() == v1::QUOTA_EXCEEDED)
          context_.activity->OnCreateRefused(*context_.log.Snapshot(), creates_in);
        if (result->has_error()) return std::move(reply)(FromProto(result->error()));
        if (!result->garbage().empty()) context_.chunks.AddGarbage(GarbageOf(*result));
        if (!result->removed_rules().empty())
          context_.events->Emit(
              {"rules-removed", ClusterEvent::Level::kWarning, result->removed_rules()});
        std::move(reply)(take(*result));
      });
}

template <class Request>
void MasterCalls::Mutate(const Request& request, Reply<ResponseOf<Request>> reply) {
  using Response = ResponseOf<Request>;
  v1::MetaOp op = ToMetaOp(request);
  auto take = [this, appender = AppenderOfNewFile(op)](v1::MetaResult& result) {
    if (appender && result.make_node().created()) {
      const InodeId inode(result.make_node().entry().attributes().inode());
      if (inode_predictor_.OnCreated(inode, context_.clock.Monotonic()))
        context_.chunks.PrepareFirstChunk(inode.Next(), *appender);
    }
    return TakeResponse<Response>(reads_, result);
  };
  Propose<Response>(std::move(op), request.mutation(), take, std::move(reply));
}

// If the chunk is not ready, the chunkservers sync its replicas while the masters commit the
// create. This bypasses the InodePredictor, so that a series of refused creates shares one chunk.
void MasterCalls::AddFirstChunk(ClientId appender, v1::MetaOp& op) {
  const absl::StatusOr<uint64_t> next = GetNumber(*context_.log.Snapshot(), layout::kNextInodeKey);
  if (!next.ok()) return;
  if (std::optional<v1::AllocateChunkOp> chunk =
          context_.chunks.TakeFirstChunk(InodeId(*next), InodeId(op.make_node().parent())))
    *op.mutable_first_chunk() = *std::move(chunk);
  else
    context_.chunks.PrepareFirstChunk(InodeId(*next), appender);
}

#define APPENDFS_INSTANTIATE_MUTATE(Name, Request, Response, ...) \
  template void MasterCalls::Mutate<v1::Request>(const v1::Request&, Reply<v1::Response>);
APPENDFS_FOR_EACH_MUTATION(APPENDFS_INSTANTIATE_MUTATE)
#undef APPENDFS_INSTANTIATE_MUTATE

void MasterCalls::ExpectFile(ClientId writer) {
  const absl::StatusOr<uint64_t> next = GetNumber(*context_.log.Snapshot(), layout::kNextInodeKey);
  if (next.ok())
    context_.chunks.PrepareFirstChunk(
        inode_predictor_.Add(InodeId(*next), context_.clock.Monotonic()), writer);
}

bool MasterCalls::MayOpenTailEarly(InodeId inode) const {
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  if (RetentionTime(*tables).value_or(1) == 0)
    return true;  // common case: retention was never used
  const absl::StatusOr<std::optional<v1::InodeRecord>> file = FindInode(*tables, inode);
  if (!file.ok() || !*file || BytesCharged(**file) != 0) return true;
  const absl::StatusOr<Retention> retention = RetentionFrom(*tables, (*file)->quota());
  return !retention.ok() || retention->keep_seconds == 0;
}

bool MasterCalls::MayBeDormant(const v1::Attributes& file, ClientId sender) const {
  return IsDormant(*context_.log.Snapshot(), LogIdOf(file), sender).value_or(true);
}

void MasterCalls::BeginTail(ClientId client, InodeId inode) const {
  if (!MayOpenTailEarly(inode)) return;
  v1::OpenTailRequest request;
  request.set_client_id(client.value());
  request.set_inode(inode.value());
  context_.chunks.OpenTail(request, context_.clock.Monotonic() + kEarlyTailTimeout,
                           [](const auto&) {});
}

// --- files ---------------------------------------------------------------------

absl::StatusOr<v1::FilePlan> MasterCalls::DoOpen(const v1::OpenRequest& request) {
  ClientId client(request.client_id());
  InodeId inode(request.inode());
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  // Register the open before reading the inode, so that an inode that is found cannot be purged any
  // more.
  APPENDFS_RETURN_IF_ERROR(context_.open_inodes.Open(client, inode));
  if (absl::Status live = CheckSession(request.client_id()); !live.ok()) {
    context_.open_inodes.CloseAll(client);
    return live;
  }
  absl::StatusOr<v1::FilePlan> plan = reads_.ReadPlan(inode, request.page());
  if (!plan.ok() && !HasReason(plan.status(), v1::INPUT_OUTPUT))
    context_.open_inodes.Close(client, inode);
  if (plan.ok() && IsSuccessor(plan->attributes()))
    context_.open_inodes.OpenSuccessor(client, inode, LogIdOf(plan->attributes()));
  if (plan.ok() && !plan->sealed()) FillLimits(*plan);
  return plan;
}

void MasterCalls::OpenAhead(const v1::OpenRequest& request, v1::FilePlan& response) {
  const ClientId client(request.client_id());
  v1::OpenRequest one;
  one.set_client_id(request.client_id());
  *one.mutable_page() = request.page();
  for (int i = 0; i < std::min(request.ahead_size(), kMaxOpenedAhead); ++i) {
    one.set_inode(request.ahead(i));
    absl::StatusOr<v1::FilePlan> plan = DoOpen(one);
    if (!plan.ok()) continue;
    context_.open_inodes.SetAppendable(client, InodeId(one.inode()), false);
    // Only FinishOpen makes such a file final.
    if (!plan->sealed() || plan->is_final()) *response.add_ahead() = *std::move(plan);
  }
}

void MasterCalls::FillLimits(v1::FilePlan& plan) const {
  plan.set_near_quota(IsNearQuota(*context_.log.Snapshot(), InodeId(plan.attributes().inode()),
                                  context_.chunk_bytes));
  plan.set_nearly_full(context_.chunks.IsNearlyFull());
}

void MasterCalls::WarnOfLimits(v1::Entry& created) const {
  if (created.has_opened()) return FillLimits(*created.mutable_opened());
  v1::FilePlan plan;
  *plan.mutable_attributes() = created.attributes();
  FillLimits(plan);
  if (plan.near_quota() || plan.nearly_full()) *created.mutable_opened() = std::move(plan);
}

void MasterCalls::FinishOpen(v1::FilePlan plan, Reply<v1::FilePlan> reply) {
  if (!plan.sealed() || plan.is_final() || !SizeAtRest(plan))
    return std::move(reply)(std::move(plan));
  v1::MetaOp op;
  op.mutable_seal_file()->set_inode(plan.attributes().inode());
  context_.log.Propose(std::move(op), [this, plan = std::move(plan), reply = std::move(reply)](
                                          const absl::StatusOr<v1::MetaResult>& result) mutable {
    if (!result.ok()) return std::move(reply)(result.status());
    // An append that was admitted just before the period ended may have reopened the last chunk.
    if (result->has_chunk() && result->chunk().chunk().state() != v1::PARKED)
      context_.chunks.EndFile(result->chunk().chunk());
    plan.set_is_final(IsFinalAsPlanned(*context_.log.Snapshot(), plan));
    std::move(reply)(std::move(plan));
  });
}

void MasterCalls::AwaitChanges(absl::AnyInvocable<void(absl::Status) &&> then) {
  v1::MetaOp nothing;
  nothing.mutable_purge_orphans();
  context_.log.Propose(
      std::move(nothing),
      [then = std::move(then)](const absl::StatusOr<v1::MetaResult>& result) mutable {
        std::move(then)(result.status());
      });
}

absl::StatusOr<v1::ReleaseResponse> MasterCalls::DoRelease(const v1::ReleaseRequest& request) {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  v1::ReleaseResponse response;
  for (v1::RemovedLog& log : FindRemovedLogs(ClientId(request.client_id())))
    *response.add_removed() = std::move(log);
  for (uint64_t inode : request.inodes())
    context_.open_inodes.Close(ClientId(request.client_id()), InodeId(inode));
  for (const uint64_t inode : request.read_only())
    context_.open_inodes.SetAppendable(ClientId(request.client_id()), InodeId(inode), false);
  for (const uint64_t inode : request.appendable())
    context_.open_inodes.SetAppendable(ClientId(request.client_id()), InodeId(inode), true);
  for (const uint64_t inode : request.log_only())
    context_.open_inodes.SetLogOnly(ClientId(request.client_id()), InodeId(inode));
  context_.sessions.PurgeOrphans();
  return response;
}

void MasterCalls::OpenTail(const v1::OpenTailRequest& request, Duration timeout,
                           Reply<v1::OpenTailResponse> reply) {
  if (absl::Status live = CheckSession(request.client_id()); !live.ok())
    return std::move(reply)(CheckLeaderLease<v1::OpenTailResponse>(context_, live));
  const Duration margin = std::clamp(timeout / 4, kMinResponseMargin, kMaxResponseMargin);
  Duration wait = std::min(timeout - margin, kMaxTailWait);
  OpenCurrentTail(request, context_.clock.Monotonic() + std::max(wait, Duration(0)),
                  std::move(reply));
}

absl::StatusOr<v1::Attributes> MasterCalls::FindFileToAppend(
    const KeyValueReader& tables, const v1::OpenTailRequest& request) const {
  const InodeId inode(request.inode());
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetCurrentFile(tables, inode));
  // With one queue for the log and another for this file, a client's batches could overtake each
  // other.
  if (LogIdOf(file.attributes()) != inode && !PLANTED(kAppenderPerFile))
    return MakeError(v1::NOT_PERMITTED,
                     StrCat("inode ", inode, " continues a rotated log: append to the log's id"));
  return file.attributes();
}

void MasterCalls::OpenCurrentTail(const v1::OpenTailRequest& request, Duration deadline,
                                  Reply<v1::OpenTailResponse> reply) {
  const absl::StatusOr<v1::Attributes> file = FindFileToAppend(*context_.log.Snapshot(), request);
  if (!file.ok())
    return std::move(reply)(CheckLeaderLease<v1::OpenTailResponse>(context_, file.status()));
  v1::OpenTailRequest of_file = request;
  of_file.set_inode(file->inode());
  context_.chunks.OpenTail(
      of_file, deadline,
      [this, request, deadline, file = *file,
       reply = std::move(reply)](absl::StatusOr<v1::Chunk> chunk) mutable {
        // A refusal, and the batches that come with it, are final only if the file is still
        // current.
        const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
        if (!chunk.ok()) {
          const absl::StatusOr<v1::Attributes> now = FindFileToAppend(*tables, request);
          if (!now.ok() || now->inode() != file.inode())
            return OpenCurrentTail(request, deadline, std::move(reply));
        }
        // The check follows the choice of the tail, whose allocation may have written the row.
        if (chunk.ok() && !request.reserves_next() && !PLANTED(kTailWhileDormant)) {
          const absl::StatusOr<bool> is_dormant =
              IsDormant(*tables, LogIdOf(file), ClientId(request.client_id()));
          if (!is_dormant.ok())
            chunk = is_dormant.status();
          else if (*is_dormant)
            return OpenCurrentTail(WakeRequest(request, *chunk), deadline, std::move(reply));
        }
        if (context_.activity && !request.reserves_next())
          context_.activity->OnTail(*tables, ClientId(request.client_id()), file, chunk.status());
        std::move(reply)(
            CheckLeaderLease(context_, MakeTailResponse(*tables, request, file, std::move(chunk))));
      });
}

absl::StatusOr<v1::OpenTailResponse> MasterCalls::MakeTailResponse(
    const KeyValueReader& tables, const v1::OpenTailRequest& request, const v1::Attributes& file,
    absl::StatusOr<v1::Chunk> chunk) const {
  v1::OpenTailResponse response;
  response.set_inode(file.inode());
  // If the file cannot grow, the client may not know which of its appends have succeeded.
  const bool is_sealed = request.asks_accepted() && HasReason(chunk.status(), v1::NOT_PERMITTED);
  if (is_sealed || (request.has_in_doubt() && (HasReason(chunk.status(), v1::QUOTA_EXCEEDED) ||
                                               HasReason(chunk.status(), v1::NO_SPACE)))) {
    absl::StatusOr<v1::ClientMemory> accepted =
        AcceptedBatches(tables, InodeId(file.inode()), ClientId(request.client_id()));
    if (!accepted.ok()) return is_sealed ? accepted.status() : chunk.status();
    *response.mutable_accepted() = *std::move(accepted);
    if (!is_sealed) *response.mutable_refusal() = ToProto(chunk.status());
    return response;
  }
  APPENDFS_ASSIGN_OR_RETURN(*response.mutable_tail(), std::move(chunk));
  // Only now, because the lock may have passed on while the request waited for this epoch.
  if (const ClientId holder(request.lock_client_id()); holder && context_.locks)
    APPENDFS_RETURN_IF_ERROR(context_.locks->CheckMayAppend(holder, InodeId(request.inode())));
  response.mutable_tail()->set_log_offset(file.log_offset());
  response.mutable_tail()->set_near_quota(
      IsNearQuota(tables, InodeId(file.inode()), context_.chunk_bytes));
  context_.chunks.FillLocations(*response.mutable_tail());
  return response;
}

absl::StatusOr<v1::ReportReplicaResponse> MasterCalls::DoReportReplica(
    const v1::ReportReplicaRequest& request) {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  context_.chunks.ReportReplica(request);
  return v1::ReportReplicaResponse();
}

absl::StatusOr<v1::ReportLinkResponse> MasterCalls::ReportLink(const v1::ReportLinkRequest& request,
                                                               const std::string& peer) {
  if (absl::Status live = CheckSession(request.client_id()); !live.ok())
    return CheckLeaderLease<v1::ReportLinkResponse>(context_, live);
  return CheckLeaderLease<v1::ReportLinkResponse>(
      context_, context_.chunks.ReportLink(request, std::string(SplitAddress(peer).first)));
}

}  // namespace appendfs
