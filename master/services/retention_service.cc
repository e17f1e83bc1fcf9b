#include <chrono>
#include <string>
#include <utility>

#include "common/executor.h"
#include "common/lease/leases.h"
#include "common/rpc/peer.h"
#include "common/rule_pattern.h"
#include "common/str_cat.h"
#include "common/util/units.h"
#include "master/base/events.h"
#include "master/calls/lease_check.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/state/directory_policy.h"
#include "master/state/reads.h"
#include "master/state/retention.h"
#include "master/state/retention_list.h"
#include "master/state/rule_patterns.h"
#include "proto/retention.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;

// How long to wait for the final length of a sealed file's last chunk.
constexpr Duration kSealTimeout = std::chrono::seconds(10);
constexpr Duration kPollInterval = std::chrono::milliseconds(20);

class RetentionService final : public v1::Retention::CallbackService {
 public:
  RetentionService(const LeaderContext& leader_context, InodeLeases& leases)
      : context_(leader_context), leases_(leases), work_(MakeThreadExecutor("seals")) {}

  Reactor* SetRetention(Context* context, const v1::SetRetentionRequest* request,
                        v1::SetRetentionResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      v1::MetaOp op;
      v1::SetRetentionOp& set = *op.mutable_set_retention();
      if (request->has_keep_seconds()) set.set_keep_seconds(request->keep_seconds());
      if (request->has_seal_after_seconds())
        set.set_seal_after_seconds(request->seal_after_seconds());
      set.set_may_shorten(IsLocal(*context));
      const std::string& path = request->path();
      const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
      const auto target = CheckLeaderLease(context_, ResolveRuleTarget(*tables, path));
      if (!target.ok()) return std::move(reply)(target.status());
      set.set_pattern(target->pattern);
      const std::string directory(target->pattern.empty() ? path : ParseRulePattern(path)->top);
      Propose(std::move(op), directory, &v1::MetaOp::mutable_set_retention, std::move(reply),
              [this, set, path, host = CallerOf(*context)](const v1::MetaResult&, InodeId directory,
                                                           auto reply) {
                context_.events->Emit({"retention-changed", ClusterEvent::Level::kInfo,
                                       StrCat(path, ": ", Describe(set), ", by ", host)});
                const absl::StatusOr<bool> counting =
                    IsCounting(*context_.log.Snapshot(), directory);
                if (!counting.ok()) return std::move(reply)(counting.status());
                v1::SetRetentionResponse answer;
                answer.set_counting(*counting);
                std::move(reply)(std::move(answer));
              });
    });
  }
  Reactor* GetRetention(Context* context, const v1::GetRetentionRequest* request,
                        v1::GetRetentionResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      std::move(reply)(
          CheckLeaderLease(context_, ListRetention(*context_.log.Snapshot(), request->path())));
    });
  }
  Reactor* SealFile(Context* context, const v1::SealFileRequest* request,
                    v1::SealFileResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      v1::MetaOp op;
      op.mutable_seal_file();
      Propose(std::move(op), request->path(), &v1::MetaOp::mutable_seal_file, std::move(reply),
              [this, path = request->path(), host = CallerOf(*context)](
                  const v1::MetaResult& result, InodeId file, auto reply) {
                context_.events->Emit({"file-sealed", ClusterEvent::Level::kInfo,
                                       StrCat(path, " was sealed, by ", host)});
                if (result.has_chunk()) context_.chunks.EndFile(result.chunk().chunk());
                AwaitFinalLength(file, context_.clock.Monotonic() + kSealTimeout, std::move(reply));
              });
    });
  }

 private:
  static std::string Describe(const v1::SetRetentionOp& set) {
    std::string text;
    if (set.has_keep_seconds())
      text = set.keep_seconds() == 0
                 ? "files are no longer retained"
                 : StrCat("files are retained for ", DurationToString(set.keep_seconds() * 1000));
    if (set.has_seal_after_seconds())
      text +=
          StrCat(text.empty() ? "files are " : ", and ",
                 set.seal_after_seconds() == 0
                     ? "not sealed automatically"
                     : StrCat("sealed after ", DurationToString(set.seal_after_seconds() * 1000)));
    return text.empty() ? "no change" : text;
  }

  // Proposes an operation on the inode at `path`. On success, calls `then`, which must reply.
  template <class Op, class Response, class Then>
  void Propose(v1::MetaOp op, const std::string& path, Op* (v1::MetaOp::*part)(),
               Reply<Response> reply, Then then) {
    const absl::StatusOr<InodeId> inode = ResolvePath(*context_.log.Snapshot(), path);
    if (!inode.ok()) return std::move(reply)(CheckLeaderLease<Response>(context_, inode.status()));
    (op.*part)()->set_inode(inode->value());
    context_.log.Propose(std::move(op),
                         [inode = *inode, reply = std::move(reply),
                          then = std::move(then)](absl::StatusOr<v1::MetaResult> result) mutable {
                           if (!result.ok()) return std::move(reply)(result.status());
                           if (result->has_error())
                             return std::move(reply)(FromProto(result->error()));
                           then(*result, inode, std::move(reply));
                         });
  }

  // Replies once the final length of a sealed file is known.
  void AwaitFinalLength(InodeId file, Duration until, Reply<v1::SealFileResponse> reply) {
    const absl::StatusOr<v1::Entry> entry = GetEntry(*context_.log.Snapshot(), file);
    if (!entry.ok()) return std::move(reply)(entry.status());
    if (!entry->has_tail() || entry->tail().state() == v1::PARKED) {
      v1::SealFileResponse answer;
      answer.set_bytes(entry->attributes().sealed_bytes() + entry->tail().length());
      // A distant client syncs to its spool for as long as it has cached an open tail.
      return leases_.Change({file}, 0, [reply = std::move(reply), answer]() mutable {
        std::move(reply)(std::move(answer));
      });
    }
    if (context_.clock.Monotonic() >= until)
      return std::move(reply)(
          MakeError(v1::QUORUM_LOST,
                    StrCat("the file is sealed, but its final length is not known yet: chunk ",
                           entry->tail().handle(), " is waiting for its chunkservers")));
    work_->PostAfter(kPollInterval, [this, file, until, reply = std::move(reply)]() mutable {
      AwaitFinalLength(file, until, std::move(reply));
    });
  }

  const LeaderContext context_;
  InodeLeases& leases_;
  // Declared last, because the executor's tasks use the other members.
  const std::unique_ptr<Executor> work_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeRetentionService(const LeaderContext& leader_context,
                                                    InodeLeases& leases) {
  return std::make_unique<RetentionService>(leader_context, leases);
}

}  // namespace appendfs
