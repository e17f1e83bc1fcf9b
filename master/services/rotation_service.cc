#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_join.h"
#include "absl/synchronization/notification.h"
#include "common/executor.h"
#include "common/log_chain.h"
#include "common/rpc/peer.h"
#include "common/str_cat.h"
#include "common/util/backoff.h"
#include "common/util/units.h"
#include "master/calls/lease_check.h"
#include "master/rotation/rotation_driver.h"
#include "master/services/change_rule.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/state/names.h"
#include "master/state/paths.h"
#include "master/state/reads.h"
#include "master/state/rule_patterns.h"
#include "master/tables/records.h"
#include "proto/rotation.grpc.pb.h"

namespace appendfs {
namespace {

constexpr uint64_t kMaxPeriodSeconds = 10ull * 366 * 24 * 3600;
constexpr int kMaxPatterns = 32;
constexpr int kMaxListedLogs = 1000;

absl::StatusOr<v1::RotationRule> ChangedRotationRule(v1::RotationRule rule,
                                                     const v1::SetRotationRequest& request) {
  if (request.exempt()) return v1::RotationRule();
  if (request.has_every_seconds()) rule.set_every_seconds(request.every_seconds());
  if (request.has_above_bytes()) rule.set_above_bytes(request.above_bytes());
  if (!request.match().empty()) *rule.mutable_match() = request.match();
  if (rule.match().empty()) rule.add_match("*.log");
  if (rule.every_seconds() > kMaxPeriodSeconds)
    return MakeError(v1::INVALID, "the period cannot be more than ten years");
  if (!HasRotationLimits(rule))
    return MakeError(v1::INVALID,
                     "the rule would have no limit: give --every or --above, remove the rule with "
                     "--lift, or exempt the directory with --never");
  if (rule.match_size() > kMaxPatterns)
    return MakeError(v1::INVALID, StrCat("a rule can have at most ", kMaxPatterns, " patterns"));
  for (const std::string& pattern : rule.match())
    if (!CheckName(pattern).ok())
      return MakeError(v1::INVALID, StrCat("the pattern '", pattern,
                                           "' cannot match: it is compared with a file's name, "
                                           "which has 1 to 255 bytes and no '/'"));
  return rule;
}

std::string DescribeRotationRule(const v1::SetRotationOp& op) {
  if (!op.has_rule()) return "lifted";
  if (!HasRotationLimits(op.rule())) return "set to never";
  const uint64_t seconds = op.rule().every_seconds(), bytes = op.rule().above_bytes();
  return StrCat("set to", seconds == 0 ? "" : StrCat(" every ", DurationToString(seconds * 1000)),
                bytes == 0 ? "" : StrCat(" above ", BytesToString(bytes)), " for ",
                absl::StrJoin(op.rule().match(), " "));
}

class RotationService final : public v1::Rotation::CallbackService {
 public:
  explicit RotationService(const LeaderContext& leader_context)
      : context_(leader_context), worker_(MakeThreadExecutor("rotation-calls")) {}

  grpc::ServerUnaryReactor* SetRotation(grpc::CallbackServerContext* context,
                                        const v1::SetRotationRequest* request,
                                        v1::SetRotationResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      worker_->Post([this, context, request, reply = std::move(reply)]() mutable {
        Set(*context, *request, std::move(reply));
      });
    });
  }
  grpc::ServerUnaryReactor* ListRotation(grpc::CallbackServerContext* context,
                                         const v1::ListRotationRequest* request,
                                         v1::ListRotationResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(CheckLeaderLease(context_, context_.rotation->List(request->path())));
    });
  }
  grpc::ServerUnaryReactor* RotateFile(grpc::CallbackServerContext* context,
                                       const v1::RotateFileRequest* request,
                                       v1::RotateFileResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      worker_->Post([this, request, reply = std::move(reply)]() mutable {
        absl::StatusOr<v1::RotateOp> op = CheckLeaderLease(context_, PlanRotation(request->path()));
        if (!op.ok()) return std::move(reply)(op.status());
        std::move(reply)(Rotate(*request, *op));
      });
    });
  }

 private:
  absl::StatusOr<v1::SetRotationOp> PlanRule(const v1::SetRotationRequest& request) const {
    const std::unique_ptr<KeyValueReader> snapshot = context_.log.Snapshot();
    APPENDFS_ASSIGN_OR_RETURN(const RuleTarget target,
                              ResolveRuleTarget(*snapshot, request.path()));
    const KeyValueReader* const tables = target.tables.get();
    const InodeId inode = target.owner;
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(*tables, inode));
    APPENDFS_ASSIGN_OR_RETURN(const auto before, OwnRotationRule(*tables, directory));
    v1::SetRotationOp op;
    op.set_inode(target.inode.value());
    op.set_pattern(target.pattern);
    if (request.lift()) {
      if (!before) return MakeError(v1::NO_ENTRY, "the directory has no rotation rule of its own");
      return op;
    }
    // A directory's first rule keeps what the command does not mention.
    APPENDFS_ASSIGN_OR_RETURN(const auto applied, NearestRotationRule(*tables, inode));
    APPENDFS_ASSIGN_OR_RETURN(
        *op.mutable_rule(),
        ChangedRotationRule(applied ? applied->rule : v1::RotationRule(), request));
    return op;
  }

  absl::StatusOr<v1::SetRotationResponse> Preview(const grpc::CallbackServerContext& call,
                                                  std::string_view path,
                                                  const v1::RotationRule& rule) const {
    const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
    APPENDFS_ASSIGN_OR_RETURN(const RuleTarget target, ResolveRuleTarget(*tables, path));
    RotationScan scan(target.tables, {target.owner, rule}, context_.rotation->ScanOptions());
    for (bool is_complete = false; !is_complete;) {
      if (call.IsCancelled()) return MakeError(v1::INTERRUPTED, "the caller cancelled the request");
      APPENDFS_ASSIGN_OR_RETURN(is_complete, scan.Step());
    }
    const RotationPlan plan = scan.Finish();
    v1::SetRotationResponse response;
    response.set_logs(plan.logs);
    response.set_due_logs(plan.due.size());
    for (const v1::RotateOp& due : plan.due) {
      if (response.due_paths_size() == kMaxListedLogs) break;
      APPENDFS_ASSIGN_OR_RETURN(const std::string directory,
                                PathOfDirectory(*tables, InodeId(due.parent())));
      response.add_due_paths(StrCat(directory, "/", due.name()));
    }
    return response;
  }

  void Set(grpc::CallbackServerContext& call, const v1::SetRotationRequest& request,
           Reply<v1::SetRotationResponse> reply) {
    const absl::StatusOr<v1::SetRotationOp> change = CheckLeaderLease(context_, PlanRule(request));
    if (!change.ok()) return std::move(reply)(change.status());
    if (request.dry_run()) return std::move(reply)(Preview(call, request.path(), change->rule()));
    v1::SetRotationResponse response;
    response.set_applied(true);
    v1::MetaOp op;
    *op.mutable_set_rotation() = *change;
    // The new rule keeps limits of the old one, so the next request must not read that any more.
    absl::Notification finished;
    absl::Cleanup finish = [&finished] { finished.Notify(); };
    ChangeRule<v1::SetRotationResponse>(
        context_, std::move(op),
        {"rotation-changed", ClusterEvent::Level::kInfo,
         StrCat("rotation of ", request.path(), " ", DescribeRotationRule(*change), " by ",
                CallerOf(call))},
        [reply = std::move(reply), response = std::move(response), finish = std::move(finish)](
            const absl::StatusOr<v1::SetRotationResponse>& logged) mutable {
          if (!logged.ok()) return std::move(reply)(logged.status());
          std::move(reply)(std::move(response));
        });
    finished.WaitForNotification();
  }

  absl::StatusOr<v1::RotateOp> PlanRotation(const std::string& path) const {
    const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
    APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, ResolvePath(*tables, path));
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(*tables, inode));
    const std::string name = path.substr(path.rfind('/') + 1);
    APPENDFS_RETURN_IF_ERROR(CheckIsLog(*tables, file, name));
    APPENDFS_ASSIGN_OR_RETURN(const InodeId parent, DirectoryAt(*tables, path));
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(*tables, parent));
    APPENDFS_RETURN_IF_ERROR(
        PlanRotatedName(*tables, directory, name, file, context_.rotation->ScanOptions().time_ns)
            .status());
    APPENDFS_RETURN_IF_ERROR(context_.chunks.CheckMetadataIsCurrent());
    if (!context_.open_inodes.IsComplete())
      return MakeError(
          v1::NOT_READY,
          "the leader has changed, and some clients have not reported their open "
          "files yet: try again; one that has died counts until its session times out");
    v1::RotateOp op;
    op.set_parent(parent.value());
    op.set_name(name);
    op.set_inode(inode.value());
    return op;
  }

  // The last chunk may be in a short recovery, such as the one that parks it. `op` names the inode,
  // so a retry cannot rotate the log twice.
  absl::StatusOr<v1::RotatedFile> RotateWithRetries(const v1::RotateOp& op) {
    const Duration deadline = context_.clock.Monotonic() + std::chrono::seconds(3);
    for (Backoff backoff = Backoff::ForReplicas();;) {
      absl::StatusOr<v1::RotatedFile> rotated = context_.rotation->Rotate(op);
      const bool is_busy = HasReason(rotated.status(), v1::QUORUM_LOST) ||
                           HasReason(rotated.status(), v1::TIMED_OUT);
      const Duration left = deadline - context_.clock.Monotonic();
      if (!is_busy || left <= Duration::zero()) return rotated;
      backoff.Pause(left);
    }
  }

  absl::StatusOr<v1::RotateFileResponse> Rotate(const v1::RotateFileRequest& request,
                                                const v1::RotateOp& op) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::RotatedFile rotated, RotateWithRetries(op));
    v1::RotateFileResponse response;
    response.set_applied(true);
    if (rotated.successor() != 0)
      response.set_rotated_path(
          StrCat(request.path().substr(0, request.path().rfind('/') + 1), rotated.name()));
    return response;
  }

  const LeaderContext context_;
  // Declared last, because the executor's tasks use the other members.
  const std::unique_ptr<Executor> worker_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeRotationService(const LeaderContext& leader_context) {
  return std::make_unique<RotationService>(leader_context);
}

}  // namespace appendfs
