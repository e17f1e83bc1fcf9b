#pragma once

#include <algorithm>
#include <type_traits>
#include <utility>

#include "client/append_errors.h"
#include "client/rpc/master_client.h"
#include "tests/sim/guests.h"
#include "tests/sim/sim_leader_connection.h"

namespace appendfs::sim {

template <class Type, class... Types>
inline constexpr bool kIsOneOf = (std::is_same_v<Type, Types> || ...);

// The requests listed here fail without a message on the simulated network. Sending one of them
// would change the order of events, and so the runs of the known seeds.
template <class Request>
inline constexpr bool kIsSimulated =
    !kIsOneOf<Request, v1::SetAttributesRequest, v1::ReadLinkRequest, v1::ReadDirectoryRequest,
              v1::StatFsRequest, v1::OpenRequest, v1::ReleaseRequest>;

// The MasterClient of a simulated client. As in the product, blocking calls are retried until their
// deadline, and fail over to the leader.
class SimMasterClient final : public MasterClient {
 public:
  SimMasterClient(World& world, Host& host, const Clock& clock)
      : world_(world), host_(host), clock_(clock) {}

#define APPENDFS_DEFINE_CALL(Name, Request, Response, ...)                            \
  Result<v1::Response> Call(const v1::Request& request, Duration deadline) override { \
    return Simulate(request, deadline);                                               \
  }
  APPENDFS_FOR_EACH_BLOCKING_RPC(APPENDFS_DEFINE_CALL)
#undef APPENDFS_DEFINE_CALL

  std::optional<uint64_t> ClusterNanos() const override { return clock_.WallNanos(); }

  void OpenTail(const v1::OpenTailRequest& request, Duration deadline,
                absl::AnyInvocable<void(Result<v1::Chunk>) &&> done) override {
    MasterNode& master = connection_.to();
    const Duration timeout = std::max<Duration>(deadline - clock_.Monotonic(), milliseconds(1));
    world_.network.Call<v1::Chunk>(
        host_, master.host,
        connection_.is_replicated() ? std::min<Duration>(timeout, seconds(1)) : timeout,
        [&master, request, timeout](Network::Reply<v1::Chunk> reply) {
          master.Answer<v1::Chunk>(
              true, std::move(reply), [&request, timeout](SimLeader& leader_state, auto reply) {
                if (const absl::Status refused = leader_state.AdmitCall(); !refused.ok())
                  return reply(refused);
                leader_state.calls().OpenTail(
                    request, timeout, [reply](absl::StatusOr<v1::OpenTailResponse> response) {
                      if (!response.ok()) return reply(response.status());
                      if (response->has_refusal())
                        return reply(WithAcceptedBatches(FromProto(response->refusal()),
                                                         response->accepted()));
                      if (response->has_accepted()) return reply(SealedError(response->accepted()));
                      reply(response->tail());
                    });
              });
        },
        [this, &master, request, deadline, done = std::move(done)](auto answer) mutable {
          if (answer.ok()) Grant(request.client_id(), *answer);
          if (!connection_.TryNextMaster(master, answer.status()) || clock_.Monotonic() >= deadline)
            return std::move(done)(std::move(answer));
          world_.kernel.After(milliseconds(10), &host_,
                              [this, request, deadline, done = std::move(done)]() mutable {
                                OpenTail(request, deadline, std::move(done));
                              });
        });
  }
  void ReportLink(const v1::ReportLinkRequest& request,
                  absl::AnyInvocable<void(bool) &&> done) override {
    MasterNode& master = connection_.to();
    world_.network.Call<v1::ReportLinkResponse>(
        host_, master.host, seconds(1),
        [&master, request, peer = host_.name](auto reply) {
          master.Answer<v1::ReportLinkResponse>(
              false, std::move(reply), [&](SimLeader& leader_state, auto reply) {
                if (const absl::Status refused = leader_state.AdmitCall(); !refused.ok())
                  return reply(refused);
                reply(leader_state.calls().ReportLink(request, peer));
              });
        },
        [done = std::move(done)](const absl::StatusOr<v1::ReportLinkResponse>& response) mutable {
          std::move(done)(response.ok() && response->keep_probing());
        });
  }
  void ReportReplica(const v1::ReportReplicaRequest& request) override {
    MasterNode& master = connection_.to();
    world_.network.Call<v1::ReportReplicaResponse>(
        host_, master.host, seconds(1),
        [&master, request](auto reply) {
          master.Answer<v1::ReportReplicaResponse>(
              false, std::move(reply), [&request](SimLeader& leader_state, auto reply) {
                if (const absl::Status refused = leader_state.AdmitCall(); !refused.ok())
                  return reply(refused);
                reply(leader_state.calls().ReportReplica(request));
              });
        },
        [](auto) {});
  }

 private:
  template <class Request>
  Result<ResponseOf<Request>> Simulate(const Request& request, Duration deadline) {
    using Response = ResponseOf<Request>;
    if constexpr (!kIsSimulated<Request>) {
      return MakeError(v1::INVALID, "not simulated");
    } else if constexpr (MutationRequest<Request>) {
      return Change<Response>(deadline, [request](MasterCalls& calls, auto reply) {
        calls.Mutate(request, [reply](auto response) { reply(std::move(response)); });
      });
    } else {
      return Retry<Response>(
          deadline, [request](MasterCalls& calls, auto reply) { reply(calls.Read(request)); });
    }
  }
  Result<v1::OpenSessionResponse> Simulate(const v1::OpenSessionRequest& request,
                                           Duration deadline) {
    return Change<v1::OpenSessionResponse>(deadline, [request](MasterCalls& calls, auto reply) {
      calls.OpenSession(request, [reply](auto response) { reply(std::move(response)); });
    });
  }
  Result<v1::KeepAliveResponse> Simulate(const v1::KeepAliveRequest& request, Duration deadline) {
    return Retry<v1::KeepAliveResponse>(
        deadline, [request](MasterCalls& calls, auto reply) { reply(calls.KeepAlive(request)); });
  }
  Result<v1::CloseSessionResponse> Simulate(const v1::CloseSessionRequest& request,
                                            Duration deadline) {
    return Change<v1::CloseSessionResponse>(deadline, [request](MasterCalls& calls, auto reply) {
      calls.CloseSession(request, [reply](auto response) { reply(std::move(response)); });
    });
  }
  Result<v1::FilePlan> Simulate(const v1::GetPlanRequest& request, Duration deadline) {
    auto plan = Retry<v1::FilePlan>(
        deadline, [request](MasterCalls& calls, auto reply) { reply(calls.Read(request)); });
    if (plan.ok())
      for (v1::Chunk& chunk : *plan->mutable_chunks()) Grant(request.client_id(), chunk);
    return plan;
  }

  void Grant(uint64_t client, v1::Chunk& chunk) const {
    if (world_.guests) world_.guests->Sign(ClientId(client), chunk);
  }
  // Retry is for requests that the master answers from its memory and tables. Change is for
  // requests that go through its log.
  template <class Response, class Serve>
  absl::StatusOr<Response> Retry(Duration deadline, Serve serve) {
    return Repeat<Response>(deadline, false, std::move(serve));
  }
  template <class Response, class Serve>
  absl::StatusOr<Response> Change(Duration deadline, Serve serve) {
    return Repeat<Response>(deadline, true, std::move(serve));
  }
  template <class Response, class Serve>
  absl::StatusOr<Response> Repeat(Duration deadline, bool logged, Serve serve) {
    while (true) {
      MasterNode& master = connection_.to();
      const uint64_t meant_for = logged ? AnnouncedIncarnation(master) : 0;
      auto response = CallAndWait<Response>(
          world_, host_, master.host, connection_.AttemptTimeout(milliseconds(500)),
          [&master, logged, meant_for, serve](Network::Reply<Response> reply) {
            master.Answer<Response>(logged, std::move(reply),
                                    [&serve, meant_for](SimLeader& leader_state, auto reply) {
                                      const absl::Status meant = leader_state.AdmitCall(meant_for);
                                      if (!meant.ok()) return reply(meant);
                                      serve(leader_state.calls(), std::move(reply));
                                    });
          });
      if (response.ok() || !IsTransient(response.status()) || clock_.Monotonic() >= deadline)
        return response;
      const bool next = connection_.TryNextMaster(master, response.status());
      world_.kernel.Wait([] { return false; }, milliseconds(next ? 10 : 50));
    }
  }

  // Returns the incarnation that the leader announces when a client connects. A later incarnation
  // rejects requests addressed to this one, which may still be in flight.
  uint64_t AnnouncedIncarnation(MasterNode& master) {
    if (const SimLeader* leader_state = master.leader_state())
      incarnation_ = leader_state->incarnation();
    return incarnation_;
  }

  World& world_;
  Host& host_;
  const Clock& clock_;
  SimLeaderConnection connection_{world_};
  uint64_t incarnation_ = 0;  // of the last leader that this client has seen
};

}  // namespace appendfs::sim
