#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "common/agreed_clock.h"
#include "master/base/known_masters.h"
#include "master/base/leader_lease.h"
#include "master/calls/master_calls.h"
#include "master/jobs/policy_feed.h"
#include "master/sessions/locks.h"
#include "master/sessions/open_inodes.h"
#include "master/sessions/sessions.h"
#include "master/state/ops/namespace_state_machine.h"
#include "tests/sim/rule_workload.h"
#include "tests/sim/sim_meta_log.h"

namespace appendfs {
class ChunkMapCache;
class LeaderJobs;
struct RotationContext;
}  // namespace appendfs

namespace appendfs::sim {

struct World;

// The state of a master while it is the leader: the product's namespace, sessions, chunk manager,
// jobs and request handlers, wired together as in LeaderState, over in-memory tables. Uncommitted
// proposals are lost when it is destroyed.
class SimLeader {
 public:
  // Everything referenced here must outlive the SimLeader.
  struct Dependencies {
    World& world;
    Host& host;
    const Clock& clock;
    DurableTables& tables;
    SimMetaLog::Committer& committer;
    // Only for replicated masters.
    const ChunkMapCache* image = nullptr;
    const LeaderLease& lease = LeaderLease::Standalone();
    const KnownMasters& masters = KnownMasters::Standalone();
    bool is_old_copy = false;  // the tables were rolled back (rollback_faults.h)
  };
  explicit SimLeader(const Dependencies& deps);
  ~SimLeader();

  // Starts a standalone master, synchronously.
  absl::Status StartStandalone();
  // Starts a replicated master's leadership. Calls `begun` once its initial entries are committed.
  void StartReplicated(std::function<void()> begun);

  uint64_t incarnation() const { return incarnation_; }
  const AgreedClock& clock() const { return clock_; }
  ChunkManager& chunks() { return *chunks_; }
  MasterCalls& calls() { return *calls_; }
  Locks& locks() { return *locks_; }
  // Logs an operator's change, and ignores the result.
  void Propose(v1::MetaOp op);
  // Performs the checks that the product runs before every client request.
  absl::Status AdmitCall(uint64_t meant_for = 0) const;
  // Records that this chunkserver has registered, and so rejects commands of older masters.
  void Registered(ServerId server) { unregistered_.erase(server); }
  const KnownMasters& masters() const { return deps_.masters; }
  // Returns `read` if this master still has its leader lease, so that no other master can have
  // changed anything. Otherwise returns NOT_LEADER.
  template <class Answer>
  absl::StatusOr<Answer> CheckLeaderLease(absl::StatusOr<Answer> read) const {
    if (deps_.lease.Leads()) return read;
    return MakeError(v1::NOT_LEADER, StrCat(deps_.host.name, " leads no longer"));
  }

 private:
  class Servers;
  void CheckMayDelete() const;
  void CheckNotRolledBack(std::string_view action) const;
  absl::Status OpenLog();
  absl::Status StartComponents();
  RotationContext MakeRotationContext();
  void RotateLater();
  v1::MetaOp StartMaster() const;
  // Every second incarnation enables the trash. Files that are left in it are purged by the next
  // leader.
  v1::MetaOp SetTrash() const;

  const Dependencies deps_;
  AgreedClock clock_{deps_.clock};
  uint64_t incarnation_ = 0;
  std::string cluster_uuid_;
  Duration began_{};                 // on this master's clock
  std::set<ServerId> unregistered_;  // servers known at startup that have not registered
  NamespaceStateMachine machine_;
  PolicyFeeds policies_{machine_};
  OpenInodes open_inodes_;
  JobChecker checked_machine_{deps_.world, machine_, open_inodes_, clock_, deps_.is_old_copy};
  std::unique_ptr<SimMetaLog> log_;
  std::unique_ptr<Sessions> sessions_;
  std::unique_ptr<SessionTable> chunk_sessions_;  // the sessions as the chunk manager sees them
  std::unique_ptr<Locks> locks_;
  std::unique_ptr<ChunkManager> chunks_;
  std::unique_ptr<LeaderJobs> jobs_;
  std::unique_ptr<MasterCalls> calls_;
  std::unique_ptr<Executor> timers_;
};

// Initializes empty tables, with the same contents in every run.
absl::Status FormatTables(DurableTables& tables, const Clock& clock);

}  // namespace appendfs::sim
