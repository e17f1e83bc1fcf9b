#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/cluster/copyset_table.h"
#include "master/chunks/cluster/domains.h"
#include "master/chunks/cluster/placement.h"
#include "master/state/disk_positions.h"
#include "proto/meta_log.pb.h"
#include "proto/registry.pb.h"

namespace appendfs {

// A server's index in this process. It lets a replica's location fit in two bytes.
using ServerSlot = uint16_t;

// A server that will be down for longer should be drained instead.
constexpr Duration kMaxMaintenance = std::chrono::hours(7 * 24);

// What the master knows about a current or former chunkserver.
struct ServerState {
  ServerId id;
  ServerSlot slot = 0;
  bool known = false;     // false if the server never joined or was permanently removed
  std::string address;    // the address in the server's last registration
  std::string domain;     // the failure domain in the server's last registration
  Domain domain_ids{};    // the failure domain as one number per level
  bool alive = false;     // the server is registered with this master and sends heartbeats
  bool reported = false;  // the full chunk report has arrived under this registration
  // The replicas that the report did not contain have been dropped from the chunk table.
  bool report_checked = false;
  bool declared_dead = false;  // the server's heartbeat timeout has been handled
  std::string version;         // the release; empty until the server registers with this leader
  uint64_t start_id = 0;       // identifies the server's process; changes with each restart
  uint32_t protocol = 0;       // newest protocol version that the server supports
  uint64_t registration = 0;   // counts the server's registrations with this master; 0 if none
  // A one-byte tag of `registration`, stored with the server's replicas; 0 if it has not
  // registered.
  uint8_t mark = 0;
  // When the server last contacted this master, or the master's start time if it never has.
  Duration last_contact{};
  Duration suspect_until{};  // after a failed command, other servers are preferred until then
  Duration last_failed_create{Duration::min()};
  std::optional<Duration> started;  // when this master first saw the server's process
  std::optional<Duration> lagged;   // when the server last lagged as a replica
  int lag_count = 0;                // number of lags in quick succession
  uint64_t capacity_bytes = 0, available_bytes = 0, chunks = 0;
  std::vector<v1::DiskInfo> disks;  // the disks in the server's last heartbeat
  bool has_current_disks = false;   // that heartbeat belongs to the current registration
  std::optional<v1::ServerPressure> pressure;
  uint32_t open_chunks = 0;  // replicas of open chunks, by the master's count
  uint32_t primaries = 0;
  bool draining = false;        // the server gets no new replicas; its chunks are copied elsewhere
  bool drain_reported = false;  // the drain-done event was emitted
  // Ids of the data directories that the server is draining into its other directories.
  std::vector<uint64_t> drained_disks;
  // The end of the server's maintenance. Until then it may be down without causing re-replication.
  std::optional<Duration> maintenance;
  bool has_returned = false;  // it has registered since its maintenance began

  // Whether the master can reach the server. Heartbeats prove only the other direction, so the
  // master probes the server periodically.
  struct Reachability {
    bool probe_in_flight = false;
    Duration next{};
    std::optional<Duration> failing_since;  // time of the first failed probe
    // The probe error, once the server is certainly unreachable; otherwise empty.
    std::string error;
    bool is_address_taken = false;  // `error` names another server that responds at the address
  };
  Reachability reachability;
  // Why the server is too slow to be a primary (SlowServerDriver); empty if it is not.
  std::string slow;
  bool has_slow_disk = false;  // `slow` is about its syncs
  Duration steady_since{};     // since when its heartbeats have arrived without a long gap

  // What LinkMonitor knows about the server's links.
  struct Links {
    // The running servers with which it cannot communicate, in one or both directions.
    std::vector<ServerId> cut_from;
    bool clients_cut_off = false;  // a client that reaches the other servers cannot reach this one
    bool responds_to_peers = false;  // the server sends no heartbeats, but is running

    bool IsCutFrom(ServerId other) const { return std::ranges::count(cut_from, other) > 0; }
    // One broken link says nothing about which end is at fault, but a second one does.
    bool is_isolated() const { return cut_from.size() >= 2; }
    bool operator==(const Links&) const = default;
  };
  Links links;

  // The highest positions that the server's disks have reported, and the process that did so last.
  DiskPositions disk_positions;
  uint64_t disks_start_id = 0;
  uint64_t last_loss = 0;  // as in ServerRecord

  // Another process that claims this server's id, most likely from a copy of its data directory.
  struct DuplicateServer {
    uint64_t start_id = 0;
    std::string address;
    Duration since{};
    std::optional<Duration> refused;  // when the duplicate was last refused permanently
  };
  std::optional<DuplicateServer> duplicate;

  // Progress reported by a process that is still scanning its disks, and has not registered yet.
  struct Starting {
    uint64_t chunks_read = 0, chunks = 0;
    Duration reported_at{};
    // The highest `chunks_read` of any process since the server was last alive.
    uint64_t max_read = 0;
    Duration last_progress{};  // when `max_read` last rose
  };
  std::optional<Starting> starting;
  std::vector<uint64_t> earlier_starts;  // start ids of this server's previous processes

  bool IsPoorPrimary() const { return !slow.empty() || links.clients_cut_off; }
  bool InMaintenance(Duration now) const { return maintenance && now < *maintenance; }
  // Returns until when a server that is down is expected back, because it is starting or in
  // maintenance. Returns nullopt if it is not expected.
  std::optional<Duration> ExpectedUntil(Duration now) const;
};

// Returns "chunkserver 3 (host:9410)", for messages to operators.
std::string Describe(const ServerState& server);

struct ServerTableOptions {
  Duration dead_after{};  // a server is declared dead after this long without a heartbeat
  // Like `dead_after`, for a server that has not registered with this master yet.
  Duration unseen_after{};
  Duration suspect_for = std::chrono::seconds(2);
  // The maximum age of a heartbeat that HasRecentHeartbeat accepts.
  Duration responsive_within = std::chrono::milliseconds(750);
};

// Tracks the chunkservers and their liveness. A pure state machine: the time is passed in as an
// argument. Not thread-safe.
class ServerTable {
 public:
  ServerTable(const ServerTableOptions& options, Duration now)
      : options_(options), started_(now), last_tick_(now) {}

  // Adds a server from the metadata tables. `maintenance` is in monotonic time.
  void Load(ServerId id, const v1::ServerRecord& record,
            std::optional<Duration> maintenance = std::nullopt);
  // Removes a server from the cluster permanently.
  void Remove(ServerId id);

  struct Registration {
    uint64_t number = 0;
    bool restarted = false;  // the server's process differs from the one that last registered
    // The mark has wrapped around; the caller must clear it from the replicas.
    bool marks_reused = false;
  };
  Registration Register(ServerId id, const v1::RegisterRequest& request, Duration now);
  // Returns true if another process may still be running as this server, and must be probed before
  // the new one replaces it. An ordinary restart at the same address returns false.
  bool MayBeDuplicate(const v1::RegisterRequest& request) const;
  // What to do with a registration while the existing process still responds. Both may run for a
  // moment during a restart, so the new one is first asked to wait.
  enum class Verdict { kWait, kRefuse, kRefuseAgain };
  Verdict OnDuplicate(const v1::RegisterRequest& request, Duration now);

  // Returns the live servers that are due for a reachability probe.
  std::vector<ServerId> TakeDueProbes(Duration now);
  // Records the result of a probe, which is WRONG_SERVER if another server has responded. Returns
  // true if the server's reachability changed.
  bool OnProbeResult(ServerId id, uint64_t registration, const absl::Status& answer, Duration now);

  // Records a heartbeat. Returns false if its registration is not the current one; the server must
  // then register again.
  bool Heartbeat(const v1::HeartbeatRequest& request, Duration now);
  // Counts a request other than a heartbeat as a sign of life.
  void MarkAlive(ServerId id, Duration now) { Ensure(id).last_contact = now; }
  void SetStarting(ServerId id, const v1::StartProgress& progress, Duration now);
  bool IsCurrent(ServerId id, uint64_t registration) const;
  void SetReported(ServerId id);
  void SetReportChecked(ServerId id) { Ensure(id).report_checked = true; }
  void SetDraining(ServerId id, bool draining);
  void SetDrainReported(ServerId id);
  void SetSlow(ServerId id, const std::string& why, bool is_disk = false);
  void SetLinks(ServerId id, ServerState::Links links) { Ensure(id).links = std::move(links); }
  // Records the position of a disk. Returns false if that changes nothing.
  bool RaiseDiskPosition(ServerId id, uint64_t disk_id, uint64_t position);
  // Records that the process `start_id` was found to have lost writes; see ServerRecord.last_loss.
  void SetLostWrites(ServerId id, uint64_t start_id, uint64_t loss);
  void SetDrainedDisks(ServerId id, const v1::DiskIds& disks);
  // Sets the end of the maintenance, in monotonic time. nullopt ends it now.
  void SetMaintenance(ServerId id, std::optional<Duration> until);
  // Marks the server as suspect after a failed command, so that others are preferred for a while.
  void Suspect(ServerId id, Duration now, bool create_failed);
  void ClearSuspicion(ServerId id) { Ensure(id).suspect_until = {}; }
  // Records that the server lagged as a replica. Returns true if it has lagged repeatedly.
  bool RecordLag(ServerId id, Duration now);
  // Chooses a primary among `members`. Avoids servers that cannot reach another member, recently
  // failed a command or have just started, if possible, and leaves the rest of the choice to
  // placement.
  ServerId ChoosePrimary(std::span<const ServerId> members, Duration now,
                         ClientId writer = {}) const;
  // Returns the servers that have just timed out, each only once. Time during which this process
  // was paused does not count.
  std::vector<ServerId> Tick(Duration now);

  void AddOpenReplica(ServerId id, bool primary, int difference);

  const ServerState* Find(ServerId id) const;
  // Finds a server by id, by address, or by host if it is the only one there. Errors: NO_ENTRY,
  // INVALID.
  absl::StatusOr<const ServerState*> FindNamed(const std::string& name) const;
  // Returns the server's id and address. The address is empty for an unknown server.
  v1::ServerAddress AddressOf(ServerId id) const;
  const ServerState& AtSlot(ServerSlot slot) const { return servers_[slot]; }
  size_t slot_count() const { return servers_.size(); }
  // Returns the server's slot, and assigns one if the server has none yet.
  ServerSlot SlotOf(ServerId id);
  bool IsAlive(ServerId id) const;
  // Returns true if the server is alive and its heartbeats arrive on time.
  bool HasRecentHeartbeat(ServerId id, Duration now) const;
  // Returns true if that has been so for a few seconds. A request to the server that has just
  // failed then did not fail because the server was paused or restarting.
  bool HasSteadyHeartbeats(ServerId id, Duration now) const;
  // Returns the addresses of `sources`, starting with those that `target` can reach.
  std::vector<v1::ServerAddress> SourcesFor(ServerId target, std::vector<ServerId> sources) const;
  // Returns all servers that are members of the cluster.
  auto all() const { return servers_ | std::views::filter(&ServerState::known); }
  // Returns the live servers for placement. With `leaving`, draining servers are included as
  // suspects.
  std::vector<PlacementCandidate> Candidates(Duration now, bool leaving = false) const;
  size_t known_count() const;
  size_t alive_count() const;
  // Returns true if every member of the cluster is alive and has sent its full chunk report.
  bool AllReported() const;
  bool LiveReported() const;
  // Returns the members of the cluster that have never registered with this master.
  std::span<const ServerSlot> unregistered() const { return unregistered_; }
  // Returns the best spread that a new chunk could get: BestSpread of Candidates.
  Spread best_spread() const;
  // Returns nullopt for a server that Candidates would not list.
  std::optional<PlacementCandidate> Candidate(ServerId id, Duration now) const;

  // The sets of servers on which chunks are placed. Empty if any set may be used.
  const CopysetTable& copysets() const { return copysets_; }
  void SetCopysets(CopysetTable copysets) { copysets_ = std::move(copysets); }

 private:
  ServerState& Ensure(ServerId id);
  void SetDomain(ServerState& server, const std::string& domain);

  const ServerTableOptions options_;
  const Duration started_;
  Duration last_tick_;
  DomainNumbers domains_;
  std::vector<ServerState> servers_;  // indexed by ServerSlot
  absl::flat_hash_map<ServerId, ServerSlot> slots_;
  std::vector<ServerSlot> unregistered_;
  // Cached, because repair asks for it after every copy. Reset when a server comes or goes.
  mutable std::optional<Spread> best_spread_;
  CopysetTable copysets_;
};

}  // namespace appendfs
