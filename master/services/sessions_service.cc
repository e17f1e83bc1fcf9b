#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "common/rpc/peer.h"
#include "common/str_cat.h"
#include "master/auth/identities.h"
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
  if (!client.is_spool) return info;
  *info.mutable_fill() = client.spool.report.fill();
  info.set_delivery(client.spool.state);
  info.set_host(client.spool.report.host());
  info.set_waiting_since_ns(client.spool.report.waiting_since_ns());
  return info;
}

bool IsRequestedSession(const v1::ListSessionsRequest& request, const ClientInfo& client) {
  if (!request.undelivered_only()) return client.is_spool || !request.spools_only();
  const v1::SessionInfo::Delivery state = client.spool.state;
  return state == v1::SessionInfo::WAITING || state == v1::SessionInfo::STUCK ||
         state == v1::SessionInfo::SILENT;
}

class SessionsService final : public v1::Sessions::CallbackService {
 public:
  explicit SessionsService(const LeaderContext& leader_context) : context_(leader_context) {}

  grpc::ServerUnaryReactor* ListSessions(grpc::CallbackServerContext* context,
                                         const v1::ListSessionsRequest* request,
                                         v1::ListSessionsResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(CheckLeaderLease(context_, List(*request)));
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

  grpc::ServerUnaryReactor* DismissSpools(grpc::CallbackServerContext* context,
                                          const v1::DismissSpoolsRequest* request,
                                          v1::DismissSpoolsResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      if (request->all() && context_.identities) context_.identities->DismissLockedOutHosts();
      context_.sessions.DismissSpools(
          *request, [this, reply = std::move(reply)](
                        absl::StatusOr<v1::DismissSpoolsResponse> dismissed) mutable {
            std::move(reply)(CheckLeaderLease(context_, std::move(dismissed)));
          });
    });
  }

 private:
  absl::StatusOr<v1::ListSessionsResponse> List(const v1::ListSessionsRequest& request) const {
    constexpr size_t kScanStep = 1000;
    v1::ListSessionsResponse response;
    for (ClientId after(request.after_client_id());;) {
      APPENDFS_ASSIGN_OR_RETURN(const std::vector<ClientInfo> clients,
                                ListClients(*context_.log.Snapshot(), context_.sessions,
                                            context_.open_inodes, after, kScanStep));
      for (const ClientInfo& client : clients) {
        if (!IsRequestedSession(request, client)) continue;
        response.set_more(request.limit() != 0 &&
                          static_cast<uint32_t>(response.sessions_size()) == request.limit());
        if (response.more()) return response;
        *response.add_sessions() = ToProto(client);
      }
      if (clients.size() < kScanStep) return response;
      after = clients.back().client;
    }
  }

  absl::StatusOr<v1::SessionInfo> FindSpool(ClientId client) const {
    APPENDFS_ASSIGN_OR_RETURN(
        const std::vector<ClientInfo> found,
        FindClients(*context_.log.Snapshot(), context_.sessions, context_.open_inodes, {client}));
    if (!found.empty()) {
      v1::SessionInfo one = ToProto(found.front());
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
