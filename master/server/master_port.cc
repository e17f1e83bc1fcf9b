#include "master/server/master_port.h"

#include <glog/logging.h>
#include <grpcpp/generic/async_generic_service.h>
#include <unistd.h>

#include <memory>
#include <string>
#include <utility>

#include "common/link/server_stream.h"
#include "common/os/listen_sockets.h"
#include "common/rpc/acceptor.h"
#include "common/rpc/server.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "master/base/old_clients.h"
#include "master/raft/master_list.h"
#include "master/server/join_stream.h"
#include "master/server/leader_stream.h"
#include "master/server/leader_tracker.h"
#include "master/server/replicated_master.h"
#include "master/state/format.h"
#include "proto/master_calls.pb.h"

namespace appendfs {
namespace {

// Refuses a client's connection on a follower. The error names the leader, where the client
// retries.
class NotLeaderStream final : public ServerStream<v1::MasterAnswer> {
 public:
  NotLeaderStream(std::shared_ptr<FrameLink> link, LeaderTracker::Leader leader)
      : ServerStream(std::move(link)), leader_(std::move(leader)) {}

 private:
  absl::Status OnHello(const FrameParser::Frame& frame) override {
    APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::MasterCall>(frame));
    APPENDFS_RETURN_IF_ERROR(CheckProtocol(call.hello().version(), "the client"));
    if (call.hello().version().current() < kProtocolWithLeaders)
      return MakeError(v1::NOT_READY, "this master is a standby, not the leader");
    return NotLeaderError(leader_);
  }
  absl::Status OnMessage(const FrameParser::Frame&) override { return absl::OkStatus(); }
  void OnEnded() override {}

  const LeaderTracker::Leader leader_;
};

// Refuses a Raft connection on a standalone master. This informs a master that was removed, or is
// from an older generation, so that it does not wait for a quorum forever. A connection from
// a newer master proves instead that this one runs on an old copy of its data directory.
class NotMemberStream final : public ServerStream<v1::ConsensusReply> {
 public:
  // `masters` is the membership stored in the tables.
  NotMemberStream(std::shared_ptr<FrameLink> link, std::string cluster_uuid, v1::MasterList masters,
                  std::function<void(const absl::Status&)> on_superseded)
      : ServerStream(std::move(link)),
        cluster_uuid_(std::move(cluster_uuid)),
        masters_(std::move(masters)),
        on_superseded_(std::move(on_superseded)) {}

 private:
  absl::Status OnHello(const FrameParser::Frame& frame) override {
    APPENDFS_ASSIGN_OR_RETURN(const auto first, ParseHeader<v1::ConsensusMessage>(frame));
    APPENDFS_RETURN_IF_ERROR(CheckProtocol(first.hello().version(), "master"));
    if (first.hello().cluster_uuid() != cluster_uuid_)
      return MakeError(v1::WRONG_CLUSTER, StrCat("this is a master of cluster ", cluster_uuid_));
    APPENDFS_RETURN_IF_ERROR(CheckBelongs(masters_, first.hello()));
    if (const absl::Status outdated = CheckNotOutdated(masters_, first.hello()); !outdated.ok())
      on_superseded_(outdated);
    return MakeError(v1::NOT_READY, "this master is standalone");
  }
  absl::Status OnMessage(const FrameParser::Frame&) override { return absl::OkStatus(); }
  void OnEnded() override {}

  const std::string cluster_uuid_;
  const v1::MasterList masters_;
  const std::function<void(const absl::Status&)> on_superseded_;
};

}  // namespace

// The fallback gRPC service of a follower. Refuses the leader's RPCs with NOT_LEADER and the
// leader's address.
class StandbyService final : public grpc::CallbackGenericService {
 public:
  explicit StandbyService(const LeaderTracker& tracker) : tracker_(tracker) {}

  grpc::ServerGenericBidiReactor* CreateReactor(grpc::GenericCallbackServerContext*) override {
    struct Refusal final : grpc::ServerGenericBidiReactor {
      explicit Refusal(const absl::Status& why) { Finish(ToGrpc(why)); }
      void OnDone() override { delete this; }
    };
    return new Refusal(NotLeaderError(tracker_.leader()));
  }

 private:
  const LeaderTracker& tracker_;
};

// The gRPC server of a follower. gRPC requires a new generic service object for each server.
struct MasterPort::Standby {
  explicit Standby(const LeaderTracker& tracker) : refusals(tracker) {}
  StandbyService refusals;
  std::unique_ptr<RpcServer> server;
};

MasterPort::MasterPort(Context context) : context_(std::move(context)) {}

MasterPort::~MasterPort() { Close(); }

absl::Status MasterPort::Listen(const std::string& listen) {
  APPENDFS_ASSIGN_OR_RETURN(
      port_, SharedPort::Listen(
                 context_.links, listen,
                 [this](LinkKind kind, const auto& link) { return Dispatch(kind, link); },
                 [this](int descriptor, bool is_tls) {
                   Adopt(descriptor, is_tls ? TransportKind::kTls : TransportKind::kPlaintext);
                 }));
  port_->SetAudit(context_.audit);
  port_->SetJoinTlsProvider(context_.enrollment_tls);
  return absl::OkStatus();
}

void MasterPort::ListenLocally(const std::string& path) {
  absl::StatusOr<ListenSockets> listening = ListenPrivately(path);
  if (!listening.ok()) {
    LOG(WARNING) << "'appendfs admin --local' will not find this master: "
                 << listening.status().message();
    return;
  }
  local_path_ = path;
  local_ = std::make_unique<Acceptor>(
      *std::move(listening), [this](int descriptor) { Adopt(descriptor, TransportKind::kLocal); });
}

void MasterPort::Close() {
  if (port_) port_->Close();
  if (std::exchange(local_, nullptr)) ::unlink(local_path_.c_str());
  std::unique_ptr<Standby> ended;
  absl::MutexLock lock(&mutex_);
  state_ = State::kClosed;
  ended = std::move(standby_);
  waiting_links_.clear();
  for (const auto& [descriptor, transport] : std::exchange(waiting_others_, {}))
    ::close(descriptor);
}

void MasterPort::SetCluster(const std::string& cluster_uuid) {
  absl::MutexLock lock(&mutex_);
  cluster_uuid_ = cluster_uuid;
}

std::string MasterPort::cluster_uuid() const {
  absl::MutexLock lock(&mutex_);
  return cluster_uuid_;
}

void MasterPort::Wait() { SetState(State::kWaits); }
void MasterPort::Lead() { SetState(State::kLeads); }
void MasterPort::Follow() { SetState(State::kFollows); }

void MasterPort::SetState(State state) {
  std::unique_ptr<Standby> ended;  // destroying the follower's server makes its callers reconnect
  std::vector<std::shared_ptr<FrameLink>> links;
  std::vector<std::pair<int, TransportKind>> others;
  {
    absl::MutexLock lock(&mutex_);
    state_ = state;
    if (state == State::kLeads) ended = std::move(standby_);
    if (state != State::kWaits) {
      links.swap(waiting_links_);
      others.swap(waiting_others_);
    }
  }
  for (const std::shared_ptr<FrameLink>& link : links)
    if (auto owner = Serve(link)) link->Begin(std::move(owner));
  for (const auto& [descriptor, transport] : others) Adopt(descriptor, transport);
}

std::shared_ptr<FrameLink::Owner> MasterPort::Dispatch(LinkKind kind,
                                                       const std::shared_ptr<FrameLink>& link) {
  if (kind == LinkKind::kMaster) return Serve(link);
  if (kind == LinkKind::kConsensus) {
    if (const auto member = context_.member.Acquire()) return member->member().Serve(link);
    return RefuseMaster(link);
  }
  if (kind == LinkKind::kJoin)
    return std::make_shared<JoinStream>(link, context_.leading, context_.tracker);
  if (kind != LinkKind::kLeader) return nullptr;
  absl::MutexLock lock(&mutex_);
  if (cluster_uuid_.empty()) return nullptr;
  return std::make_shared<LeaderStream>(link, context_.tracker, context_.masters,
                                        context_.link_table, cluster_uuid_);
}

std::shared_ptr<FrameLink::Owner> MasterPort::RefuseMaster(const std::shared_ptr<FrameLink>& link) {
  const auto standalone = context_.leading.Acquire();
  if (!standalone) return nullptr;
  const LeaderContext& context = standalone->context();
  const absl::StatusOr<v1::MasterList> masters = GetMasters(*context.log.Snapshot());
  // A list with members belongs to a replicated master that is just starting.
  if (!masters.ok() || !masters->masters().empty()) return nullptr;
  return std::make_shared<NotMemberStream>(link, context.cluster_uuid, *masters,
                                           context_.on_superseded);
}

std::shared_ptr<FrameLink::Owner> MasterPort::Serve(const std::shared_ptr<FrameLink>& link) {
  {
    absl::MutexLock lock(&mutex_);
    if (state_ == State::kWaits) {
      waiting_links_.push_back(link);
      return nullptr;
    }
  }
  if (const auto leading = context_.leading.Acquire())
    if (auto owner = leading->Serve(link)) return owner;
  return std::make_shared<NotLeaderStream>(link, context_.tracker.leader());
}

void MasterPort::Adopt(int descriptor, TransportKind transport) {
  absl::MutexLock lock(&mutex_);
  if (state_ == State::kWaits) return waiting_others_.push_back({descriptor, transport});
  if (const auto leading = context_.leading.Acquire()) return leading->Adopt(descriptor, transport);
  if (!standby_) {
    auto standby = std::make_unique<Standby>(context_.tracker);
    auto started = RpcServer::StartPortless(context_.services, &context_.rpcs, &standby->refusals,
                                            context_.credentials, context_.audit);
    if (!started.ok()) {
      LOG(ERROR) << started.status().message();
      ::close(descriptor);
      return;
    }
    standby->server = *std::move(started);
    standby_ = std::move(standby);
  }
  standby_->server->Adopt(descriptor, transport);
}

}  // namespace appendfs
