#include "client/rpc/leader_connection.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_join.h"
#include "common/interruption.h"
#include "common/security/tls_errors.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// Delay before leader discovery starts. Most commands finish sooner, and so contact only one
// master.
constexpr Duration kDiscoveryDelay = std::chrono::milliseconds(100);
// A broken connection to a master that is still the leader is restored within this time.
constexpr Duration kGlitch = std::chrono::milliseconds(5);
// Retry interval while a leader announcement is expected. It is long because a thousand clients may
// be waiting.
constexpr Duration kLeaderlessRetryInterval = std::chrono::milliseconds(250);
// How long a new leader may need to become ready.
constexpr Duration kTakeover = std::chrono::seconds(1);
// After failing for this long, try the other addresses. The leader's announced address may be
// unreachable from here, while another of its addresses works.
constexpr Duration kTryOthers = std::chrono::seconds(1);
// A deposed leader closes its links well within this time.
constexpr Duration kDeposedLeaderEnds = std::chrono::seconds(3);
// The leader is probed once requests have had no response for this long.
constexpr Duration kStalledAfter = std::chrono::milliseconds(750);
constexpr Duration kStallCheckInterval = std::chrono::milliseconds(250);

}  // namespace

// A callback that waits for the next leader, and is called once.
class LeaderConnection::Waiting {
 public:
  explicit Waiting(absl::AnyInvocable<void(bool) &&> then) : then_(std::move(then)) {}
  void Call(bool newer) {
    absl::AnyInvocable<void(bool) &&> then;
    {
      absl::MutexLock lock(&mutex_);
      then = std::exchange(then_, nullptr);
    }
    if (then) std::move(then)(newer);
  }
  bool called() const {
    absl::MutexLock lock(&mutex_);
    return then_ == nullptr;
  }

 private:
  mutable absl::Mutex mutex_;
  absl::AnyInvocable<void(bool) &&> then_ ABSL_GUARDED_BY(mutex_);
};

LeaderConnection::LeaderConnection(std::vector<std::string> configured, Executor& timers,
                                   const Clock& clock, std::shared_ptr<Credentials> credentials,
                                   std::shared_ptr<KnownCluster> cluster)
    : timers_(timers),
      clock_(clock),
      threads_("master-link", /*threads=*/1, std::move(credentials)),
      configured_(std::move(configured)),
      cluster_(std::move(cluster)),
      leaders_(std::make_shared<LeaderWatch>(
          threads_, timers, clock, configured_,
          [this](const LeaderWatch::Leader& leader) { OnLeaderUpdate(leader); })),
      is_replicated_(configured_.size() > 1) {
  absl::MutexLock lock(&mutex_);
  current_ = {LinkTo(configured_.front()), number_, 0};
  leased_link_ = current_.link;
}

void LeaderConnection::Stop() {
  std::shared_ptr<MasterCallLink> link;
  std::vector<std::shared_ptr<Waiting>> waiting;
  std::shared_ptr<MasterProbe> probe;
  {
    absl::MutexLock lock(&mutex_);
    stopped_ = true;
    probe.swap(probe_);
    link = current_.link;
    waiting.swap(waiting_);
  }
  probe.reset();
  leaders_->Stop();
  link->Stop();
  for (const auto& one : waiting) one->Call(false);
  threads_.Stop();
}

std::shared_ptr<MasterCallLink> LeaderConnection::LinkTo(const std::string& address) {
  auto link =
      std::make_shared<MasterCallLink>(threads_, timers_, clock_, address, cluster_->uuid());
  link->invalidations().Listen(this);
  return link;
}

LeaderConnection::LeaderLink LeaderConnection::Current() {
  absl::MutexLock lock(&mutex_);
  if (is_replicated_ && !discovering_ && !std::exchange(discovery_scheduled_, true))
    timers_.PostAfter(kDiscoveryDelay, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->FindLeader();
    });
  if (is_replicated_ && unanswered_since_.load() == Duration::zero()) {
    unanswered_since_ = clock_.Monotonic();
    ScheduleStallCheck();
  }
  return current_;
}

void LeaderConnection::ScheduleStallCheck() {
  if (stopped_ || std::exchange(stall_check_scheduled_, true)) return;
  timers_.PostAfter(kStallCheckInterval, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->CheckStall();
  });
}

void LeaderConnection::CheckStall() {
  std::shared_ptr<MasterProbe> unused;  // destroyed after the lock is released
  absl::MutexLock lock(&mutex_);
  stall_check_scheduled_ = false;
  const Duration since = unanswered_since_;
  if (since != Duration::zero()) ScheduleStallCheck();
  const bool is_stalled = since != Duration::zero() && clock_.Monotonic() - since >= kStalledAfter;
  if (probe_ && (!is_stalled || probe_->address() != announced_leader_)) unused.swap(probe_);
  if (!is_stalled || stopped_ || announced_leader_.empty()) return;
  if (!probe_)
    probe_ = std::make_shared<MasterProbe>(threads_, timers_, clock_, announced_leader_,
                                           cluster_->uuid());
  // A failure may be reported on the timer thread after Stop(), so that path does not use `this`.
  probe_->Send({}, [this, leaders = leaders_, &clock = clock_,
                    leader = announced_leader_](const MasterProbe::Result& result) {
    if (result.responded) {
      unanswered_since_ = Duration::zero();  // the leader is only slow
      return;
    }
    v1::BrokenLink link;
    link.set_to(leader);
    *link.mutable_failing() = result.period.ToAges(clock.Monotonic());
    leaders->Report(link);
  });
}

void LeaderConnection::FindLeader() {
  {
    absl::MutexLock lock(&mutex_);
    if (!is_replicated_ || std::exchange(discovering_, true)) return;
  }
  leaders_->StartPolling(cluster_->masters(), cluster_->uuid());
}

void LeaderConnection::OnMasters(const std::vector<std::string>& masters) {
  bool again = false;
  {
    absl::MutexLock lock(&mutex_);
    is_replicated_ = !masters.empty() || configured_.size() > 1;
    // A list of one master means that more are about to be added. Start discovery now, because this
    // master may fail after that.
    again = std::exchange(discovering_, false) || masters.size() == 1;
    if (!is_replicated_) discovery_scheduled_ = false;
  }
  if (!is_replicated_) return leaders_->StopPolling();
  if (again) FindLeader();
}

void LeaderConnection::OnCluster(const std::string& cluster_uuid) {
  cluster_->SetUuid(cluster_uuid);
  absl::MutexLock lock(&mutex_);
  current_.link->ExpectCluster(cluster_->uuid());
}

std::vector<std::string> LeaderConnection::Known() const {
  AddressList known;
  for (const AddressList& more : {leaders_->masters(), cluster_->masters(), configured_})
    known = MergeAddresses(std::move(known), more);
  return known;
}
std::string LeaderConnection::Addresses() const { return absl::StrJoin(Known(), ", "); }

void LeaderConnection::OnLeaderUpdate(const LeaderWatch::Leader& leader) {
  {
    absl::MutexLock lock(&mutex_);
    if (leader.incarnation < incarnation_) return;
    announced_leader_ = leader.address;
    // The client is already connected to this leader; the update just uses another address for it.
    if (leader.incarnation == incarnation_ && current_.link->incarnation() == incarnation_) return;
    incarnation_ = leader.incarnation;
    leader_changed_at_ = clock_.Monotonic();
  }
  failing_since_ = Duration::zero();
  SwitchTo(leader.address, std::nullopt, /*wake_waiters=*/true);
  NotifyListener();
  std::vector<std::shared_ptr<Waiting>> waiting;
  {
    absl::MutexLock lock(&mutex_);
    waiting.swap(waiting_);
  }
  for (const auto& one : waiting) one->Call(true);
}

void LeaderConnection::Reconnect() {
  std::string address;
  uint64_t number = 0;
  {
    absl::MutexLock lock(&mutex_);
    address = current_.link->address();
    number = current_.number;
    foreign_.clear();  // the new identity may trust them
  }
  SwitchTo(address, number, /*wake_waiters=*/true);
}

void LeaderConnection::SwitchTo(const std::string& address, std::optional<uint64_t> from,
                                bool wake_waiters) {
  const std::shared_ptr<MasterCallLink> link = LinkTo(address);
  std::shared_ptr<MasterCallLink> old;
  uint64_t number = 0;
  {
    absl::MutexLock lock(&mutex_);
    if (stopped_ || (from && current_.number != *from)) return;
    old = std::exchange(current_.link, link);
    number_ = number = ++current_.number;
    if (wake_waiters) ++current_.leader_changes;
    leased_link_ = nullptr;
  }
  old->Stop();
  // Later requests use the new link. Responses to earlier requests must not be cached.
  OnLost();
  absl::MutexLock lock(&mutex_);
  if (current_.number == number) leased_link_ = link;
}

bool LeaderConnection::AcceptResponse(const MasterCallLink& link, uint64_t number) {
  if (number != number_) return false;
  const uint64_t announced = link.incarnation();
  uint64_t known = incarnation_;
  if (announced != 0 && announced != known) {
    // This is a deposed leader that does not know of its successor yet.
    if (is_replicated_ && announced < known && !KeepsLeading(announced)) return false;
    incarnation_.compare_exchange_strong(known, announced);
    followed_ = 0;
  }
  if (failing_since_.load() != Duration::zero() || followed_ != number) {
    failing_since_ = Duration::zero();
    absl::MutexLock lock(&mutex_);
    foreign_.clear();
  }
  unanswered_since_ = Duration::zero();
  if (followed_ != number) NotifyListener();
  return true;
}

bool LeaderConnection::KeepsLeading(uint64_t incarnation) {
  const Duration now = clock_.Monotonic();
  absl::MutexLock lock(&mutex_);
  if (std::exchange(older_leader_, incarnation) != incarnation) older_leader_since_ = now;
  return now - older_leader_since_ >= kDeposedLeaderEnds;
}

void LeaderConnection::NotifyListener() {
  MasterClient::OnLeader notify;
  std::string address;
  uint64_t number = 0;
  {
    absl::MutexLock lock(&mutex_);
    followed_ = number = current_.number;
    notify = on_leader_;
    address = current_.link->address();
  }
  if (notify) notify(address, incarnation_);
  // This call may have overtaken that for a newer link, so the next response repeats it.
  if (number != number_) followed_ = 0;
}

void LeaderConnection::Follow(MasterClient::OnLeader on_leader) {
  {
    absl::MutexLock lock(&mutex_);
    on_leader_ = std::move(on_leader);
  }
  NotifyListener();
}

bool LeaderConnection::HasOtherIncarnation(const LeaderLink& route, uint64_t meant_for) {
  const uint64_t announced = route.link->incarnation();
  return announced != 0 && announced != meant_for && AcceptResponse(*route.link, route.number);
}

bool LeaderConnection::OnFailed(const LeaderLink& route, const absl::Status& why) {
  const Duration now = clock_.Monotonic();
  Duration since = Duration::zero();
  if (failing_since_.compare_exchange_strong(since, now)) since = now;
  const bool is_standby = HasReason(why, v1::NOT_LEADER);
  // Saved masters are polled in parallel, because each lost host would cost a timeout.
  if (is_standby || (incarnation_ == 0 && Known().size() > 1)) is_replicated_ = true;
  FindLeader();
  const bool expects_update = is_standby || leaders_->IsListening();
  if (expects_update && now < since + kTryOthers) return true;
  // A slow handshake has its own timeout, and would start over after a switch.
  if (route.link->is_connecting() && HasReason(why, v1::TIMED_OUT)) return expects_update;
  // No other address can help while the only master is connected.
  if (is_replicated_ || route.link->incarnation() == 0)
    SwitchToNext(route.link->address(), route.number);
  return expects_update;
}

void LeaderConnection::SwitchToNext(const std::string& address, uint64_t from) {
  const std::vector<std::string> known = Known();
  const auto at = std::ranges::find(known, address);
  const std::string& next = at == known.end() || at + 1 == known.end() ? known.front() : *(at + 1);
  if (next != address) SwitchTo(next, from, /*wake_waiters=*/false);
}

bool LeaderConnection::IsFromForeignServer(const MasterCallLink& link,
                                           const absl::Status& error) const {
  // No master has greeted, so this is another protocol, such as HTTP, and not an invalid request.
  if (HasReason(error, v1::INVALID)) return link.incarnation() == 0;
  if (!HasReason(error, v1::ACCESS_DENIED)) return HasReason(error, v1::WRONG_CLUSTER);
  if (NeedsNewJoin(error)) return true;
  const std::string own = cluster_->uuid(), theirs = ToProto(error).cluster_uuid();
  return !own.empty() && !theirs.empty() && own != theirs;
}

absl::Status LeaderConnection::OnForeignServer(std::string address, uint64_t number,
                                               const absl::Status& error) {
  // The caller has asked for a cluster by its id, and configured a master of another one.
  if (HasReason(error, v1::WRONG_CLUSTER) && cluster_->uuid().empty()) return error;
  AddressList untried = Known();
  {
    absl::MutexLock lock(&mutex_);
    foreign_.insert(address);
    for (const std::string& one : foreign_) std::erase(untried, one);
  }
  SwitchToNext(address, number);
  if (untried.empty() && !cluster_->waits_for_cluster()) return error;
  const bool may_be_restored =
      DetailOf(error) == v1::Error::UNTRUSTED_SERVER && !IsCertificateDateError(error);
  return MakeError(
      v1::UNREACHABLE,
      StrCat(error.message(),
             may_be_restored
                 ? "; if the cluster was restored or has a new CA, run 'appendfs join' again"
                 : ""));
}

bool LeaderConnection::Pause(const LeaderLink& route, const absl::Status& why, Backoff& backoff,
                             Duration left) {
  const bool expects_update = OnFailed(route, why);
  const Duration now = clock_.Monotonic();
  // Retry soon at a master that accepted the connection and is only unsure of its leadership,
  // because it may confirm that in a moment.
  const bool is_refused = HasReason(why, v1::NOT_LEADER) && route.link->incarnation() == 0;
  const bool again = is_refused || now > failing_since_.load() + kGlitch;
  Duration time = backoff.Take(left);
  absl::MutexLock lock(&mutex_);
  if (expects_update && again && now > leader_changed_at_ + kTakeover)
    time = std::clamp(left, Duration::zero(), kLeaderlessRetryInterval);
  auto newer = [this, &route]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return current_.leader_changes != route.leader_changes;
  };
  AwaitUnlessInterrupted(mutex_, absl::Condition(&newer), time);
  return InterruptionStatus().ok();
}

void LeaderConnection::WhenNewer(const LeaderLink& route, const absl::Status& why, Duration time,
                                 absl::AnyInvocable<void(bool) &&> then) {
  const auto waiting = std::make_shared<Waiting>(std::move(then));
  const bool expects_update = OnFailed(route, why);
  bool newer = false;
  {
    absl::MutexLock lock(&mutex_);
    newer = current_.leader_changes != route.leader_changes;
    if (!newer && expects_update && !stopped_) {
      std::erase_if(waiting_, [](const auto& one) { return one->called(); });
      waiting_.push_back(waiting);
      return timers_.PostAfter(time, [waiting] { waiting->Call(false); });
    }
  }
  waiting->Call(newer);
}

Duration LeaderConnection::LeaseExpiry() const {
  absl::MutexLock lock(&mutex_);
  if (leased_link_ == nullptr) return Duration::zero();
  // A deposed leader may not know that yet. A link has no incarnation before its greeting.
  const uint64_t answers = leased_link_->incarnation();
  if (is_replicated_ && (answers == 0 || answers != incarnation_)) return Duration::zero();
  return leased_link_->invalidations().lease_expiry();
}

void LeaderConnection::OnChanged(const v1::Changed& changed, AckCallback ack) {
  MasterClient::Watcher* const watcher = watcher_;
  if (watcher == nullptr) return std::move(ack)();
  std::vector<InodeId> inodes;
  for (uint64_t inode : changed.inodes()) inodes.emplace_back(inode);
  watcher->OnChanged(inodes, std::move(ack));
}
void LeaderConnection::OnRefused() {
  if (MasterClient::Watcher* const watcher = watcher_) watcher->OnRefused();
}
void LeaderConnection::OnLost() {
  if (MasterClient::Watcher* const watcher = watcher_) watcher->OnLost();
}

}  // namespace appendfs
