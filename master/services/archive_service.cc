#include <utility>

#include "common/rpc/peer.h"
#include "master/archive/archiver.h"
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

 private:
  const LeaderContext context_;
  Archiver& archiver_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeArchiveService(const LeaderContext& leader_context,
                                                  Archiver& archiver) {
  return std::make_unique<ArchiveService>(leader_context, archiver);
}

}  // namespace appendfs
