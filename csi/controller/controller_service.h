#pragma once

#include <memory>
#include <string>

#include "csi/base/requests.h"
#include "csi/base/volume_locks.h"
#include "proto/csi.grpc.pb.h"

namespace appendfs {
class Client;
namespace cli {
class MasterAdminClient;
}  // namespace cli
}  // namespace appendfs

namespace appendfs::csi {

// The CSI Controller service. It checks each request and runs it under the volume's lock. Owned by
// `main`, and called on gRPC's threads.
class ControllerService final : public spec::Controller::Service {
 public:
  // Opens a session with an operator's identity file. The session also rotates the identity's key,
  // however rarely volumes change. New volumes are created in `directory`.
  static absl::StatusOr<std::unique_ptr<ControllerService>> Connect(const std::string& masters,
                                                                    const std::string& identity,
                                                                    const std::string& directory);
  ControllerService(std::unique_ptr<Client> client, std::string directory);
  ~ControllerService() override;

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

  const std::unique_ptr<Client> client_;
  const std::string directory_;
  VolumeLocks locks_;
};

}  // namespace appendfs::csi
