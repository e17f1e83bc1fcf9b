#include <grpcpp/server_context.h>

#include <utility>

#include "common/protocol.h"
#include "common/rpc/peer.h"
#include "common/util/low_priority_executor.h"
#include "master/services/cancellable_reactor.h"
#include "master/services/membership_admin.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/services/stream_writer.h"
#include "proto/masters.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;
using CopyStream = StreamWriter<v1::CopyTablesPiece>;

// Serves membership RPCs. A change of leader may shut down the RPC server that handles the call;
// the call then fails early and the client retries.
class MastersService final : public v1::Masters::CallbackService {
 public:
  explicit MastersService(MembershipAdmin& masters)
      : masters_(masters),
        changes_(MakeThreadExecutor("masters")),
        copies_(MakeLowPriorityExecutor("copy-tables", Niceness::kLow)) {}

  Reactor* List(Context* context, const v1::ListMastersRequest* request,
                v1::ListMastersResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      v1::ListMastersResponse list = masters_.List();
      list.clear_broken_links();
      std::move(reply)(std::move(list));
    });
  }
  Reactor* Begin(Context*, const v1::BeginMastersRequest* request,
                 v1::BeginMastersResponse* response) override {
    return Change(*request, response,
                  [this](const auto&) -> absl::StatusOr<v1::BeginMastersResponse> {
                    APPENDFS_RETURN_IF_ERROR(masters_.Begin());
                    return v1::BeginMastersResponse();
                  });
  }
  Reactor* Join(Context* context, const v1::JoinMastersRequest* request,
                v1::JoinMastersResponse* response) override {
    return Change(*request, response, [this, caller = SubjectOf(*context)](const auto& received) {
      return masters_.Join(received, caller);
    });
  }
  Reactor* Remove(Context* context, const v1::RemoveMasterRequest* request,
                  v1::RemoveMasterResponse* response) override {
    return Change(*request, response, [this, is_local = IsLocal(*context)](const auto& received) {
      return masters_.Remove(received, is_local);
    });
  }
  Reactor* Lead(Context* context, const v1::LeadRequest* request,
                v1::LeadResponse* response) override {
    return Change(*request, response, [this, is_local = IsLocal(*context)](const auto& received) {
      return masters_.Lead(received.address(), is_local);
    });
  }
  grpc::ServerWriteReactor<v1::CopyTablesPiece>* CopyTables(
      Context* context, const v1::CopyTablesRequest* request) override {
    auto* stream = new CopyStream(context);
    copies_->Post([this, stream, request = *request, caller = SubjectOf(*context)] {
      absl::Status copied = CheckProtocol(request.version(), "the other master");
      if (copied.ok())
        copied = masters_.CopyTables(request, caller, [&](v1::CopyTablesPiece piece) {
          return stream->Write(std::move(piece));
        });
      stream->End(copied);
    });
    return stream;
  }

 private:
  template <class Request, class Response, class Work>
  Reactor* Change(const Request& request, Response* response, Work work) {
    auto* reactor = new CancellableReactor<Response>(response);
    changes_->Post([request, waits = reactor->waits(), reply = reactor->reply(), work]() mutable {
      // Skip a cancelled request: the caller will retry, so the work would be done twice.
      if (!waits()) return;
      const absl::Status compatible = CheckProtocol(request.version(), "the caller");
      std::move(reply)(compatible.ok() ? work(request) : compatible);
    });
    return reactor;
  }

  MembershipAdmin& masters_;
  // Declared last, because the executors' tasks use the other members.
  const std::unique_ptr<Executor> changes_, copies_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeMastersService(MembershipAdmin& masters) {
  return std::make_unique<MastersService>(masters);
}

}  // namespace appendfs
