#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "common/executor.h"
#include "common/link/master_probe.h"
#include "common/status.h"
#include "master/base/leader_lease.h"
#include "master/monitoring/membership_event_reporter.h"
#include "master/raft/consensus_log.h"
#include "master/raft/member_tables.h"
#include "master/raft/raft_member.h"
#include "master/server/leader_poller.h"
#include "master/server/leader_state.h"
#include "master/server/leader_transfer_policy.h"
#include "master/server/process_context.h"

namespace appendfs {

// Runs a replicated master. Each time the master is elected, it creates a LeaderState on the
// replicated tables, and it destroys that state when it is deposed. As a follower, it refers peers
// to the leader. Thread-safe, except for destruction.
class ReplicatedMaster final : LeaderLease {
 public:
  struct Storage {
    std::unique_ptr<ConsensusLog> log;
    std::unique_ptr<MemberTables> tables;
  };
  // Starts the master, which takes part in Raft on return. `address` is its advertised address. For
  // `since`, see LeaderDependencies::replicated_since.
  static absl::StatusOr<std::unique_ptr<ReplicatedMaster>> Start(const ProcessContext& context,
                                                                 Storage storage,
                                                                 const std::string& address,
                                                                 Duration since);
  // If this master is the leader, first transfers the leadership, so that the others need not wait
  // for an election timeout. If it is the only voter, it completes the requests in progress
  // instead.
  ~ReplicatedMaster() override;

  // Stops Raft so that this master can continue as a standalone one; destroy this object
  // afterwards. Flushes the tables and returns their cached chunk records.
  absl::StatusOr<std::unique_ptr<ChunkMapCache>> Detach();

  RaftMember& member() { return *member_; }
  const std::string& cluster_uuid() const { return storage_.log->self().cluster_uuid; }
  uint64_t table_bytes() const { return storage_.tables->bytes(); }
  std::unique_ptr<KeyValueReader> Tables() const { return storage_.tables->Snapshot(); }
  // Sends a snapshot of the tables to another master; see MembershipAdmin::CopyTables().
  absl::Status CopyTables(const v1::CopyTablesRequest& request,
                          const std::optional<Subject>& caller,
                          const std::function<absl::Status(v1::CopyTablesPiece)>& sink);

 private:
  ReplicatedMaster(const ProcessContext& context, Storage storage, std::string address,
                   Duration since);

  // Returns the lease of the latest local LeaderState only. A deposed one must not use the lease of
  // a later term.
  Duration LeadsFor() const override;
  LeaderDependencies MakeLeaderDependencies(uint64_t term);
  bool IsOnlyVoter() const;
  // Runs `work` on the thread that creates and destroys every LeaderState, and waits for it.
  void Run(absl::AnyInvocable<void() &&> work);
  // These four methods run on the takeover thread; see Run().
  void UpdateRole();
  void TakeOver(uint64_t term);
  void StepDown();
  void StopRaft();
  // Publishes this master's status and, on the leader, reports membership events and considers a
  // leadership transfer. Runs once per second on `watch`.
  void PeriodicCheck(Executor& watch);
  // Probes the other masters, to find broken links. Runs twice per second on `watch`.
  void ProbeMasters(Executor& watch);
  void MaybeTransferLeadership(const v1::ListMastersResponse& masters);
  LeaderTransferPolicy::ServerReachability CountReachability(
      const v1::ListMastersResponse& masters) const;

  const ProcessContext context_;
  const Storage storage_;
  const std::string address_;
  const Duration since_;
  // Separate I/O threads for connections to other masters, so that heartbeats do not wait behind
  // clients.
  IoThreads links_;
  const std::unique_ptr<SnapshotSource> source_;
  const std::shared_ptr<LeaderPoller> leader_poller_;
  std::unique_ptr<RaftMember> member_;
  std::atomic<bool> raft_started_{false};  // true once `member_` is set

  std::atomic<uint64_t> term_{0};  // term of the latest local LeaderState
  uint64_t lost_term_ = 0;         // latest term in which this leader was deposed
  std::unique_ptr<LeaderState> leader_state_;

  // Emits membership events. Set only on the leader, and used only by PeriodicCheck().
  std::optional<MembershipEventReporter> event_reporter_;
  LeaderTransferPolicy transfer_policy_;                        // updated only by PeriodicCheck()
  std::map<std::string, std::shared_ptr<MasterProbe>> probes_;  // used only by ProbeMasters()
  std::unique_ptr<Executor> watch_;
  std::unique_ptr<Executor> thread_;  // declared last because it uses the other members
};

}  // namespace appendfs
