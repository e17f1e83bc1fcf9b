#pragma once

#include <grpcpp/grpcpp.h>

#include <memory>

#include "chunkserver/archive/transfer_runner.h"

namespace appendfs {

// Returns the ArchiveTransfer service (proto/archive_data.proto). `runner` must outlive it.
std::unique_ptr<grpc::Service> MakeTransferService(TransferRunner& runner);

}  // namespace appendfs
