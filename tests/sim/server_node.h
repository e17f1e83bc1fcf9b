#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "chunkserver/engine/chunk_reader.h"
#include "chunkserver/engine/command_handler.h"
#include "chunkserver/engine/engine.h"
#include "chunkserver/engine/event_queue.h"
#include "chunkserver/engine/heartbeat.h"
#include "chunkserver/engine/link_authorizer.h"
#include "chunkserver/engine/membership.h"
#include "chunkserver/engine/position_saver.h"
#include "chunkserver/engine/replica_reconciler.h"
#include "common/lease/length_lease_table.h"
#include "tests/sim/network.h"
#include "tests/sim/sim_chunk_store.h"
#include "tests/sim/sim_file_system.h"

namespace appendfs::sim {

struct World;

// A simulated chunkserver: the product's engine, store, command handler and heartbeat, wired
// together as in ChunkserverProcess, on a simulated disk.
class ServerNode {
 public:
  ServerNode(World& world, std::string name);
  ~ServerNode();

  // Starts the process, or returns the reason why it cannot start.
  absl::Status Start();
  // Kills the process. With `power`, unsynced data may be lost.
  void Crash(bool power);

  Host host;
  SimFileSystem disk;
  bool disk_corrupted = false;  // bits were flipped, so it may lose data
  // A sync has failed or will fail, so the process may abandon its disk or fail to start. The
  // checkers expect it to keep only what it has reported as durable.
  bool disk_failed = false;
  // Returns true if no bits were flipped outside the journal.
  bool only_journal_corrupted() const { return !data_corrupted_; }
  // Returns true if the server may silently lose data. That can happen if the journal's newest
  // group was corrupted, because nothing on the disk shows whether that group was synced.
  bool disk_may_forget() const { return data_corrupted_ || may_forget_; }
  // Flips a bit of the file. `provable` means that the bit is in an older journal group, which
  // later groups prove to have been synced.
  void Corrupt(const std::string& path, uint64_t offset, int bit, bool provable);
  // Tells the checkers that files of the disk were replaced by older versions.
  void AllowLostWrites() { disk_corrupted = data_corrupted_ = has_lost_writes_ = true; }
  bool has_lost_writes() const { return has_lost_writes_; }

  // Sends this server a request from the host `from`. `done` gets true if it responds in time.
  void Probe(Host& from, Duration timeout, absl::AnyInvocable<void(bool) &&> done);

  // The running process, which receives messages from the network. process() is null while the
  // server is down.
  class Process;
  Process* process() { return process_.get(); }

  // --- for the checkers --------------------------------------------------------
  ChunkStore* store();
  Engine* engine();
  // Returns the id under which the server last registered, or a null id if it never has.
  ServerId id();

 private:
  World& world_;
  std::unique_ptr<Process> process_;
  bool data_corrupted_ = false, may_forget_ = false;
  bool has_lost_writes_ = false;
  uint64_t groups_before_corruption_ = 0;
  ServerId last_id_;
  v1::GrantKeys grant_keys_;  // survive restarts, as in the identity file
};

class ServerNode::Process {
 public:
  Process(World& world, ServerNode& node);
  ~Process();
  absl::Status Start();

  // Entry points of the services. They do not need to be called on a fiber.
  void RunCommand(const std::function<void(appendfs::CommandHandler&)>& command);
  void Read(const v1::ReadRequest& request, ChunkReader::Answer answer);
  absl::StatusOr<ReadResult> Fetch(const v1::FetchRequest& request);
  absl::StatusOr<v1::TimeIndexResponse> ReadTimes(const v1::TimeIndexRequest& request);
  void TailLengths(const v1::TailLengthsRequest& request,
                   absl::AnyInvocable<void(v1::TailLengthsResponse) &&> answer);
  // Accepts a client's append stream after its hello.
  StreamId AcceptClient(const std::shared_ptr<Stream>& stream, ClientId client, uint64_t origin,
                        std::function<void(std::vector<v1::AppendOutcome>)> deliver);
  // `grants` has the grant presented with each batch.
  void Append(std::vector<ClientBatch> batches, const std::vector<std::string>& grants);
  // Accepts the link of a client that caches lengths and must be notified of appends.
  LengthLeaseTable::Watcher AcceptWatcher(
      const std::shared_ptr<Stream>& stream, uint64_t origin,
      std::function<void(const LengthLeaseTable::Invalidation&)> on_invalidation);
  // Responds with the lengths and the duration of the lease on them.
  void WatchLengths(LengthLeaseTable::Watcher watcher, const v1::TailLengthsRequest& request,
                    std::function<void(const v1::TailLengthsResponse&, Duration)> answer);
  void OnInvalidationAck(LengthLeaseTable::Watcher watcher, uint64_t number);
  v1::MetadataPosition position() const { return membership_->position(); }

 private:
  friend class ServerNode;
  class Client;
  class Fetcher;
  class Master;
  void FindMaster();
  LinkAuthorizer MakeAuthorizer();
  void LearnGrantKeys();
  void NoticePowerLoss();
  void Tick();
  // Notifies the lease holders of committed appends. Calls `done` when all have acknowledged or
  // their leases have expired.
  void NotifyLeaseHolders(const std::vector<LengthChange>& changes, uint64_t origin,
                          LengthLeaseTable::Done done);

  World& world_;
  ServerNode& node_;
  SimClock clock_;
  LengthLeaseTable leases_;
  std::map<LengthLeaseTable::Watcher, std::function<void(const LengthLeaseTable::Invalidation&)>>
      watchers_;
  std::unique_ptr<SimChunkStore> store_;
  GrantKeyring grant_keys_;
  std::unique_ptr<GrantVerifier> grants_;
  std::map<StreamId, std::shared_ptr<Client>> clients_;
  std::unique_ptr<Membership> membership_;
  std::unique_ptr<PositionSaver> position_saver_;
  EventQueue events_;
  std::unique_ptr<Executor> background_;
  std::unique_ptr<PeerLinks> links_;
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<ChunkReader> reader_;
  std::unique_ptr<ChunkFetcher> fetcher_;
  std::unique_ptr<ReplicaReconciler> reconciler_;
  std::unique_ptr<appendfs::CommandHandler> handler_;
  std::unique_ptr<RegistryClient> master_;
  std::unique_ptr<Heartbeat> heartbeat_;
};

}  // namespace appendfs::sim
