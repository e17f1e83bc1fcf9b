#include "common/link/join.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "common/link/connect_timeouts.h"
#include "common/link/frame_link.h"
#include "common/link/handshake.h"
#include "common/link/tcp_link.h"
#include "common/protocol.h"
#include "common/security/certificate_authority.h"
#include "common/str_cat.h"
#include "common/wait.h"
#include "proto/security.pb.h"

namespace appendfs {
namespace {

constexpr Duration kRetryDelay =
    std::chrono::milliseconds(200);  // the delay between two passes over the masters
// The initial timeout of a join request to one master. It allows for the Raft commit before the
// reply.
constexpr Duration kAttemptTimeout = std::chrono::seconds(10);
constexpr Duration kHandshakePoll = std::chrono::milliseconds(2);

// One join request to one master.
class PendingJoin final : public FrameLink::Owner {
 public:
  absl::Status OnFrame(const FrameParser::Frame& frame) override {
    End(ParseHeader<v1::JoinAnswer>(frame));
    return absl::OkStatus();
  }
  void OnWritten() override {}
  void OnClosed(const absl::Status& why) override { End(why); }

  absl::StatusOr<v1::JoinAnswer> Await(Duration timeout) {
    absl::MutexLock lock(&mutex_);
    const auto has_ended = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return ended_; };
    if (!appendfs::Await(mutex_, absl::Condition(&has_ended), timeout))
      return MakeError(v1::TIMED_OUT, "no answer");
    return answer_;
  }

  // Waits for the TLS handshake, and returns the authenticated master at the other end of `link`.
  absl::StatusOr<Subject> AwaitPeer(const FrameLink& link, Duration timeout) {
    const SystemClock clock;
    for (const Duration until = clock.Monotonic() + timeout; clock.Monotonic() < until;) {
      if (const std::shared_ptr<const Subject> peer = link.peer()) return *peer;
      absl::Status closed = Await(kHandshakePoll).status();
      if (!closed.ok() && !HasReason(closed, v1::TIMED_OUT)) return closed;
    }
    return MakeError(v1::TIMED_OUT, "no answer");
  }

 private:
  void End(absl::StatusOr<v1::JoinAnswer> answer) {
    absl::MutexLock lock(&mutex_);
    if (!std::exchange(ended_, true)) answer_ = std::move(answer);
  }

  absl::Mutex mutex_;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
  absl::StatusOr<v1::JoinAnswer> answer_ ABSL_GUARDED_BY(mutex_);
};

std::shared_ptr<FrameLink> ConnectToJoin(IoThreads& threads, const std::string& master,
                                         std::shared_ptr<const TlsContext> context,
                                         std::shared_ptr<PendingJoin> owner) {
  auto link = std::make_shared<TcpLink>(
      threads, master, LinkKind::kJoin,
      TcpLink::Security{nullptr, MakeTlsSession(std::move(context), LinkKind::kJoin, false)});
  threads.Add(link);
  link->Begin(std::move(owner));
  return link;
}

// Sends a join request to one master. Unless `cluster_uuid` is empty, the secret is sent only if
// the master belongs to that cluster.
absl::StatusOr<v1::JoinAnswer> SendJoinRequest(IoThreads& threads, const std::string& master,
                                               std::shared_ptr<const TlsContext> context,
                                               const v1::JoinCall& call,
                                               const std::string& cluster_uuid, Duration timeout) {
  const auto pending = std::make_shared<PendingJoin>();
  const auto link = ConnectToJoin(threads, master, std::move(context), pending);
  const absl::Cleanup close = [&link] { link->Close(); };
  const SystemClock clock;
  const Duration until = clock.Monotonic() + timeout;
  if (!cluster_uuid.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const Subject peer, pending->AwaitPeer(*link, timeout));
    if (peer.cluster_uuid != cluster_uuid)
      return MakeError(v1::WRONG_CLUSTER,
                       StrCat("the join token is for cluster ", peer.cluster_uuid,
                              ", but this server belongs to cluster ", cluster_uuid,
                              "; the token was not used"));
  }
  link->Write(call, {});  // the link sends the secret only after the master has authenticated
  return pending->Await(until - clock.Monotonic());
}

absl::Status CheckInvitedRole(v1::Role invited, v1::Role required) {
  if (invited == v1::ROLE_UNSPECIFIED || required == v1::ROLE_UNSPECIFIED || invited == required)
    return absl::OkStatus();
  return MakeError(
      v1::INVALID,
      StrCat("the join token is for the role ", RoleName(invited), ", but a ", RoleName(required),
             " needs a token from 'appendfs admin invite ", RoleName(required), "'"));
}

absl::StatusOr<StoredIdentity> MakeStoredIdentity(const JoinToken& token, const NewKey& key,
                                                  const v1::JoinAnswer& answer) {
  APPENDFS_ASSIGN_OR_RETURN(const std::string authority, KeyHash(answer.authority()));
  if (authority != token.authority)
    return MakeError(v1::INVALID, "the master's CA is not the one in the join token");
  StoredIdentity stored;
  APPENDFS_ASSIGN_OR_RETURN(
      stored.identity,
      Identity::FromPem(StrCat(key.pem, "\n", answer.certificate(), "\n", answer.authority())));
  // Trust all of the cluster's CAs: servers may have certificates from another CA than the token's.
  if (const auto& all = answer.state().authorities(); !all.empty())
    stored.identity = stored.identity->WithTrustedCas({all.begin(), all.end()});
  stored.masters = answer.masters().empty() ? token.masters : absl::StrJoin(answer.masters(), ",");
  stored.state = answer.state();
  return stored;
}

absl::Status WrongCaError(const absl::Status& why) {
  return MakeError(
      v1::ACCESS_DENIED,
      StrCat(FromAbsl(why.message()),
             "; if the address is correct, the CA was replaced or the cluster was restored after "
             "this join token was created: get a new token from 'appendfs admin invite'"));
}

absl::Status JoinError(const JoinToken& token, const absl::Status& why) {
  return MakeError(ReasonOf(why), StrCat("cannot join the cluster at ", token.masters, ": ",
                                         FromAbsl(why.message())));
}

// Sets `was_too_slow` if a master accepted the connection, but did not respond in time.
absl::StatusOr<v1::JoinAnswer> SendJoinToLeader(const JoinToken& token, v1::JoinCall call,
                                                const std::string& cluster_uuid, Duration timeout,
                                                bool& was_too_slow) {
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<const TlsContext> context,
                            TlsContext::ForJoining(token.authority));
  *call.mutable_version() = OurProtocol();
  call.set_secret(token.secret);

  IoThreads threads("join");
  const SystemClock clock;
  const Duration until = clock.Monotonic() + timeout;
  AdaptiveTimeout attempt_timeout(kAttemptTimeout);
  absl::Status last = MakeError(v1::TIMED_OUT, "timed out before any master was contacted");
  for (bool should_retry = true; should_retry; absl::SleepFor(absl::FromChrono(kRetryDelay))) {
    should_retry = false;
    std::deque<std::string> masters = absl::StrSplit(token.masters, ',');
    std::set<std::string> tried;
    for (; !masters.empty(); masters.pop_front()) {
      const Duration left = until - clock.Monotonic();
      if (left <= Duration::zero()) return JoinError(token, last);
      if (!tried.insert(masters.front()).second) continue;
      const auto answer = SendJoinRequest(threads, masters.front(), context, call, cluster_uuid,
                                          std::min(left, attempt_timeout.Get()));
      if (answer.ok() && !answer->has_refusal()) return *answer;
      last = answer.ok() ? FromProto(answer->refusal()) : answer.status();
      if (!answer.ok() && HasReason(last, v1::ACCESS_DENIED)) last = WrongCaError(last);
      should_retry |= IsTransient(last);
      // With less time left, the request times out before a connection to a lost host does.
      if ((HasReason(last, v1::TIMED_OUT) && left > ConnectTimeouts::kConnect) ||
          DetailOf(last) == v1::Error::HANDSHAKE_TIMEOUT) {
        was_too_slow = true;
        attempt_timeout.OnTimeout();
      }
      if (answer.ok() ? !IsTransient(last) : HasReason(last, v1::WRONG_CLUSTER))
        return JoinError(token, last);
      // A follower's refusal names the leader, so try that address next.
      if (answer.ok())
        masters.insert(masters.begin() + 1, answer->masters().begin(), answer->masters().end());
    }
  }
  return JoinError(token, last);
}

}  // namespace

absl::StatusOr<NewKey> ClusterJoiner::PendingKey() {
  absl::MutexLock lock(&mutex_);
  if (!key_) {
    APPENDFS_ASSIGN_OR_RETURN(key_, NewKey::Make());
  }
  return *key_;
}

absl::StatusOr<StoredIdentity> ClusterJoiner::Join(const JoinToken& token, const std::string& name,
                                                   const JoinRequirements& required,
                                                   Duration timeout) {
  APPENDFS_RETURN_IF_ERROR(CheckInvitedRole(InvitedRole(token), required.role));
  APPENDFS_ASSIGN_OR_RETURN(const NewKey key, PendingKey());
  {
    absl::MutexLock lock(&mutex_);
    if (!timeout_) timeout_.emplace(timeout);
    timeout = std::max(timeout, timeout_->Get());
  }
  v1::JoinCall call;
  call.set_public_key(key.public_der);
  call.set_name(name);
  bool was_too_slow = false;
  const absl::StatusOr<v1::JoinAnswer> answer =
      SendJoinToLeader(token, std::move(call), required.cluster_uuid, timeout, was_too_slow);
  absl::StatusOr<StoredIdentity> joined =
      answer.ok() ? MakeStoredIdentity(token, key, *answer) : answer.status();
  {
    absl::MutexLock lock(&mutex_);
    if (!joined.ok()) {
      if (was_too_slow && timeout_) timeout_->OnTimeout(timeout);
      return joined;
    }
    key_.reset();
    timeout_.reset();
  }
  return joined;
}

absl::StatusOr<std::string> FindInvitingCluster(const JoinToken& token, Duration timeout) {
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<const TlsContext> context,
                            TlsContext::ForJoining(token.authority));
  IoThreads threads("join");
  const std::vector<std::string> masters = absl::StrSplit(token.masters, ',');
  absl::Status last;
  for (const std::string& master : masters) {
    const auto pending = std::make_shared<PendingJoin>();
    const auto link = ConnectToJoin(threads, master, context, pending);
    const absl::StatusOr<Subject> peer =
        pending->AwaitPeer(*link, timeout / static_cast<int64_t>(masters.size()));
    link->Close();
    if (peer.ok()) return peer->cluster_uuid;
    last = peer.status();
  }
  return JoinError(token, last);
}

absl::Status CheckJoinToken(const JoinToken& token, Duration timeout) {
  return PreviewJoin(token, /*name=*/"", /*held=*/0, timeout).status();
}

absl::StatusOr<v1::JoinAnswer::Change> PreviewJoin(const JoinToken& token, const std::string& name,
                                                   uint64_t held, Duration timeout) {
  v1::JoinCall call;
  call.set_held_identity(held);
  call.set_held_name(name);
  bool was_too_slow = false;
  const absl::StatusOr<v1::JoinAnswer> answer =
      SendJoinToLeader(token, std::move(call), /*cluster_uuid=*/"", timeout, was_too_slow);
  if (!answer.ok()) return answer.status();
  return answer->change();
}

absl::StatusOr<StoredIdentity> Join(const JoinToken& token, const std::string& name,
                                    Duration timeout) {
  return ClusterJoiner().Join(token, name, {}, timeout);
}

}  // namespace appendfs
