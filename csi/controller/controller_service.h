#pragma once

#include <string>
#include <utility>

#include "cli/support/master_admin_client.h"
#include "client/appendfs.h"
#include "csi/base/requests.h"
#include "csi/base/volume_locks.h"
#include "proto/csi.grpc.pb.h"

namespace appendfs::csi {

// The CSI Controller service. It checks each request and runs it under the volume's lock. Owned by
// `main`, and called on gRPC's threads.
class ControllerService final : public spec::Controller::Service {
 public:
  // `client` must have an operator's identity. New volumes are created in `directory`.
  ControllerService(Client& client, std::string directory)
      : client_(client), directory_(std::move(directory)) {}

  grpc::Status ControllerGetCapabilities(grpc::ServerContext*, const spec::Empty*,
                                         spec::ControllerCapabilities* response) override;
  grpc::Status CreateVolume(grpc::ServerContext*, const spec::CreateRequest* request,
                            spec::CreateResponse* response) override;
  grpc::Status DeleteVolume(grpc::ServerContext*, const spec::DeleteRequest* request,
                            spec::Empty*) override;
  grpc::Status ControllerExpandVolume(grpc::ServerContext*, const spec::ExpandRequest* request,
                                      spec::ExpandResponse* response) override;
  grpc::Status ControllerPublishVolume(grpc::ServerContext*, const spec::AttachRequest* request,
                                       spec::AttachResponse* response) override;
  grpc::Status ControllerUnpublishVolume(grpc::ServerContext*, const spec::DetachRequest* request,
                                         spec::Empty*) override;
  grpc::Status ValidateVolumeCapabilities(grpc::ServerContext*,
                                          const spec::ValidateRequest* request,
                                          spec::ValidateResponse* response) override;

 private:
  using Admin = cli::MasterAdminClient;
  grpc::Status Handle(const grpc::ServerContext& context, std::string_view method,
                      const std::string& id, absl::FunctionRef<absl::Status(const Admin&)> handler);

  Client& client_;
  const std::string directory_;
  VolumeLocks locks_;
};

}  // namespace appendfs::csi
