#include "fuse/daemon/control_service.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <utility>

#include "common/os/control_socket.h"
#include "common/os/mount_table.h"
#include "common/os/spool_location.h"
#include "common/protocol.h"
#include "common/rpc/server.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "fuse/daemon/mount_report.h"
#include "fuse/keeper/keeper.h"
#include "proto/mount.grpc.pb.h"

namespace appendfs::fuse {
namespace {

constexpr Duration kShutdownGrace = std::chrono::milliseconds(100);

class MountControl final : public v1::MountControl::Service {
 public:
  MountControl(MountState& state, SuccessorCheck check_successor)
      : state_(state), check_successor_(std::move(check_successor)) {}

  grpc::Status GetStats(grpc::ServerContext*, const v1::GetMountStatsRequest* request,
                        v1::GetMountStatsResponse* response) override {
    const absl::Status fits = CheckProtocol(request->version(), "the caller");
    if (fits.ok()) *response = ReportOf(state_);
    return ToGrpc(fits);
  }
  grpc::Status Abort(grpc::ServerContext*, const v1::AbortMountRequest* request,
                     v1::AbortMountResponse* response) override {
    const absl::Status fits = CheckProtocol(request->version(), "the caller");
    if (fits.ok()) *response = AbortAll(state_);
    return ToGrpc(fits);
  }

  grpc::Status Restart(grpc::ServerContext*, const v1::RestartMountRequest* request,
                       v1::RestartMountResponse* response) override {
    *response->mutable_version() = OurProtocol();
    absl::Status status = CheckProtocol(request->version(), "the caller");
    if (status.ok() && state_.journal == nullptr)
      status = MakeError(v1::NOT_SUPPORTED, "the mount has no keeper");
    // The keeper checks too, but cannot tell the caller.
    if (status.ok() && check_successor_) status = check_successor_();
    if (status.ok() && kill(getppid(), kRestartSignal) != 0)
      status = ErrnoError("signal", "the keeper", errno);
    return ToGrpc(status);
  }

  grpc::Status DropBacklog(grpc::ServerContext*, const v1::DropBacklogRequest* request,
                           v1::DropBacklogResponse* response) override {
    *response->mutable_version() = OurProtocol();
    if (absl::Status fits = CheckProtocol(request->version(), "the caller"); !fits.ok())
      return ToGrpc(fits);
    const absl::StatusOr<BacklogDropped> dropped = state_.client.DropBacklog(
        {.file = request->file(), .user = request->user(), .is_dry_run = !request->sure()});
    if (!dropped.ok()) return ToGrpc(dropped.status());
    response->set_records(dropped->records);
    response->set_bytes(dropped->bytes);
    response->set_refused_bytes(dropped->refused_bytes);
    response->set_audited(dropped->is_audited);
    return grpc::Status::OK;
  }

  grpc::Status ReportSpool(grpc::ServerContext*, const v1::ReportSpoolRequest* request,
                           v1::ReportSpoolResponse* response) override {
    *response->mutable_version() = OurProtocol();
    const absl::Status fits = CheckProtocol(request->version(), "the caller");
    return ToGrpc(fits.ok() ? state_.client.ReportSpool() : fits);
  }

 private:
  MountState& state_;
  const SuccessorCheck check_successor_;
};

// Creates the socket directory and checks that only its owner can write to it. Otherwise another
// user could impersonate the mount.
absl::Status MakeRunDirectory(const std::string& directory) {
  const mode_t mode = geteuid() == 0 ? 0755 : 0700;
  if (mkdir(directory.c_str(), mode) != 0 && errno != EEXIST)
    return ErrnoError("make directory", directory, errno);
  struct stat status = {};
  if (lstat(directory.c_str(), &status) != 0) return ErrnoError("stat", directory, errno);
  if (!S_ISDIR(status.st_mode) || status.st_uid != geteuid() || (status.st_mode & 022) != 0)
    return MakeError(v1::ACCESS_DENIED,
                     StrCat(directory, " is not a directory that only this user can write to"));
  return absl::OkStatus();
}

// Maintains the link of SpoolLinkOf. The mount works without it, so errors are ignored.
class SpoolLink {
 public:
  SpoolLink(const MountOptions& options, const Client& client)
      : client_(client),
        mountpoint_(options.mountpoint),
        path_(SpoolLinkOf(geteuid(), mountpoint_)),
        spool_(options.spool.empty() ? kNoSpoolTarget : options.spool) {
    std::error_code ignored;
    // This mount will not deliver what its predecessor has left in another spool.
    const std::filesystem::path earlier = std::filesystem::read_symlink(path_, ignored);
    if (!earlier.empty() && earlier != spool_ && earlier != kNoSpoolTarget)
      std::filesystem::rename(path_, EarlierLinkTo(earlier), ignored);
    std::filesystem::remove(EarlierLinkTo(spool_), ignored);
    std::filesystem::remove(path_.string() + kDeliveredSpoolSuffix, ignored);
    std::filesystem::remove(path_, ignored);
    std::filesystem::create_symlink(spool_, path_, ignored);
  }
  ~SpoolLink() {
    // After a lazy unmount, the link may belong to the next mount. After an aborted connection, the
    // dead mount still needs it.
    if (const auto table = ReadMountTable(); table.ok() && FindMount(*table, mountpoint_)) return;
    if (const SpoolReport left = client_.Spool(); left.bytes != 0 || left.refused_files != 0)
      return;
    std::error_code ignored;
    if (std::filesystem::read_symlink(path_, ignored) == spool_)
      std::filesystem::remove(path_, ignored);
  }

 private:
  std::string EarlierLinkTo(const std::string& spool) const {
    return StrCat(path_.string(), kEarlierSpoolInfix, Crc32c(spool));
  }

  const Client& client_;
  const std::string mountpoint_;
  const std::filesystem::path path_, spool_;
};

class GrpcControlServer final : public ControlServer {
 public:
  GrpcControlServer(MountState& state, std::string socket, SuccessorCheck check_successor)
      : socket_(std::move(socket)),
        spool_link_(state.options, state.client),
        service_(state, std::move(check_successor)) {}
  ~GrpcControlServer() override {
    if (server_ == nullptr) return;
    server_->Shutdown(kShutdownGrace);
    RemoveUnusedControlSocket(socket_);
  }

  absl::Status Serve() {
    // Without the lock there is a small chance of losing the socket, which beats having none.
    const absl::StatusOr<UniqueFd> lock = LockControlSockets(socket_);
    unlink(socket_.c_str());  // of an earlier mount with this device number
    APPENDFS_ASSIGN_OR_RETURN(server_, RpcServer::Start(StrCat("unix:", socket_), {&service_}));
    if (chmod(socket_.c_str(), 0600) != 0) return ErrnoError("protect", socket_, errno);
    return absl::OkStatus();
  }
  const std::string& socket() const override { return socket_; }

 private:
  const std::string socket_;
  const SpoolLink spool_link_;
  MountControl service_;
  std::unique_ptr<RpcServer> server_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ControlServer>> ControlServer::Start(
    MountState& state, SuccessorCheck check_successor) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> table, ReadMountTable());
  const std::optional<MountEntry> own = FindMount(table, state.options.mountpoint);
  if (!own)
    return MakeError(v1::NO_ENTRY,
                     StrCat(state.options.mountpoint, " is not in the kernel's mount table"));
  const std::string directory = RunDirectory(geteuid());
  APPENDFS_RETURN_IF_ERROR(MakeRunDirectory(directory));
  auto server = std::make_unique<GrpcControlServer>(state, ControlSocketOf(directory, *own),
                                                    std::move(check_successor));
  APPENDFS_RETURN_IF_ERROR(server->Serve());
  return std::unique_ptr<ControlServer>(std::move(server));
}

}  // namespace appendfs::fuse
