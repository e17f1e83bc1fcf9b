#include "client/rpc/lock_client.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "absl/synchronization/mutex.h"
#include "common/expected_cluster.h"
#include "common/rpc/channel.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "proto/locks.grpc.pb.h"

namespace appendfs {
namespace {

using Stub = v1::FileLocks::Stub;

class GrpcLockClient final : public LockClient {
 public:
  GrpcLockClient(const std::string& address, const Clock& clock,
                 std::shared_ptr<Credentials> credentials, std::string cluster_uuid)
      : clock_(clock),
        credentials_(std::move(credentials)),
        cluster_uuid_(std::move(cluster_uuid)),
        leader_(MakePeer(address)) {}
  ~GrpcLockClient() override { Stop(); }
  void Stop() override {
    absl::MutexLock lock(&mutex_);
    stopped_ = true;
    for (const auto& [context, peer] : running_) context->TryCancel();
    auto none = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return running_.empty(); };
    mutex_.Await(absl::Condition(&none));
  }

  void Follow(const std::string& address) override {
    absl::MutexLock lock(&mutex_);
    // The name may have a new IP address, and a channel looks it up at most every 30 seconds.
    leader_ = MakePeer(address);
    for (const auto& [context, target] : running_)
      if (target != address) context->TryCancel();
  }

  void Send(const v1::SetLockRequest& request, Duration deadline,
            Done<v1::SetLockResponse> done) override {
    Start(&Stub::async::Set, request, deadline, std::move(done));
  }
  void Send(const v1::WithdrawLockRequest& request, Duration deadline,
            Done<v1::WithdrawLockResponse> done) override {
    Start(&Stub::async::Withdraw, request, deadline, std::move(done));
  }
  void Send(const v1::TestLockRequest& request, Duration deadline,
            Done<v1::TestLockResponse> done) override {
    Start(&Stub::async::Test, request, deadline, std::move(done));
  }
  void Send(const v1::ReclaimLocksRequest& request, Duration deadline,
            Done<v1::ReclaimLocksResponse> done) override {
    Start(&Stub::async::Reclaim, request, deadline, std::move(done));
  }

 private:
  // A channel to one master, with the credentials that it was created with.
  struct Peer {
    std::string address;
    std::shared_ptr<const Identity> identity;
    bool is_plaintext = true;
    std::unique_ptr<Stub> stub;
  };
  std::shared_ptr<const Identity> CurrentIdentity() const {
    return credentials_ == nullptr ? nullptr : credentials_->identity();
  }
  bool UsesPlaintext(const std::string& address) const {
    return credentials_ == nullptr || credentials_->UsesPlaintext(address);
  }
  std::shared_ptr<const Peer> MakePeer(const std::string& address) const {
    return std::make_shared<Peer>(
        Peer{address, CurrentIdentity(), UsesPlaintext(address),
             v1::FileLocks::NewStub(
                 MakeChannel(address, credentials_, v1::ROLE_MASTER, kLongChannelConnectTimeout))});
  }

  template <class Request, class Response>
  using Method = void (Stub::async::*)(grpc::ClientContext*, const Request*, Response*,
                                       std::function<void(grpc::Status)>);

  template <class Request, class Response>
  struct Call {
    std::shared_ptr<const Peer> peer;
    grpc::ClientContext context;
    Request request;
    Response response;
    Done<Response> done;
  };

  template <class Request, class Response>
  void Start(Method<Request, Response> method, const Request& request, Duration deadline,
             Done<Response> done) {
    auto* call = new Call<Request, Response>{.request = request, .done = std::move(done)};
    SetDeadline(call->context,
                std::max<Duration>(deadline - clock_.Monotonic(), std::chrono::milliseconds(10)));
    call->context.AddMetadata(kClusterMetadataKey, cluster_uuid_);
    call->peer = Begin(&call->context);
    if (call->peer == nullptr) {
      std::move(call->done)(MakeError(v1::SHUTTING_DOWN, "the client was closed"));
      delete call;
      return;
    }
    // Not in the constructor, because most clients never use a lock and need no such threads.
    std::call_once(first_call_, [this] { callback_threads_ = RetainCallbackThreads(); });
    const std::shared_ptr<const Peer> peer = call->peer;  // the call may end before this returns
    (peer->stub->async()->*method)(&call->context, &call->request, &call->response,
                                   [this, call](const grpc::Status& status) {
                                     Complete(*call, status);
                                     End(call);
                                   });
  }
  template <class Request, class Response>
  void Complete(Call<Request, Response>& call, const grpc::Status& status) {
    Done<Response> done = std::move(call.done);
    const std::string name = StrCat("master ", call.peer->address);
    const absl::Status error = MakeDenialRetriable(*call.peer, ToError(status, name));
    if (!IsCurrent(call.peer->address))
      std::move(done)(MakeError(v1::UNREACHABLE, StrCat(name, " is no longer the leader")));
    else if (error.ok())
      std::move(done)(std::move(call.response));
    else
      std::move(done)(error);
  }
  // A master that stops or loses leadership cancels its calls, which looks like a cancellation by
  // the caller. Map that to UNREACHABLE, because a program waiting for a lock would otherwise see
  // it as a signal.
  absl::Status ToError(const grpc::Status& status, const std::string& name) {
    absl::MutexLock lock(&mutex_);
    if (status.error_code() == grpc::StatusCode::CANCELLED && !stopped_)
      return MakeError(v1::UNREACHABLE, StrCat(name, " cancelled the call"));
    const absl::Status error = FromGrpc(status, name);
    return HasReason(error, v1::WRONG_CLUSTER)
               ? MakeError(v1::UNREACHABLE, FromAbsl(error.message()))
               : error;
  }
  // Makes ACCESS_DENIED retriable if the request used plaintext and the client now has an identity.
  absl::Status MakeDenialRetriable(const Peer& peer, absl::Status error) const {
    if (!peer.is_plaintext || !HasReason(error, v1::ACCESS_DENIED) || CurrentIdentity() == nullptr)
      return error;
    credentials_->RequireTls(peer.address);
    return MakeError(v1::UNREACHABLE, FromAbsl(error.message()));
  }
  // Registers a call and returns the master to send it to, or null after Stop.
  std::shared_ptr<const Peer> Begin(grpc::ClientContext* context) {
    absl::MutexLock lock(&mutex_);
    if (stopped_) return nullptr;
    if (leader_->identity != CurrentIdentity() ||
        leader_->is_plaintext != UsesPlaintext(leader_->address))
      leader_ = MakePeer(leader_->address);
    running_[context] = leader_->address;
    return leader_;
  }
  // Releases the call's channel before Stop can return; see RetainCallbackThreads.
  template <class Request, class Response>
  void End(Call<Request, Response>* call) {
    absl::MutexLock lock(&mutex_);
    running_.erase(&call->context);
    delete call;
  }
  // Returns true if `address` is still the current master, so that its response is valid.
  bool IsCurrent(const std::string& address) {
    absl::MutexLock lock(&mutex_);
    return leader_->address == address;
  }

  const Clock& clock_;
  const std::shared_ptr<Credentials> credentials_;  // if null, the client uses plaintext
  const std::string cluster_uuid_;
  std::once_flag first_call_;
  std::shared_ptr<void> callback_threads_;
  absl::Mutex mutex_;
  std::shared_ptr<const Peer> leader_ ABSL_GUARDED_BY(mutex_);
  // The calls in flight, each with the address of the master that it was sent to.
  std::map<grpc::ClientContext*, std::string> running_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace

std::unique_ptr<LockClient> LockClient::Create(const std::string& address, const Clock& clock,
                                               std::shared_ptr<Credentials> credentials,
                                               std::string cluster_uuid) {
  return std::make_unique<GrpcLockClient>(address, clock, std::move(credentials),
                                          std::move(cluster_uuid));
}

}  // namespace appendfs
