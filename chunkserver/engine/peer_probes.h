#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Runs the probes of other chunkservers that the master requests in heartbeat responses, at most
// one per server at a time, and keeps their results for the next heartbeat. The master decides what
// they mean (docs/design/faults.md#links). Owned by Heartbeat, and used on its thread.
class PeerProbes {
 public:
  // Calls `done` on any thread within `timeout`, with true if the server has responded.
  using Probe = std::function<void(const std::string& address, Duration timeout,
                                   absl::AnyInvocable<void(bool) &&> done)>;
  static constexpr Duration kTimeout = std::chrono::milliseconds(700);

  explicit PeerProbes(Probe probe) : probe_(std::move(probe)) {}

  void Start(const v1::HeartbeatResponse& response) {
    for (const v1::ServerAddress& peer : response.probe()) {
      {
        absl::MutexLock lock(&state_->mutex);
        if (!state_->running.insert(peer.server_id()).second) continue;
      }
      probe_(peer.address(), kTimeout, [state = state_, id = peer.server_id()](bool responded) {
        absl::MutexLock lock(&state->mutex);
        state->running.erase(id);
        state->results[id] = responded;
      });
    }
  }

  void TakeResults(v1::HeartbeatRequest& request) {
    absl::MutexLock lock(&state_->mutex);
    for (const auto& [id, responded] : std::exchange(state_->results, {})) {
      v1::PeerProbe& result = *request.add_probes();
      result.set_server_id(id);
      result.set_responded(responded);
    }
  }

 private:
  // Shared with the probes in flight, which may outlive this object.
  struct State {
    absl::Mutex mutex;
    absl::btree_set<uint64_t> running ABSL_GUARDED_BY(mutex);
    absl::btree_map<uint64_t, bool> results ABSL_GUARDED_BY(mutex);
  };

  const Probe probe_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace appendfs
