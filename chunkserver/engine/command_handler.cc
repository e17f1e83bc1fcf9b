#include "chunkserver/engine/command_handler.h"

#include <glog/logging.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "chunkserver/engine/ordered_length.h"
#include "chunkserver/engine/replica_sha256.h"
#include "common/str_cat.h"
#include "common/util/message_budget.h"
#include "common/wait.h"

namespace appendfs {
namespace {

CreateCommand ToCommand(const v1::CreateChunksRequest::Item& item) {
  CreateCommand command;
  command.replica.identity = {ChunkHandle(item.handle()), InodeId(item.inode()), item.base_offset(),
                              item.capacity()};
  command.replica.epoch = Epoch(item.epoch());
  command.replica.mtime_ns = item.mtime_ns();
  command.replica.dedup_table = item.memory();
  for (const v1::ServerAddress& member : item.members())
    command.members.push_back({ServerId(member.server_id()), member.address()});
  command.primary = ServerId(item.primary_id());
  return command;
}

absl::Status Check(const CreateCommand& command, ServerId self) {
  auto is = [](ServerId id) {
    return [id](const MemberAddress& member) { return member.id == id; };
  };
  const ReplicaIdentity& identity = command.replica.identity;
  if (!identity.handle || !identity.inode || !command.replica.epoch || identity.capacity == 0)
    return MakeError(v1::INVALID, "a chunk needs a handle, an inode, an epoch and a capacity");
  if (command.members.size() < kWriteQuorum ||
      std::none_of(command.members.begin(), command.members.end(), is(self)) ||
      std::none_of(command.members.begin(), command.members.end(), is(command.primary)))
    return MakeError(v1::INVALID, StrCat("chunk=", identity.handle, " needs at least ",
                                         kWriteQuorum, " members, with this server ", self,
                                         " and the primary ", command.primary, " among them"));
  return absl::OkStatus();
}

// Collects the results of a command's items, and responds when the last one has finished.
// Thread-safe.
template <class Response>
class ItemResults {
 public:
  ItemResults(int count, CommandHandler::Answer<Response> answer)
      : left_(count + 1), answer_(std::move(answer)) {
    for (int i = 0; i < count; ++i) response_.add_items();
  }
  // Returns the result of one item. Only the thread that finishes the item may use it, and only
  // until it does.
  auto& item(int which) { return *response_.mutable_items(which); }
  void FinishItem(int which, const absl::Status& status) {
    if (!status.ok()) *item(which).mutable_error() = ToProto(status);
    Count();
  }
  // Call once after starting all items, even if there are none.
  void AllStarted() { Count(); }

 private:
  void Count() {
    if (left_.fetch_sub(1) == 1) std::move(answer_)(std::move(response_));
  }

  std::atomic<int> left_;
  Response response_;
  CommandHandler::Answer<Response> answer_;
};

// Fills in one item of a fence response. Reads from disk only if an interrupted copy ends inside a
// block.
absl::Status FillFenceResult(ChunkStore& store, const ReplicaState& state,
                             v1::FenceResponse::Item& item) {
  const uint64_t length = state.sealed ? state.durable_length : OrderedLength(state);
  APPENDFS_ASSIGN_OR_RETURN(const uint32_t crc32c,
                            store.PrefixCrc32c(state.identity.handle, length));
  item.set_durable_length(length);
  *item.mutable_memory() = state.dedup_table;
  item.set_mtime_ns(state.mtime_ns);
  item.set_sealed(state.sealed);
  item.set_crc32c(crc32c);
  item.set_delay_seconds(state.delay_seconds);
  return absl::OkStatus();
}

std::vector<std::string> RemoteAddresses(
    const google::protobuf::RepeatedPtrField<v1::ServerAddress>& sources, ServerId self) {
  std::vector<std::string> addresses;
  for (const v1::ServerAddress& source : sources)
    if (ServerId(source.server_id()) != self && !source.address().empty())
      addresses.push_back(source.address());
  return addresses;
}

ConformCommand ToCommand(const v1::ConformRequest::Item& item, ServerId self) {
  ConformCommand command;
  command.identity = {ChunkHandle(item.handle()), InodeId(item.inode()), item.base_offset(), 0};
  command.epoch = Epoch(item.epoch());
  command.length = item.length();
  command.sources = RemoteAddresses(item.sources(), self);
  for (const v1::ConformRequest::Part& part : item.parts())
    command.parts.push_back({ChunkHandle(part.handle()), Epoch(part.epoch()), part.length(),
                             RemoteAddresses(part.sources(), self), part.sha256()});
  command.dedup_table = item.memory();
  command.mtime_ns = item.mtime_ns();
  command.seal = item.seal();
  command.check_crc = item.check_crc();
  command.crc32c = item.crc32c();
  command.sha256 = item.sha256();
  command.rescues = item.rescues();
  command.rescue_handle = ChunkHandle(item.rescue_handle());
  command.salvage = item.salvage();
  return command;
}

}  // namespace

PendingCopies::Command::Command(PendingCopies& owner, std::vector<ChunkHandle> chunks)
    : owner_(owner), chunks_(std::move(chunks)) {
  absl::MutexLock lock(&owner_.mutex_);
  for (ChunkHandle chunk : chunks_) ++owner_.commands_[chunk];
}

PendingCopies::Command::~Command() {
  absl::MutexLock lock(&owner_.mutex_);
  for (ChunkHandle chunk : chunks_)
    if (auto at = owner_.commands_.find(chunk); --at->second == 0) owner_.commands_.erase(at);
}

bool PendingCopies::Contains(ChunkHandle chunk) const {
  absl::MutexLock lock(&mutex_);
  return commands_.contains(chunk);
}

CommandHandler::CommandHandler(Engine& engine, ChunkStore& store, ReplicaReconciler& reconciler,
                               Membership& membership, size_t fence_answer_bytes)
    : engine_(engine),
      store_(store),
      reconciler_(reconciler),
      membership_(membership),
      fence_answer_bytes_(fence_answer_bytes) {}

absl::Status CommandHandler::CheckDisk(ChunkHandle handle) const {
  if (!store_.IsStalled(handle)) return absl::OkStatus();
  return MakeError(v1::NOT_READY, StrCat("chunk=", handle, ": its disk is not responding"));
}

void CommandHandler::CreateChunks(const v1::CreateChunksRequest& request,
                                  Answer<v1::CreateChunksResponse> answer) {
  if (absl::Status status = membership_.CheckCommand(request.origin()); !status.ok())
    return std::move(answer)(std::move(status));
  const auto results = std::make_shared<ItemResults<v1::CreateChunksResponse>>(request.items_size(),
                                                                               std::move(answer));
  const ServerId self = membership_.self().server;
  for (int i = 0; i < request.items_size(); ++i) {
    CreateCommand command = ToCommand(request.items(i));
    absl::Status status = Check(command, self);
    status.Update(CheckDisk(command.replica.identity.handle));
    if (!status.ok())
      results->FinishItem(i, status);
    else
      engine_.commands().Create(std::move(command), [results, i](const absl::Status& created) {
        results->FinishItem(i, created);
      });
  }
  results->AllStarted();
}

void CommandHandler::Fence(const v1::FenceRequest& request, Answer<v1::FenceResponse> answer) {
  if (absl::Status status = membership_.CheckCommand(request.origin()); !status.ok())
    return std::move(answer)(std::move(status));
  const auto results =
      std::make_shared<ItemResults<v1::FenceResponse>>(request.items_size(), std::move(answer));
  const auto budget = std::make_shared<MessageBudget>(fence_answer_bytes_);
  for (int i = 0; i < request.items_size(); ++i) {
    const ChunkHandle handle(request.items(i).handle());
    const Epoch epoch(request.items(i).epoch());
    if (const absl::Status status = CheckDisk(handle); !status.ok()) {
      results->FinishItem(i, status);
      continue;
    }
    engine_.commands().Fence(
        handle, epoch,
        [&store = store_, results, budget, i, handle,
         epoch](const absl::StatusOr<ReplicaState>& state) {
          v1::FenceResponse::Item& item = results->item(i);
          absl::Status status = state.ok() ? FillFenceResult(store, *state, item) : state.status();
          if (status.ok() && !budget->TryReserve(item.ByteSizeLong())) {
            item.Clear();
            status = MakeError(
                v1::NOT_READY,
                "the replica is fenced, but its state does not fit into the response; retry");
          }
          // Parking and reopening fence a chunk too, so success is logged only for debugging.
          LOG_IF(INFO, !status.ok() || VLOG_IS_ON(1))
              << "chunk=" << handle << " epoch=" << epoch << " fence: "
              << (status.ok() ? StrCat("length=", item.durable_length())
                              : std::string(FromAbsl(status.message())));
          results->FinishItem(i, status);
        });
  }
  results->AllStarted();
}

void CommandHandler::OpenChunks(const v1::OpenChunksRequest& request,
                                Answer<v1::OpenChunksResponse> answer) {
  if (absl::Status status = membership_.CheckRegisteredCommand(request.origin()); !status.ok())
    return std::move(answer)(std::move(status));
  const auto results = std::make_shared<ItemResults<v1::OpenChunksResponse>>(request.items_size(),
                                                                             std::move(answer));
  for (int i = 0; i < request.items_size(); ++i) {
    const v1::OpenChunksRequest::Item& item = request.items(i);
    OpenCommand command{
        ChunkHandle(item.handle()), Epoch(item.epoch()), item.length(), item.mtime_ns(), {},
        ServerId(item.primary_id())};
    for (const v1::ServerAddress& member : item.members())
      command.members.push_back({ServerId(member.server_id()), member.address()});
    if (const absl::Status status = CheckDisk(command.handle); !status.ok())
      results->FinishItem(i, status);
    else
      engine_.commands().Open(std::move(command), [results, i](const absl::Status& opened) {
        results->FinishItem(i, opened);
      });
  }
  results->AllStarted();
}

void CommandHandler::DeleteChunks(const v1::DeleteChunksRequest& request,
                                  Answer<v1::DeleteChunksResponse> answer) {
  const std::vector<uint64_t> handles(request.handles().begin(), request.handles().end());
  if (absl::Status status = membership_.AgreeToDelete(request.origin(), handles); !status.ok())
    return std::move(answer)(std::move(status));
  const auto results = std::make_shared<ItemResults<v1::DeleteChunksResponse>>(
      request.handles_size(), std::move(answer));
  for (int i = 0; i < request.handles_size(); ++i) {
    const ChunkHandle handle(handles[i]);
    auto ended = [&membership = membership_, results, i, handle](const absl::Status& deleted) {
      membership.Deleted(handle.value());
      results->FinishItem(i, deleted);
    };
    if (pending_copies_.Contains(handle))
      ended(MakeError(v1::NOT_READY,
                      StrCat("chunk=", handle, " has a pending copy; retry the deletion later")));
    else if (const absl::Status status = CheckDisk(handle); !status.ok())
      ended(status);
    else
      engine_.commands().Delete(handle, std::move(ended));
  }
  results->AllStarted();
}

void CommandHandler::Conform(v1::ConformRequest request, WorkerPool& copies,
                             Answer<v1::ConformResponse> answer) {
  std::vector<ChunkHandle> chunks;
  for (const v1::ConformRequest::Item& item : request.items()) chunks.emplace_back(item.handle());
  auto pending = std::make_unique<PendingCopies::Command>(pending_copies_, std::move(chunks));
  copies.AddThreadsForStalled(reconciler_.CountStalled());
  copies.Post([this, request = std::move(request), pending = std::move(pending),
               answer = std::move(answer)]() mutable {
    v1::ConformResponse response;
    const absl::Status status = Conform(request, response);
    pending.reset();  // the master may delete the chunks as soon as it has the response
    if (!status.ok()) return std::move(answer)(status);
    std::move(answer)(std::move(response));
  });
}

template <class Request, class Response>
absl::Status CommandHandler::WaitFor(void (CommandHandler::*command)(const Request&,
                                                                     Answer<Response>),
                                     const Request& request, Response& response) {
  absl::Status status;
  Latch done;
  (this->*command)(request, [&](absl::StatusOr<Response> answer) {
    status = answer.status();
    if (answer.ok()) response = *std::move(answer);
    done.Count();
  });
  done.Wait();
  return status;
}

absl::Status CommandHandler::CreateChunks(const v1::CreateChunksRequest& request,
                                          v1::CreateChunksResponse& response) {
  return WaitFor(&CommandHandler::CreateChunks, request, response);
}

absl::Status CommandHandler::Fence(const v1::FenceRequest& request, v1::FenceResponse& response) {
  return WaitFor(&CommandHandler::Fence, request, response);
}

absl::Status CommandHandler::OpenChunks(const v1::OpenChunksRequest& request,
                                        v1::OpenChunksResponse& response) {
  return WaitFor(&CommandHandler::OpenChunks, request, response);
}

absl::Status CommandHandler::DeleteChunks(const v1::DeleteChunksRequest& request,
                                          v1::DeleteChunksResponse& response) {
  return WaitFor(&CommandHandler::DeleteChunks, request, response);
}

absl::Status CommandHandler::Conform(const v1::ConformRequest& request,
                                     v1::ConformResponse& response) {
  APPENDFS_RETURN_IF_ERROR(membership_.CheckRegisteredCommand(request.origin()));
  const ServerId self = membership_.self().server;
  for (const v1::ConformRequest::Item& wanted : request.items()) {
    v1::ConformResponse::Item& item = *response.add_items();
    const absl::Status status = Conform(ToCommand(wanted, self), wanted.tell_sha256(), item);
    if (status.ok()) continue;
    LOG(WARNING) << "chunk=" << wanted.handle() << " epoch=" << wanted.epoch()
                 << " cannot conform to " << wanted.length() << " bytes: " << status;
    *item.mutable_error() = ToProto(status);
  }
  return absl::OkStatus();
}

absl::Status CommandHandler::Conform(ConformCommand command, bool report_sha256,
                                     v1::ConformResponse::Item& item) {
  const ChunkHandle handle = command.identity.handle;
  const uint64_t length = command.length;
  // The replica still exists, but reporting success would make the master rely on a replica that is
  // about to be deleted.
  if (membership_.IsDeleting(handle.value()))
    return MakeError(v1::NOT_READY, StrCat("chunk=", handle, " is being deleted"));
  APPENDFS_RETURN_IF_ERROR(CheckDisk(handle));
  APPENDFS_ASSIGN_OR_RETURN(const uint32_t crc32c, reconciler_.Conform(std::move(command)));
  item.set_crc32c(crc32c);
  if (!report_sha256) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(*item.mutable_sha256(), ReplicaSha256(store_, handle, length));
  return absl::OkStatus();
}

absl::Status CommandHandler::Inspect(const v1::InspectRequest& request,
                                     v1::InspectResponse& response) {
  for (uint64_t handle : request.handles()) {
    v1::InspectResponse::Item& item = *response.add_items();
    absl::StatusOr<ReplicaSummary> summary = engine_.Inspect(ChunkHandle(handle));
    if (!summary.ok()) {
      *item.mutable_error() = ToProto(summary.status());
      continue;
    }
    item.set_epoch(summary->state.epoch.value());
    item.set_durable_length(summary->state.durable_length);
    item.set_committed_length(summary->state.committed_length);
    item.set_sealed(summary->state.sealed);
    item.set_damaged(summary->state.damaged);
    item.set_primary(summary->primary);
    item.set_stored_bytes(summary->state.stored_bytes);
    item.set_inode(summary->state.identity.inode.value());
    item.set_base_offset(summary->state.identity.base_offset);
  }
  return absl::OkStatus();
}

absl::Status CommandHandler::HandleLeaderAnnouncement(const v1::GreetRequest& request,
                                                      v1::GreetResponse& response) {
  APPENDFS_ASSIGN_OR_RETURN(const Membership::Announcement announcement,
                            membership_.OnLeaderAnnouncement(request.origin()));
  if (announcement == Membership::Announcement::kOutdated)
    response.set_generation(membership_.generation());
  LOG_IF(INFO, announcement == Membership::Announcement::kFirst)
      << "the master at " << request.master() << " is the leader, incarnation "
      << request.origin().incarnation();
  if (announcement != Membership::Announcement::kOutdated && on_new_leader_ &&
      membership_.HasNewMaster())
    on_new_leader_(request);
  return absl::OkStatus();
}

absl::Status CommandHandler::Presence(const v1::PresenceRequest&, v1::PresenceResponse& response) {
  const Membership::Self self = membership_.self();
  response.set_cluster_uuid(self.cluster_uuid);
  response.set_server_id(self.server.value());
  response.set_start_id(membership_.start_id());
  return absl::OkStatus();
}

}  // namespace appendfs
