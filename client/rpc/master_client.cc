#include "client/rpc/master_client.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "client/append_errors.h"
#include "client/rpc/client_identity.h"
#include "client/rpc/leader_connection.h"
#include "client/rpc/retry_error_selector.h"
#include "common/agreed_clock.h"
#include "common/interruption.h"
#include "common/link/call_link.h"
#include "common/os/boot_clock.h"
#include "common/str_cat.h"
#include "common/util/backoff.h"
#include "common/version.h"

namespace appendfs {
namespace {

constexpr Duration kMinAttempt = std::chrono::milliseconds(10);
// If a connection has received nothing for this long when an attempt times out, the next attempt
// uses a new connection.
constexpr Duration kMaxIdle = MasterClient::kAttempt / 2;
// A cache lease that is in use is renewed this long before it expires.
constexpr Duration kRenewBefore = std::chrono::milliseconds(60);
// How long OpenTail waits for a new leader before it returns the error to its caller.
constexpr Duration kNewLeaderWait = std::chrono::seconds(1);

// Returns true if the error comes from the transport or a starting master, not from the request.
bool IsMasterUnavailable(const absl::Status& status) {
  return IsTransient(status) && !HasReason(status, v1::INTERRUPTED);
}

using CallMessage = v1::MasterCall;
using Answer = v1::MasterAnswer;

class LinkMasterClient final : public MasterClient {
 public:
  LinkMasterClient(const std::string& addresses, Executor& timers, const Clock& clock,
                   ClientIdentity* identity)
      : clock_(clock),
        identity_(identity),
        cluster_(identity == nullptr ? std::make_shared<KnownCluster>() : identity->cluster()),
        connection_(std::make_shared<LeaderConnection>(
            SplitAddressList(addresses), timers, clock,
            identity == nullptr ? nullptr : identity->credentials(), cluster_)) {}
  ~LinkMasterClient() override { Stop(); }

#define APPENDFS_DEFINE_CALL(Name, Request, Response, ...)                            \
  Result<v1::Response> Call(const v1::Request& request, Duration deadline) override { \
    return CallWithRetry(request, deadline);                                          \
  }
  APPENDFS_FOR_EACH_BLOCKING_RPC(APPENDFS_DEFINE_CALL)
#undef APPENDFS_DEFINE_CALL

  void OpenTail(const v1::OpenTailRequest& request, Duration deadline,
                absl::AnyInvocable<void(Result<v1::Chunk>) &&> done) override {
    CallMessage call;
    *call.mutable_open_tail() = request;
    const LeaderConnection::LeaderLink route = connection_->Current();
    deadline = std::max(deadline, clock_.Monotonic() + kMinAttempt);
    Send(route, std::move(call), deadline,
         [this, route, request, deadline, done = std::move(done)](Result<Answer> answer) mutable {
           if (answer.ok() && answer->open_tail().has_refusal())
             return std::move(done)(WithAcceptedBatches(FromProto(answer->open_tail().refusal()),
                                                        answer->open_tail().accepted()));
           if (answer.ok() && answer->open_tail().has_accepted())
             return std::move(done)(SealedError(answer->open_tail().accepted()));
           if (answer.ok())
             return std::move(done)(std::move(*answer->mutable_open_tail()->mutable_tail()));
           const Duration left = deadline - clock_.Monotonic();
           if (!IsMasterUnavailable(answer.status()) || left < kMinAttempt)
             return std::move(done)(answer.status());
           connection_->WhenNewer(route, answer.status(),
                                  std::min(left - kMinAttempt, kNewLeaderWait),
                                  [this, request, deadline, done = std::move(done),
                                   why = answer.status()](bool newer) mutable {
                                    if (!newer) return std::move(done)(why);
                                    OpenTail(request, deadline, std::move(done));
                                  });
         });
  }

  void ReportReplica(const v1::ReportReplicaRequest& request) override {
    CallMessage call;
    *call.mutable_report_replica() = request;
    Send(connection_->Current(), std::move(call), clock_.Monotonic() + kAttempt,
         [](const auto&) {});
  }

  void ReportLink(const v1::ReportLinkRequest& request,
                  absl::AnyInvocable<void(bool) &&> done) override {
    CallMessage call;
    *call.mutable_report_link() = request;
    Send(connection_->Current(), std::move(call), clock_.Monotonic() + kAttempt,
         [done = std::move(done)](const Result<Answer>& answer) mutable {
           std::move(done)(answer.ok() && answer->report_link().keep_probing());
         });
  }

  void Watch(Watcher& watcher) override {
    watcher_ = &watcher;
    connection_->Watch(watcher);
  }
  Duration LeaseExpiry() const override {
    return watcher_ == nullptr ? Duration::zero() : connection_->LeaseExpiry();
  }
  bool HasLease() const override {
    const Duration left = LeaseExpiry() - BootClock().Monotonic();
    if (left > Duration::zero() && left < kRenewBefore && connection_->is_replicated()) Renew();
    return left > Duration::zero();
  }
  void Follow(OnLeader on_leader) override { connection_->Follow(std::move(on_leader)); }
  void Reconnect() override { connection_->Reconnect(); }
  void Adopt(const v1::OpenSessionResponse& session) override {
    cluster_->AddSaved({session.masters().begin(), session.masters().end()});
    Learn(session);
    cluster_clock_.Agree(session.boot_time_ns(), !session.is_time_in_doubt());
  }
  std::optional<uint64_t> ClusterNanos() const override {
    return cluster_clock_.has_agreed() ? std::optional(cluster_clock_.WallNanos()) : std::nullopt;
  }
  bool IsTimeInDoubt() const override { return cluster_clock_.IsInDoubt(); }
  void ExpectCluster(const std::string& cluster_uuid) override {
    connection_->OnCluster(cluster_uuid);
    connection_->OnMasters({});  // restarts the leader discovery with that id
  }

  void Stop() override { connection_->Stop(); }

 private:
  // Records the session, the cluster and the list of masters from the responses that have them.
  void Learn(const v1::OpenSessionResponse& response) {
    client_ = response.client_id();
    connection_->OnCluster(response.cluster_uuid());
    connection_->OnMasters({response.masters().begin(), response.masters().end()});
  }
  void Learn(const v1::KeepAliveResponse& response) {
    connection_->OnMasters({response.masters().begin(), response.masters().end()});
  }
  template <class Response>
  void Learn(const Response&) {}

  // The master has read its clock between `sent` and now. The time changes as little as that
  // allows, so a slow response does not disturb it. Returns the cluster's time at the boot.
  uint64_t LearnTime(const auto& response, Duration sent) {
    const Duration now = boot_clock_.Monotonic();
    const uint64_t time_ns = response.time_ns();
    const uint64_t boot_ns = std::clamp<uint64_t>(cluster_clock_.WallNanosAt(now) - now.count(),
                                                  time_ns - now.count(), time_ns - sent.count());
    cluster_clock_.Agree(boot_ns, !response.is_time_in_doubt());
    return boot_ns;
  }

  // Passes the security state in a response, or a denial of access, to the ClientIdentity. Other
  // calls than those of the session may also be denied for a file's mode.
  void UpdateIdentity(const MasterCallLink& link, const Result<MasterCallLink::Answer>& answer,
                      bool is_of_session) const {
    if (identity_ == nullptr) return;
    if ((is_of_session && HasReason(answer.status(), v1::ACCESS_DENIED)) ||
        HasReason(answer.status(), v1::WRONG_CLUSTER))
      return identity_->OnRefused(answer.status());
    if (IsMasterUnavailable(answer.status())) return identity_->PollFile();
    const auto update = [&](const auto& response) {
      identity_->OnAccepted();
      if (response.has_security() || !response.join().empty())
        identity_->OnAnswer(response.security(), response.join(), link.is_authenticated());
      if (link.is_authenticated())
        identity_->OnMasters({response.masters().begin(), response.masters().end()});
    };
    if (answer.ok() && answer->header.has_open_session()) update(answer->header.open_session());
    if (answer.ok() && answer->header.has_keep_alive()) update(answer->header.keep_alive());
  }

  // Renews the cache lease ahead of time with a KeepAlive; any request would do. Replicated masters
  // grant such short leases that a program would otherwise block on a request several times a
  // second.
  void Renew() const {
    if (client_ == 0 || renews_.exchange(true)) return;
    CallMessage call;
    call.mutable_keep_alive()->set_client_id(client_);
    call.mutable_keep_alive()->set_incarnation(connection_->incarnation());
    call.mutable_keep_alive()->set_program_version(ProgramVersion());
    call.mutable_keep_alive()->set_follows_logs(true);
    Send(connection_->Current(), std::move(call), clock_.Monotonic() + kAttempt,
         [this](const auto&) { renews_ = false; });
  }

  // Sends `call` to the master on `route` once, without retries.
  void Send(const LeaderConnection::LeaderLink& route, CallMessage call, Duration deadline,
            absl::AnyInvocable<void(Result<Answer>) &&> done) const {
    const Duration timeout = std::max<Duration>(deadline - clock_.Monotonic(), Duration::zero());
    call.set_watch(watcher_ != nullptr);
    if (identity_ != nullptr && call.has_keep_alive())
      identity_->Describe(*call.mutable_keep_alive());
    call.set_patience_ms(static_cast<uint32_t>(
        std::chrono::duration_cast<std::chrono::milliseconds>(timeout).count()));
    const bool is_of_session = call.has_keep_alive() || call.has_open_session();
    route.link->Call(
        std::move(call), deadline,
        [this, &link = *route.link, number = route.number, is_of_session,
         done = std::move(done)](Result<MasterCallLink::Answer> answer) mutable {
          UpdateIdentity(link, answer, is_of_session);
          if (connection_->IsFromForeignServer(link, answer.status()))
            return std::move(done)(
                connection_->OnForeignServer(link.address(), number, answer.status()));
          if (IsMasterUnavailable(answer.status())) return std::move(done)(Named(answer.status()));
          if (!connection_->AcceptResponse(link, number))
            return std::move(done)(MakeError(
                v1::NOT_LEADER, StrCat("master ", link.address(), " is no longer the leader")));
          if (!answer.ok()) return std::move(done)(answer.status());
          if (answer->header.answer_case() == Answer::ANSWER_NOT_SET)
            return std::move(done)(
                MakeError(v1::INVALID, StrCat("master ", link.address(), ": empty response")));
          std::move(done)(std::move(answer->header));
        });
  }
  static absl::Status Named(const absl::Status& status) {
    if (!HasReason(status, v1::UNREACHABLE)) return status;
    return MakeError(v1::UNREACHABLE, StrCat("master ", FromAbsl(status.message())));
  }

  // An interrupted attempt continues without a waiter. Its effect then cannot be applied to the
  // cache, so the cache is dropped, as after a late response.
  Result<Answer> SendAndWait(const LeaderConnection::LeaderLink& route, CallMessage call,
                             Duration deadline) {
    auto pending = std::make_shared<PendingAnswer<Answer>>();
    Send(route, std::move(call), deadline, [this, pending](Result<Answer> answer) {
      if (!pending->Set(std::move(answer)) && watcher_ != nullptr) watcher_->OnLost();
    });
    return pending->Take();
  }

  // Returns the error for an interrupted call: IN_DOUBT for a mutation that was sent.
  template <class Request>
  static absl::Status Abandoned(const Request&, bool sent) {
    absl::Status why = InterruptionStatus();
    if constexpr (MutationRequest<Request>) {
      if (sent)
        return MakeError(
            v1::IN_DOUBT,
            StrCat(FromAbsl(why.message()), " before the master answered; it may have been done"));
    }
    return why;
  }

  template <class Request>
  Result<ResponseOf<Request>> CallWithRetry(const Request& request, Duration deadline) {
    using Rpc = MasterRpc<Request>;
    Backoff backoff(std::chrono::milliseconds(10), std::chrono::milliseconds(250));
    if (!InterruptionStatus().ok()) return Abandoned(request, /*sent=*/false);
    RetryErrorSelector errors;
    while (true) {
      const LeaderConnection::LeaderLink route = connection_->Current();
      const uint64_t meant_for = connection_->incarnation();
      CallMessage call;
      *(call.*Rpc::kCallField)() = request;
      // A later leader must not execute a delayed copy of this mutation.
      if constexpr (MutationRequest<Request>) call.set_incarnation(meant_for);
      const Duration now = clock_.Monotonic();
      const Duration timeout = std::clamp<Duration>(deadline - now, kMinAttempt, kAttempt);
      const Duration sent = boot_clock_.Monotonic();
      Result<Answer> answer = SendAndWait(route, std::move(call), now + timeout);
      if (answer.ok()) {
        ResponseOf<Request>& response = *((*answer).*Rpc::kAnswerField)();
        if constexpr (requires { response.masters(); }) {
          const AddressList masters(response.masters().begin(), response.masters().end());
          // A standalone master lists none.
          cluster_->SetMasters(masters.empty() ? AddressList{route.link->address()} : masters);
        }
        if constexpr (requires { response.time_ns(); }) {
          [[maybe_unused]] const uint64_t boot_ns =
              response.time_ns() == 0 ? 0 : LearnTime(response, sent);
          if constexpr (requires { response.boot_time_ns(); }) response.set_boot_time_ns(boot_ns);
        }
        Learn(response);
        return std::move(response);
      }
      if (!InterruptionStatus().ok()) return Abandoned(request, /*sent=*/true);
      if (!IsMasterUnavailable(answer.status())) return answer.status();
      // A retried mutation gets its original response, which may be older than the current lease.
      if (watcher_ != nullptr) watcher_->OnRefused();
      if (HasReason(answer.status(), v1::TIMED_OUT))
        route.link->CloseIfIdleSince(clock_.Monotonic() - kMaxIdle);
      const Duration left = deadline - clock_.Monotonic();
      errors.Add({.address = route.link->address(),
                  .reached_leader = route.link->incarnation() != 0,
                  .timeout = timeout,
                  .error = answer.status()});
      if (left <= backoff.next())
        return HasReason(errors.error(), v1::NOT_LEADER) ? NoLeaderError() : errors.error();
      if (HasReason(answer.status(), v1::NOT_LEADER) &&
          connection_->HasOtherIncarnation(route, meant_for))
        continue;
      if (!connection_->Pause(route, answer.status(), backoff, left))
        return Abandoned(request, /*sent=*/true);
    }
  }
  absl::Status NoLeaderError() const {
    return MakeError(
        v1::NOT_LEADER,
        StrCat("no master is the leader (", connection_->Addresses(),
               "): a majority of the masters must be running and able to reach each other"));
  }

  const Clock& clock_;
  const BootClock boot_clock_{};  // it continues during a suspend
  AgreedClock cluster_clock_{boot_clock_};
  ClientIdentity* const identity_;
  const std::shared_ptr<KnownCluster> cluster_;
  const std::shared_ptr<LeaderConnection> connection_;
  Watcher* watcher_ = nullptr;
  std::atomic<uint64_t> client_{0};
  mutable std::atomic<bool> renews_{false};
};

}  // namespace

std::unique_ptr<MasterClient> MasterClient::Create(std::string addresses, Executor& timers,
                                                   const Clock& clock, ClientIdentity* identity) {
  return std::make_unique<LinkMasterClient>(std::move(addresses), timers, clock, identity);
}

}  // namespace appendfs
