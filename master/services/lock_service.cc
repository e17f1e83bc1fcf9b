#include <optional>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "common/expected_cluster.h"
#include "common/rpc/peer.h"
#include "master/calls/call_authorizer.h"
#include "master/calls/lease_check.h"
#include "master/services/cancellable_reactor.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/sessions/locks.h"
#include "proto/locks.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;

class LockService final : public v1::FileLocks::CallbackService {
 public:
  LockService(const LeaderContext& leader_context, Locks& locks)
      : context_(leader_context), locks_(locks) {}

  Reactor* Set(Context* context, const v1::SetLockRequest* request,
               v1::SetLockResponse* response) override {
    const bool is_taken = request->action() != v1::SetLockRequest::UNLOCK;
    absl::Status allowed = Check(*context, *request, is_taken);
    if (allowed.ok() && is_taken) allowed = CheckMasterKeepsLocks(*context, request->lock());
    if (!allowed.ok())
      return Answer(context, response,
                    CheckLeaderLease<v1::SetLockResponse>(context_, std::move(allowed)));
    auto* reactor = new CancellableReactor<v1::SetLockResponse>(response);
    locks_.Set(*request, [this, reply = reactor->reply()](auto set) mutable {
      std::move(reply)(CheckLeaderLease(context_, std::move(set)));
    });
    return reactor;
  }
  Reactor* Withdraw(Context* context, const v1::WithdrawLockRequest* request,
                    v1::WithdrawLockResponse* response) override {
    return AnswerTo(context, *request, response, [&] { return locks_.Withdraw(*request); });
  }
  Reactor* Test(Context* context, const v1::TestLockRequest* request,
                v1::TestLockResponse* response) override {
    return AnswerTo(context, *request, response, [&]() -> absl::StatusOr<v1::TestLockResponse> {
      APPENDFS_RETURN_IF_ERROR(CheckMasterKeepsLocks(*context, request->lock()));
      return locks_.Test(*request);
    });
  }
  Reactor* Reclaim(Context* context, const v1::ReclaimLocksRequest* request,
                   v1::ReclaimLocksResponse* response) override {
    const Caller caller = CallerOf(*context);
    const absl::Status allowed = CheckSession(*context, caller, request->client_id());
    if (!allowed.ok())
      return Answer(context, response,
                    CheckLeaderLease<v1::ReclaimLocksResponse>(context_, allowed));
    // A guest's rights may have been reduced since it acquired the locks.
    absl::flat_hash_set<int> refused;
    for (int i = 0; i < request->locks_size(); ++i)
      if (!gate_.CheckLock(caller, request->locks(i), /*is_taken=*/true).ok()) refused.insert(i);
    auto* reactor = new CancellableReactor<v1::ReclaimLocksResponse>(response);
    locks_.Reclaim(*request, std::move(refused),
                   [this, reply = reactor->reply()](auto lost) mutable {
                     std::move(reply)(CheckLeaderLease(context_, std::move(lost)));
                   });
    return reactor;
  }

 private:
  static Caller CallerOf(const Context& context) {
    const std::optional<Subject> subject = SubjectOf(context);
    return {.identity = subject ? subject->number : 0,
            .is_guest = subject && subject->role == v1::ROLE_GUEST};
  }
  absl::Status CheckSession(const Context& context, const Caller& caller, uint64_t client) const {
    const auto& metadata = context.client_metadata();
    if (const auto cluster = metadata.find(kClusterMetadataKey); cluster != metadata.end())
      APPENDFS_RETURN_IF_ERROR(CheckExpectedCluster(
          std::string_view(cluster->second.data(), cluster->second.size()), context_.cluster_uuid));
    return gate_.CheckClient(caller, ClientId(client));
  }
  absl::Status CheckMasterKeepsLocks(const Context& context, const v1::FileLockSpec& lock) const {
    return gate_.CheckMasterKeepsLocks(CallerOf(context), InodeId(lock.inode()));
  }
  template <class Request>
  absl::Status Check(const Context& context, const Request& request, bool is_taken) const {
    const Caller caller = CallerOf(context);
    APPENDFS_RETURN_IF_ERROR(CheckSession(context, caller, request.client_id()));
    return gate_.CheckLock(caller, request.lock(), is_taken);
  }
  template <class Request, class Response, class Work>
  Reactor* AnswerTo(Context* context, const Request& request, Response* response, Work work) const {
    const absl::Status allowed = Check(*context, request, /*is_taken=*/false);
    return Answer(
        context, response,
        CheckLeaderLease(context_, allowed.ok() ? work() : absl::StatusOr<Response>(allowed)));
  }

  const LeaderContext context_;
  const CallAuthorizer gate_{context_};
  Locks& locks_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeLockService(const LeaderContext& leader_context, Locks& locks) {
  return std::make_unique<LockService>(leader_context, locks);
}

}  // namespace appendfs
