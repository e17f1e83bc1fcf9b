#include "master/services/masters_client.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/protocol.h"
#include "common/rpc/channel.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "common/util/adaptive_timeout.h"
#include "common/util/crc32c.h"
#include "master/services/stream_watchdog.h"
#include "proto/masters.grpc.pb.h"

namespace appendfs {
namespace {

// The minimum timeout of the Join RPC. A standalone master may first have to become replicated.
constexpr Duration kMinJoinTimeout = std::chrono::seconds(10);
constexpr absl::Duration kStreamTimeout = absl::Seconds(60);

// Returns credentials that always use TLS if this master has an identity, even towards a master
// that is listed as having none yet. That master will enroll soon, and would then refuse plaintext.
std::shared_ptr<Credentials> TlsOnlyCredentials(const std::shared_ptr<Credentials>& original) {
  const std::shared_ptr<const Identity> identity = original ? original->identity() : nullptr;
  if (!identity) return original;
  auto credentials = std::make_shared<Credentials>();
  if (!credentials->SetIdentity(identity).ok()) return original;
  v1::SecurityState state = original->state();
  state.clear_open_servers();
  credentials->UpdateState(state);
  return credentials;
}

class TablesDownload final : public SnapshotSource {
 public:
  TablesDownload(std::string cluster_uuid, std::shared_ptr<Credentials> credentials)
      : cluster_uuid_(std::move(cluster_uuid)), credentials_(std::move(credentials)) {}

  absl::Status CopyTo(MemberTables& tables, const std::string& address, uint64_t min_index,
                      std::unique_ptr<ReceivedSnapshot>& copy) override {
    const auto stub = v1::Masters::NewStub(MakeChannel(address, TlsOnlyCredentials(credentials_),
                                                       v1::ROLE_MASTER, connect_timeout_.Get()));
    v1::CopyTablesRequest request;
    *request.mutable_version() = OurProtocol();
    request.set_cluster_uuid(cluster_uuid_);
    request.set_least_index(min_index);
    grpc::ClientContext context;
    if (!Begin(&context)) return MakeError(v1::INTERRUPTED, "this master is shutting down");
    SetWaiting(true);  // start the stall timer: connecting to a hung master also blocks
    const auto pieces = stub->CopyTables(&context, request);
    absl::StatusOr<bool> whole = [&] {
      StreamWatchdog watchdog(kStreamTimeout, [&context] { context.TryCancel(); });
      return Receive(*pieces, watchdog, tables, copy);
    }();
    if (whole.ok() && *whole)
      if (absl::Status finished = copy->Finish(); !finished.ok()) whole = finished;
    if (!whole.ok()) context.TryCancel();
    const grpc::Status ended = pieces->Finish();
    Begin(nullptr);
    APPENDFS_RETURN_IF_ERROR(whole.status());
    const absl::Status status = FromGrpc(ended, StrCat("master ", address));
    if (DetailOf(status) == v1::Error::HANDSHAKE_TIMEOUT) connect_timeout_.OnTimeout();
    APPENDFS_RETURN_IF_ERROR(status);
    return *whole ? absl::OkStatus()
                  : MakeError(v1::INPUT_OUTPUT,
                              StrCat("master ", address, " sent an incomplete snapshot"));
  }

  void CancelIfStalled(Duration timeout) override {
    absl::MutexLock lock(&mutex_);
    if (in_flight_ && waiting_since_ && clock_.Monotonic() - *waiting_since_ >= timeout)
      in_flight_->TryCancel();
  }

  void Stop() override {
    absl::MutexLock lock(&mutex_);
    stopped_ = true;
    if (in_flight_) in_flight_->TryCancel();
  }

 private:
  bool Begin(grpc::ClientContext* context) {
    absl::MutexLock lock(&mutex_);
    in_flight_ = context;
    waiting_since_.reset();
    return !stopped_;
  }

  // Starts or stops the stall timer. Time spent on the local disk is not a stall of the other
  // master.
  void SetWaiting(bool waiting) {
    absl::MutexLock lock(&mutex_);
    waiting_since_ = waiting ? std::optional(clock_.Monotonic()) : std::nullopt;
  }

  // Receives the snapshot. Returns false if the stream ends early; the RPC's status may have the
  // cause.
  absl::StatusOr<bool> Receive(grpc::ClientReader<v1::CopyTablesPiece>& pieces,
                               StreamWatchdog& watchdog, MemberTables& tables,
                               std::unique_ptr<ReceivedSnapshot>& copy) {
    uint64_t bytes = 0;
    uint32_t checksum = 0;
    v1::CopyTablesPiece piece;
    while (pieces.Read(&piece)) {
      watchdog.OnMessage();
      SetWaiting(false);
      if (!copy) {
        APPENDFS_ASSIGN_OR_RETURN(copy, tables.BeginSnapshot(piece.bytes()));
      } else if (piece.data().empty()) {
        if (piece.bytes() != bytes || piece.crc32c() != checksum)
          return MakeError(v1::INPUT_OUTPUT,
                           "the snapshot from the other master was corrupted in transfer");
        return true;
      }
      APPENDFS_RETURN_IF_ERROR(copy->Add(piece.data()));
      bytes += piece.data().size();
      checksum = ExtendCrc32c(checksum, piece.data());
      SetWaiting(true);
    }
    return false;
  }

  const std::string cluster_uuid_;
  const std::shared_ptr<Credentials> credentials_;
  const SystemClock clock_{};
  AdaptiveTimeout connect_timeout_{kChannelConnectTimeout};  // used only by CopyTo()
  absl::Mutex mutex_;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  grpc::ClientContext* in_flight_ ABSL_GUARDED_BY(mutex_) = nullptr;
  // When the wait for the next piece of the snapshot began; empty while not waiting.
  std::optional<Duration> waiting_since_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

absl::StatusOr<v1::JoinMastersResponse> RequestJoin(const std::string& master,
                                                    v1::JoinMastersRequest request,
                                                    const std::shared_ptr<Credentials>& credentials,
                                                    Duration timeout) {
  const auto stub = v1::Masters::NewStub(
      MakeChannel(master, TlsOnlyCredentials(credentials), v1::ROLE_MASTER, timeout / 2));
  grpc::ClientContext context;
  SetDeadline(context, std::max(timeout, kMinJoinTimeout));
  *request.mutable_version() = OurProtocol();
  v1::JoinMastersResponse response;
  const grpc::Status rpc_status = stub->Join(&context, request, &response);
  if (!rpc_status.ok()) return FromGrpc(rpc_status, StrCat("master ", master));
  return response;
}

std::vector<std::string> FetchMasterAddresses(const std::string& master,
                                              const std::shared_ptr<Credentials>& credentials,
                                              Duration timeout) {
  const auto stub = v1::Masters::NewStub(
      MakeChannel(master, TlsOnlyCredentials(credentials), v1::ROLE_MASTER, timeout / 2));
  grpc::ClientContext context;
  SetDeadline(context, timeout);
  v1::ListMastersRequest request;
  *request.mutable_version() = OurProtocol();
  v1::ListMastersResponse response;
  std::vector<std::string> addresses;
  if (!stub->List(&context, request, &response).ok()) return addresses;
  for (const v1::MasterState& state : response.masters())
    addresses.push_back(state.member().address());
  return addresses;
}

std::unique_ptr<SnapshotSource> MakeTablesSource(const std::string& cluster_uuid,
                                                 const std::shared_ptr<Credentials>& credentials) {
  return std::make_unique<TablesDownload>(cluster_uuid, credentials);
}

}  // namespace appendfs
