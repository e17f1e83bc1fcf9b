#include <utility>

#include "common/executor.h"
#include "common/log_chain.h"
#include "common/protocol.h"
#include "common/rpc/peer.h"
#include "common/str_cat.h"
#include "master/calls/lease_check.h"
#include "master/monitoring/cluster_status.h"
#include "master/services/cancellable_reactor.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/state/chunk_pages.h"
#include "master/state/reads.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "proto/admin.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;

class AdminService final : public v1::Admin::CallbackService {
 public:
  explicit AdminService(const LeaderContext& leader_context)
      : context_(leader_context), inspector_(MakeThreadExecutor("admin")) {}

  Reactor* ListServers(Context* context, const v1::ListServersRequest* request,
                       v1::ListServersResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(
          CheckLeaderLease<v1::ListServersResponse>(context_, context_.chunks.ListServers()));
    });
  }
  Reactor* ListQuarantine(Context* context, const v1::ListQuarantineRequest* request,
                          v1::ListQuarantineResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(CheckLeaderLease<v1::ListQuarantineResponse>(
          context_, context_.chunks.ListQuarantine(ChunkHandle(request->after()))));
    });
  }
  Reactor* GetStatus(Context* context, const v1::GetStatusRequest* request,
                     v1::GetStatusResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(CheckLeaderLease(context_, ClusterStatus(context_)));
    });
  }
  Reactor* GetFile(Context* context, const v1::GetFileRequest* request,
                   v1::GetFileResponse* response) override {
    return AnswerFrom(*inspector_, context, response,
                      [this, request] { return CheckLeaderLease(context_, DoGetFile(*request)); });
  }
  Reactor* ForceSeal(Context* context, const v1::ForceSealRequest* request,
                     v1::ForceSealResponse* response) override {
    auto* reactor = new CancellableReactor<v1::ForceSealResponse>(response);
    auto reply = reactor->reply();
    absl::StatusOr<v1::ForceSealRequest> found = FindChunkToSeal(*request);
    if (found.ok() && found->lose_data() && !IsLocal(*context))
      if (absl::Status allowed =
              CheckMayLose(*context_.log.Snapshot(), ChunkHandle(found->handle()));
          !allowed.ok())
        found = std::move(allowed);
    if (found.ok())
      context_.chunks.ForceSeal(*found, CallerOf(*context), std::move(reply));
    else
      std::move(reply)(CheckLeaderLease<v1::ForceSealResponse>(context_, found.status()));
    return reactor;
  }

 private:
  // If the request names a file, returns it with the handle of the file's last chunk filled in.
  absl::StatusOr<v1::ForceSealRequest> FindChunkToSeal(v1::ForceSealRequest request) {
    APPENDFS_RETURN_IF_ERROR(CheckProtocol(request.version(), "the client"));
    if (request.path().empty()) return request;
    std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
    APPENDFS_ASSIGN_OR_RETURN(InodeId inode, ResolvePath(*tables, request.path()));
    APPENDFS_ASSIGN_OR_RETURN(v1::Entry entry, GetEntry(*tables, inode));
    if (!entry.has_tail())
      return MakeError(v1::INVALID, StrCat("'", request.path(), "' has no unsealed chunk"));
    request.set_handle(entry.tail().handle());
    return request;
  }

  void AddOpeners(const KeyValueReader& tables, v1::GetFileResponse& response) const {
    const v1::Attributes& file = response.attributes();
    response.set_openers_incomplete(!context_.open_inodes.IsComplete());
    for (const auto& [client, appends] : context_.open_inodes.Openers(
             InodeId(file.inode()), file.rotated() ? InodeId() : LogIdOf(file))) {
      const auto session =
          GetRecord<v1::SessionRecord>(tables, Table::kSessions, layout::IdKey(client));
      v1::FileOpener& opener = *response.add_openers();
      opener.set_client_id(client.value());
      opener.set_appends(appends);
      if (session.ok() && *session) opener.set_description((*session)->description());
    }
  }

  absl::StatusOr<v1::GetFileResponse> DoGetFile(const v1::GetFileRequest& request) {
    APPENDFS_RETURN_IF_ERROR(CheckProtocol(request.version(), "the client"));
    std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
    APPENDFS_ASSIGN_OR_RETURN(InodeId inode, ResolvePath(*tables, request.path()));
    APPENDFS_ASSIGN_OR_RETURN(v1::Entry entry, GetEntry(*tables, inode));
    v1::GetFileResponse response;
    *response.mutable_attributes() = entry.attributes();
    if (entry.attributes().type() != v1::REGULAR) return response;
    APPENDFS_ASSIGN_OR_RETURN(v1::FilePlan plan, GetPlanPage(*tables, inode, request.page()));
    response.set_more(plan.has_last_chunk());
    AddOpeners(*tables, response);
    tables.reset();  // do not hold the snapshot while waiting for chunkservers
    const std::vector<v1::Chunk> chunks(plan.chunks().begin(), plan.chunks().end());
    for (v1::ChunkInfo& info : context_.chunks.InspectChunks(chunks))
      *response.add_chunks() = std::move(info);
    return response;
  }

  const LeaderContext context_;
  // Declared last, because the executor's tasks use the other members.
  const std::unique_ptr<Executor> inspector_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeAdminService(const LeaderContext& leader_context) {
  return std::make_unique<AdminService>(leader_context);
}

}  // namespace appendfs
