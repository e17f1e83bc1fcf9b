#pragma once

#include "chunkserver/engine/command_handler.h"
#include "common/util/worker_pool.h"
#include "proto/chunkserver.grpc.pb.h"

namespace appendfs {

// The ChunkControl gRPC service. Commands that wait for a disk complete on the store's thread.
// Other commands that may block run on a worker pool, and long copies on a separate pool.
//
// Masters of this release call only Inspect and Greet, and send the other commands over links
// (command_stream.h). A master of release 0.6.0 sends those here until the server has registered
// with it, so their handlers must stay as long as that release is supported.
class ControlService final : public v1::ChunkControl::CallbackService {
 public:
  ControlService(CommandHandler& handler, WorkerPool& command_pool, WorkerPool& copies)
      : handler_(handler), command_pool_(command_pool), copies_(copies) {}

  grpc::ServerUnaryReactor* CreateChunks(grpc::CallbackServerContext* context,
                                         const v1::CreateChunksRequest* request,
                                         v1::CreateChunksResponse* response) override;
  grpc::ServerUnaryReactor* Fence(grpc::CallbackServerContext* context,
                                  const v1::FenceRequest* request,
                                  v1::FenceResponse* response) override;
  grpc::ServerUnaryReactor* Conform(grpc::CallbackServerContext* context,
                                    const v1::ConformRequest* request,
                                    v1::ConformResponse* response) override;
  grpc::ServerUnaryReactor* OpenChunks(grpc::CallbackServerContext* context,
                                       const v1::OpenChunksRequest* request,
                                       v1::OpenChunksResponse* response) override;
  grpc::ServerUnaryReactor* DeleteChunks(grpc::CallbackServerContext* context,
                                         const v1::DeleteChunksRequest* request,
                                         v1::DeleteChunksResponse* response) override;
  grpc::ServerUnaryReactor* Inspect(grpc::CallbackServerContext* context,
                                    const v1::InspectRequest* request,
                                    v1::InspectResponse* response) override;
  grpc::ServerUnaryReactor* Greet(grpc::CallbackServerContext* context,
                                  const v1::GreetRequest* request,
                                  v1::GreetResponse* response) override;

 private:
  CommandHandler& handler_;
  WorkerPool& command_pool_;
  WorkerPool& copies_;
};

}  // namespace appendfs
