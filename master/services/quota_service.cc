#include <string>
#include <string_view>
#include <utility>

#include "common/executor.h"
#include "common/protocol.h"
#include "common/rpc/peer.h"
#include "common/str_cat.h"
#include "common/util/units.h"
#include "master/calls/lease_check.h"
#include "master/chunks/tail_lengths.h"
#include "master/expiry/rule_change.h"
#include "master/jobs/quota_usage.h"
#include "master/services/change_rule.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/state/directory_policy.h"
#include "master/state/host_directories.h"
#include "master/state/quota_list.h"
#include "master/state/reads.h"
#include "proto/quota.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;

class QuotaService final : public v1::Quotas::CallbackService {
 public:
  explicit QuotaService(const LeaderContext& leader_context)
      : context_(leader_context), changes_(MakeThreadExecutor("quota-changes")) {}

  Reactor* SetQuota(Context* context, const v1::SetQuotaRequest* request,
                    v1::SetQuotaResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      changes_->Post([this, context, request, reply = std::move(reply)]() mutable {
        Reply<v1::SetQuotaResponse> review =
            [this, request,
             reply = std::move(reply)](absl::StatusOr<v1::SetQuotaResponse> result) mutable {
              if (result.ok() && request->max_bytes() != 0) context_.chunks.ReviewQuotas();
              std::move(reply)(std::move(result));
            };
        ChangeRule(
            context_, ToOp(*context, *request),
            {"quota-changed", ClusterEvent::Level::kInfo, Describe(*request, CallerOf(*context))},
            std::move(review));
      });
    });
  }
  Reactor* ListQuotas(Context* context, const v1::ListQuotasRequest* request,
                      v1::ListQuotasResponse* response) override {
    return AnswerFrom(*changes_, context, response,
                      [this, request] { return CheckLeaderLease(context_, List(*request)); });
  }

 private:
  static std::string Describe(const v1::SetQuotaRequest& request, std::string_view host) {
    std::string limits;
    const auto add = [&limits](uint64_t limit, std::string_view unit, const std::string& text) {
      limits += StrCat(limits.empty() ? "" : ", ",
                       limit ? StrCat("at most ", text) : StrCat("no limit on ", unit));
    };
    if (request.has_max_bytes())
      add(request.max_bytes(), "bytes", BytesToString(request.max_bytes()));
    if (request.has_max_files())
      add(request.max_files(), "files", StrCat(request.max_files(), " files"));
    return StrCat("the quota of ", request.path(),
                  request.remove() ? " was removed" : StrCat(": ", limits), ", by ", host);
  }

  absl::StatusOr<v1::MetaOp> ToOp(const Context& call, const v1::SetQuotaRequest& request) const {
    APPENDFS_ASSIGN_OR_RETURN(InodeId inode, ResolvePath(*context_.log.Snapshot(), request.path()));
    if (request.max_bytes() != 0) {
      // Only the total size matters, and that includes open files.
      ExpiryScan::Options options{.time_ns = context_.clock.WallNanos(),
                                  .is_open = [](InodeId) { return false; },
                                  .tail_lengths = TailLengthsFrom(context_.chunks)};
      APPENDFS_RETURN_IF_ERROR(CheckQuotaRemovesNothing(context_.log.Snapshot(), inode,
                                                        request.max_bytes(), std::move(options),
                                                        [&call] { return call.IsCancelled(); }));
    }
    if (request.remove()) {
      // A host returns to its default quota, which the next leader would otherwise set again.
      APPENDFS_ASSIGN_OR_RETURN(const auto policies, PoliciesFor(*context_.log.Snapshot(), inode));
      for (const v1::QuotaRecord& policy : policies)
        if (policy.host_directory() && InodeId(policy.directory()) == inode)
          return DefaultHostQuota(policy);
    }
    v1::MetaOp op;
    v1::SetQuotaOp& set = *op.mutable_set_quota();
    set.set_inode(inode.value());
    if (request.has_max_bytes()) set.set_max_bytes(request.max_bytes());
    if (request.has_max_files()) set.set_max_files(request.max_files());
    set.set_remove(request.remove());
    return op;
  }

  absl::StatusOr<v1::ListQuotasResponse> List(const v1::ListQuotasRequest& request) const {
    APPENDFS_RETURN_IF_ERROR(CheckProtocol(request.version(), "the client"));
    if (request.with_growth())
      return ListQuotasWithGrowth(context_.log, context_.chunks, request.path());
    return appendfs::ListQuotas(*context_.log.Snapshot(), request.path());
  }

  const LeaderContext context_;
  // A change may scan its directory, and a list waits for chunkservers. Declared last, because the
  // tasks use the other members.
  const std::unique_ptr<Executor> changes_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeQuotaService(const LeaderContext& leader_context) {
  return std::make_unique<QuotaService>(leader_context);
}

}  // namespace appendfs
