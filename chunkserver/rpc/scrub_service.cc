#include "chunkserver/rpc/scrub_service.h"

#include "chunkserver/engine/disk_info.h"
#include "chunkserver/engine/membership.h"
#include "chunkserver/store/chunk_store.h"
#include "common/protocol.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "common/util/worker_pool.h"
#include "proto/scrub.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;

class ScrubService final : public v1::Scrub::CallbackService {
 public:
  ScrubService(ChunkStore& store, const Membership& membership, const Clock& clock,
               WorkerPool& readers)
      : store_(store), membership_(membership), clock_(clock), readers_(readers) {}

  Reactor* GetScrub(Context* context, const v1::GetScrubRequest* request,
                    v1::GetScrubResponse* response) override {
    const absl::Status status = Check(*request);
    if (status.ok()) Fill(*response);
    return Finish(context, status);
  }

  Reactor* StartScrub(Context* context, const v1::StartScrubRequest* request,
                      v1::GetScrubResponse* response) override {
    const absl::Status status = Check(*request);
    if (status.ok()) {
      Fill(*response);
      store_.ScrubNow();
    }
    return Finish(context, status);
  }

  Reactor* VerifyChunk(Context* context, const v1::VerifyChunkRequest* request,
                       v1::VerifyChunkResponse* response) override {
    if (const absl::Status status = Check(*request); !status.ok()) return Finish(context, status);
    Reactor* reactor = context->DefaultReactor();
    readers_.Post([this, context, reactor, request, response] {
      // Skip the read if the caller has already given up.
      if (context->IsCancelled()) return reactor->Finish(grpc::Status::CANCELLED);
      const absl::StatusOr<uint64_t> bytes = store_.Verify(ChunkHandle(request->handle()));
      if (bytes.ok()) response->set_bytes(*bytes);
      reactor->Finish(ToGrpc(bytes.status()));
    });
    return reactor;
  }

 private:
  template <class Request>
  absl::Status Check(const Request& request) const {
    APPENDFS_RETURN_IF_ERROR(CheckProtocol(request.version(), "the client"));
    const ServerId server = membership_.self().server;
    if (ServerId(request.server_id()) == server) return absl::OkStatus();
    return MakeError(v1::WRONG_SERVER,
                     StrCat("this is chunkserver ", server, ", not ", request.server_id()));
  }

  static Reactor* Finish(Context* context, const absl::Status& status) {
    Reactor* reactor = context->DefaultReactor();
    reactor->Finish(ToGrpc(status));
    return reactor;
  }

  void Fill(v1::GetScrubResponse& response) const {
    response.set_now_ns(clock_.WallNanos());
    for (const DiskState& disk : store_.disks()) *response.add_disks() = ToProto(disk);
  }

  ChunkStore& store_;
  const Membership& membership_;
  const Clock& clock_;
  WorkerPool& readers_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeScrubService(ChunkStore& store, const Membership& membership,
                                                const Clock& clock, WorkerPool& readers) {
  return std::make_unique<ScrubService>(store, membership, clock, readers);
}

}  // namespace appendfs
