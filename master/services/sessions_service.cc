#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "common/rpc/peer.h"
#include "common/str_cat.h"
#include "master/base/events.h"
#include "master/calls/lease_check.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/sessions/client_list.h"
#include "proto/sessions.grpc.pb.h"

namespace appendfs {
namespace {

v1::SessionInfo ToProto(const ClientInfo& client) {
  v1::SessionInfo info;
  info.set_client_id(client.client.value());
  info.set_description(client.description);
  info.set_opened_ns(client.opened_ns);
  info.set_silent_ms(static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(client.idle_time).count()));
  info.set_open_files(client.open_files);
  info.set_spool(client.is_spool);
  info.set_identity(client.identity);
  info.set_program_version(client.version);
  if (client.is_spool) *info.mutable_fill() = client.fill;
  return info;
}

class SessionsService final : public v1::Sessions::CallbackService {
 public:
  explicit SessionsService(const LeaderContext& leader_context) : context_(leader_context) {}

  grpc::ServerUnaryReactor* ListSessions(grpc::CallbackServerContext* context,
                                         const v1::ListSessionsRequest* request,
                                         v1::ListSessionsResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(CheckLeaderLease(context_, List(request->spools_only())));
    });
  }
  grpc::ServerUnaryReactor* EndSpool(grpc::CallbackServerContext* context,
                                     const v1::EndSpoolRequest* request,
                                     v1::EndSpoolResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      const ClientId client(request->client_id());
      absl::StatusOr<v1::SessionInfo> spool = FindSpool(client);
      if (!spool.ok() || !request->sure()) {
        v1::EndSpoolResponse answer;
        if (spool.ok()) *answer.mutable_spool() = *spool;
        return std::move(reply)(CheckLeaderLease(
            context_,
            spool.ok() ? absl::StatusOr<v1::EndSpoolResponse>(std::move(answer)) : spool.status()));
      }
      context_.sessions.Close(
          client, [this, spool = *std::move(spool), caller = CallerOf(*context),
                   reply = std::move(reply)](const absl::Status& closed) mutable {
            if (!closed.ok()) return std::move(reply)(closed);
            context_.events->Emit({"spool-ended", ClusterEvent::Level::kWarning,
                                   StrCat("client ", spool.client_id(), ", ", spool.description(),
                                          ": its spool was ended by ", caller)});
            v1::EndSpoolResponse answer;
            *answer.mutable_spool() = std::move(spool);
            answer.set_ended(true);
            std::move(reply)(std::move(answer));
          });
    });
  }

 private:
  absl::StatusOr<v1::ListSessionsResponse> List(bool spools_only) const {
    APPENDFS_ASSIGN_OR_RETURN(
        const std::vector<ClientInfo> clients,
        ListClients(*context_.log.Snapshot(), context_.sessions, context_.open_inodes));
    v1::ListSessionsResponse response;
    for (const ClientInfo& client : clients)
      if (client.is_spool || !spools_only) *response.add_sessions() = ToProto(client);
    return response;
  }

  absl::StatusOr<v1::SessionInfo> FindSpool(ClientId client) const {
    APPENDFS_ASSIGN_OR_RETURN(const v1::ListSessionsResponse all, List(false));
    for (const v1::SessionInfo& one : all.sessions()) {
      if (one.client_id() != client.value()) continue;
      if (one.spool()) return one;
      return MakeError(v1::INVALID,
                       StrCat("client ", client, " (", one.description(),
                              ") is not a spool: its session ends when its process exits"));
    }
    return MakeError(v1::NO_ENTRY, StrCat("there is no client ", client,
                                          ": 'appendfs admin sessions' lists the clients"));
  }

  const LeaderContext context_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeSessionsService(const LeaderContext& leader_context) {
  return std::make_unique<SessionsService>(leader_context);
}

}  // namespace appendfs
