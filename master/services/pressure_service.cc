#include "common/protocol.h"
#include "master/activity/activity_monitor.h"
#include "master/calls/lease_check.h"
#include "master/chunks/chunk_manager.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "proto/pressure.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;

class PressureService final : public v1::Pressure::CallbackService {
 public:
  explicit PressureService(const LeaderContext& leader_context) : context_(leader_context) {}

  Reactor* GetClusterPressure(Context* context, const v1::GetClusterPressureRequest* request,
                              v1::GetClusterPressureResponse* response) override {
    return AnswerFrom(*executor_, context, response, [this, request] {
      return CheckLeaderLease(context_, DoGetClusterPressure(*request));
    });
  }

 private:
  absl::StatusOr<v1::GetClusterPressureResponse> DoGetClusterPressure(
      const v1::GetClusterPressureRequest& request) {
    APPENDFS_RETURN_IF_ERROR(CheckProtocol(request.version(), "the client"));
    v1::GetClusterPressureResponse response;
    const v1::ListServersResponse list = context_.chunks.ListServers();
    for (const v1::ServerInfo& info : list.servers()) {
      v1::GetClusterPressureResponse::Server& server = *response.add_servers();
      server.set_server_id(info.server_id());
      server.set_address(info.address());
      server.set_alive(info.alive());
      server.set_capacity_bytes(info.capacity_bytes());
      server.set_available_bytes(info.available_bytes());
      if (info.has_pressure()) *server.mutable_pressure() = info.pressure();
    }
    if (request.with_activity() && context_.activity) {
      APPENDFS_ASSIGN_OR_RETURN(*response.mutable_activity(),
                                context_.activity->Report(*context_.log.Snapshot(), list));
    }
    return response;
  }

  const LeaderContext context_;
  // Finding the paths of logs scans the tables, which must not delay heartbeats.
  const std::unique_ptr<Executor> executor_ = MakeThreadExecutor("top");
};

}  // namespace

std::unique_ptr<grpc::Service> MakePressureService(const LeaderContext& leader_context) {
  return std::make_unique<PressureService>(leader_context);
}

}  // namespace appendfs
