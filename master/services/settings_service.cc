#include "common/rpc/peer.h"
#include "master/calls/lease_check.h"
#include "master/jobs/settings.h"
#include "master/services/reply.h"
#include "master/services/retention_check.h"
#include "master/services/services.h"
#include "proto/settings.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;

class SettingsService final : public v1::Settings::CallbackService {
 public:
  SettingsService(const LeaderContext& leader_context, Settings& settings)
      : context_(leader_context), settings_(settings) {}

  Reactor* ListSettings(Context* context, const v1::ListSettingsRequest* request,
                        v1::ListSettingsResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(CheckLeaderLease<v1::ListSettingsResponse>(context_, settings_.List()));
    });
  }

  Reactor* ChangeSetting(Context* context, const v1::ChangeSettingRequest* request,
                         v1::ChangeSettingResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      if (const absl::Status allowed = CheckMayChange(*context, *request); !allowed.ok())
        return std::move(reply)(CheckLeaderLease<v1::ChangeSettingResponse>(context_, allowed));
      settings_.Change(*request, CallerOf(*context), std::move(reply));
    });
  }

 private:
  // Shortening the quarantine needs the local socket while files are retained. After a restore, the
  // quarantine holds the only replicas of files newer than the backup.
  absl::Status CheckMayChange(const Context& context,
                              const v1::ChangeSettingRequest& request) const {
    if (request.name() != "quarantine-keep") return absl::OkStatus();
    APPENDFS_ASSIGN_OR_RETURN(const v1::ListSettingsResponse all, settings_.List());
    for (const v1::Setting& setting : all.settings())
      if (setting.name() == request.name() &&
          (request.reset() ? setting.default_value() : request.value()) < setting.value())
        return CheckRootIfRetained(context_, context, "shorten the quarantine");
    return absl::OkStatus();
  }

  const LeaderContext context_;
  Settings& settings_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeSettingsService(const LeaderContext& leader_context,
                                                   Settings& settings) {
  return std::make_unique<SettingsService>(leader_context, settings);
}

}  // namespace appendfs
