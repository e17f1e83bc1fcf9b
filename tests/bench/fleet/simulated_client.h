#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/link/call_link.h"
#include "tests/bench/fleet/fleet_context.h"

namespace appendfs::bench {

// A client without threads of its own, so that thousands fit into one process. It speaks the real
// protocol to the masters over its own connections: it keeps a session alive, polls for a new
// leader, and reclaims its open log after a failover. It appends nothing. Must live until the
// process exits. One thread at a time may call the methods that block; they throw on errors.
class SimulatedClient {
 public:
  SimulatedClient(FleetContext& context, size_t number) : context_(context), number_(number) {}

  // Opens a session, and a log with its first chunk. Blocks.
  void Connect();
  // Creates a file and its first chunk. Returns the inode. Blocks, also across a failover.
  uint64_t Create(const std::string& name, bool keep_open);
  void Remove(const std::string& name);
  // Returns the incarnation of the last leader that has served the session.
  uint64_t served_by() const { return served_by_; }

 private:
  void PollForLeader(const std::shared_ptr<LeaderCallLink>& master);
  void OnLeader(const std::string& address, uint64_t incarnation);
  // Keeps the session alive, until OnLeader starts the next series of keepalives.
  void KeepAlive(uint64_t incarnation);
  // Sends a call to the leader, and retries until it is answered.
  v1::MasterAnswer Call(const v1::MasterCall& call);
  void AssignMutationId(v1::MutationId& mutation);

  FleetContext& context_;
  const size_t number_;
  uint64_t sequence_ = 0;
  std::atomic<uint64_t> id_{0}, log_inode_{0}, served_by_{0};
  std::atomic<Duration> keep_alive_interval_{std::chrono::seconds(1)};

  absl::Mutex mutex_;
  std::shared_ptr<MasterCallLink> leader_ ABSL_GUARDED_BY(mutex_);
  uint64_t incarnation_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace appendfs::bench
