#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/agreed_clock.h"
#include "common/config/log_level.h"
#include "common/ids.h"
#include "common/link/frame_link.h"
#include "common/security/transport_kind.h"
#include "common/status.h"
#include "master/base/known_masters.h"
#include "master/base/leader_lease.h"
#include "master/base/log_lease.h"
#include "master/calls/leader_context.h"
#include "master/jobs/policy_feed.h"
#include "master/jobs/settings.h"
#include "master/sessions/open_inodes.h"
#include "master/state/ops/namespace_state_machine.h"
#include "master/state/search_summaries.h"
#include "master/storage/group_meta_log.h"
#include "master/tables/durable_tables.h"

namespace grpc {
class Service;
}  // namespace grpc

namespace appendfs {

class Audit;
class CallObserver;
class ChunkMapCache;
class ClientStreams;
class Credentials;
class EventLog;
class Identities;
class Locks;
class MasterCalls;
class LeaderJobs;
class PeerRegistry;
class RpcObserver;
class RpcServer;
class SettledFiles;
class Trash;
class InodeLeases;

struct LeaderOptions {
  std::string cluster;  // UUID of the only cluster to serve; empty for any
  bool closed = false;  // bootstrap a new cluster as a closed one
  uint64_t chunk_bytes = kDefaultChunkBytes;
  // Seconds without a KeepAlive after which a client's session expires.
  uint64_t session_timeout_seconds = 180;
  // Seconds that a chunkserver may be down before its chunks are re-replicated.
  uint64_t repair_after_seconds = 15;
  // Seconds for which small chunks are kept after they have been merged.
  uint64_t keep_merged_seconds = 7 * 24 * 3600;  // as long as backups are kept
  uint64_t grant_key_seconds = 12 * 3600;        // rotation period of the key that signs grants
  std::string archive_file;  // the file with the bucket and its keys; empty for no archive
};

// The process-wide objects and callbacks that a LeaderState uses. All of them outlive every
// LeaderState.
struct LeaderDependencies {
  std::shared_ptr<DurableTables> tables;
  // Cached chunk records; if null, they are read from the tables.
  const ChunkMapCache* image = nullptr;
  const Clock& clock;
  EventLog& events;
  DiskSpaceMonitor& disk_space;
  CallObserver& calls;
  RpcObserver& rpcs;
  int log_level = kInfoLevel;  // the log level, unless an operator has set another
  const LeaderLease& lease = LeaderLease::Standalone();
  const KnownMasters& masters = KnownMasters::Standalone();
  // Set only on a replicated master. `address` is its advertised address. `replicated_since` is the
  // monotonic time since which, as far as this process knows, clients have been granted only the
  // short leases of replicated masters. A standalone master may have granted longer ones until
  // then.
  std::string address;
  std::optional<Duration> replicated_since;
  // Returns whether another master can take over if this master's disk is full.
  std::function<bool()> can_transfer_leadership = [] { return false; };
  // Returns whether a majority of the masters has free space for new metadata.
  std::function<bool()> majority_has_space = [] { return true; };
  // If set, runs the metadata log's loop on a thread that is suited to calling the Raft library.
  std::function<void(const std::function<void()>&)> run_log_on;
  // The process-wide gRPC services, which are served in addition to the leader's.
  std::vector<grpc::Service*> services;
  // The process's TLS credentials. If null, peers are not authenticated.
  std::shared_ptr<Credentials> credentials;
  Audit* audit = nullptr;  // the audit log; null if there is none
  // Called when the tables have a new identity for this master, or other security state that it
  // must load. Must not block.
  std::function<void()> on_security_change;
  // `on_failure` and `on_deposed` are each called at most once, on the metadata log's thread.
  // Called when the metadata log has failed. The process must exit.
  std::function<void(const absl::Status&)> on_failure;
  // Called when another master has become the leader. The LeaderState must be destroyed.
  std::function<void()> on_deposed;
};

// Everything that exists only while this master is the leader: the metadata log, the in-memory
// state, and the services for clients, chunkservers and operators. The process creates one when it
// takes over, and passes it the connections that its port accepts.
//
// On destruction, unanswered requests are in doubt and get no reply. Their callers retry at the
// next leader, which may be a new LeaderState on the same tables. Thread-safe, except for
// destruction.
class LeaderState {
 public:
  // Creates the state, which is ready to serve on return. Returns the errors of OpenMetaLog().
  static absl::StatusOr<std::unique_ptr<LeaderState>> Begin(const LeaderDependencies& dependencies,
                                                            const LeaderOptions& options);
  // Must not run on a connection's thread or the metadata log's thread. The connections and their
  // threads keep running.
  ~LeaderState();

  // Completes the requests in progress, for a clean shutdown when no other master has taken over.
  // Must be the last call.
  void Finish();

  // Serves a client's connection. Returns null if it is refused.
  std::shared_ptr<FrameLink::Owner> Serve(const std::shared_ptr<FrameLink>& link);
  // Takes ownership of a gRPC connection.
  void Adopt(int descriptor, TransportKind transport);
  // Returns the cluster's identities, or null if this process has no credentials.
  Identities* identities() { return identities_.get(); }

  const LeaderContext& context() const { return *context_; }
  Trash& trash();
  const Settings& settings() const { return *settings_; }
  bool bootstrapped_cluster() const { return opened_.created; }

 private:
  LeaderState(const LeaderDependencies& dependencies, const LeaderOptions& options);

  absl::Status OpenLog();
  absl::Status OpenChunks();
  void OpenIdentities();
  void StartJobs();
  absl::Status OpenServices();
  std::unique_ptr<InodeLeases> MakeInodeLeases() const;
  std::map<std::string_view, Settings::MasterSetting> LocalSettings();

  const LeaderDependencies dependencies_;
  const LeaderOptions options_;
  AgreedClock clock_{dependencies_.clock};  // the only clock of the members below
  LogLease lease_;
  std::unique_ptr<SettledFiles> settled_files_;  // null without an archive file
  NamespaceStateMachine machine_;
  PolicyFeeds policies_{machine_};
  OpenInodes open_inodes_;
  SearchSummaries summaries_;
  std::unique_ptr<InodeLeases> inode_leases_;
  std::unique_ptr<ActivityMonitor> activity_;
  std::unique_ptr<MasterCalls> calls_;  // outlives the log and `chunks_`, which reply through it
  OpenedMetaLog opened_;
  std::unique_ptr<Sessions> sessions_;
  std::unique_ptr<Locks> locks_;
  std::unique_ptr<ChunkManager> chunks_;
  std::unique_ptr<MetaLog> arrival_log_;
  std::unique_ptr<PeerRegistry> peers_;
  std::unique_ptr<Identities> identities_;
  std::optional<LeaderContext> context_;  // holds references to the members above
  std::unique_ptr<Archiver> archiver_;
  std::unique_ptr<LeaderJobs> jobs_;
  std::unique_ptr<Settings> settings_;
  std::vector<std::unique_ptr<grpc::Service>> services_;
  std::unique_ptr<RpcServer> server_;
  std::unique_ptr<ClientStreams> clients_;
};

}  // namespace appendfs
