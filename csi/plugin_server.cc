#include "csi/plugin_server.h"

#include <glog/logging.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <sys/stat.h>

#include "common/os/file_system.h"
#include "common/rpc/prepare.h"
#include "common/str_cat.h"
#include "common/version.h"
#include "csi/base/requests.h"
#include "proto/csi.grpc.pb.h"

namespace appendfs::csi {
namespace {

class IdentityService final : public spec::Identity::Service {
 public:
  grpc::Status GetPluginInfo(grpc::ServerContext*, const spec::Empty*,
                             spec::PluginInfo* response) override {
    response->set_name("csi.appendfs");
    response->set_vendor_version(ProgramVersion());
    return grpc::Status::OK;
  }

  grpc::Status GetPluginCapabilities(grpc::ServerContext*, const spec::Empty*,
                                     spec::PluginCapabilities* response) override {
    using Is = spec::PluginCapabilities;
    response->add_capabilities()->mutable_service()->set_type(Is::Service::CONTROLLER_SERVICE);
    response->add_capabilities()->mutable_volume_expansion()->set_type(Is::Expansion::ONLINE);
    return grpc::Status::OK;
  }

  // Does not check the cluster: a failed probe restarts the plugin, which would not end an outage.
  grpc::Status Probe(grpc::ServerContext*, const spec::Empty*, spec::Empty*) override {
    return grpc::Status::OK;
  }
};

}  // namespace

absl::Status ServePlugin(const std::string& socket, grpc::Service& service,
                         absl::FunctionRef<void()> wait_for_stop) {
  // gRPC replaces an existing socket, even that of a running plugin.
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  APPENDFS_ASSIGN_OR_RETURN(const auto lock, files->LockFile(socket + ".lock"));
  umask(0077);
  PrepareGrpc();
  IdentityService identity;
  grpc::ServerBuilder builder;
  builder.AddListeningPort("unix:" + socket, grpc::InsecureServerCredentials());
  builder.RegisterService(&identity).RegisterService(&service);
  const std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  if (!server)
    return absl::InvalidArgumentError(StrCat(
        "cannot listen on ", socket, ": use a path of at most 107 bytes that no other file has"));
  LOG(INFO) << "listening on " << socket;
  wait_for_stop();
  // Running handlers still finish, so a node cannot lose an identity that it has just received.
  server->Shutdown(gpr_time_from_seconds(1, GPR_TIMESPAN));
  return absl::OkStatus();
}

}  // namespace appendfs::csi
