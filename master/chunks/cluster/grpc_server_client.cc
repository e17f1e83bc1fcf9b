#include <grpcpp/client_context.h>
#include <grpcpp/support/status.h>

#include <chrono>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "common/link/async_resolver.h"
#include "common/rpc/channel.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "master/chunks/cluster/server_client.h"
#include "proto/chunkserver.grpc.pb.h"
#include "proto/presence.grpc.pb.h"

namespace appendfs {
namespace {

// A host name may come to point to another machine. If a call cannot reach the server over a
// channel older than this, the name is resolved again.
constexpr Duration kDnsTtl = std::chrono::seconds(10);

class GrpcServerClient final : public ServerRpcClient {
 public:
  explicit GrpcServerClient(std::shared_ptr<Credentials> credentials)
      : credentials_(std::move(credentials)) {}
  ~GrpcServerClient() override {
    {
      absl::MutexLock lock(&mutex_);
      for (grpc::ClientContext* context : running_) context->TryCancel();
    }
    resolver_.Stop();
    absl::MutexLock lock(&mutex_);
    mutex_.Await(absl::Condition(
        +[](absl::flat_hash_set<grpc::ClientContext*>* running) { return running->empty(); },
        &running_));
  }

  void Call(const std::string& address, v1::InspectRequest request, Duration timeout,
            Done<v1::InspectResponse> done) override {
    Start(&Stub::async_interface::Inspect, address, std::move(request), timeout, std::move(done));
  }
  void Call(const std::string& address, v1::GreetRequest request, Duration timeout,
            Done<v1::GreetResponse> done) override {
    Start(&Stub::async_interface::Greet, address, std::move(request), timeout, std::move(done));
  }
  void Call(const std::string& address, v1::PresenceRequest request, Duration timeout,
            Done<v1::PresenceResponse> done) override {
    Start(&Stub::presence, &v1::Presence::StubInterface::async_interface::Ask, address,
          std::move(request), timeout, std::move(done));
  }
  void Reconnect(const std::string& address) override {
    resolver_.Invalidate(address);
    absl::MutexLock lock(&mutex_);
    stubs_.erase(address);
  }

 private:
  struct Stub {
    using async_interface = v1::ChunkControl::StubInterface::async_interface;
    std::shared_ptr<grpc::Channel> channel;
    std::unique_ptr<v1::ChunkControl::Stub> control;
    std::unique_ptr<v1::Presence::Stub> presence;
    Duration created{};
    bool plaintext = true;                     // the channel does not use TLS
    std::shared_ptr<const Identity> identity;  // this master's identity at channel creation
  };

  template <class Request, class Response>
  struct Running {
    std::shared_ptr<Stub> stub;
    std::string address;
    grpc::ClientContext context;
    Request request;
    Response response;
    Done<Response> done;
  };

  template <class Request, class Response>
  void Start(void (Stub::async_interface::*method)(grpc::ClientContext*, const Request*, Response*,
                                                   std::function<void(grpc::Status)>),
             const std::string& address, Request request, Duration timeout, Done<Response> done) {
    Start(&Stub::control, method, address, std::move(request), timeout, std::move(done));
  }

  template <class Service, class Async, class Request, class Response>
  void Start(std::unique_ptr<Service> Stub::*service,
             void (Async::*method)(grpc::ClientContext*, const Request*, Response*,
                                   std::function<void(grpc::Status)>),
             const std::string& address, Request request, Duration timeout, Done<Response> done) {
    auto* call = new Running<Request, Response>;
    call->address = address;
    call->request = std::move(request);
    call->done = std::move(done);
    SetDeadline(call->context, timeout);
    auto begin = [this, call, service, method] {
      auto* async = static_cast<Async*>((call->stub.get()->*service)->async());
      (async->*method)(&call->context, &call->request, &call->response,
                       [this, call](const grpc::Status& status) { End(call, status); });
    };
    const bool plaintext = UsesPlaintext(address);
    {
      absl::MutexLock lock(&mutex_);
      running_.insert(&call->context);
      const auto known = stubs_.find(address);
      if (known != stubs_.end() && IsCurrent(*known->second, plaintext)) call->stub = known->second;
    }
    if (call->stub != nullptr) return begin();
    resolver_.Resolve(address, timeout,
                      [this, call, begin](const absl::StatusOr<std::vector<std::string>>& found) {
                        if (found.ok()) {
                          call->stub = StubFor(call->address, *found);
                        } else if (HasReason(found.status(), v1::SHUTTING_DOWN)) {
                          // This may run inside Call, where `done` must not. Start a cancelled
                          // call, so that gRPC completes it right away.
                          call->context.TryCancel();
                          call->stub = MakeStub(MakeChannel(call->address), true);
                        } else {
                          return Answer(call, found.status());
                        }
                        begin();
                      });
  }

  template <class Request, class Response>
  void End(Running<Request, Response>* call, const grpc::Status& status) {
    if (status.ok()) return Answer(call, std::move(call->response));
    if (status.error_code() == grpc::StatusCode::UNAVAILABLE ||
        status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
      absl::MutexLock lock(&mutex_);
      const auto known = stubs_.find(call->address);
      if (known != stubs_.end() && known->second == call->stub &&
          clock_.Monotonic() - call->stub->created > kDnsTtl)
        stubs_.erase(known);
    }
    Answer(call, FromGrpc(status, StrCat("chunkserver ", call->address)));
  }

  template <class Request, class Response>
  void Answer(Running<Request, Response>* call,
              std::type_identity_t<absl::StatusOr<Response>> answer) {
    std::move(call->done)(std::move(answer));
    absl::MutexLock lock(&mutex_);
    running_.erase(&call->context);
    delete call;
  }

  // Returns whether to connect without TLS. This can change at run time: the servers and this
  // master get their identities while the cluster migrates to TLS.
  bool UsesPlaintext(const std::string& address) const {
    return !credentials_ || credentials_->UsesPlaintext(address);
  }

  std::shared_ptr<const Identity> LocalIdentity() const {
    return credentials_ ? credentials_->identity() : nullptr;
  }
  // Returns whether the stub is still usable. A channel keeps presenting the key that this master
  // had when the channel was created.
  bool IsCurrent(const Stub& stub, bool plaintext) const {
    return stub.plaintext == plaintext && (plaintext || stub.identity == LocalIdentity());
  }

  std::shared_ptr<Stub> MakeStub(std::shared_ptr<grpc::Channel> channel, bool plaintext) const {
    auto stub = std::make_shared<Stub>();
    stub->plaintext = plaintext;
    stub->identity = LocalIdentity();
    stub->channel = std::move(channel);
    stub->control = v1::ChunkControl::NewStub(stub->channel);
    stub->presence = v1::Presence::NewStub(stub->channel);
    stub->created = clock_.Monotonic();
    return stub;
  }

  std::shared_ptr<Stub> StubFor(const std::string& address, const std::vector<std::string>& found) {
    const bool plaintext = UsesPlaintext(address);
    absl::MutexLock lock(&mutex_);
    std::shared_ptr<Stub>& stub = stubs_[address];
    if (!stub || !IsCurrent(*stub, plaintext))
      stub = MakeStub(
          MakeChannel(address, found, credentials_, v1::ROLE_SERVER, kLongChannelConnectTimeout),
          plaintext);
    return stub;
  }

  const std::shared_ptr<void> callback_threads_ = RetainCallbackThreads();

  const std::shared_ptr<Credentials> credentials_;  // null if TLS is not used
  const SystemClock clock_{};
  absl::Mutex mutex_;
  absl::flat_hash_map<std::string, std::shared_ptr<Stub>> stubs_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_set<grpc::ClientContext*> running_ ABSL_GUARDED_BY(mutex_);
  AsyncResolver resolver_;
};

}  // namespace

std::unique_ptr<ServerRpcClient> MakeGrpcServerClient(std::shared_ptr<Credentials> credentials) {
  return std::make_unique<GrpcServerClient>(std::move(credentials));
}

}  // namespace appendfs
