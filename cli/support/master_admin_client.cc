#include "cli/support/master_admin_client.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/support/leader_search.h"
#include "common/protocol.h"
#include "common/rpc/channel.h"
#include "common/rpc/reconnecting_channel.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "proto/admin.grpc.pb.h"
#include "proto/archive.grpc.pb.h"
#include "proto/backup.grpc.pb.h"
#include "proto/compression.grpc.pb.h"
#include "proto/console.grpc.pb.h"
#include "proto/events.grpc.pb.h"
#include "proto/expiry.grpc.pb.h"
#include "proto/fleet.grpc.pb.h"
#include "proto/fsck.grpc.pb.h"
#include "proto/masters.grpc.pb.h"
#include "proto/pressure.grpc.pb.h"
#include "proto/quota.grpc.pb.h"
#include "proto/retention.grpc.pb.h"
#include "proto/rotation.grpc.pb.h"
#include "proto/security.grpc.pb.h"
#include "proto/sessions.grpc.pb.h"
#include "proto/settings.grpc.pb.h"
#include "proto/trash.grpc.pb.h"

namespace appendfs::cli {
namespace {

constexpr auto kBackupTimeout = std::chrono::hours(6);
// How long a command waits for a leader election.
constexpr Duration kElectionWait = std::chrono::seconds(5);
constexpr Duration kLeaderRetryInterval = std::chrono::milliseconds(50);

// Returns true for the address of a master's local socket.
bool IsLocal(std::string_view address) { return address.starts_with("unix:"); }

}  // namespace

// Owns the channels to the masters and implements failover between them. `Service` is the class
// that gRPC generates for one of the master's services.
class MasterAdminClient::Connection {
 public:
  Connection(const std::string& addresses, CallOptions options)
      : addresses_(addresses), options_(std::move(options)) {
    for (absl::string_view address : absl::StrSplit(addresses, ',', absl::SkipWhitespace()))
      masters_.push_back(To(std::string(address)));
  }

  MasterAdminClient WithNewConnections() const { return MasterAdminClient(addresses_, options_); }
  const std::string& addresses() const { return addresses_; }
  const CallOptions& options() const { return options_; }

  template <class Service, class Request, class Response>
  absl::StatusOr<Response> Invoke(grpc::Status (Service::Stub::*method)(grpc::ClientContext*,
                                                                        const Request&, Response*),
                                  Request request) const {
    *request.mutable_version() = OurProtocol();
    Response response;
    APPENDFS_RETURN_IF_ERROR(CallLeader([&](const Address& master) {
      grpc::ClientContext context;
      SetDeadline(context, options_.timeout);
      response.Clear();
      const auto stub = Service::NewStub(master.channel->Get());
      return Explain((stub.get()->*method)(&context, request, &response), master.name);
    }));
    return response;
  }

  absl::Status SaveBackup(
      v1::SaveBackupRequest request,
      absl::FunctionRef<absl::Status(const v1::SaveBackupPiece&)> consume) const {
    *request.mutable_version() = OurProtocol();
    absl::Status consume_status, broken;
    const absl::Status call_status = CallLeader([&](const Address& master) {
      grpc::ClientContext context;
      SetDeadline(context, kBackupTimeout);
      const auto pieces = v1::Backup::NewStub(master.channel->Get())->Save(&context, request);
      v1::SaveBackupPiece piece;
      bool begun = false;
      while (consume_status.ok() && pieces->Read(&piece)) {
        begun = true;
        consume_status = consume(piece);
      }
      if (!consume_status.ok()) context.TryCancel();
      absl::Status status = Explain(pieces->Finish(), master.name);
      if (!begun) return status;
      broken = std::move(status);  // no other master can resume a partial backup
      return absl::OkStatus();
    });
    if (!consume_status.ok()) return consume_status;
    return broken.ok() ? call_status : broken;
  }

 private:
  struct Address {
    std::string name;
    std::shared_ptr<const ReconnectingChannel> channel;
  };
  Address To(const std::string& name) const {
    return {name, std::make_shared<ReconnectingChannel>(
                      name, IsLocal(name) ? nullptr : options_.credentials, v1::ROLE_MASTER)};
  }

  // Calls the leader. While it is not found and some master's handshake times out, tries again with
  // a longer timeout for that master, until the command's own timeout.
  absl::Status CallLeader(absl::FunctionRef<absl::Status(const Address&)> call) const {
    options_.MaybeReloadIdentity();
    const SystemClock clock;
    const Duration end = clock.Monotonic() + options_.timeout;
    std::vector<Address> discovered, saved;
    while (true) {
      std::set<std::shared_ptr<const ReconnectingChannel>> slow;
      const auto attempt = [&](const Address& master) {
        absl::Status result = call(master);
        if (DetailOf(result) == v1::Error::HANDSHAKE_TIMEOUT) slow.insert(master.channel);
        return result;
      };
      absl::Status status = TryEachMaster(masters_, discovered, attempt);
      if (HasReason(status, v1::UNREACHABLE) && saved.empty() && options_.reloader)
        for (const std::string& name : options_.reloader->FindOtherMasters())
          saved.push_back(To(name));
      if (HasReason(status, v1::UNREACHABLE) && !saved.empty()) {
        // If these are down too, the error names the master that the user gave.
        absl::Status second = TryEachMaster(saved, discovered, attempt);
        if (!HasReason(second, v1::UNREACHABLE)) status = std::move(second);
      }
      const Duration left = end - clock.Monotonic();
      const bool found = !HasReason(status, v1::UNREACHABLE) && !HasReason(status, v1::NOT_LEADER);
      if (found || slow.empty() || left < kChannelConnectTimeout) return status;
      for (const auto& channel : slow) channel->ExtendConnectTimeout(left / std::ssize(slow));
    }
  }
  // Tries each master in turn. If the only ones that respond are followers, discovers the leader
  // and tries that. `discovered` keeps the channels to such leaders.
  absl::Status TryEachMaster(const std::vector<Address>& masters, std::vector<Address>& discovered,
                             absl::FunctionRef<absl::Status(const Address&)> call) const {
    absl::Status last = NoMaster();
    bool reached_follower = false;
    for (const Address& master : masters) {
      last = call(master);
      if (!IsTransient(last)) return last;
      // Do not redirect a caller on a local socket, which may have no identity for other masters.
      // The error names the leader instead.
      reached_follower |= HasReason(last, v1::NOT_LEADER) && !IsLocal(master.name);
    }
    return reached_follower ? SearchLeader(masters, discovered, call) : last;
  }
  absl::Status SearchLeader(const std::vector<Address>& masters, std::vector<Address>& discovered,
                            absl::FunctionRef<absl::Status(const Address&)> call) const {
    std::vector<std::string> names;
    for (const Address& master : masters)
      if (!IsLocal(master.name)) names.push_back(master.name);
    LeaderSearch search(names, options_.credentials);
    const SystemClock clock;
    const Duration end = clock.Monotonic() + std::min<Duration>(options_.timeout, kElectionWait);
    std::optional<Address> leader;
    absl::Status last =
        MakeError(v1::NOT_LEADER,
                  StrCat("the masters have no leader (tried: ", absl::StrJoin(names, ", "),
                         "): a quorum (majority) must be running and able to reach each other"));
    for (Duration now = clock.Monotonic(); now < end; now = clock.Monotonic()) {
      // A newly elected leader may not be serving yet.
      const std::string name = search.Next(leader ? kLeaderRetryInterval : end - now);
      if (name.empty()) break;
      const auto known = std::ranges::find(discovered, name, &Address::name);
      leader = known != discovered.end() ? *known : discovered.emplace_back(To(name));
      absl::Status status = call(*leader);
      if (!IsTransient(status)) return status;
      if (!HasReason(status, v1::NOT_LEADER)) last = std::move(status);
    }
    return last;
  }

  static absl::Status NoMaster() {
    return MakeError(v1::INVALID, "no master given: use --master HOST:PORT");
  }

  absl::Status Explain(const grpc::Status& refused, const std::string& address) const {
    if (refused.ok()) return absl::OkStatus();
    // This client did not cancel, so the master is stopping or has lost leadership.
    if (refused.error_code() == grpc::StatusCode::CANCELLED)
      return MakeError(v1::UNREACHABLE, StrCat("master ", address, " cancelled the request"));
    absl::Status status = FromGrpc(refused, StrCat("master ", address));
    if (HasReason(status, v1::UNREACHABLE) && IsLocal(address))
      return MakeError(
          v1::UNREACHABLE,
          StrCat(address, " cannot be reached: run the command as root on the leader's machine ",
                 "(see 'appendfs admin masters'); for another data directory, use --master "
                 "unix:DIR/admin.sock"));
    const bool is_explained =
        !refused.error_details().empty() || DetailOf(status) == v1::Error::HANDSHAKE_TIMEOUT;
    if (HasReason(status, v1::UNREACHABLE) && !is_explained)
      return MakeError(v1::UNREACHABLE,
                       StrCat("master ", address, " cannot be reached; is it running? ",
                              "Select another master with --master or APPENDFS_MASTER"));
    if (HasReason(status, v1::TIMED_OUT))
      return MakeError(v1::TIMED_OUT, StrCat("master ", address, " did not respond within ",
                                             options_.timeout.count(), " ms"));
    return status;
  }

  const std::string addresses_;
  const CallOptions options_;
  std::vector<Address> masters_;
};

MasterAdminClient::MasterAdminClient(const std::string& addresses, CallOptions options)
    : connection_(std::make_unique<Connection>(addresses, std::move(options))) {}
MasterAdminClient::~MasterAdminClient() = default;
const CallOptions& MasterAdminClient::options() const { return connection_->options(); }
MasterAdminClient MasterAdminClient::WithTimeoutOfAtLeast(std::chrono::milliseconds timeout) const {
  CallOptions longer = options();
  longer.timeout = std::max(longer.timeout, timeout);
  return MasterAdminClient(connection_->addresses(), std::move(longer));
}
MasterAdminClient MasterAdminClient::WithNewConnections() const {
  return connection_->WithNewConnections();
}

#define APPENDFS_DEFINE_CALL(Service, Method, Request, Response)                             \
  absl::StatusOr<v1::Response> MasterAdminClient::Call(v1::Request request) const {          \
    return connection_->Invoke<v1::Service>(&v1::Service::Stub::Method, std::move(request)); \
  }
APPENDFS_FOR_EACH_ADMIN_RPC(APPENDFS_DEFINE_CALL)
#undef APPENDFS_DEFINE_CALL

absl::Status MasterAdminClient::Call(
    v1::SaveBackupRequest request,
    absl::FunctionRef<absl::Status(const v1::SaveBackupPiece&)> consume) const {
  return connection_->SaveBackup(std::move(request), consume);
}

}  // namespace appendfs::cli
