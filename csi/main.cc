// appendfs-csi: the Container Storage Interface driver, which provides Kubernetes volumes.

#include <glog/logging.h>

#include <filesystem>
#include <thread>

#include "common/config/program.h"
#include "common/security/certificate_authority.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "csi/base/identity_store.h"
#include "csi/base/names.h"
#include "csi/base/probe_server.h"
#include "csi/controller/controller_service.h"
#include "csi/node/mount_supervisor.h"
#include "csi/node/node_service.h"
#include "csi/plugin_server.h"

namespace appendfs::csi {
namespace {

struct DriverOptions {
  std::string role, master, socket, join, node_id;
  std::string directory = "/volumes";
  std::string http = "none";
  std::string state_directory = "/var/lib/appendfs-csi";
  std::string request_directory = "/run/appendfs-csi";
};

absl::Status CheckOptions(DriverOptions& options) {
  for (const std::string& path :
       {options.directory, options.state_directory, options.request_directory})
    if (!IsNormalPath(path))
      return absl::InvalidArgumentError(
          StrCat("'", path, "': give an absolute directory below /, without a trailing slash"));
  if (options.role == "mounts") return absl::OkStatus();
  if (options.master.empty() || options.socket.empty())
    return absl::InvalidArgumentError(StrCat("the ", options.role, " needs --master and --socket"));
  if (options.role == "node" && options.node_id.empty())
    return absl::InvalidArgumentError("the node needs --node-id: use its name in Kubernetes");
  APPENDFS_ASSIGN_OR_RETURN(options.master, ParseAddresses(options.master, kMasterPort));
  return absl::OkStatus();
}

bool IsForAnotherCa(FileSystem& files, const std::string& identity, const JoinToken& token) {
  const absl::StatusOr<StoredIdentity> stored = ReadIdentityFile(files, identity);
  return stored.ok() && KeyHash(stored->identity->authority()).value_or("") != token.authority;
}

// Uses the token only if the stored identity does not work, because the chart renews the token and
// each use would leave another operator behind.
absl::StatusOr<std::unique_ptr<ControllerService>> ConnectOnce(FileSystem& files,
                                                               IdentityStore& identities,
                                                               const DriverOptions& options) {
  constexpr char kKey[] = "controller";
  const std::string identity = identities.PathOf(kKey);
  APPENDFS_ASSIGN_OR_RETURN(const auto token, LoadJoinToken(files, options.join));
  APPENDFS_ASSIGN_OR_RETURN(const bool has_identity, files.Exists(identity));
  absl::Status refusal = absl::NotFoundError("the controller has no identity");
  if (has_identity) {
    auto service = ControllerService::Connect(options.master, identity, options.directory);
    // The masters of a new or restored cluster have another CA, and fail the handshake.
    if (service.ok() ||
        (IsTransient(service.status()) && !(token && IsForAnotherCa(files, identity, *token))))
      return service;
    refusal = service.status();
  }
  if (!token && options.join.starts_with('/'))
    return MakeError(
        v1::NOT_READY,
        StrCat(refusal.message(), ", and ", options.join,
               " has no operator's join token yet. The driver needs a closed cluster"));
  APPENDFS_ASSIGN_OR_RETURN(const bool is_new, identities.Redeem(kKey, token, v1::ROLE_OPERATOR));
  if (is_new) APPENDFS_RETURN_IF_ERROR(identities.Activate(kKey));
  return ControllerService::Connect(options.master, identity, options.directory);
}

// Waits for the cluster, because the chart starts it at the same time as the controller.
absl::StatusOr<std::unique_ptr<ControllerService>> ConnectController(FileSystem& files,
                                                                     ProbeServer& probes,
                                                                     const DriverOptions& options) {
  IdentityStore identities(files, options.state_directory, options.master);
  while (true) {
    auto service = ConnectOnce(files, identities, options);
    if (HasReason(service.status(), v1::ACCESS_DENIED))
      return absl::PermissionDeniedError(
          StrCat(service.status().message(),
                 "; give --join a file with a new token from 'appendfs admin invite operator'"));
    if (service.ok() || !IsTransient(service.status())) return service;
    probes.SetReady(
        absl::UnavailableError(StrCat("waiting for the cluster: ", service.status().message())));
    std::this_thread::sleep_for(std::chrono::seconds(2));
  }
}

absl::Status Serve(Program& program, ProbeServer& probes, const std::string& socket,
                   grpc::Service& service) {
  return ServePlugin(socket, service, [&] {
    probes.SetReady(absl::OkStatus());
    program.WaitForStop();
  });
}

absl::Status RunController(Program& program, FileSystem& files, ProbeServer& probes,
                           const DriverOptions& options) {
  program.ExitOnSignals();
  APPENDFS_RETURN_IF_ERROR(files.MakeDirectory(options.state_directory));
  APPENDFS_ASSIGN_OR_RETURN(const auto service, ConnectController(files, probes, options));
  return Serve(program, probes, options.socket, *service);
}

absl::Status RunNode(Program& program, FileSystem& files, ProbeServer& probes,
                     const DriverOptions& options) {
  const std::string identities = options.state_directory + "/volumes";
  for (const std::string& path : {options.request_directory, options.state_directory, identities})
    APPENDFS_RETURN_IF_ERROR(files.MakeDirectory(path));
  NodeVolumes volumes(files, options.master, identities, options.request_directory);
  NodeService service(volumes, options.node_id);
  return Serve(program, probes, options.socket, service);
}

absl::Status RunMounts(FileSystem& files, ProbeServer& probes, const DriverOptions& options) {
  std::error_code error;
  const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
  if (error) return ErrnoError("read", "/proc/self/exe", error.value());
  APPENDFS_RETURN_IF_ERROR(files.MakeDirectory(options.request_directory));
  return MountSupervisor(files, options.request_directory, self.parent_path() / "mount.appendfs")
      .Run([&] { probes.SetReady(absl::OkStatus()); });
}

absl::Status RunRole(Program& program, const DriverOptions& options) {
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  ProbeServer probes;
  APPENDFS_RETURN_IF_ERROR(probes.Start(options.http));
  if (options.role == "controller") return RunController(program, *files, probes, options);
  if (options.role == "node") return RunNode(program, *files, probes, options);
  return RunMounts(*files, probes, options);
}

}  // namespace
}  // namespace appendfs::csi

int main(int argc, char** argv) {
  using namespace appendfs::csi;
  constexpr char kName[] = "appendfs-csi";
  appendfs::Program program(kName, "Provides AppendFS directories as Kubernetes volumes (CSI).");
  DriverOptions options;
  program.AddArgument("ROLE", options.role, "The part of the driver to run")
      .Required()
      .OneOf({"controller", "node", "mounts"});
  program.Add("--master", options.master,
              "Addresses of the masters as HOST:PORT, separated by commas");
  program.Add("--socket", options.socket, "Unix socket on which to serve CSI requests");
  program.Add("--http", options.http, "HOST:PORT for /healthz and /readyz, or 'none'");
  program.Add("--join", options.join, "Controller: file with an operator's join token");
  program.Add("--directory", options.directory,
              "Controller: the cluster's directory for new volumes");
  program.Add("--node-id", options.node_id, "Node: the unique name of this node");
  program.Add("--state-dir", options.state_directory,
              "Directory for identities; must survive a reboot");
  program.Add("--request-dir", options.request_directory,
              "Directory for mount requests; should be empty after a reboot");
  if (const int code = program.Parse(argc, argv); code >= 0) return code;

  const absl::Status usage = CheckOptions(options);
  const absl::Status status = usage.ok() ? RunRole(program, options) : usage;
  if (status.ok()) return 0;
  appendfs::PrintError(kName, std::string(status.message()));
  return usage.ok() ? 1 : 2;
}
