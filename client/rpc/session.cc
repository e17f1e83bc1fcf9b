#include "client/rpc/session.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "client/local_host.h"
#include "client/restart/restart_journal.h"
#include "client/rpc/open_session_request.h"
#include "common/interruption.h"
#include "common/protocol.h"
#include "common/str_cat.h"
#include "common/version.h"
#include "common/wait.h"

namespace appendfs {
namespace {

constexpr Duration kCloseTimeout = std::chrono::seconds(1);
// All clients learn of a new leader at the same time, so they stagger their reclaims over these
// slots.
constexpr uint64_t kReclaimSlots = 50;
constexpr Duration kReclaimSlot = std::chrono::milliseconds(2);
constexpr Duration kReclaimRetryDelay = std::chrono::milliseconds(100);
constexpr Duration kRefusedRetryDelay = std::chrono::seconds(5);

void SetOwnerAndPath(std::optional<GuestOwner> owner, const std::string& root_path,
                     v1::OpenSessionResponse& session) {
  session.set_root_path(root_path);
  session.clear_owner_uid();
  session.clear_owner_gid();
  if (!owner) return;
  session.set_owner_uid(owner->uid);
  session.set_owner_gid(owner->gid);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Session>> Session::Open(MasterClient& master, const Clock& clock,
                                                       Options options, Duration deadline) {
  std::unique_ptr<Session> session(new Session(master, clock, std::move(options)));
  if (!session->Adopt()) APPENDFS_RETURN_IF_ERROR(session->OpenNew(deadline));
  return session;
}

std::unique_ptr<Session> Session::Defer(MasterClient& master, const Clock& clock, Options options,
                                        const ClusterFacts& known) {
  std::unique_ptr<Session> session(new Session(master, clock, std::move(options)));
  master.ExpectCluster(known.uuid);
  session->cluster_uuid_ = known.uuid;
  session->chunk_bytes_ = known.chunk_bytes;
  session->root_ = known.root;
  session->deferred_ = true;
  absl::MutexLock lock(&session->mutex_);
  if (known.read_only) session->rights_ = v1::RIGHTS_READ;
  SetOwnerAndPath(known.owner, known.root_path, session->saved_);
  session->open_error_ = MakeError(v1::UNREACHABLE, "no master has responded since the start");
  session->expired_ = true;  // makes the keepalive thread open a session
  return session;
}

absl::Status Session::AwaitOpen(Duration deadline) {
  if (!deferred_.load()) return absl::OkStatus();
  auto settled = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return stopping_ || !IsTransient(open_error_);
  };
  absl::MutexLock lock(&mutex_);
  AwaitUnlessInterrupted(mutex_, absl::Condition(&settled), deadline - clock_.Monotonic());
  APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
  return open_error_;
}

bool Session::Adopt() {
  if (options_.journal == nullptr) return false;
  const auto record = options_.journal->records.Get({RecordKind::kSession});
  v1::OpenSessionResponse response;
  if (!record || !response.ParseFromString(record->bytes)) return false;
  master_.Adopt(response);
  Use(response);
  KeepAliveSoon();
  return true;
}

void Session::Save() {
  if (options_.journal != nullptr)
    options_.journal->records.Put({RecordKind::kSession}, {}, saved_.SerializeAsString());
}

void Session::Close() {
  Stop();
  if (deferred_) return;
  v1::CloseSessionRequest request;
  request.set_client_id(id().value());
  (void)master_.Call(request, clock_.Monotonic() + kCloseTimeout);
}

absl::Status Session::OpenNew(Duration deadline) {
  v1::OpenSessionRequest request = NewOpenSessionRequest(
      cluster_uuid_.empty() ? options_.cluster_uuid : cluster_uuid_, options_.description);
  request.set_keeps_removed(options_.keep_removed);
  APPENDFS_ASSIGN_OR_RETURN(v1::OpenSessionResponse response, master_.Call(request, deadline));
  APPENDFS_RETURN_IF_ERROR(CheckProtocol(response.version(), "the master"));
  if (absl::MutexLock lock(&follower_mutex_);
      may_follow_ && RootOf(response) != root() && may_follow_(response.root_path()))
    root_ = RootOf(response);
  if (absl::Status same = CheckSameRoot(response, cluster_uuid_.empty() ? InodeId() : root());
      !same.ok()) {
    v1::CloseSessionRequest close;
    close.set_client_id(response.client_id());
    (void)master_.Call(close, clock_.Monotonic() + kCloseTimeout);
    return same;
  }
  Use(response);
  return absl::OkStatus();
}

void Session::Use(const v1::OpenSessionResponse& response) {
  if (cluster_uuid_.empty()) {
    cluster_uuid_ = response.cluster_uuid();
    chunk_bytes_ = response.chunk_bytes();
    root_ = RootOf(response);
  }
  ClientId id(response.client_id());
  mutations_.Restart(id);
  absl::MutexLock lock(&mutex_);
  saved_ = response;
  saved_.clear_security();
  saved_.clear_join();
  // A session that replaces another has no open files at the master yet, so a process that adopts
  // it must reclaim them.
  if (id_)
    saved_.set_incarnation(0);
  else
    lock_incarnation_ = response.incarnation();
  Save();
  id_ = id;
  incarnation_ = leader_ = response.incarnation();
  rights_ = response.rights();
  interval_ = std::clamp<Duration>(std::chrono::milliseconds(response.session_timeout_ms()) / 6,
                                   std::chrono::milliseconds(50), std::chrono::seconds(5));
  expired_ = false;
  open_error_ = absl::OkStatus();
  deferred_ = false;
}

void Session::Start(Listener& listener) {
  thread_ = std::thread([this, &listener] { Run(listener); });
}

void Session::Stop() {
  {
    absl::MutexLock lock(&mutex_);
    stopping_ = true;
  }
  if (thread_.joinable()) thread_.join();
}

void Session::OnExpired(ClientId id) {
  absl::MutexLock lock(&mutex_);
  if (id == id_) expired_ = true;
}

void Session::OnLeader(uint64_t incarnation) {
  absl::MutexLock lock(&mutex_);
  if (incarnation != 0) leader_ = incarnation;
}

void Session::KeepAliveSoon() {
  absl::MutexLock lock(&mutex_);
  due_ = true;
}

bool Session::AwaitAfter(ClientId id, Duration deadline) {
  auto changed = [this, id]()
                     ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return id_ != id || stopping_; };
  absl::MutexLock lock(&mutex_);
  AwaitUnlessInterrupted(mutex_, absl::Condition(&changed), deadline - clock_.Monotonic());
  return id_ != id;
}

bool Session::MayRepeat(const absl::Status& status, ClientId client, Duration deadline) {
  if (!HasReason(status, v1::SESSION_EXPIRED)) return false;
  OnExpired(client);
  return AwaitAfter(client, deadline);
}

void Session::Run(Listener& listener) {
  listener_ = &listener;
  while (true) {
    bool expired = false;
    {
      absl::MutexLock lock(&mutex_);
      auto due = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
        return stopping_ || expired_ || due_ || !IsReclaimed();
      };
      Await(mutex_, absl::Condition(&due), interval_);
      if (!IsReclaimed())
        Await(mutex_, absl::Condition(&stopping_), id_.value() % kReclaimSlots * kReclaimSlot);
      if (stopping_) return;
      expired = expired_;
      due_ = false;
    }
    unanswered_since_ = std::min(unanswered_since_.load(), clock_.Monotonic());
    if (expired)
      Renew();
    else
      KeepAlive();
  }
}

void Session::KeepAlive() {
  v1::KeepAliveRequest request;
  request.set_program_version(ProgramVersion());
  request.set_host(ThisHostName());
  request.set_follows_logs(true);
  const Duration began = clock_.Monotonic();
  uint64_t known;
  {
    absl::MutexLock lock(&mutex_);
    request.set_client_id(id_.value());
    request.set_incarnation(leader_);
    known = incarnation_;
  }
  absl::StatusOr<v1::KeepAliveResponse> response;
  if (request.incarnation() == known) {
    response = master_.Call(request, clock_.Monotonic() + MasterClient::kAttempt);
    if (response.ok()) request.set_incarnation(response->incarnation());
  }
  if (request.incarnation() != known) response = Reclaim(request);
  if (HasReason(response.status(), v1::SESSION_EXPIRED)) OnExpired(ClientId(request.client_id()));
  if (!response.ok()) return;
  unanswered_since_ = Duration::max();
  listener_->OnRemovedLogs(response->removed(), began);
  if (const auto& removed = response->removed_rotated(); !removed.empty())
    listener_->OnRemovedRotated(std::vector<InodeId>(removed.begin(), removed.end()));
  absl::MutexLock lock(&mutex_);
  if (response->rights() != v1::RIGHTS_UNSPECIFIED) rights_ = response->rights();
  saved_.set_rights(rights_);
  if (const v1::KeepAliveResponse::Guest& guest = response->guest(); response->has_guest()) {
    const GuestOwner owner{guest.owner_uid(), guest.owner_gid()};
    SetOwnerAndPath(guest.has_owner_uid() ? std::optional(owner) : std::nullopt, guest.root_path(),
                    saved_);
  }
  saved_.set_incarnation(incarnation_);
  *saved_.mutable_masters() = response->masters();
  Save();
}

absl::StatusOr<v1::KeepAliveResponse> Session::Reclaim(v1::KeepAliveRequest request) {
  LOG(INFO) << "master failover or restart, reclaiming open files and locks: client="
            << request.client_id() << " incarnation=" << request.incarnation();
  AddOpenFiles(request);
  absl::StatusOr<v1::KeepAliveResponse> response =
      master_.Call(request, clock_.Monotonic() + MasterClient::kAttempt);
  const bool reclaimed =
      response.ok() && listener_->OnMasterRestarted(ClientId(request.client_id())).ok();
  absl::MutexLock lock(&mutex_);
  if (reclaimed) {
    lock_incarnation_ = incarnation_ = response->incarnation();
    leader_ = std::max(leader_, incarnation_);  // an even newer leader gets the next reclaim
  } else if (!HasReason(response.status(), v1::SESSION_EXPIRED)) {
    Await(mutex_, absl::Condition(&stopping_), kReclaimRetryDelay);
  }
  return response;
}

void Session::AddOpenFiles(v1::KeepAliveRequest& request) {
  request.set_reclaim(true);
  for (const InodeId inode : listener_->OpenInodes()) {
    request.add_open_inodes(inode.value());
    const InodeId log = listener_->LogOf(inode);
    if (log == inode) continue;
    v1::OpenSuccessor& successor = *request.add_open_successors();
    successor.set_inode(inode.value());
    successor.set_log_id(log.value());
  }
}

void Session::OnOpenFailed(const absl::Status& why) {
  absl::MutexLock lock(&mutex_);
  Duration pause = std::chrono::seconds(1);
  if (!deferred_) {
    LOG(WARNING) << "cannot open a session to replace client=" << id_ << ": " << why.message();
  } else {
    LOG_IF(ERROR, !IsTransient(why) && ReasonOf(why) != ReasonOf(open_error_))
        << "the master refuses a session: " << why.message();
    open_error_ = why;
    // An attempt that finds no master has already retried for seconds.
    pause = IsTransient(why) ? kReclaimRetryDelay : kRefusedRetryDelay;
  }
  Await(mutex_, absl::Condition(&stopping_), pause);
}

void Session::Renew() {
  ClientId old = id();
  absl::Status opened = OpenNew(clock_.Monotonic() + MasterClient::kAttempt);
  if (!opened.ok()) return OnOpenFailed(opened);
  unanswered_since_ = Duration::max();
  if (old)
    LOG(WARNING) << "the session client=" << old << " has expired; client=" << id()
                 << " replaces it";
  else
    LOG(INFO) << "connected to the cluster: client=" << id();
  listener_->OnNewSession(id());
  v1::KeepAliveRequest reclaim;
  reclaim.set_program_version(ProgramVersion());
  reclaim.set_host(ThisHostName());
  {
    absl::MutexLock lock(&mutex_);
    reclaim.set_client_id(id_.value());
    reclaim.set_incarnation(incarnation_);
    lock_incarnation_ = incarnation_;
  }
  reclaim.set_follows_logs(true);
  AddOpenFiles(reclaim);
  if (master_.Call(reclaim, clock_.Monotonic() + MasterClient::kAttempt).ok()) return;
  absl::MutexLock lock(&mutex_);
  incarnation_ = 0;  // forces a reclaim, which is retried until it succeeds
}

}  // namespace appendfs
