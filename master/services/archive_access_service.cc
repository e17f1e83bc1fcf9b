#include <memory>

#include "master/archive/archiver.h"
#include "master/calls/lease_check.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "proto/archive_data.grpc.pb.h"

namespace appendfs {
namespace {

class ArchiveAccessService final : public v1::ArchiveAccess::CallbackService {
 public:
  ArchiveAccessService(const LeaderContext& leader_context, Archiver& archiver)
      : context_(leader_context), archiver_(archiver), signer_(archiver.signer()) {}

  grpc::ServerUnaryReactor* SignUpload(grpc::CallbackServerContext* context,
                                       const v1::SignUploadRequest* request,
                                       v1::SignUploadResponse* response) override {
    return Answer(context, response, CheckLeaderLease(context_, signer_.SignUpload(*request)));
  }

  grpc::ServerUnaryReactor* LocateChunk(grpc::CallbackServerContext* context,
                                        const v1::LocateChunkRequest* request,
                                        v1::LocateChunkResponse* response) override {
    return Answer(context, response,
                  CheckLeaderLease(context_, signer_.LocateChunk(*request, *context_.log.Snapshot(),
                                                                 *context_.chunks.tiers())));
  }

  grpc::ServerUnaryReactor* ReportFailedRead(grpc::CallbackServerContext* context,
                                             const v1::ReportFailedReadRequest* request,
                                             v1::ReportFailedReadResponse* response) override {
    archiver_.OnFailedRead(ChunkHandle(request->handle()));
    return Answer(context, response,
                  absl::StatusOr<v1::ReportFailedReadResponse>(v1::ReportFailedReadResponse()));
  }

 private:
  const LeaderContext context_;
  Archiver& archiver_;
  ObjectSigner& signer_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeArchiveAccessService(const LeaderContext& leader_context,
                                                        Archiver& archiver) {
  return std::make_unique<ArchiveAccessService>(leader_context, archiver);
}

}  // namespace appendfs
