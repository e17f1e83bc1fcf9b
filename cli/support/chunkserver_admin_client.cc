#include "cli/support/chunkserver_admin_client.h"

#include <utility>

#include "common/protocol.h"
#include "common/rpc/channel.h"
#include "common/rpc/reconnecting_channel.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "proto/chunkserver.grpc.pb.h"
#include "proto/scrub.grpc.pb.h"
#include "proto/trace.grpc.pb.h"

namespace appendfs::cli {

class ChunkserverAdminClient::Connection {
 public:
  Connection(uint64_t id, const std::string& address, const CallOptions& options)
      : id_(id),
        name_(StrCat("chunkserver ", id, " (", address, ")")),
        options_(options),
        channel_(address, options.credentials, v1::ROLE_SERVER, options.timeout) {}

  template <class Service, class Request, class Response>
  absl::StatusOr<Response> Invoke(grpc::Status (Service::Stub::*method)(grpc::ClientContext*,
                                                                        const Request&, Response*),
                                  Request request) const {
    if constexpr (requires { request.mutable_version(); }) {
      *request.mutable_version() = OurProtocol();
      request.set_server_id(id_);
    }
    options_.MaybeReloadIdentity();
    grpc::ClientContext context;
    SetDeadline(context, options_.timeout);
    Response response;
    const auto stub = Service::NewStub(channel_.Get());
    const grpc::Status status = (stub.get()->*method)(&context, request, &response);
    if (status.ok()) return response;
    return FromGrpc(status, name_);
  }

 private:
  const uint64_t id_;
  const std::string name_;
  const CallOptions options_;
  const ReconnectingChannel channel_;
};

ChunkserverAdminClient::ChunkserverAdminClient(uint64_t id, const std::string& address,
                                               const CallOptions& options)
    : connection_(std::make_unique<Connection>(id, address, options)) {}
ChunkserverAdminClient::~ChunkserverAdminClient() = default;

absl::StatusOr<v1::GetScrubResponse> ChunkserverAdminClient::Call(
    v1::GetScrubRequest request) const {
  return connection_->Invoke<v1::Scrub>(&v1::Scrub::Stub::GetScrub, std::move(request));
}

absl::StatusOr<v1::GetScrubResponse> ChunkserverAdminClient::Call(
    v1::StartScrubRequest request) const {
  return connection_->Invoke<v1::Scrub>(&v1::Scrub::Stub::StartScrub, std::move(request));
}

absl::StatusOr<v1::VerifyChunkResponse> ChunkserverAdminClient::Call(
    v1::VerifyChunkRequest request) const {
  return connection_->Invoke<v1::Scrub>(&v1::Scrub::Stub::VerifyChunk, std::move(request));
}

absl::StatusOr<v1::TraceAppendsResponse> ChunkserverAdminClient::Call(
    v1::TraceAppendsRequest request) const {
  return connection_->Invoke<v1::Trace>(&v1::Trace::Stub::TraceAppends, std::move(request));
}

absl::StatusOr<v1::InspectResponse> ChunkserverAdminClient::Call(v1::InspectRequest request) const {
  return connection_->Invoke<v1::ChunkControl>(&v1::ChunkControl::Stub::Inspect,
                                               std::move(request));
}

}  // namespace appendfs::cli
