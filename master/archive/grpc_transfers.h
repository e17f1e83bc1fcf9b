#pragma once

#include <memory>
#include <span>

#include "master/archive/archive_cluster.h"

namespace appendfs {

class Credentials;

// Implements ArchiveCluster::RunTransfers with gRPC. A transfer is cancelled when its server dies
// or the leadership ends. `credentials` may be null.
void RunGrpcTransfers(ArchiveCluster& cluster, const Clock& clock,
                      const std::shared_ptr<Credentials>& credentials,
                      std::span<const ArchiveTransfer> transfers, const OnTransferDone& on_done);

}  // namespace appendfs
