#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/synchronization/notification.h"
#include "common/clock.h"
#include "common/link/frame_link.h"
#include "common/os/boot_clock.h"
#include "common/status.h"
#include "master/base/leader_lease.h"
#include "master/raft/config_changer.h"
#include "master/raft/consensus_log.h"
#include "master/raft/consensus_worker.h"
#include "master/raft/consistency_checker.h"
#include "master/raft/locked_consensus_core.h"
#include "master/raft/member_links.h"
#include "master/raft/member_list.h"
#include "master/raft/member_stream.h"
#include "master/raft/member_tables.h"
#include "master/raft/read_stall_detector.h"
#include "master/raft/snapshot_source.h"
#include "master/raft/tables_checksummer.h"
#include "master/tables/overlay.h"
#include "proto/masters.pb.h"

namespace appendfs {

// This master as a member of the Raft group. Connects a ConsensusCore to the clock, the disk and
// the network, and applies committed entries to the tables. It receives the other masters'
// messages, and sends heartbeats from a thread that never waits for the disk, so that a slow sync
// does not cause a failover. It delegates I/O, membership changes and consistency checks to its
// components. Thread-safe.
class RaftMember final : public LeaderLease, LockedConsensusCore::Listener, MemberStream::Sink {
 public:
  struct Options {
    // This master's advertised address.
    std::string address;
    // Called when this master may have gained or lost the leadership; see leads(). Must not block.
    std::function<void()> on_change;
    // Called once if the process must exit: the disk or the tables have failed, this master was
    // removed (WRONG_SERVER), or it belongs to an older generation or has a revoked identity
    // (STALE_COMMAND).
    std::function<void(const absl::Status&)> on_failure;
    // The interval between consistency checks of the masters' tables.
    Duration consistency_check_interval = std::chrono::hours(1);
  };

  // Replays the log entries since the last flush of the tables, and then takes part in Raft. The
  // arguments must outlive the member. Returns the errors of the log, the tables and the Raft node.
  static absl::StatusOr<std::unique_ptr<RaftMember>> Start(ConsensusLog& log, MemberTables& tables,
                                                           SnapshotSource& source, IoThreads& links,
                                                           Options options);
  // Stops replying to other masters, waits for writes in progress, and flushes the tables.
  ~RaftMember() override;

  Duration LeadsFor() const override { return core_.LeadsFor(); }
  // Returns the current term if this master is the leader and has applied all entries of earlier
  // terms, else 0. The leader may briefly be without a lease, in which case LeadsFor() is zero.
  uint64_t leads() const { return core_.leads(); }

  // Replicates `changes` as the leader of `term`. Returns OK once they are committed and applied to
  // the local tables. Returns NOT_LEADER if the leadership ended first; only the next leader knows
  // whether they were committed. Blocks while there is no quorum. Only one thread at a time may
  // call it for each term.
  absl::Status Commit(uint64_t term, const Overlay& changes);
  // Returns the detector with which the metadata log must register its reads, so that a leader with
  // a hung disk is replaced even if it has nothing to write.
  ReadStallDetector& reads() { return core_.reads(); }
  // Makes current and future Commit() calls for `term` fail with NOT_LEADER.
  void Release(uint64_t term) { core_.Release(term); }

  // Serves an incoming connection from another master (LinkKind::kConsensus).
  std::shared_ptr<FrameLink::Owner> Serve(const std::shared_ptr<FrameLink>& link);

  // Membership changes, as described in masters.proto. They block until the change is applied, and
  // return NOT_LEADER on a follower.
  absl::StatusOr<v1::MasterMember> Add(const std::string& address) {
    return config_changer_.Add(address);
  }
  absl::Status Remove(MemberId member) { return config_changer_.Remove(member); }
  // Transfers the leadership. Returns when another master is known to be the leader, or with
  // TIMED_OUT.
  absl::Status TransferLeadership(MemberId to) { return config_changer_.TransferLeadership(to); }
  // Waits until the local tables have all entries that this master knows to be committed. Returns
  // NOT_READY if that takes too long, or if a snapshot is being fetched.
  absl::Status CatchUp() const;
  // Sets whether this master's disk is too full for new metadata. List() reports it on all masters.
  void SetDiskState(bool is_full, bool is_low) { links_.SetDiskState(is_full, is_low); }
  void SetIdentityError(const std::string& error) { links_.SetIdentityError(error); }
  void SetConfiguration(const v1::MasterConfiguration& own) { links_.SetConfiguration(own); }
  // Sets the chunkservers that are looking for the leader at this master. The other masters read
  // them with ServersWaitingAt().
  void SetWaitingServers(const std::vector<ServerId>& servers) {
    links_.SetWaitingServers(servers);
  }
  std::vector<ServerId> ServersWaitingAt(MemberId other) const {
    return links_.ServersWaitingAt(other);
  }
  // Keeps the log from `position` on while another master fetches a snapshot taken there.
  void PinLogFrom(LogPosition position);

  v1::MasterList masters() const { return member_list_.masters(); }
  MemberId self() const { return self_.member; }
  MemberId leader() const { return core_.leader(); }  // the current leader; null if unknown
  // Returns an empty string if the address is unknown. The leader's is always known from its
  // connection, even while masters() is too old to list the leader.
  std::string AddressOf(MemberId master) const { return links_.AddressOf(master); }
  // Returns the state of all masters. Except for versions and reachability, the fields are
  // meaningful only on the leader.
  v1::ListMastersResponse List() const;

 private:
  struct Dependencies {
    ConsensusLog& log;
    MemberTables& tables;
    SnapshotSource& source;
    IoThreads& links;
  };
  RaftMember(const Dependencies& dependencies, Options options, std::unique_ptr<RawRaftNode> engine,
             const RawRaftNode::PersistedState& persisted);

  void Send(std::vector<ConsensusCore::Message> messages) override;
  void OnChange() override;
  void OnSnapshotRequest(const ConsensusCore::SnapshotRequest& request) override {
    worker_.OnSnapshotRequest(request);
  }
  absl::Status Admit(const v1::ConsensusMessage& first, uint64_t identity) override;
  absl::Status Receive(const v1::ConsensusMessage& header, ConsensusCore::Message message) override;

  // Handles another master's refusal of a connection.
  void OnRefused(const absl::Status& refusal, bool has_identity);
  void Fail(const absl::Status& why);
  void RunTicker();
  // Runs the ticker thread's once-per-second checks: isolation, disk speed, table consistency,
  // stalled snapshot transfers and rollback.
  void PeriodicCheck();
  void PingIfIsolated();
  void CompareDisks();
  void LogRollback();

  const BootClock clock_{};
  const Options options_;
  const ConsensusLog::Self self_;
  absl::Notification ending_;
  // When this master started, or last led or followed a leader.
  std::atomic<Duration> in_quorum_at_{clock_.Monotonic()};
  MemberList member_list_;
  MemberLinks links_;
  LockedConsensusCore core_;
  TablesChecksummer checksummer_;
  const ConsensusWorker::Context context_;  // refers to the members above and the dependencies
  ConsensusWorker worker_;
  ConfigChanger config_changer_;
  ConsistencyChecker checker_;
  // The state of LogRollback(). Used only by the ticker thread once that has started.
  uint64_t rollback_epoch_ = 0;
  Duration next_rollback_error_{};
  std::thread ticker_;  // declared last because it uses the other members
};

}  // namespace appendfs
