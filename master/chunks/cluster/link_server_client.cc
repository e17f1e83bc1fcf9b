#include <chrono>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/link/call_link.h"
#include "common/link/io_threads.h"
#include "master/chunks/cluster/server_client.h"

namespace appendfs {
namespace {

// A connection that has received nothing for this long may lead to a dead process.
constexpr Duration kMaxIdleOnReconnect = std::chrono::seconds(1);

// Sends commands over links, and everything else over gRPC.
class LinkServerClient final : public ServerClient {
 public:
  explicit LinkServerClient(const std::shared_ptr<Credentials>& credentials)
      : grpc_client_(MakeGrpcServerClient(credentials)),
        timers_(MakeThreadExecutor("late-commands")),
        threads_("commands", 1, credentials) {}
  ~LinkServerClient() override {
    absl::flat_hash_map<std::string, std::shared_ptr<CommandLink>> links;
    {
      absl::MutexLock lock(&mutex_);
      links.swap(links_);
    }
    for (const auto& [address, link] : links) link->Stop();
    threads_.Stop();
    timers_.reset();
    grpc_client_.reset();
  }

  void Call(const std::string& address, v1::CreateChunksRequest request, Duration timeout,
            Done<v1::CreateChunksResponse> done) override {
    Command(address, std::move(request), timeout, std::move(done),
            &v1::CommandCall::mutable_create_chunks, &v1::CommandAnswer::mutable_create_chunks);
  }
  void Call(const std::string& address, v1::FenceRequest request, Duration timeout,
            Done<v1::FenceResponse> done) override {
    Command(address, std::move(request), timeout, std::move(done), &v1::CommandCall::mutable_fence,
            &v1::CommandAnswer::mutable_fence);
  }
  void Call(const std::string& address, v1::ConformRequest request, Duration timeout,
            Done<v1::ConformResponse> done) override {
    Command(address, std::move(request), timeout, std::move(done),
            &v1::CommandCall::mutable_conform, &v1::CommandAnswer::mutable_conform);
  }
  void Call(const std::string& address, v1::OpenChunksRequest request, Duration timeout,
            Done<v1::OpenChunksResponse> done) override {
    Command(address, std::move(request), timeout, std::move(done),
            &v1::CommandCall::mutable_open_chunks, &v1::CommandAnswer::mutable_open_chunks);
  }
  void Call(const std::string& address, v1::DeleteChunksRequest request, Duration timeout,
            Done<v1::DeleteChunksResponse> done) override {
    Command(address, std::move(request), timeout, std::move(done),
            &v1::CommandCall::mutable_delete_chunks, &v1::CommandAnswer::mutable_delete_chunks);
  }
  void Call(const std::string& address, v1::InspectRequest request, Duration timeout,
            Done<v1::InspectResponse> done) override {
    grpc_client_->Call(address, std::move(request), timeout, std::move(done));
  }
  void Call(const std::string& address, v1::GreetRequest request, Duration timeout,
            Done<v1::GreetResponse> done) override {
    grpc_client_->Call(address, std::move(request), timeout, std::move(done));
  }
  void Call(const std::string& address, v1::PresenceRequest request, Duration timeout,
            Done<v1::PresenceResponse> done) override {
    grpc_client_->Call(address, std::move(request), timeout, std::move(done));
  }

  void Reconnect(const std::string& address) override {
    grpc_client_->Reconnect(address);
    threads_.InvalidateAddress(address);
    std::shared_ptr<CommandLink> link;
    {
      absl::MutexLock lock(&mutex_);
      if (const auto known = links_.find(address); known != links_.end()) link = known->second;
    }
    if (link != nullptr) link->CloseIfIdleSince(clock_.Monotonic() - kMaxIdleOnReconnect);
  }

 private:
  template <class Request, class Response>
  void Command(const std::string& address, Request request, Duration timeout, Done<Response> done,
               Request* (v1::CommandCall::*part)(), Response* (v1::CommandAnswer::*answer)()) {
    const std::shared_ptr<CommandLink> link = LinkTo(address, request.origin().cluster_uuid());
    v1::CommandCall call;
    *(call.*part)() = std::move(request);
    link->Call(std::move(call), clock_.Monotonic() + timeout,
               [answer, done = std::move(done)](absl::StatusOr<CommandLink::Answer> reply) mutable {
                 if (reply.ok())
                   std::move(done)(std::move(*(reply->header.*answer)()));
                 else
                   std::move(done)(reply.status());
               });
  }

  std::shared_ptr<CommandLink> LinkTo(const std::string& address, const std::string& cluster) {
    absl::MutexLock lock(&mutex_);
    std::shared_ptr<CommandLink>& link = links_[address];
    if (link == nullptr)
      link = std::make_shared<CommandLink>(threads_, *timers_, clock_, address, cluster);
    return link;
  }

  const SystemClock clock_{};
  std::unique_ptr<ServerRpcClient> grpc_client_;
  std::unique_ptr<Executor> timers_;
  IoThreads threads_;
  absl::Mutex mutex_;
  absl::flat_hash_map<std::string, std::shared_ptr<CommandLink>> links_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

std::unique_ptr<ServerClient> MakeServerClient(const std::shared_ptr<Credentials>& credentials) {
  return std::make_unique<LinkServerClient>(credentials);
}

}  // namespace appendfs
