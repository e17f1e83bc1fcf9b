#include "master/server/master_port.h"

#include <glog/logging.h>
#include <grpcpp/generic/async_generic_service.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "common/link/frame_link.h"
#include "common/link/server_stream.h"
#include "common/os/listen_sockets.h"
#include "common/protocol.h"
#include "common/rpc/acceptor.h"
#include "common/rpc/server.h"
#include "common/rpc/status.h"
#include "common/status.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "master/auth/identities.h"
#include "master/base/known_masters.h"
#include "master/base/revocable.h"
#include "master/raft/master_list.h"
#include "master/server/leader_state.h"
#include "master/server/leader_tracker.h"
#include "master/server/master_link_table.h"
#include "master/server/replicated_master.h"
#include "master/state/format.h"
#include "proto/master_calls.pb.h"
#include "proto/masters.pb.h"
#include "proto/security.pb.h"

namespace appendfs {
namespace {

constexpr int kMaxPendingRequests = 100;  // limit on pending leader queries per connection
constexpr Duration kMaxLongPollTimeout = std::chrono::minutes(1);

// The server side of a connection on which a peer asks for the current leader (LeaderCall). It
// also carries probes and reports of broken links. `tracker`, `masters` and `links` must outlive
// it.
class LeaderStream final : public ServerStream<v1::LeaderAnswer> {
 public:
  // `cluster_uuid` identifies this master's cluster.
  LeaderStream(std::shared_ptr<FrameLink> link, LeaderTracker& tracker, const KnownMasters& masters,
               MasterLinkTable& links, std::string cluster_uuid)
      : ServerStream(link),
        peer_host_(SplitAddress(link->address()).first),
        may_be_master_(!link->peer() || link->peer()->role == v1::ROLE_MASTER),
        tracker_(tracker),
        masters_(masters),
        links_(links),
        cluster_uuid_(std::move(cluster_uuid)) {}

 private:
  absl::Status OnHello(const FrameParser::Frame& frame) override;
  absl::Status OnMessage(const FrameParser::Frame& frame) override;
  bool Admitted() override;
  void OnEnded() override {}

  void Answer(uint64_t id, const LeaderTracker::Leader& leader, bool with_links);

  const std::string peer_host_;
  const bool may_be_master_;  // only masters may learn the addresses of clients
  LeaderTracker& tracker_;
  const KnownMasters& masters_;
  MasterLinkTable& links_;
  const std::string cluster_uuid_;
  std::atomic<int> waiting_{0};
};

absl::Status LeaderStream::OnHello(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::LeaderCall>(frame));
  if (!call.has_hello())
    return MakeError(v1::INVALID, "the first message on a connection must be a hello");
  APPENDFS_RETURN_IF_ERROR(CheckProtocol(call.hello().version(), "the peer"));
  const std::string& wanted = call.hello().cluster_uuid();
  if (!wanted.empty() && wanted != cluster_uuid_)
    return MakeError(v1::WRONG_CLUSTER,
                     StrCat("this is a master of cluster ", cluster_uuid_, ", not of ", wanted));
  return absl::OkStatus();
}

absl::Status LeaderStream::OnMessage(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::LeaderCall>(frame));
  for (const v1::BrokenLink& link : call.broken_links()) links_.OnClientReport(peer_host_, link);
  waiting_.fetch_add(1);
  const Duration timeout = std::chrono::milliseconds(call.patience_ms());
  tracker_.WaitForLeader(
      call.newer_than(), std::min(timeout, kMaxLongPollTimeout),
      [self = std::static_pointer_cast<LeaderStream>(shared_from_this()), id = call.id(),
       with_links = call.wants_broken_links() && may_be_master_](
          const LeaderTracker::Leader& leader) { self->Answer(id, leader, with_links); });
  return absl::OkStatus();
}

bool LeaderStream::Admitted() { return waiting_.load() < kMaxPendingRequests; }

void LeaderStream::Answer(uint64_t id, const LeaderTracker::Leader& leader, bool with_links) {
  const v1::ListMastersResponse all = masters_.List();
  replies().AddSeparate([&](auto& outgoing) {
    v1::LeaderAnswer& answer = outgoing.header;
    answer.set_id(id);
    answer.set_incarnation(leader.incarnation);
    answer.set_leader(leader.address);
    for (const v1::MasterState& master : all.masters())
      answer.add_masters(master.member().address());
    if (with_links) links_.FillAnswer(answer);
  });
  waiting_.fetch_sub(1);
  Pump();
}

// The server side of a connection on which a client or server joins the cluster (JoinCall). The
// leader signs its certificate; a follower redirects it to the leader. The constructor's arguments
// must outlive the connection's thread.
class JoinStream final : public FrameLink::Owner, public std::enable_shared_from_this<JoinStream> {
 public:
  JoinStream(std::shared_ptr<FrameLink> link, Revocable<LeaderState>& leading,
             const LeaderTracker& tracker)
      : link_(std::move(link)), leading_(leading), tracker_(tracker) {}

 private:
  class PendingReply;

  absl::Status OnFrame(const FrameParser::Frame& frame) override;
  void OnWritten() override {}
  void OnClosed(const absl::Status&) override {}
  void Answer(const absl::StatusOr<v1::JoinAnswer>& answer);
  // Replies with NOT_LEADER and the leader's address.
  void RedirectToLeader();

  const std::shared_ptr<FrameLink> link_;
  Revocable<LeaderState>& leading_;
  const LeaderTracker& tracker_;
  bool has_request_ = false;  // a join request has arrived; used only on the connection's thread
};

// A reply callback that guarantees a reply. If it is destroyed without being called, because the
// leadership ended, it redirects the caller to the next leader.
class JoinStream::PendingReply {
 public:
  explicit PendingReply(std::shared_ptr<JoinStream> to) : to_(std::move(to)) {}
  PendingReply(PendingReply&& other) noexcept : to_(std::move(other.to_)) {}
  ~PendingReply() {
    if (to_) to_->RedirectToLeader();
  }
  void operator()(const absl::StatusOr<v1::JoinAnswer>& answer) && {
    std::exchange(to_, nullptr)->Answer(answer);
  }

 private:
  std::shared_ptr<JoinStream> to_;  // the stream to reply on; null after the reply
};

absl::Status JoinStream::OnFrame(const FrameParser::Frame& frame) {
  if (std::exchange(has_request_, true))
    return MakeError(v1::INVALID, "only one join request is allowed per connection");
  APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::JoinCall>(frame));
  PendingReply answer(shared_from_this());
  if (const absl::Status fits = CheckProtocol(call.version(), "the joining peer"); !fits.ok())
    std::move(answer)(fits);
  else if (const auto leading = leading_.Acquire(); leading && leading->identities())
    leading->identities()->Join(call, link_->address(), std::move(answer));
  return absl::OkStatus();
}

void JoinStream::Answer(const absl::StatusOr<v1::JoinAnswer>& answer) {
  v1::JoinAnswer refused;
  if (!answer.ok()) *refused.mutable_refusal() = appendfs::ToProto(answer.status());
  link_->Write(answer.ok() ? *answer : refused, {});
}

void JoinStream::RedirectToLeader() {
  const LeaderTracker::Leader leader = tracker_.leader();
  v1::JoinAnswer answer;
  *answer.mutable_refusal() = appendfs::ToProto(NotLeaderError(leader));
  if (!leader.address.empty()) answer.add_masters(leader.address);
  link_->Write(answer, {});
}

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
