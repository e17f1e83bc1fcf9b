#include "tests/bench/fleet/simulated_client.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
#include "common/protocol.h"
#include "common/str_cat.h"
#include "tests/bench/must.h"

namespace appendfs::bench {
namespace {

constexpr std::chrono::milliseconds kAttemptTimeout{5000}, kLeaderPollTimeout{30'000};
constexpr Duration kCallTimeout = std::chrono::minutes(2);
constexpr Duration kKeepAliveRetryDelay = std::chrono::milliseconds(200);
constexpr Duration kLeaderPollRetryDelay = std::chrono::seconds(5);
// A real client polls all masters. With two, 5,000 clients fit into 20,000 file descriptors.
constexpr size_t kPolledMasters = 2;

}  // namespace

void SimulatedClient::Connect() {
  for (size_t i = 0; i < kPolledMasters; ++i)
    PollForLeader(std::make_shared<LeaderCallLink>(
        context_.client_threads, *context_.timers, context_.clock,
        context_.masters[(number_ + i) % context_.masters.size()], ""));
  v1::MasterCall call;
  *call.mutable_open_session()->mutable_version() = OurProtocol();
  call.mutable_open_session()->set_description(StrCat("fleet client ", number_));
  const v1::OpenSessionResponse session = Call(call).open_session();
  // The interval of a real client (client/rpc/session.cc).
  keep_alive_interval_ = std::min<Duration>(
      std::chrono::milliseconds(session.session_timeout_ms()) / 6, std::chrono::seconds(5));
  served_by_ = session.incarnation();
  id_ = session.client_id();
  log_inode_ = Create(StrCat("log-", number_), /*keep_open=*/true);
}

void SimulatedClient::AssignMutationId(v1::MutationId& mutation) {
  mutation.set_client_id(id_);
  mutation.set_sequence(++sequence_);
  mutation.set_answered_below(sequence_);
}

uint64_t SimulatedClient::Create(const std::string& name, bool keep_open) {
  v1::MasterCall call;
  v1::MakeNodeRequest& make = *call.mutable_make_node();
  AssignMutationId(*make.mutable_mutation());
  make.set_parent(kRootInode.value());
  make.set_name(name);
  make.set_type(v1::REGULAR);
  make.set_mode(0644);
  make.set_open(keep_open);
  const uint64_t inode = Call(call).make_node().entry().attributes().inode();
  call.mutable_open_tail()->set_client_id(id_);
  call.mutable_open_tail()->set_inode(inode);
  Call(call);
  return inode;
}

void SimulatedClient::Remove(const std::string& name) {
  v1::MasterCall call;
  AssignMutationId(*call.mutable_unlink()->mutable_mutation());
  call.mutable_unlink()->set_parent(kRootInode.value());
  call.mutable_unlink()->set_name(name);
  Call(call);
}

v1::MasterAnswer SimulatedClient::Call(const v1::MasterCall& call) {
  const Duration deadline = context_.clock.Monotonic() + kCallTimeout;
  absl::StatusOr<v1::MasterAnswer> result = MakeError(v1::UNREACHABLE, "there is no leader");
  while (context_.clock.Monotonic() < deadline) {
    std::shared_ptr<MasterCallLink> leader;
    {
      absl::MutexLock lock(&mutex_);
      leader = leader_;
    }
    if (leader) {
      v1::MasterCall attempt = call;
      attempt.set_patience_ms(static_cast<uint32_t>(kAttemptTimeout.count()));
      absl::Notification answered;
      leader->Call(std::move(attempt), context_.clock.Monotonic() + kAttemptTimeout,
                   [&](absl::StatusOr<MasterCallLink::Answer> answer) {
                     if (answer.ok())
                       result = std::move(answer->header);
                     else
                       result = answer.status();
                     answered.Notify();
                   });
      answered.WaitForNotification();
    }
    if (!IsTransient(result.status()) && !HasReason(result.status(), v1::NOT_LEADER) &&
        !HasReason(result.status(), v1::QUORUM_LOST))
      break;
    absl::SleepFor(absl::Milliseconds(5));
  }
  return Must(std::move(result));
}

void SimulatedClient::PollForLeader(const std::shared_ptr<LeaderCallLink>& master) {
  v1::LeaderCall poll;
  poll.set_patience_ms(static_cast<uint32_t>(kLeaderPollTimeout.count()));
  {
    absl::MutexLock lock(&mutex_);
    poll.set_newer_than(incarnation_);
  }
  master->Call(std::move(poll), context_.clock.Monotonic() + 2 * kLeaderPollTimeout,
               [this, master](const absl::StatusOr<LeaderCallLink::Answer>& answer) {
                 if (!answer.ok())
                   return context_.timers->PostAfter(kLeaderPollRetryDelay,
                                                     [this, master] { PollForLeader(master); });
                 OnLeader(answer->header.leader(), answer->header.incarnation());
                 PollForLeader(master);
               });
}

void SimulatedClient::OnLeader(const std::string& address, uint64_t incarnation) {
  std::shared_ptr<MasterCallLink> previous;
  {
    absl::MutexLock lock(&mutex_);
    if (incarnation <= incarnation_) return;
    incarnation_ = incarnation;
    previous = std::exchange(
        leader_, std::make_shared<MasterCallLink>(context_.client_threads, *context_.timers,
                                                  context_.clock, address, ""));
  }
  if (previous) previous->Stop();
  KeepAlive(incarnation);
}

void SimulatedClient::KeepAlive(uint64_t incarnation) {
  const auto repeat_after = [this, incarnation](Duration delay) {
    context_.timers->PostAfter(delay, [this, incarnation] { KeepAlive(incarnation); });
  };
  absl::MutexLock lock(&mutex_);
  if (incarnation != incarnation_) return;
  if (id_ == 0) return repeat_after(keep_alive_interval_);
  v1::MasterCall call;
  v1::KeepAliveRequest& request = *call.mutable_keep_alive();
  request.set_client_id(id_);
  request.set_incarnation(incarnation);
  request.set_reclaim(served_by_ != incarnation);
  if (request.reclaim() && log_inode_ != 0) request.add_open_inodes(log_inode_);
  leader_->Call(std::move(call), context_.clock.Monotonic() + kAttemptTimeout,
                [this, repeat_after](const absl::StatusOr<MasterCallLink::Answer>& answer) {
                  if (answer.ok()) served_by_ = answer->header.keep_alive().incarnation();
                  repeat_after(answer.ok() ? keep_alive_interval_.load() : kKeepAliveRetryDelay);
                });
}

}  // namespace appendfs::bench
