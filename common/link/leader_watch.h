#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/link/call_link.h"
#include "common/link/io_threads.h"

namespace appendfs {

// Tracks the leader by long-polling all masters. Each master holds the request until it knows of a
// leader newer than the newest one that the client knows. So even thousands of clients learn of a
// failover immediately, without frequent polling. Thread-safe.
class LeaderWatch final : public std::enable_shared_from_this<LeaderWatch> {
 public:
  struct Leader {
    uint64_t incarnation = 0;  // the leader's incarnation; 0 if no leader is known
    std::string address;
  };
  // Called for each leader that is newer than all earlier ones. Runs on a link thread and must not
  // block.
  using OnLeader = std::function<void(const Leader&)>;

  // `seeds` are the host:port addresses that the user configured. Create the object with
  // std::make_shared.
  LeaderWatch(IoThreads& threads, Executor& timers, const Clock& clock,
              std::vector<std::string> seeds, OnLeader on_leader)
      : threads_(threads),
        timers_(timers),
        clock_(clock),
        seeds_(std::move(seeds)),
        on_leader_(std::move(on_leader)) {}

  // Starts polling. `masters` are the addresses that the masters advertise; their responses update
  // this list. The seed addresses are polled too while none of `masters` responds. The masters must
  // belong to `cluster_uuid`, unless it is empty.
  void StartPolling(const std::vector<std::string>& masters, const std::string& cluster_uuid);
  // Stops polling until the next call of StartPolling.
  void StopPolling();
  // Stops polling permanently. A call of `on_leader` may still be running until the link threads
  // stop.
  void Stop();

  // Returns true if at least one master holds a long poll, and so will report a new leader.
  bool IsListening() const;
  std::vector<std::string> masters() const;
  // Reports to the other masters that the caller cannot reach the master `link.to()`. Best effort.
  void Report(const v1::BrokenLink& link);

 private:
  struct Peer {
    std::shared_ptr<LeaderCallLink> link;
    uint64_t poll_id = 0;       // id of the latest poll sent to this master
    bool is_listening = false;  // the previous poll succeeded, and the next one is pending
    Duration backoff = kInitialBackoff;
  };
  struct Poll {
    std::string address;
    uint64_t poll_id = 0;
    uint64_t newer_than = 0;
    Duration when{};
  };
  static constexpr Duration kInitialBackoff = std::chrono::milliseconds(50);

  bool IsListening(const std::string& address) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  // Starts polling the masters that should be polled, and stops polling all others.
  void Update();
  void SendPoll(const std::string& address);
  void OnAnswer(const Poll& poll, const absl::StatusOr<LeaderCallLink::Answer>& answer);
  void RetryPoll(const Poll& poll);
  Duration NextBackoff(Peer& peer) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  IoThreads& threads_;
  Executor& timers_;
  const Clock& clock_;
  const std::vector<std::string> seeds_;
  const OnLeader on_leader_;

  mutable absl::Mutex mutex_;
  bool polling_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::string cluster_uuid_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> masters_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, Peer> peers_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_poll_id_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t newest_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace appendfs
