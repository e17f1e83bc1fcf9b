#include <memory>
#include <optional>
#include <utility>

#include "common/protocol.h"
#include "common/rpc/peer.h"
#include "common/str_cat.h"
#include "master/activity/activity_monitor.h"
#include "master/archive/archiver.h"
#include "master/base/master_addresses.h"
#include "master/calls/compression_advice.h"
#include "master/calls/lease_check.h"
#include "master/calls/security_update.h"
#include "master/chunks/chunk_manager.h"
#include "master/jobs/settings.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/state/format.h"
#include "master/state/identity_table.h"
#include "master/state/root_only.h"
#include "master/tables/records.h"
#include "proto/registry.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;

class RegistryService final : public v1::ServerRegistry::CallbackService {
 public:
  RegistryService(const LeaderContext& leader_context, Settings& settings)
      : context_(leader_context), settings_(settings) {}

  Reactor* Register(Context* context, const v1::RegisterRequest* request,
                    v1::RegisterResponse* response) override {
    Reactor* reactor = context->DefaultReactor();
    const std::string name = StrCat("chunkserver ", request->address());
    absl::Status compatible = CheckProtocol(request->version(), name);
    if (compatible.ok())
      compatible = CheckServerRelease(*context_.log.Snapshot(), request->version(), name);
    if (!compatible.ok()) {
      context_.events->Emit(
          {"server-refused", ClusterEvent::Level::kWarning, std::string(compatible.message())});
      reactor->Finish(ToGrpc(compatible));
      return reactor;
    }
    const std::optional<Subject> subject = SubjectOf(*context);
    Reply<v1::RegisterResponse> reply = AnswerLater(reactor, response);
    if (subject) {
      const absl::Status invited =
          CheckInviterOfIdentity(*context_.log.Snapshot(), subject->number);
      if (!invited.ok()) {
        std::move(reply)(CheckLeaderLease<v1::RegisterResponse>(context_, invited));
        return reactor;
      }
    }
    v1::RegisterRequest registration = *request;
    if (!registration.server_id()) {
      // The server may already have an ID, if the leader that added it failed before replying.
      const absl::StatusOr<ServerId> added =
          FindAdded(*context_.log.Snapshot(), registration.start_id(), registration.address());
      if (!added.ok()) {
        std::move(reply)(added.status());
        return reactor;
      }
      registration.set_server_id(added->value());
    }
    const ServerId server(registration.server_id());
    if (subject && !server && context_.identities) {
      ServerBindings& servers = context_.identities->servers();
      if (const absl::Status taken = servers.BeginNew(*subject, request->start_id()); !taken.ok()) {
        std::move(reply)(CheckLeaderLease<v1::RegisterResponse>(context_, taken));
        return reactor;
      }
      reply = [&servers, subject,
               reply = std::move(reply)](absl::StatusOr<v1::RegisterResponse> result) mutable {
        servers.EndNew(*subject);
        std::move(reply)(std::move(result));
      };
    }
    auto enter = [this, registration = std::move(registration), subject,
                  reply = std::move(reply)](const absl::Status& admitted) mutable {
      if (!admitted.ok()) return std::move(reply)(admitted);
      context_.chunks.Register(
          registration, [this, subject, reply = std::move(reply)](
                            absl::StatusOr<v1::RegisterResponse> result) mutable {
            if (!result.ok())
              return std::move(reply)(CheckLeaderLease(context_, std::move(result)));
            FinishRegistration(subject, *std::move(result), std::move(reply));
          });
    };
    // Bind first, so that a server that presents another server's identity is never registered.
    Bind(subject, server,
         [enter = std::move(enter)](absl::StatusOr<v1::SecurityState> bound) mutable {
           enter(bound.status());
         });
    return reactor;
  }

  Reactor* ReportChunks(Context* context, const v1::ReportChunksRequest* request,
                        v1::ReportChunksResponse*) override {
    Reactor* reactor = context->DefaultReactor();
    absl::Status taken = CheckServerBinding(SubjectOf(*context), ServerId(request->server_id()));
    if (taken.ok()) taken = context_.chunks.ReportChunks(*request);
    reactor->Finish(ToGrpc(context_.lease.Leads() ? taken : NotLeaderError(context_)));
    return reactor;
  }

  Reactor* Heartbeat(Context* context, const v1::HeartbeatRequest* request,
                     v1::HeartbeatResponse* response) override {
    const std::optional<Subject> subject = SubjectOf(*context);
    const absl::Status binding_status = CheckServerBinding(subject, ServerId(request->server_id()));
    if (!binding_status.ok())
      return Answer(context, response,
                    CheckLeaderLease<v1::HeartbeatResponse>(context_, binding_status));
    v1::HeartbeatResponse heartbeat_response = context_.chunks.Heartbeat(*request);
    settings_.OnHeartbeat(*request, heartbeat_response);
    if (context_.activity && !heartbeat_response.register_again())
      context_.activity->OnHeartbeat(*context_.log.Snapshot(), *request);
    heartbeat_response.set_archives_data(context_.archiver && context_.archiver->has_data());
    FillMasterAddresses(context_.masters, heartbeat_response);
    if (!request->at_rest().empty() && !heartbeat_response.register_again())
      AdviseCompression(context_, *request, heartbeat_response);
    Caller caller;
    if (subject) caller = {subject->number, false, subject->key, subject->key_fingerprint};
    if (context_.peers && !heartbeat_response.register_again())
      context_.peers->Record(ServerId(request->server_id()), caller, request->security_number(),
                             request->grant_key());
    if (context_.identities)
      FillSecurityState(*context_.identities, v1::ROLE_SERVER, caller, request->security_number(),
                        request->next_key(), heartbeat_response);
    if (subject && context_.identities)
      context_.identities->RecordReloadError(*subject, request->identity_error());
    if (subject && context_.identities &&
        context_.identities->guests().newest_key() != request->grant_key())
      *heartbeat_response.mutable_grant_keys() = context_.identities->guests().keys();
    return Answer(context, response,
                  CheckLeaderLease<v1::HeartbeatResponse>(context_, std::move(heartbeat_response)));
  }

 private:
  absl::Status CheckServerBinding(const std::optional<Subject>& subject, ServerId server) const {
    if (!subject || !context_.identities) return absl::OkStatus();
    return context_.identities->servers().Check(*subject, server);
  }
  // Binds the identity to the server. `done` runs immediately if there is nothing to bind, and
  // otherwise on the log's thread.
  void Bind(const std::optional<Subject>& subject, ServerId server,
            Identities::Done<v1::SecurityState> done) {
    if (subject && server && context_.identities)
      context_.identities->BindServer(*subject, server, std::move(done));
    else
      std::move(done)(v1::SecurityState());
  }
  void FinishRegistration(const std::optional<Subject>& subject, v1::RegisterResponse response,
                          Reply<v1::RegisterResponse> reply) {
    *response.mutable_version() = OurProtocol();
    FillMasterAddresses(context_.masters, response);
    const ServerId server(response.server_id());
    Bind(subject, server,
         [this, subject, response = std::move(response),
          reply = std::move(reply)](absl::StatusOr<v1::SecurityState> state) mutable {
           if (!state.ok()) return std::move(reply)(state.status());
           if (subject) *response.mutable_security() = *std::move(state);
           if (subject && context_.identities)
             *response.mutable_grant_keys() = context_.identities->guests().keys();
           std::move(reply)(CheckLeaderLease<v1::RegisterResponse>(context_, std::move(response)));
         });
  }

  const LeaderContext context_;
  Settings& settings_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeRegistryService(const LeaderContext& leader_context,
                                                   Settings& settings) {
  return std::make_unique<RegistryService>(leader_context, settings);
}

}  // namespace appendfs
