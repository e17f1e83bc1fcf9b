#include "common/link/leader_watch.h"

#include <algorithm>
#include <set>
#include <utility>

namespace appendfs {
namespace {

// How long a master holds a long poll, and the extra time allowed for its response. A master that
// disappears without closing the connection is noticed after their sum.
constexpr Duration kLongPollTimeout = std::chrono::seconds(30),
                   kResponseMargin = std::chrono::seconds(5);
// The maximum backoff for an unresponsive master: long while another master responds, and short
// while none does.
constexpr Duration kMaxBackoff = std::chrono::seconds(10),
                   kMaxBackoffIfAllDown = std::chrono::seconds(1);
// The delay before polling a master again that responded early without a new leader.
constexpr Duration kNoChangeDelay = std::chrono::milliseconds(500);

}  // namespace

void LeaderWatch::StartPolling(const std::vector<std::string>& masters,
                               const std::string& cluster_uuid) {
  std::map<std::string, Peer> ended;
  {
    absl::MutexLock lock(&mutex_);
    polling_ = true;
    masters_ = masters;
    // Drop the connections if the cluster id changed: an address may now belong to a master of
    // another cluster.
    if (std::exchange(cluster_uuid_, cluster_uuid) != cluster_uuid) ended.swap(peers_);
  }
  for (const auto& [address, peer] : ended) peer.link->Stop();
  Update();
}

void LeaderWatch::StopPolling() {
  {
    absl::MutexLock lock(&mutex_);
    polling_ = false;
  }
  Update();
}

void LeaderWatch::Stop() {
  {
    absl::MutexLock lock(&mutex_);
    stopped_ = true;
  }
  StopPolling();
}

bool LeaderWatch::IsListening() const {
  absl::MutexLock lock(&mutex_);
  return std::ranges::any_of(peers_, [](const auto& peer) { return peer.second.is_listening; });
}

bool LeaderWatch::IsListening(const std::string& address) const {
  const auto peer = peers_.find(address);
  return peer != peers_.end() && peer->second.is_listening;
}

std::vector<std::string> LeaderWatch::masters() const {
  absl::MutexLock lock(&mutex_);
  return masters_;
}

void LeaderWatch::Report(const v1::BrokenLink& link) {
  std::vector<std::shared_ptr<LeaderCallLink>> others;
  {
    absl::MutexLock lock(&mutex_);
    for (const auto& [address, peer] : peers_)
      if (address != link.to()) others.push_back(peer.link);
  }
  v1::LeaderCall call;
  *call.add_broken_links() = link;
  for (const auto& other : others)
    other->Call(call, clock_.Monotonic() + kResponseMargin, [](const auto&) {});
}

void LeaderWatch::Update() {
  std::vector<std::string> begun;
  std::vector<std::shared_ptr<LeaderCallLink>> ended;
  {
    absl::MutexLock lock(&mutex_);
    std::set<std::string> wanted;
    if (polling_ && !stopped_) {
      wanted.insert(masters_.begin(), masters_.end());
      const auto is_listening = [this](const std::string& master)
                                    ABSL_NO_THREAD_SAFETY_ANALYSIS { return IsListening(master); };
      if (std::ranges::none_of(masters_, is_listening)) wanted.insert(seeds_.begin(), seeds_.end());
    }
    for (auto peer = peers_.begin(); peer != peers_.end();) {
      const bool keep = wanted.contains(peer->first);
      if (!keep) ended.push_back(std::move(peer->second.link));
      peer = keep ? std::next(peer) : peers_.erase(peer);
    }
    for (const std::string& address : wanted) {
      const auto [peer, added] = peers_.try_emplace(address);
      if (!added) continue;
      peer->second.link =
          std::make_shared<LeaderCallLink>(threads_, timers_, clock_, address, cluster_uuid_);
      begun.push_back(address);
    }
  }
  for (const auto& link : ended) link->Stop();
  for (const std::string& address : begun) SendPoll(address);
}

void LeaderWatch::SendPoll(const std::string& address) {
  v1::LeaderCall call;
  std::shared_ptr<LeaderCallLink> link;
  Poll poll;
  {
    absl::MutexLock lock(&mutex_);
    const auto peer = peers_.find(address);
    if (peer == peers_.end()) return;
    link = peer->second.link;
    poll = {address, peer->second.poll_id = ++last_poll_id_, newest_, clock_.Monotonic()};
    call.set_newer_than(newest_);
  }
  call.set_patience_ms(static_cast<uint32_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(kLongPollTimeout).count()));
  link->Call(std::move(call), poll.when + kLongPollTimeout + kResponseMargin,
             [weak = weak_from_this(), poll](const absl::StatusOr<LeaderCallLink::Answer>& answer) {
               if (const auto self = weak.lock()) self->OnAnswer(poll, answer);
             });
}

void LeaderWatch::OnAnswer(const Poll& poll, const absl::StatusOr<LeaderCallLink::Answer>& answer) {
  Leader newer;
  Duration backoff{};
  {
    absl::MutexLock lock(&mutex_);
    const auto peer = peers_.find(poll.address);
    if (peer == peers_.end() || peer->second.poll_id != poll.poll_id) return;
    peer->second.is_listening = answer.ok();
    if (answer.ok()) {
      const v1::LeaderAnswer& response = answer->header;
      peer->second.backoff = kInitialBackoff;
      if (response.incarnation() > newest_)
        newer = {newest_ = response.incarnation(),
                 response.leader().empty() ? poll.address : response.leader()};
      else if (response.incarnation() <= poll.newer_than &&
               clock_.Monotonic() < poll.when + kLongPollTimeout / 2)
        backoff = kNoChangeDelay;
      if (response.masters_size() > 0)
        masters_.assign(response.masters().begin(), response.masters().end());
    } else {
      backoff = NextBackoff(peer->second);
    }
  }
  if (newer.incarnation != 0) on_leader_(newer);
  Update();
  if (backoff == Duration::zero()) return SendPoll(poll.address);
  timers_.PostAfter(backoff, [weak = weak_from_this(), poll] {
    if (const auto self = weak.lock()) self->RetryPoll(poll);
  });
}

void LeaderWatch::RetryPoll(const Poll& poll) {
  {
    absl::MutexLock lock(&mutex_);
    const auto peer = peers_.find(poll.address);
    if (peer == peers_.end() || peer->second.poll_id != poll.poll_id) return;
  }
  SendPoll(poll.address);
}

// Returns an exponential backoff with jitter, so that clients that lost a master together do not
// all reconnect at the same moment.
Duration LeaderWatch::NextBackoff(Peer& peer) {
  const bool is_listening =
      std::ranges::any_of(peers_, [](const auto& one) { return one.second.is_listening; });
  const Duration max_delay =
      std::min(peer.backoff, is_listening ? kMaxBackoff : kMaxBackoffIfAllDown);
  peer.backoff = 2 * max_delay;
  return max_delay / 2 + max_delay / 2 * (clock_.Monotonic().count() / 1000 % 1000) / 1000;
}

}  // namespace appendfs
