#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/engine.h"
#include "chunkserver/engine/event_queue.h"
#include "chunkserver/engine/identity_manager.h"
#include "chunkserver/engine/membership.h"
#include "chunkserver/engine/registry_client.h"
#include "chunkserver/engine/server_settings.h"
#include "chunkserver/store/chunk_store.h"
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

// Maintains this server's registration with the master. It registers, reports all replicas, and
// then sends heartbeats and events. It registers again when the master requests it, when the
// connection was lost, or after a failover. Runs on its own thread; owned by the process.
class Heartbeat {
 public:
  // If the master refuses this server permanently (it was removed from the cluster, or the versions
  // are incompatible), `on_fatal` is called once and the thread exits. A master of another cluster
  // is retried indefinitely.
  Heartbeat(Engine& engine, ChunkStore& store, Membership& membership, EventQueue& events,
            RegistryClient& master, const Clock& clock, std::string address,
            absl::AnyInvocable<void(absl::Status) &&> on_fatal);
  ~Heartbeat();  // stops the heartbeat thread
  // Sets the function that measures the load for each heartbeat. It runs on the heartbeat thread.
  // Call before Start.
  void SetLoadCallback(std::function<v1::ServerPressure()> measure) {
    measure_ = std::move(measure);
  }
  // Sets the settings that operators can change at run time. Call before Start; afterwards only the
  // heartbeat thread uses them.
  void SetSettings(ServerSettings settings) { settings_ = std::move(settings); }
  // Sets this server's failure domain (common/util/failure_domain.h). Call before Start.
  void SetDomain(std::string domain) { domain_ = std::move(domain); }
  // Sets the object that receives the security state from the master's responses. If the server has
  // to join a closed cluster, it does so before it registers. Call before Start.
  void SetIdentity(IdentityManager& identity) { identity_ = &identity; }
  // Callbacks for compression, which run on the heartbeat thread. Candidates returns the replicas
  // that could be compressed now. Advise receives the master's decision: a compression level for
  // each replica, where 0 means not now, or empty lists if compression is off. Set them before
  // Start.
  using Candidates = std::function<std::vector<ChunkHandle>()>;
  using Advise = std::function<void(std::span<const ChunkHandle>, std::span<const uint32_t>)>;
  void SetCompressionCallbacks(Candidates candidates, Advise advise);
  // Sets the callback that gets HeartbeatResponse.archives_data. Call before Start.
  void SetArchiveCallback(std::function<void(bool)> on_archive) {
    on_archive_ = std::move(on_archive);
  }
  // Sets the function that probes another chunkserver for the master. Call before Start.
  void SetProbe(PeerProbes::Probe probe) { probes_.emplace(std::move(probe)); }
  void Start();
  void Stop();
  // Makes the server register again, so that the master learns its new identity. Thread-safe.
  void RegisterAgain();
  // Runs the heartbeat loop until Stop is called. For callers that provide their own thread instead
  // of calling Start.
  void Run();

 private:
  // The progress of a full replica report. It is sent in pages because it can take long, and
  // heartbeats continue between the pages.
  struct Report {
    absl::flat_hash_set<uint64_t> deleting;  // replicas omitted because of a pending deletion
    ChunkHandle after;                       // the last handle reported
  };

  absl::Status NextStep();
  absl::Status Register();
  // Records a registration in `membership_`, unless it comes from a deposed leader.
  absl::Status Accept(const Membership::Self& self);
  absl::Status HeartbeatOrReport();
  absl::Status SendHeartbeat(const std::vector<ChunkEvent>& events);
  absl::Status ReportPage();
  // Adds the final state of a full chunk to `message`. Adds nothing if the checksum of the complete
  // local replica is needed and cannot be read.
  void AddEnd(const ChunkEvent& event, v1::ServerEvent& message) const;
  // Passes the security state, grant keys and master addresses of a Register or Heartbeat response
  // to the identity manager.
  template <class Answer>
  void UpdateSecurityState(const Answer& answer);
  void PersistClosedFlag();
  void LogFailure(const absl::Status& why);

  Engine& engine_;
  ChunkStore& store_;
  Membership& membership_;
  EventQueue& events_;
  RegistryClient& master_;
  const Clock& clock_;
  const std::string address_;
  std::function<v1::ServerPressure()> measure_;
  absl::AnyInvocable<void(absl::Status) &&> on_fatal_;
  std::string domain_;
  Candidates candidates_;  // lists replicas to compress; null if compression is disabled
  Advise advise_;
  std::function<void(bool)> on_archive_;  // may be null
  IdentityManager* identity_ = nullptr;   // null if there is no authentication
  std::atomic<bool> must_register_{false};

  // The remaining members, except `thread_`, are used only by the heartbeat thread.
  ServerSettings settings_;
  std::optional<PeerProbes> probes_;
  bool registered_ = false;
  // The incarnation of the last master that registered this server although a higher incarnation
  // was known, and the time when it first did so.
  uint64_t older_leader_ = 0;
  Duration older_leader_since_{};
  std::optional<Report> report_;  // set while a full report is in progress
  Duration last_beat_{};
  bool fatal_ = false;
  int failures_ = 0;
  uint64_t losses_reported_ = 0;  // Engine::losses() at the start of the last report
  Duration interval_ = std::chrono::milliseconds(500);
  Duration last_failure_log_ = Duration::min();
  std::thread thread_;
};

}  // namespace appendfs
