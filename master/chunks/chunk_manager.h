#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/agreed_clock.h"
#include "common/executor.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/base/events.h"
#include "master/base/leader_lease.h"
#include "master/base/session_table.h"
#include "master/chunks/cluster_space.h"
#include "master/chunks/digest_options.h"
#include "master/chunks/merge_options.h"
#include "master/chunks/misplaced_options.h"
#include "master/chunks/repair_options.h"
#include "master/tables/meta_log.h"
#include "proto/admin.pb.h"
#include "proto/chunkserver.pb.h"
#include "proto/master.pb.h"
#include "proto/meta_log.pb.h"
#include "proto/registry.pb.h"

namespace appendfs {

class ChunkMapCache;
class ChunkTiers;
class Credentials;
class FleetControl;
class ServerClient;

inline constexpr std::chrono::hours kDefaultQuarantine{3 * 24};

struct ChunkManagerOptions {
  uint64_t chunk_bytes = kDefaultChunkBytes;
  Duration heartbeat_interval = std::chrono::milliseconds(250);
  // A chunkserver is declared dead after this long without a heartbeat.
  Duration dead_after = std::chrono::milliseconds(2000);
  // The minimum length of safe mode, in which nothing is repaired or deleted.
  Duration safe_mode = std::chrono::seconds(3);
  ClusterEvents* events = ClusterEvents::None();  // receives events; must outlive the manager
  // How long a new leader refuses client requests while most chunkservers have not registered. Only
  // chunkservers can reveal that the metadata was rolled back.
  Duration rollback_check = std::chrono::seconds(3);
  Duration quarantine = kDefaultQuarantine;  // how long replicas of unknown chunks are kept
  // Recoveries that no client waits for are queued while this many are making progress.
  size_t max_background_recoveries = 256;
  RepairOptions repair;
  MisplacedOptions misplaced;
  MergeOptions merging;
  DigestOptions digests;
  // An up-to-date in-memory copy of the chunk table to start from. If null, the chunks are read
  // from the tables. The tables must not change while the manager is being created.
  const ChunkMapCache* chunk_map_cache = nullptr;
  // The leader lease must outlive the manager.
  const LeaderLease* lease = &LeaderLease::Standalone();
  // The leader's clock, which is given the time on which most servers agree. May be null.
  AgreedClock* agreed_clock = nullptr;
  // The generation of the masters (proto/masters.proto). `on_superseded` is called once if a
  // chunkserver has seen a higher generation: other masters have replaced these, and this process
  // must exit.
  uint64_t generation = 0;
  std::function<void(const absl::Status&)> on_superseded;
  // The TLS credentials for connections to chunkservers; may be null.
  std::shared_ptr<Credentials> credentials;
  // Sent to every chunkserver in the tables, so that it registers immediately. If its `master` is
  // empty, nothing is sent and the chunkservers find this master on their own. The manager fills in
  // `origin`.
  v1::GreetRequest leader_announcement;
};

// Manages chunkservers and chunks on the leader: tracks servers and replica locations, allocates
// each file's next chunk, and recovers, re-replicates and deletes chunks. It has no durable state
// of its own; all changes go through the MetaLog. Thread-safe. Callbacks run on threads of the
// manager or of the log, and must not block.
class ChunkManager {
 public:
  // Creates a manager, and loads the chunks, garbage and servers from the tables. The manager sends
  // commands to chunkservers from its own thread. The log must be stopped before the manager is
  // destroyed.
  static absl::StatusOr<std::unique_ptr<ChunkManager>> Create(
      const ChunkManagerOptions& options, MetaLog& log, const SessionTable& sessions,
      const Clock& clock, uint64_t incarnation, std::string cluster_uuid);
  virtual ~ChunkManager() = default;

  // --- for the namespace service -------------------------------------------
  // Returns NOT_READY while the metadata is, or may be, an old copy that clients must not act on.
  // Takes no lock once the metadata is known to be current.
  virtual absl::Status CheckMetadataIsCurrent() const { return absl::OkStatus(); }

  // Fills in the replicas of a chunk that was read from the tables, with their current addresses:
  // the members of an open chunk, or the known holders of a sealed one.
  virtual void FillLocations(v1::Chunk& chunk) const = 0;
  // Returns the live replica of a sealed or parked chunk that searches prefer, or none.
  virtual ServerId ChooseSearchedReplica(ChunkHandle) const { return {}; }
  virtual std::string AddressOf(ServerId) const { return ""; }

  // Called when a client needs the length of an unsealed chunk. If the chunk's recovery is queued,
  // starts it now. Takes no lock while no recovery is queued.
  virtual void ExpediteRecovery(ChunkHandle) {}

  // Hints that a file is about to be created, probably with this inode, and then appended to. Its
  // first chunk is created in advance, and discarded if no client requests it.
  virtual void PrepareFirstChunk(InodeId, ClientId /*writer*/) {}
  // Returns the prepared chunk for MetaOp.first_chunk, if its replicas exist. The caller must pass
  // the tail in the operation's result to OnFirstChunk, or an empty chunk. Near a quota of the
  // directory `parent`, a prepared chunk is too large.
  virtual std::optional<v1::AllocateChunkOp> TakeFirstChunk(InodeId, InodeId /*parent*/) {
    return std::nullopt;
  }
  virtual void OnFirstChunk(const v1::AllocateChunkOp&, const v1::Chunk& /*tail*/) {}
  // Called after a byte quota was set. Seals the open chunks that have more room than their quotas,
  // in the background.
  virtual void ReviewQuotas() {}

  using TailDone = absl::AnyInvocable<void(absl::StatusOr<v1::Chunk>) &&>;
  // Gets the chunk to append to. Calls `done` by `deadline` (monotonic time), either with a chunk
  // newer than the one that the request reports as failed, or with an error: QUORUM_LOST (too few
  // servers; lists the missing ones), NO_ENTRY, NO_SPACE, QUOTA_EXCEEDED, TIMED_OUT, or
  // NOT_PERMITTED (the file is sealed).
  virtual void OpenTail(const v1::OpenTailRequest& request, Duration deadline, TailDone done) = 0;
  // Brings the file's last chunk to rest for a rotation, and then calls `done` with an empty chunk.
  // After that success, OpenTail requests for the file wait until ReleaseTail, for one second in
  // all.
  virtual void HoldTail(InodeId, TailDone done) { std::move(done)(v1::Chunk()); }
  virtual void ReleaseTail(InodeId) {}
  // Ends the current epoch of the file's tail, and returns true once no append can be committed in
  // it any more. Call it repeatedly with the same `ending`, which is initially empty.
  virtual bool FenceTail(InodeId, TailEpoch& /*ending*/) { return true; }
  // Called when a file has been sealed, with its last chunk as SealFileOp left it. Seals that chunk
  // and refuses further appends.
  virtual void EndFile(const v1::Chunk&) {}
  // Seals the chunk at its current length if it is parked. Otherwise does nothing.
  virtual void SealParked(ChunkHandle) {}
  virtual void ReportReplica(const v1::ReportReplicaRequest& report) = 0;
  // Called when a client on `host` cannot reach a chunkserver, or reaches it again.
  virtual v1::ReportLinkResponse ReportLink(const v1::ReportLinkRequest&,
                                            const std::string& /*host*/) {
    return {};
  }
  // Returns a page of the quarantined replicas, starting above the handle `after`.
  virtual v1::ListQuarantineResponse ListQuarantine(ChunkHandle /*after*/) const { return {}; }
  // Called when a file has been restored from the trash.
  virtual void OnRestored(InodeId) {}
  // Schedules the deletion of chunks that no file refers to any more (MetaResult.garbage).
  virtual void AddGarbage(std::vector<ChunkHandle> handles) = 0;

  virtual ClusterSpace space() const = 0;
  // Returns ClusterSpace::is_nearly_full as of a moment ago. Takes no lock.
  virtual bool IsNearlyFull() const { return false; }
  // Returns the nearest quotas of the files whose appends were recently refused with
  // QUOTA_EXCEEDED.
  virtual std::vector<uint64_t> QuotasWithRefusals() const { return {}; }

  // --- for the server registry ---------------------------------------------
  using RegisterDone = absl::AnyInvocable<void(absl::StatusOr<v1::RegisterResponse>) &&>;
  virtual void Register(const v1::RegisterRequest& request, RegisterDone done) = 0;
  virtual absl::Status ReportChunks(const v1::ReportChunksRequest& request) = 0;
  virtual v1::HeartbeatResponse Heartbeat(const v1::HeartbeatRequest& request) = 0;

  // --- for operators ---------------------------------------------------------
  virtual v1::ListServersResponse ListServers() const = 0;
  virtual void FillStatus(v1::GetStatusResponse& status) const = 0;
  // Returns the chunks that are not at rest.
  virtual std::vector<v1::Chunk> OpenChunks() const { return {}; }
  // Returns the chunks with their current locations and the state of each replica. Sends one
  // request to each server involved, and blocks for up to two seconds.
  virtual std::vector<v1::ChunkInfo> InspectChunks(std::span<const v1::Chunk> chunks) = 0;
  using ForceDone = absl::AnyInvocable<void(absl::StatusOr<v1::ForceSealResponse>) &&>;
  // Seals the chunk `request.handle` with the data on its live members, if its recovery is waiting
  // for the other members. Without `request.lose_data` this is a dry run that only reports what may
  // be lost. `host` identifies the operator in the audit log. Fails with INVALID if the chunk has
  // no waiting recovery.
  virtual void ForceSeal(const v1::ForceSealRequest& request, std::string host, ForceDone done) = 0;
  virtual FleetControl& fleet() = 0;
  // Returns the archive's view of the chunks, or null if this manager does not support an archive.
  virtual ChunkTiers* tiers() { return nullptr; }
};

}  // namespace appendfs
