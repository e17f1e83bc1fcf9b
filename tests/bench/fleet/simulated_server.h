#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/btree_map.h"
#include "absl/synchronization/mutex.h"
#include "common/link/shared_port.h"
#include "proto/chunkserver.pb.h"
#include "proto/registry.grpc.pb.h"
#include "tests/bench/fleet/fleet_context.h"

namespace appendfs::bench {

// A chunkserver without disks or data. It speaks the real protocol to the masters over TCP: it
// registers, reports its replicas, sends heartbeats, and executes commands. A copy takes as long as
// its bytes would at FleetOptions::repair_mib_per_second. Must live until the process exits.
// Thread-safe.
class SimulatedServer {
 public:
  // Starts listening. `on_grpc` takes the connections that are not links.
  SimulatedServer(FleetContext& context, ServerId id, SharedPort::OnOther on_grpc);

  ServerId id() const { return id_; }
  std::string address() const;
  // Starts a thread that follows the leader.
  void Start();
  // Called when a new leader has announced itself, or a master has named it.
  void OnLeader(const std::string& master, uint64_t incarnation);
  // Stops the heartbeats and closes the links. Returns the number of initial chunks that are lost.
  uint64_t Kill();
  bool is_alive() const { return alive_; }
  // Returns the incarnation of the last leader that has accepted the server's full report.
  uint64_t reported_to() const { return reported_to_; }

 private:
  class CommandStream;
  struct Replica {
    uint64_t epoch = 0, length = 0;
    bool sealed = false, primary = false;
  };

  void FollowLeader();
  // Registers with a master, and sends heartbeats until it must register again.
  void Serve(v1::ServerRegistry::Stub& master, size_t number);
  bool Report(v1::ServerRegistry::Stub& master, uint64_t registration);
  // Waits for `time`. Returns early, with false, if the master with this number is not the leader.
  bool WaitWhileLeader(size_t number, Duration time);
  uint64_t AvailableBytes() const;

  // Executes a command. Returns how long it takes.
  Duration Execute(const v1::CommandCall& call, v1::CommandAnswer& answer);
  Duration Conform(const v1::ConformRequest::Item& item) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Fence(const v1::FenceRequest::Item& item, v1::FenceResponse::Item& answer)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<Replica> Find(uint64_t handle) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Put(uint64_t handle, std::optional<Replica> replica) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  FleetContext& context_;
  const ServerId id_;
  std::shared_ptr<SharedPort> port_;
  std::atomic<bool> alive_{true};
  std::atomic<uint64_t> reported_to_{0};
  std::atomic<uint64_t> initial_replicas_{0};  // the replicas of initial chunks that it has now

  mutable absl::Mutex mutex_;
  size_t leader_ ABSL_GUARDED_BY(mutex_) = 0;  // an index of FleetContext::masters
  uint64_t incarnation_ ABSL_GUARDED_BY(mutex_) = 0;
  // The differences from the layout. nullopt is a deleted replica.
  absl::btree_map<uint64_t, std::optional<Replica>> changes_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::weak_ptr<FrameLink>> links_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::bench
