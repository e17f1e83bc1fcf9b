#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/rpc/peer.h"
#include "common/security/access.h"
#include "master/base/events.h"
#include "master/calls/lease_check.h"
#include "master/chunks/fleet_control.h"
#include "master/jobs/catalogue.h"
#include "master/services/reply.h"
#include "master/services/retention_check.h"
#include "master/services/services.h"
#include "master/state/retention.h"
#include "proto/fleet.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;

// Returns true if the request changes nothing. Viewers may send such requests too.
bool IsReadOnly(const v1::DrainRequest& request) {
  return request.action() == v1::DrainRequest::LOOK;
}
bool IsReadOnly(const v1::BalanceRequest& request) {
  return request.balancing() == v1::BalanceRequest::AS_IT_IS && request.threshold_percent() == 0 &&
         request.scatter_width() == 0;
}
bool IsReadOnly(const v1::RepairRequest& request) { return request.bytes_per_second() == 0; }
bool IsReadOnly(const v1::SafeModeRequest& request) { return !request.leave(); }
bool IsReadOnly(const google::protobuf::MessageLite&) { return false; }

template <class Request>
absl::Status CheckAllowed(const Context& context, const Request& request) {
  const std::optional<Subject> caller = SubjectOf(context);
  return caller && !IsReadOnly(request) ? MayChange(*caller) : absl::OkStatus();
}

class FleetService final : public v1::Fleet::CallbackService {
 public:
  explicit FleetService(const LeaderContext& leader_context)
      : context_(leader_context),
        fleet_(leader_context.chunks.fleet()),
        events_(*leader_context.events) {}

  Reactor* Drain(Context* context, const v1::DrainRequest* request,
                 v1::DrainResponse* response) override {
    if (request->action() == v1::DrainRequest::BEGIN && request->disk().empty()) {
      absl::Status allowed = CheckAllowed(*context, *request);
      if (allowed.ok()) allowed = CheckRootIfRetained(context_, *context, "drain a chunkserver");
      if (!allowed.ok())
        return Answer(context, response, CheckLeaderLease<v1::DrainResponse>(context_, allowed));
    }
    return Dispatch(context, *request, response, &FleetControl::Drain);
  }
  Reactor* ForgetServer(Context* context, const v1::ForgetServerRequest* request,
                        v1::ForgetServerResponse* response) override {
    const absl::Status allowed =
        request->lose_data() && !IsLocal(*context)
            ? CheckMayLoseAny(*context_.log.Snapshot())
            : CheckRootIfRetained(context_, *context, "forget a chunkserver");
    if (!allowed.ok())
      return Answer(context, response,
                    CheckLeaderLease<v1::ForgetServerResponse>(context_, allowed));
    return Dispatch(context, *request, response, &FleetControl::ForgetServer);
  }
  Reactor* Maintain(Context* context, const v1::MaintainRequest* request,
                    v1::MaintainResponse* response) override {
    return Dispatch(context, *request, response, &FleetControl::Maintain);
  }
  Reactor* Balance(Context* context, const v1::BalanceRequest* request,
                   v1::BalanceResponse* response) override {
    std::vector<Change> changes;
    if (request->balancing() != v1::BalanceRequest::AS_IT_IS)
      changes.push_back({"balance", request->balancing() == v1::BalanceRequest::ON});
    if (request->threshold_percent())
      changes.push_back({"balance-threshold", request->threshold_percent()});
    if (request->scatter_width()) changes.push_back({"scatter-width", request->scatter_width()});
    return Dispatch(context, *request, response, &FleetControl::Balance, std::move(changes));
  }
  Reactor* Repair(Context* context, const v1::RepairRequest* request,
                  v1::RepairResponse* response) override {
    std::vector<Change> changes;
    if (request->bytes_per_second())
      changes.push_back({"repair-rate", request->bytes_per_second()});
    return Dispatch(context, *request, response, &FleetControl::Repair, std::move(changes));
  }
  Reactor* SafeMode(Context* context, const v1::SafeModeRequest* request,
                    v1::SafeModeResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      if (const absl::Status allowed = CheckAllowed(*context, *request); !allowed.ok())
        return std::move(reply)(allowed);
      std::move(reply)(CheckLeaderLease<v1::SafeModeResponse>(
          context_, fleet_.SafeMode(*request, CallerOf(*context))));
    });
  }

 private:
  // A setting that an RPC changes, as `admin config set` would.
  struct Change {
    std::string_view setting;
    uint64_t value;
  };

  void EmitSettingEvents(const std::vector<Change>& changes, std::string_view host) {
    for (const Change& change : changes)
      if (const auto spec = FindSetting(change.setting); spec.ok())
        events_.Emit(SettingChanged(**spec, change.value, host));
  }

  template <class Request, class Response>
  Reactor* Dispatch(Context* context, const Request& request, Response* response,
                    void (FleetControl::*method)(const Request&, std::string,
                                                 FleetControl::Done<Response>),
                    std::vector<Change> changes = {}) {
    return AnswerOperator(context, request, response, [&](auto reply) {
      if (const absl::Status allowed = CheckAllowed(*context, request); !allowed.ok())
        return std::move(reply)(allowed);
      const std::string host = CallerOf(*context);
      (fleet_.*method)(request, host,
                       [this, host, changes = std::move(changes),
                        reply = std::move(reply)](absl::StatusOr<Response> answer) mutable {
                         if (answer.ok()) EmitSettingEvents(changes, host);
                         std::move(reply)(CheckLeaderLease(context_, std::move(answer)));
                       });
    });
  }

  const LeaderContext context_;
  FleetControl& fleet_;
  ClusterEvents& events_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeFleetService(const LeaderContext& leader_context) {
  return std::make_unique<FleetService>(leader_context);
}

}  // namespace appendfs
