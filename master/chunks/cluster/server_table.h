#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/cluster/domains.h"
#include "master/chunks/cluster/placement.h"
#include "proto/meta_log.pb.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Short name of a server in this process, so that a replica's location fits in
// two bytes.
using ServerSlot = uint16_t;

// Who is away for longer is to be drained.
constexpr Duration kLongestMaintenance = std::chrono::hours(7 * 24);

// One chunkserver the cluster has ever had.
struct ServerState {
  ServerId id;
  ServerSlot slot = 0;
  bool known = false;         // false: a stranger, or one that was removed for good
  std::string address;        // the last it registered with
  std::string domain;         // and what it said it fails together with
  Domain stands{};            // the same in numbers
  bool alive = false;         // registered with this master and heard of lately
  bool reported = false;      // its whole inventory has come, under this registration
  bool given_up = false;      // its absence has been acted upon
  uint64_t start_id = 0;      // of its process
  uint32_t protocol = 0;      // the newest version that it speaks
  uint64_t registration = 0;  // 0: never with this master
  uint8_t mark = 0;           // the same in one byte, for its replicas; 0: none
  Duration last_heard{};      // master's start if never
  Duration suspect_until{};   // failed a command: other servers are preferred
  Duration last_failed_create{Duration::min()};
  std::optional<Duration> started;  // when this master saw its process first
  std::optional<Duration> lagged;   // when it last did not keep up
  int lapses = 0;                   // of keeping up, one soon after the other
  uint64_t capacity_bytes = 0, available_bytes = 0, chunks = 0;
  std::vector<v1::DiskInfo> disks;  // as it last told
  std::optional<v1::ServerPressure> pressure;
  uint32_t open_chunks = 0;  // replicas that still grow, as the master counts
  uint32_t primaries = 0;
  bool draining = false;                // gets nothing new, and what it has goes elsewhere
  bool told_drained = false;            // to the operators
  std::vector<uint64_t> drained_disks;  // ids of data directories that it empties into its others
  std::optional<Duration> maintenance;  // until then it may be away: nothing is copied for it

  // Whether the master reaches it, whose heartbeats come: it is asked now and then.
  struct Reach {
    bool asked = false;
    Duration next{};
    std::optional<Duration> failing;  // since then
    std::string why_not;              // as long as it is certain; empty: it is reached
  };
  Reach reach;

  // Who says that it is this server, too: a copy of its data directory, most likely.
  struct Rival {
    uint64_t start_id = 0;
    std::string address;
    Duration since{};
    std::optional<Duration> refused;  // for good, the last time
  };
  std::optional<Rival> rival;

  // What its process says of itself that still looks at its disks, and is not alive yet.
  struct Starting {
    uint64_t chunks_read = 0, chunks = 0;
    Duration told{};
    uint64_t most_read = 0;  // by any process since it was alive
    Duration got_on{};       // when that rose
  };
  std::optional<Starting> starting;
  std::vector<uint64_t> earlier_starts;  // of processes that were this server before

  bool InMaintenance(Duration now) const { return maintenance && now < *maintenance; }
  // Until when it counts as one that will be back, though it is not alive.
  std::optional<Duration> ExpectedUntil(Duration now) const;
};

// "chunkserver 3 (host:9410)", as operators know it.
std::string Describe(const ServerState& server);

// Those of a table that the cluster has. (Clang 14 cannot compile the views of the
// standard library.)
class KnownServers {
 public:
  class Iterator {
   public:
    using iterator_category = std::forward_iterator_tag;
    using value_type = ServerState;
    using difference_type = std::ptrdiff_t;
    using pointer = const ServerState*;
    using reference = const ServerState&;

    Iterator() = default;
    Iterator(const ServerState* at, const ServerState* end) : at_(at), end_(end) { Skip(); }
    const ServerState& operator*() const { return *at_; }
    const ServerState* operator->() const { return at_; }
    Iterator& operator++() {
      ++at_;
      Skip();
      return *this;
    }
    Iterator operator++(int) {
      Iterator before = *this;
      ++*this;
      return before;
    }
    bool operator==(const Iterator& other) const { return at_ == other.at_; }

   private:
    void Skip() {
      while (at_ != end_ && !at_->known) ++at_;
    }
    const ServerState* at_ = nullptr;
    const ServerState* end_ = nullptr;
  };

  explicit KnownServers(const std::vector<ServerState>& servers)
      : begin_(servers.data()), end_(servers.data() + servers.size()) {}
  Iterator begin() const { return {begin_, end_}; }
  Iterator end() const { return {end_, end_}; }

 private:
  const ServerState* begin_;
  const ServerState* end_;
};

struct ServerTableOptions {
  Duration dead_after{};    // without a heartbeat
  Duration unseen_after{};  // known from before this master's start, but not heard of
  Duration suspect_for = std::chrono::seconds(2);
  Duration prompt_within = std::chrono::milliseconds(750);  // of a heartbeat
};

// Which chunkservers there are and which of them live. A plain state machine:
// time comes in as argument. Not thread-safe.
class ServerTable {
 public:
  ServerTable(const ServerTableOptions& options, Duration now)
      : options_(options), started_(now), last_tick_(now) {}

  // A server known from before. `maintenance` is monotonic time.
  void Load(ServerId id, const v1::ServerRecord& record,
            std::optional<Duration> maintenance = std::nullopt);
  // It is gone for good.
  void Remove(ServerId id);

  struct Registration {
    uint64_t number = 0;
    bool restarted = false;     // a process this master has not seen yet
    bool marks_reused = false;  // replicas may carry its mark from long ago: take it off them
  };
  Registration Register(ServerId id, const v1::RegisterRequest& request, Duration now);
  // Another process seems to be this server still: it is to be asked before this one
  // takes its place. A restart where it was is no such case.
  bool IsDoubtful(const v1::RegisterRequest& request) const;
  // It does answer. Both may be there for a moment, while the one ends.
  enum class Verdict { kWait, kRefuse, kRefuseAgain };
  Verdict OnRival(const v1::RegisterRequest& request, Duration now);

  // Live servers that are to be asked now whether the master reaches them.
  std::vector<ServerId> TakeQuestions(Duration now);
  // What came of it. True: it was reached and is not, or the other way round.
  bool OnAsked(ServerId id, uint64_t registration, const absl::Status& answer, Duration now);

  // False: the registration is not the present one; the server must register
  // again.
  bool Heartbeat(const v1::HeartbeatRequest& request, Duration now);
  // It does something else than to send heartbeats: it lives all the same.
  void NoteSign(ServerId id, Duration now) { Ensure(id).last_heard = now; }
  void SetStarting(ServerId id, const v1::StartProgress& progress, Duration now);
  bool IsCurrent(ServerId id, uint64_t registration) const;
  void SetReported(ServerId id);
  void SetDraining(ServerId id, bool draining);
  void SetToldDrained(ServerId id);
  void SetDrainedDisks(ServerId id, const v1::DiskIds& disks);
  // Until then (monotonic); nothing: no longer.
  void SetMaintenance(ServerId id, std::optional<Duration> until);
  // A command failed: do not choose it if there is another one.
  void Suspect(ServerId id, Duration now, bool create_failed);
  // It did not keep up as a replica. True if that is no single lapse.
  bool NoteLag(ServerId id, Duration now);
  // The best of these to put appends in order: none that a command could not
  // reach lately or that has just started, if there is a choice; of the rest as placement has it.
  ServerId ChoosePrimary(std::span<const ServerId> members, Duration now,
                         ClientId writer = {}) const;
  // Servers that have been silent for too long, each told once. Time in which
  // this process itself did not run does not count.
  std::vector<ServerId> Tick(Duration now);

  void AddOpenReplica(ServerId id, bool primary, int difference);

  const ServerState* Find(ServerId id) const;
  // By its id, its address, or its host if there is no other on that. Errors: NO_ENTRY, INVALID.
  absl::StatusOr<const ServerState*> FindNamed(const std::string& name) const;
  // Without an address if it was never heard of.
  v1::ServerAddress AddressOf(ServerId id) const;
  const ServerState& AtSlot(ServerSlot slot) const { return servers_[slot]; }
  ServerSlot SlotOf(ServerId id);  // a server that was never heard of gets one too
  bool IsAlive(ServerId id) const;
  // It lives, and its heartbeats come.
  bool IsPrompt(ServerId id, Duration now) const;
  // All that the cluster has.
  KnownServers all() const { return KnownServers(servers_); }
  // `leaving`: those that are being drained, too, as suspects.
  std::vector<PlacementCandidate> Candidates(Duration now, bool leaving = false) const;
  size_t known_count() const;
  size_t alive_count() const;
  // Every live server has reported, and every known one lives.
  bool AllReported() const;
  bool LiveReported() const;

 private:
  ServerState& Ensure(ServerId id);
  void Place(ServerState& server, const std::string& domain);

  const ServerTableOptions options_;
  const Duration started_;
  Duration last_tick_;
  DomainNumbers domains_;
  std::vector<ServerState> servers_;  // by slot
  absl::flat_hash_map<ServerId, ServerSlot> slots_;
};

}  // namespace appendfs
