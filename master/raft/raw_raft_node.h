#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/log_position.h"

namespace appendfs {

// Identifies a master within its cluster. Ids are never reused.
using MemberId = StrongId<struct MemberTag>;

// The Raft node of one master: etcd's raft library as a state machine. It has no thread, clock,
// socket or file of its own. Its owner ticks it, passes it the other masters' messages, and
// processes each Ready. The library is loaded when the first node is opened, so a standalone master
// does not need it. Not thread-safe, but different nodes may be used by different threads.
class RawRaftNode {
 public:
  // The Raft membership. Learners replicate the log but do not vote.
  struct Members {
    std::vector<MemberId> voters, learners;
    friend bool operator==(const Members&, const Members&) = default;
  };
  // The state that the node persisted in its previous run.
  struct PersistedState {
    LogPosition start;                 // the log position just before the first entry
    std::string hard_state;            // the latest hard state; empty if none was written yet
    std::vector<std::string> entries;  // consecutive log entries, from start.index + 1 on
  };
  // Opens a node. `applied` is the last entry in the tables, and `members` the membership at that
  // entry; it is empty on a master that is joining. Returns INVALID if the persisted state is
  // inconsistent, and NOT_SUPPORTED if the Raft library is not installed.
  static absl::StatusOr<std::unique_ptr<RawRaftNode>> Open(MemberId self,
                                                           const PersistedState& persisted,
                                                           const Members& members,
                                                           uint64_t applied);
  virtual ~RawRaftNode() = default;

  // Returns OK if the Raft library can be loaded, else NOT_SUPPORTED with what to install.
  static absl::Status Check();
  // Runs `body` on a thread of the Go runtime, and returns when it has finished. Most of the cost
  // of a call into the node is entering Go from a foreign thread: ten system calls, or 13 us on a
  // virtual machine, compared with 0.4 us on a Go thread. Use it for threads that do little else.
  // If the library is not installed, `body` is called directly.
  static void RunOnGoThread(const std::function<void()>& body);
  // Seeds the random election timeouts of all nodes in this process, so that a simulation is
  // repeatable.
  static void Seed(int64_t seed);

  // --- input -------------------------------------------------------------------------

  // The message types that matter for the leader lease.
  enum class MessageKind {
    kEntries,      // from the leader: entries, or only the commit index
    kHeartbeat,    // from the leader
    kSnapshot,     // from the leader: the log no longer has the entries, so fetch a snapshot
    kVoteRequest,  // from a candidate: a vote or pre-vote request
    kAnswer,       // any other Raft message
  };
  struct Envelope {
    MessageKind kind = MessageKind::kAnswer;
    MemberId from;
    uint64_t term = 0;
    uint64_t committed = 0;    // the leader's commit index, for kEntries and kHeartbeat
    bool is_transfer = false;  // for kVoteRequest: started by a leadership transfer
    LogPosition snapshot;      // for kSnapshot: the snapshot's position
  };
  // Parses the header fields of a Raft message. Returns INVALID if it is malformed.
  static absl::StatusOr<Envelope> Read(std::string_view message);
  // Adds the entries and the commit index of `next` to `first`. Both are kEntries messages for the
  // same member. Returns false, and changes nothing, if `next` does not continue `first` in the
  // same term, or if the result would be too large.
  static bool JoinEntries(std::string& first, std::string_view next);

  // The election timer does not run while this master syncs its log, installs a snapshot, or waits
  // for a vote that it has reason to expect (master/raft/etcd/election.go).
  virtual void Tick() = 0;
  // Processes a message from another master. Ignores a message that is invalid here.
  virtual void Step(std::string_view message) = 0;
  // Process one of the master's own heartbeats, or the reply to one. They confirm that the leader
  // is alive in `term` and, unlike Raft's messages, do not wait for its disk.
  virtual void StepBeat(MemberId leader, uint64_t term) = 0;
  virtual void StepBeatAnswer(MemberId follower, uint64_t term) = 0;
  // Reports that the snapshot requested by a kSnapshot message has arrived, with its position and
  // membership. Must not be called between Take() and Advance(): a membership change in that Ready
  // would be applied on top of these members.
  virtual void StepSnapshot(LogPosition position, const Members& members) = 0;
  // Proposes an entry. Returns false if this node is not the leader, or is transferring the
  // leadership.
  virtual bool Propose(std::string_view data) = 0;
  // ProposeMember() proposes one membership change; `data` is returned with the committed entry. It
  // returns false if this node cannot propose, if another change is in progress, or if the change
  // would remove the last voter or demote a voter to a learner.
  enum class Change { kAddVoter, kAddLearner, kRemove };
  virtual bool ProposeMember(Change change, MemberId member, std::string_view data) = 0;
  // Starts an election immediately. Used when this master is the only voter.
  virtual void Campaign() = 0;
  // Transfers the leadership to `member`, which must have all entries.
  virtual void TransferLeadership(MemberId member) = 0;
  // Steps down, as if another master had started a later term.
  virtual void StepDown() = 0;
  // Makes the leader probe a member again that it has ordered to fetch a snapshot.
  virtual void RetrySnapshot(MemberId member) = 0;

  // --- output --------------------------------------------------------------------------

  struct Entry {
    uint64_t index = 0;
    std::string bytes;  // the serialized entry, as in PersistedState::entries
  };
  struct Message {
    MemberId to;
    MessageKind kind = MessageKind::kAnswer;
    std::string bytes;
  };
  struct Committed {
    LogPosition position;
    enum class Kind { kData, kMember } kind = Kind::kData;
    std::string data;  // the proposed data; empty for the first entry of a term
    // The kind of membership change and the affected member. Set only for Kind::kMember.
    Change change = Change::kRemove;
    MemberId member;
  };
  // Work for the owner, in this order: install the snapshot, persist the entries and the hard
  // state, send the messages, apply the committed entries. A leader may send its messages first.
  struct Ready {
    // The hard state to persist; empty if unchanged. A higher commit index alone does not count as
    // a change.
    std::string hard_state;
    // Log entries to persist. They replace the log from the index of the first entry on.
    std::vector<Entry> entries;
    std::optional<LogPosition> snapshot;  // install this snapshot and discard the log
    std::vector<Message> messages;
    std::vector<Committed> committed;  // entries to apply, following the last applied entry
  };
  virtual bool HasReady() const = 0;
  // Returns the next Ready, or nullopt if there is nothing to do. Call Advance() before taking
  // another one. Messages, ticks and proposals are accepted in between.
  virtual std::optional<Ready> Take() = 0;
  virtual void Advance() = 0;
  // Returns the applied entries from `index` on. `index` must still be in the log (see TermOf()),
  // or directly follow the last applied entry.
  virtual std::vector<Committed> AppliedFrom(uint64_t index) = 0;
  // Applies a committed membership change to the node. Call it before Advance().
  virtual void ApplyMember(const Committed& entry) = 0;
  // Discards the entries up to and including `index`, which must have been applied.
  virtual void Trim(uint64_t index) = 0;

  // --- status -----------------------------------------------------------------------------

  // Returns the term of an entry in the log, or of the entry just before the log. Returns 0 for any
  // other index.
  virtual uint64_t TermOf(uint64_t index) const = 0;

  struct State {
    uint64_t term = 0;
    MemberId leader;  // the current leader; null if unknown
    bool leads = false;
    uint64_t committed = 0, applied = 0;
    uint64_t last = 0;  // last log index; on a follower, as of the last Ready
  };
  virtual State state() const = 0;
  // The leader's view of one member's replication progress. The leader itself is included.
  struct Progress {
    MemberId member;
    bool votes = false;
    uint64_t match_index = 0;     // the member has synced all entries up to this index
    bool needs_snapshot = false;  // the member has to fetch a snapshot
  };
  virtual std::vector<Progress> progress() const = 0;
};

}  // namespace appendfs
