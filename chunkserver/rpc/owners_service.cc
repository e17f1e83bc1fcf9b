#include "chunkserver/rpc/owners_service.h"

#include <algorithm>

namespace appendfs {
namespace {

constexpr uint32_t kMaxItems = 10'000;

}  // namespace

grpc::ServerUnaryReactor* OwnersService::List(grpc::CallbackServerContext* context,
                                              const v1::ListOwnersRequest* request,
                                              v1::ListOwnersResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  pool_.Post([this, reactor, request, response] {
    const uint32_t limit = request->limit() == 0 ? kMaxItems : request->limit();
    for (const ReplicaSummary& replica :
         engine_.List(ChunkHandle(request->after()), std::min(limit, kMaxItems))) {
      v1::ListOwnersResponse::Item& item = *response->add_items();
      item.set_handle(replica.state.identity.handle.value());
      item.set_inode(replica.state.identity.inode.value());
      item.set_base_offset(replica.state.identity.base_offset);
      item.set_length(replica.state.durable_length);
      item.set_damaged(replica.state.damaged);
    }
    reactor->Finish(grpc::Status::OK);
  });
  return reactor;
}

}  // namespace appendfs
