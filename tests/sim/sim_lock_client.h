#pragma once

#include <algorithm>
#include <utility>

#include "client/rpc/lock_client.h"
#include "tests/sim/history.h"
#include "tests/sim/sim_leader_connection.h"

namespace appendfs::sim {

// The LockClient of a simulated client. It tells the History of each grant at the moment when the
// leader makes it, because the client may learn of it much later.
class SimLockClient final : public LockClient {
 public:
  SimLockClient(World& world, Host& host, const Clock& clock, uint32_t process)
      : world_(world), host_(host), clock_(clock), process_(process) {}

  void Stop() override {}
  void Send(const v1::SetLockRequest& request, Duration deadline,
            Done<v1::SetLockResponse> done) override {
    Call(deadline, std::move(done),
         [request, &history = *world_.history, process = process_](SimLeader& leader, auto reply) {
           leader.locks().Set(request, [=, &history, &leader](auto response) {
             response = leader.CheckLeaderLease(std::move(response));
             if (response.ok() && response->outcome() == v1::SetLockResponse::GRANTED &&
                 request.action() != v1::SetLockRequest::UNLOCK)
               history.Granted(process, leader.incarnation());
             reply(std::move(response));
           });
         });
  }
  void Send(const v1::WithdrawLockRequest& request, Duration deadline,
            Done<v1::WithdrawLockResponse> done) override {
    Call(deadline, std::move(done), [request](SimLeader& leader, auto reply) {
      reply(leader.CheckLeaderLease(leader.locks().Withdraw(request)));
    });
  }
  void Send(const v1::TestLockRequest&, Duration, Done<v1::TestLockResponse> done) override {
    std::move(done)(MakeError(v1::INVALID, "not simulated"));
  }
  void Send(const v1::ReclaimLocksRequest& request, Duration deadline,
            Done<v1::ReclaimLocksResponse> done) override {
    Call(deadline, std::move(done), [request](SimLeader& leader, auto reply) {
      leader.locks().Reclaim(request, {}, [reply, &leader](auto response) {
        reply(leader.CheckLeaderLease(std::move(response)));
      });
    });
  }

 private:
  template <class Response, class Serve>
  void Call(Duration deadline, Done<Response> done, Serve serve) {
    MasterNode& master = connection_.to();
    world_.network.Call<Response>(
        host_, master.host,
        std::clamp<Duration>(deadline - clock_.Monotonic(), milliseconds(1), milliseconds(500)),
        [&master, serve](Network::Reply<Response> reply) {
          master.Answer<Response>(false, std::move(reply), [&serve](SimLeader& leader, auto reply) {
            if (const absl::Status refused = leader.AdmitCall(); !refused.ok())
              return reply(refused);
            serve(leader, std::move(reply));
          });
        },
        [this, &master, done = std::move(done)](absl::StatusOr<Response> response) mutable {
          connection_.TryNextMaster(master, response.status());
          std::move(done)(std::move(response));
        });
  }

  World& world_;
  Host& host_;
  const Clock& clock_;
  const uint32_t process_;
  SimLeaderConnection connection_{world_};
};

}  // namespace appendfs::sim
