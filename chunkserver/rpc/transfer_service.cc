#include "chunkserver/rpc/transfer_service.h"

#include <utility>

#include "common/rpc/status.h"
#include "proto/archive_data.grpc.pb.h"

namespace appendfs {
namespace {

class TransferService final : public v1::ArchiveTransfer::CallbackService {
 public:
  explicit TransferService(TransferRunner& runner) : runner_(runner) {}

  grpc::ServerUnaryReactor* Transfer(grpc::CallbackServerContext* context,
                                     const v1::TransferRequest* request,
                                     v1::TransferResponse* response) override {
    grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
    runner_.Start(*request,
                  [reactor, response](const absl::StatusOr<v1::TransferResponse>& result) {
                    if (result.ok()) *response = *result;
                    reactor->Finish(ToGrpc(result.status()));
                  });
    return reactor;
  }

 private:
  TransferRunner& runner_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeTransferService(TransferRunner& runner) {
  return std::make_unique<TransferService>(runner);
}

}  // namespace appendfs
