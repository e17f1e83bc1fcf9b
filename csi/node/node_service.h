#pragma once

#include <string>
#include <utility>

#include "csi/base/requests.h"
#include "csi/node/node_volumes.h"
#include "proto/csi.grpc.pb.h"

namespace appendfs::csi {

// The CSI Node service. It checks kubelet's requests and passes them to NodeVolumes. Owned by
// `main`, and called on gRPC's threads.
class NodeService final : public spec::Node::Service {
 public:
  NodeService(NodeVolumes& volumes, std::string node_id)
      : volumes_(volumes), node_id_(std::move(node_id)) {}

  grpc::Status NodeGetCapabilities(grpc::ServerContext*, const spec::Empty*,
                                   spec::NodeCapabilities* response) override;
  grpc::Status NodeGetInfo(grpc::ServerContext*, const spec::Empty*,
                           spec::NodeInfo* response) override;
  grpc::Status NodeStageVolume(grpc::ServerContext*, const spec::StageRequest* request,
                               spec::Empty*) override;
  grpc::Status NodeUnstageVolume(grpc::ServerContext*, const spec::VolumeAtPath* request,
                                 spec::Empty*) override;
  grpc::Status NodePublishVolume(grpc::ServerContext*, const spec::PublishRequest* request,
                                 spec::Empty*) override;
  grpc::Status NodeUnpublishVolume(grpc::ServerContext*, const spec::VolumeAtPath* request,
                                   spec::Empty*) override;
  grpc::Status NodeGetVolumeStats(grpc::ServerContext*, const spec::VolumeAtPath* request,
                                  spec::VolumeStats* response) override;

 private:
  NodeVolumes& volumes_;
  const std::string node_id_;
};

}  // namespace appendfs::csi
