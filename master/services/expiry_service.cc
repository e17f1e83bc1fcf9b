#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/synchronization/notification.h"
#include "common/executor.h"
#include "common/rpc/peer.h"
#include "common/str_cat.h"
#include "common/util/units.h"
#include "master/calls/lease_check.h"
#include "master/chunks/tail_lengths.h"
#include "master/expiry/expiry_monitor.h"
#include "master/expiry/rule_change.h"
#include "master/services/change_rule.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "proto/expiry.grpc.pb.h"

namespace appendfs {
namespace {

class ExpiryService final : public v1::Expiry::CallbackService {
 public:
  explicit ExpiryService(const LeaderContext& leader_context)
      : context_(leader_context), previews_(MakeThreadExecutor("expiry-preview")) {}

  grpc::ServerUnaryReactor* SetExpiry(grpc::CallbackServerContext* context,
                                      const v1::SetExpiryRequest* request,
                                      v1::SetExpiryResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      previews_->Post([this, context, request, reply = std::move(reply)]() mutable {
        Set(*context, *request, std::move(reply));
      });
    });
  }
  grpc::ServerUnaryReactor* ListExpiry(grpc::CallbackServerContext* context,
                                       const v1::ListExpiryRequest* request,
                                       v1::ListExpiryResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      previews_->Post([this, request, reply = std::move(reply)]() mutable {
        std::move(reply)(CheckLeaderLease(context_, context_.expiry->List(request->path())));
      });
    });
  }

 private:
  static std::string Describe(const v1::SetExpiryOp& op) {
    if (!op.has_rule()) return "lifted";
    const uint64_t seconds = op.rule().after_seconds(), each = op.rule().each_bytes();
    const uint64_t bytes = each != 0 ? each : op.rule().above_bytes();
    if (IsExemption(op.rule())) return "set to never";
    if (!HasLimits(op.rule()))
      return op.rule().inherits_age() ? "set to above off" : "set to after off";
    return StrCat("set to", seconds == 0 ? "" : StrCat(" after ", DurationToString(seconds * 1000)),
                  bytes == 0 ? "" : StrCat(" above ", BytesToString(bytes)),
                  each == 0 ? "" : " each");
  }

  void Set(grpc::CallbackServerContext& call, const v1::SetExpiryRequest& request,
           Reply<v1::SetExpiryResponse> reply) {
    // While clients are still reporting their open files, the preview lists too many files rather
    // than none.
    const OpenInodes& open = context_.open_inodes;
    const uint64_t now_ns = context_.clock.WallNanos();
    absl::StatusOr<ExpiryRuleChange> change = CheckLeaderLease(
        context_,
        PlanExpiryRuleChange(
            context_.log.Snapshot(), request,
            {.time_ns = now_ns,
             .is_open = [&open](InodeId inode) { return open.IsComplete() && open.IsOpen(inode); },
             .is_open_to_append =
                 [&open](InodeId log) { return open.IsComplete() && open.IsOpenToAppend(log); },
             .tail_lengths = TailLengthsFrom(context_.chunks)},
            [&call] { return call.IsCancelled(); }));
    if (!change.ok()) return std::move(reply)(change.status());
    if (!change->response.applied()) return std::move(reply)(std::move(change->response));
    v1::MetaOp op;
    *op.mutable_set_expiry() = change->op;
    // The new rule keeps limits of the one that was read above, so the next request must not read
    // the rule before this one is applied.
    absl::Notification finished;
    absl::Cleanup finish = [&finished] {
      finished.Notify();
    };  // also if the log drops the callback
    ChangeRule<v1::SetExpiryResponse>(
        context_, std::move(op),
        {"expiry-changed", ClusterEvent::Level::kInfo,
         StrCat("expiry of ", request.path(), " ", Describe(change->op), " by ", CallerOf(call))},
        [reply = std::move(reply), response = std::move(change->response),
         finish = std::move(finish)](const absl::StatusOr<v1::SetExpiryResponse>& logged) mutable {
          if (!logged.ok()) return std::move(reply)(logged.status());
          std::move(reply)(std::move(response));
        });
    finished.WaitForNotification();
  }

  const LeaderContext context_;
  // Declared last, because the executor's tasks use the other members.
  const std::unique_ptr<Executor> previews_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeExpiryService(const LeaderContext& leader_context) {
  return std::make_unique<ExpiryService>(leader_context);
}

}  // namespace appendfs
