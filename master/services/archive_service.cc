#include <utility>

#include "common/rpc/peer.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "master/archive/archiver.h"
#include "master/archive/rule_requests.h"
#include "master/calls/lease_check.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "proto/archive.grpc.pb.h"

namespace appendfs {
namespace {

class ArchiveService final : public v1::Archive::CallbackService {
 public:
  ArchiveService(const LeaderContext& leader_context, Archiver& archiver)
      : context_(leader_context), archiver_(archiver) {}

  grpc::ServerUnaryReactor* GetArchive(grpc::CallbackServerContext* context,
                                       const v1::GetArchiveRequest* request,
                                       v1::GetArchiveResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(CheckLeaderLease(context_, archiver_.Get()));
    });
  }
  grpc::ServerUnaryReactor* CheckArchive(grpc::CallbackServerContext* context,
                                         const v1::CheckArchiveRequest* request,
                                         v1::CheckArchiveResponse* response) override {
    return AnswerOperator(context, *request, response,
                          [&](auto reply) { archiver_.Check(std::move(reply)); });
  }
  grpc::ServerUnaryReactor* TakeOverArchive(grpc::CallbackServerContext* context,
                                            const v1::TakeOverArchiveRequest* request,
                                            v1::GetArchiveResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      // Two copies of a cluster accept the same identities, and may have the same addresses.
      if (IsLocal(*context)) return archiver_.TakeOver(std::move(reply));
      std::move(reply)(MakeError(v1::NOT_PERMITTED,
                                 "only root on the leader's machine may take the archive over: run "
                                 "'appendfs archive take-over --local' there"));
    });
  }
  grpc::ServerUnaryReactor* ForgetArchive(grpc::CallbackServerContext* context,
                                          const v1::ForgetArchiveRequest* request,
                                          v1::GetArchiveResponse* response) override {
    return AnswerOperator(context, *request, response,
                          [&](auto reply) { archiver_.Forget(std::move(reply)); });
  }

  grpc::ServerUnaryReactor* SetArchiveRule(grpc::CallbackServerContext* context,
                                           const v1::SetArchiveRuleRequest* request,
                                           v1::SetArchiveRuleResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      const absl::StatusOr<v1::SetArchiveRuleOp> op =
          CheckLeaderLease(context_, PlanArchiveRule(*context_.log.Snapshot(), *request));
      if (!op.ok()) return std::move(reply)(op.status());
      const ClusterEvent event{"archive-changed", ClusterEvent::Level::kInfo,
                               StrCat("archive rule of ", request->path(), " ", Describe(*op),
                                      " by ", CallerOf(*context))};
      archiver_.SetRule(*op, [events = context_.events, event, reply = std::move(reply)](
                                 absl::StatusOr<v1::SetArchiveRuleResponse> result) mutable {
        if (result.ok()) events->Emit(event);
        std::move(reply)(std::move(result));
      });
    });
  }

  grpc::ServerUnaryReactor* ListArchiveRules(grpc::CallbackServerContext* context,
                                             const v1::ListArchiveRulesRequest* request,
                                             v1::ListArchiveRulesResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(
          CheckLeaderLease(context_, appendfs::ListArchiveRules(*context_.log.Snapshot())));
    });
  }

  grpc::ServerUnaryReactor* SyncArchive(grpc::CallbackServerContext* context,
                                        const v1::SyncArchiveRequest* request,
                                        v1::SyncArchiveResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(CheckLeaderLease(context_, archiver_.Sync(*request)));
    });
  }

  grpc::ServerUnaryReactor* VerifyArchive(grpc::CallbackServerContext* context,
                                          const v1::VerifyArchiveRequest* request,
                                          v1::VerifyArchiveResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(CheckLeaderLease(context_, archiver_.Verify(*request)));
    });
  }

  grpc::ServerUnaryReactor* AcceptArchiveLoss(grpc::CallbackServerContext* context,
                                              const v1::AcceptArchiveLossRequest* request,
                                              v1::AcceptArchiveLossResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      archiver_.AcceptLoss(
          request->confirmed(),
          [events = context_.events, confirmed = request->confirmed(), host = CallerOf(*context),
           reply = std::move(reply)](absl::StatusOr<v1::AcceptArchiveLossResponse> result) mutable {
            if (result.ok() && confirmed && result->file_count() + result->catalogues().size() > 0)
              events->Emit({"archive-loss-accepted", ClusterEvent::Level::kWarning,
                            StrCat("the damage in ", Counted(result->file_count(), "file"), " and ",
                                   Counted(result->catalogues().size(), "catalogue"),
                                   " was accepted by ", host)});
            std::move(reply)(std::move(result));
          });
    });
  }

 private:
  static std::string Describe(const v1::SetArchiveRuleOp& op) {
    if (!op.has_rule()) return "lifted";
    if (op.rule().exempt()) return "set to never";
    const uint64_t seconds = op.rule().cold_after_seconds();
    return seconds == 0 ? "set" : StrCat("set to cold after ", DurationToString(seconds * 1000));
  }

  const LeaderContext context_;
  Archiver& archiver_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeArchiveService(const LeaderContext& leader_context,
                                                  Archiver& archiver) {
  return std::make_unique<ArchiveService>(leader_context, archiver);
}

}  // namespace appendfs
