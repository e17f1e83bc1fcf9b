#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "client/rpc/known_cluster.h"
#include "client/rpc/master_client.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/link/call_link.h"
#include "common/link/io_threads.h"
#include "common/link/leader_watch.h"
#include "common/link/master_probe.h"
#include "common/security/credentials.h"
#include "common/status.h"
#include "common/util/backoff.h"

namespace appendfs {

// The connection to the leading master. It uses one link at a time, and replaces it as soon as it
// learns of a newer leader. Calls in flight on the old link then fail with UNREACHABLE, to be
// retried on the new one, and late responses on it are ignored. With a single master there is no
// leader discovery. Created with std::make_shared by the MasterClient. Thread-safe.
class LeaderConnection final : public std::enable_shared_from_this<LeaderConnection>,
                               MasterInvalidations::Listener {
 public:
  struct LeaderLink {
    std::shared_ptr<MasterCallLink> link;
    uint64_t number = 0;          // link number; increases with each new link
    uint64_t leader_changes = 0;  // leader changes and reconnects seen so far
  };

  // `configured` has at least one host:port. `credentials` is as for IoThreads.
  LeaderConnection(std::vector<std::string> configured, Executor& timers, const Clock& clock,
                   std::shared_ptr<Credentials> credentials, std::shared_ptr<KnownCluster> cluster);
  ~LeaderConnection() override { Stop(); }
  // Fails all calls, and returns after the last callback.
  void Stop();

  LeaderLink Current();
  // Returns the newest known incarnation, to which mutations are addressed; 0 if none is known.
  uint64_t incarnation() const { return incarnation_.load(); }
  // Returns true if a response on this link is valid, that is, the link is current and its master
  // has not been superseded.
  bool AcceptResponse(const MasterCallLink& link, uint64_t number);

  // Returns true if `error` comes from a server that is not a master of this client's cluster, or
  // cannot prove it. Such a server cannot revoke the client.
  bool IsFromForeignServer(const MasterCallLink& link, const absl::Status& error) const;
  // Handles such an error on the link `number` to `address`, and moves to the next address. Returns
  // the error for the call, which is transient while a retry may find the cluster.
  absl::Status OnForeignServer(std::string address, uint64_t number, const absl::Status& error);

  // Returns true if a mutation was rejected only because the master on this link leads under
  // another incarnation than `meant_for`. It should then be retried immediately.
  bool HasOtherIncarnation(const LeaderLink& route, uint64_t meant_for);

  // Waits before retrying an attempt on `route` that failed with `why`. Returns as soon as a newer
  // leader is known, and after `left` at the latest. Returns false if interrupted.
  bool Pause(const LeaderLink& route, const absl::Status& why, Backoff& backoff, Duration left);
  // The asynchronous form of `Pause`. Calls `then` once: with true if a newer leader is known, or
  // with false if there is none within `time` or no master would announce one.
  void WhenNewer(const LeaderLink& route, const absl::Status& why, Duration time,
                 absl::AnyInvocable<void(bool) &&> then);

  // Records the list of masters from the leader. It is empty for a standalone master.
  void OnMasters(const std::vector<std::string>& masters);
  void OnCluster(const std::string& cluster_uuid);
  std::string Addresses() const;
  bool is_replicated() const { return is_replicated_; }

  // See the methods of the same names in MasterClient.
  void Reconnect();
  void Watch(MasterClient::Watcher& watcher) { watcher_ = &watcher; }
  Duration LeaseExpiry() const;
  void Follow(MasterClient::OnLeader on_leader);

 private:
  class Waiting;

  // Implementation of MasterInvalidations::Listener.
  void OnChanged(const v1::Changed& changed, AckCallback ack) override;
  void OnRefused() override;
  void OnLateResponse() override { OnLost(); }
  void OnLost() override;

  std::shared_ptr<MasterCallLink> LinkTo(const std::string& address);
  void FindLeader();
  void OnLeaderUpdate(const LeaderWatch::Leader& leader);
  void NotifyListener();
  // Probes the leader while requests are stalled, and reports failures to the other masters.
  void CheckStall();
  void ScheduleStallCheck() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns true if a master with a lower incarnation than the known one has responded for so long
  // that it must be the leader. The known one then came from masters that ran on old copies of
  // their data.
  bool KeepsLeading(uint64_t incarnation);
  // Replaces the link with one to `address`. If `from` is set, does so only if the current link
  // still has that number. `wake_waiters` ends the waits for a newer leader.
  void SwitchTo(const std::string& address, std::optional<uint64_t> from, bool wake_waiters);
  // Handles a failed attempt, and moves to the next address if waiting at this one is pointless.
  // Returns true if some master will announce the next leader.
  bool OnFailed(const LeaderLink& route, const absl::Status& why);
  void SwitchToNext(const std::string& address, uint64_t from);
  std::vector<std::string> Known() const;

  Executor& timers_;
  const Clock& clock_;
  IoThreads threads_;
  const std::vector<std::string> configured_;
  const std::shared_ptr<KnownCluster> cluster_;
  const std::shared_ptr<LeaderWatch> leaders_;
  std::atomic<MasterClient::Watcher*> watcher_ = nullptr;

  std::atomic<uint64_t> incarnation_{0};
  std::atomic<uint64_t> number_{1};         // number of the current link
  std::atomic<uint64_t> followed_{0};       // number of the link last reported to on_leader_
  std::atomic<bool> is_replicated_{false};  // with several masters, a deposed leader may respond
  // When calls to the master started to fail; zero while they succeed.
  std::atomic<Duration> failing_since_{Duration::zero()};
  // When the first request after the last response was sent; zero if there is no such request.
  std::atomic<Duration> unanswered_since_{Duration::zero()};

  mutable absl::Mutex mutex_;
  LeaderLink current_ ABSL_GUARDED_BY(mutex_);
  // The current link, set once everything cached from earlier links has been dropped.
  std::shared_ptr<MasterCallLink> leased_link_ ABSL_GUARDED_BY(mutex_);
  Duration leader_changed_at_ ABSL_GUARDED_BY(mutex_){};  // when the newest leader became known
  bool discovering_ ABSL_GUARDED_BY(mutex_) = false;      // leader discovery is running
  bool discovery_scheduled_ ABSL_GUARDED_BY(mutex_) = false;
  bool stall_check_scheduled_ ABSL_GUARDED_BY(mutex_) = false;
  std::string announced_leader_ ABSL_GUARDED_BY(mutex_);  // the address that the masters report
  std::shared_ptr<MasterProbe> probe_ ABSL_GUARDED_BY(mutex_);  // null unless requests are stalled
  // The outdated incarnation that was last passed to KeepsLeading.
  uint64_t older_leader_ ABSL_GUARDED_BY(mutex_) = 0;
  Duration older_leader_since_ ABSL_GUARDED_BY(mutex_){};
  // The addresses at which a foreign server has responded during the current failure.
  std::set<std::string> foreign_ ABSL_GUARDED_BY(mutex_);
  MasterClient::OnLeader on_leader_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<Waiting>> waiting_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace appendfs
