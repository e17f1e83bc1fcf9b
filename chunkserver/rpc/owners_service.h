#pragma once

#include "chunkserver/engine/engine.h"
#include "common/util/worker_pool.h"
#include "proto/owners.grpc.pb.h"

namespace appendfs {

// The ReplicaOwners gRPC service. Lists the inode and file offset of each replica, as recorded in
// the store's sidecars.
class OwnersService final : public v1::ReplicaOwners::CallbackService {
 public:
  OwnersService(const Engine& engine, WorkerPool& pool) : engine_(engine), pool_(pool) {}

  grpc::ServerUnaryReactor* List(grpc::CallbackServerContext* context,
                                 const v1::ListOwnersRequest* request,
                                 v1::ListOwnersResponse* response) override;

 private:
  const Engine& engine_;
  WorkerPool& pool_;
};

}  // namespace appendfs
