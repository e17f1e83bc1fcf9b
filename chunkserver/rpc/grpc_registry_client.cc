#include "chunkserver/rpc/grpc_registry_client.h"

#include <algorithm>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/rpc/channel.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "proto/registry.grpc.pb.h"

namespace appendfs {
namespace {

constexpr Duration kRegisterDeadline = std::chrono::seconds(2);
constexpr Duration kReportDeadline = std::chrono::seconds(20);

class GrpcRegistryClient final : public RegistryClient {
 public:
  GrpcRegistryClient(const std::string& address, Duration timeout,
                     std::shared_ptr<Credentials> credentials)
      : address_(address),
        peer_(StrCat("master ", address)),
        connect_timeout_(std::max(kChannelConnectTimeout, timeout / 2)),
        credentials_(std::move(credentials)),
        heartbeat_timeout_(timeout) {}

  absl::StatusOr<v1::RegisterResponse> Register(const v1::RegisterRequest& request) override {
    return Call<v1::RegisterResponse>(&v1::ServerRegistry::Stub::Register, request,
                                      std::max(kRegisterDeadline, heartbeat_timeout_));
  }
  absl::Status ReportChunks(const v1::ReportChunksRequest& request) override {
    return Call<v1::ReportChunksResponse>(&v1::ServerRegistry::Stub::ReportChunks, request,
                                          std::max(kReportDeadline, heartbeat_timeout_))
        .status();
  }
  absl::StatusOr<v1::HeartbeatResponse> Heartbeat(const v1::HeartbeatRequest& request) override {
    return Call<v1::HeartbeatResponse>(&v1::ServerRegistry::Stub::Heartbeat, request,
                                       heartbeat_timeout_);
  }
  void SetHeartbeatTimeout(Duration timeout) override { heartbeat_timeout_ = timeout; }
  void Cancel() override {
    absl::MutexLock lock(&mutex_);
    cancelled_ = true;
    if (running_ != nullptr) running_->TryCancel();
  }

 private:
  // Returns the stub, and recreates it when the credentials have changed. A channel cannot switch
  // between plaintext and TLS, and this server may join a closed cluster at any time.
  v1::ServerRegistry::Stub& Stub() {
    const bool is_plaintext = credentials_->UsesPlaintext(address_);
    const std::shared_ptr<const Identity> identity = credentials_->identity();
    // The trusted CAs may change before this server has a new certificate. In that case keep the
    // existing connection for as long as it works.
    const bool certificate_changed =
        identity != identity_ && (identity == nullptr || identity_ == nullptr ||
                                  identity->certificate() != identity_->certificate());
    if (stub_ == nullptr || is_plaintext != is_plaintext_ || certificate_changed) {
      stub_ = v1::ServerRegistry::NewStub(
          MakeChannel(address_, credentials_, v1::ROLE_MASTER, connect_timeout_));
      identity_ = identity;
    }
    is_plaintext_ = is_plaintext;
    return *stub_;
  }

  template <class Response, class Request>
  absl::StatusOr<Response> Call(grpc::Status (v1::ServerRegistry::Stub::*method)(
                                    grpc::ClientContext*, const Request&, Response*),
                                const Request& request, Duration deadline) {
    grpc::ClientContext context;
    SetDeadline(context, deadline);
    {
      absl::MutexLock lock(&mutex_);
      if (cancelled_)
        return MakeError(v1::SHUTTING_DOWN, StrCat("calls to ", peer_, " were cancelled"));
      running_ = &context;
    }
    Response response;
    grpc::Status status = (Stub().*method)(&context, request, &response);
    {
      absl::MutexLock lock(&mutex_);
      running_ = nullptr;
    }
    if (status.ok()) return response;
    if (identity_ != credentials_->identity()) stub_ = nullptr;
    return FromGrpc(status, peer_);
  }

  const std::string address_, peer_;
  // Shorter than a registration's timeout, so that a lost host is not mistaken for a slow master.
  const Duration connect_timeout_;
  const std::shared_ptr<Credentials> credentials_;
  // The stub and the next three members are not guarded by the mutex, because only one call runs at
  // a time.
  std::unique_ptr<v1::ServerRegistry::Stub> stub_;
  Duration heartbeat_timeout_;
  bool is_plaintext_ = true;                  // whether the channel uses plaintext
  std::shared_ptr<const Identity> identity_;  // the identity that the channel was created with
  absl::Mutex mutex_;
  grpc::ClientContext* running_ ABSL_GUARDED_BY(mutex_) = nullptr;
  bool cancelled_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace

std::unique_ptr<RegistryClient> MakeGrpcRegistryClient(const std::string& address, Duration timeout,
                                                       std::shared_ptr<Credentials> credentials) {
  return std::make_unique<GrpcRegistryClient>(address, timeout, std::move(credentials));
}

}  // namespace appendfs
