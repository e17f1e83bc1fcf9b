#include <string>
#include <string_view>
#include <utility>

#include "common/protocol.h"
#include "common/rpc/peer.h"
#include "common/str_cat.h"
#include "master/calls/lease_check.h"
#include "master/services/change_rule.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/state/compression_rules.h"
#include "master/state/reads.h"
#include "proto/compression.grpc.pb.h"

namespace appendfs {
namespace {

class CompressionService final : public v1::Compression::CallbackService {
 public:
  explicit CompressionService(const LeaderContext& leader_context) : context_(leader_context) {}

  grpc::ServerUnaryReactor* SetCompression(grpc::CallbackServerContext* context,
                                           const v1::SetCompressionRequest* request,
                                           v1::SetCompressionResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      ChangeRule(context_, ToOp(*request),
                 {"compression-changed", ClusterEvent::Level::kInfo,
                  Describe(*request, CallerOf(*context))},
                 std::move(reply));
    });
  }
  grpc::ServerUnaryReactor* ListCompression(grpc::CallbackServerContext* context,
                                            const v1::ListCompressionRequest* request,
                                            v1::ListCompressionResponse* response) override {
    return Answer(context, response, CheckLeaderLease(context_, List(*request)));
  }

 private:
  static std::string Describe(const v1::SetCompressionRequest& request, std::string_view host) {
    const std::string how = !request.has_level()   ? "inherit"
                            : request.level() == 0 ? "off"
                                                   : StrCat("level ", request.level());
    return StrCat("compression of ", request.path(), " set to ", how, " by ", host);
  }

  absl::StatusOr<v1::MetaOp> ToOp(const v1::SetCompressionRequest& request) const {
    if (request.level() > kMaxCompressionLevel)
      return MakeError(v1::INVALID, StrCat("invalid compression level ", request.level(),
                                           ": use 1 to ", kMaxCompressionLevel, ", or 0 for none"));
    APPENDFS_ASSIGN_OR_RETURN(InodeId inode, ResolvePath(*context_.log.Snapshot(), request.path()));
    v1::MetaOp op;
    v1::SetCompressionOp& set = *op.mutable_set_compression();
    set.set_inode(inode.value());
    if (request.has_level()) set.set_level(request.level());
    return op;
  }

  absl::StatusOr<v1::ListCompressionResponse> List(
      const v1::ListCompressionRequest& request) const {
    APPENDFS_RETURN_IF_ERROR(CheckProtocol(request.version(), "the client"));
    return appendfs::ListCompression(*context_.log.Snapshot(), request.path());
  }

  const LeaderContext context_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeCompressionService(const LeaderContext& leader_context) {
  return std::make_unique<CompressionService>(leader_context);
}

}  // namespace appendfs
