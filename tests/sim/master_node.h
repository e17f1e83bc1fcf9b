#pragma once

#include <memory>
#include <string>
#include <utility>

#include "master/tables/kv.h"
#include "tests/sim/network.h"
#include "tests/sim/sim_leader.h"
#include "tests/sim/sim_tables.h"

namespace appendfs::sim {

// A simulated master, either standalone or a member of a Raft group.
class MasterNode {
 public:
  MasterNode(World& world, std::string name);
  virtual ~MasterNode() = default;

  virtual absl::Status Start() = 0;
  // Kills the process. With `power`, unsynced data may be lost.
  virtual void Crash(bool power) = 0;
  // Returns the leader's state, or null if this master is not the leader.
  virtual SimLeader* leader_state() = 0;

  // Handles an incoming call. On the leader, calls `serve` with the leader's state and the reply
  // callback; otherwise replies NOT_LEADER. `logged` is true if the response is the result of an
  // operation in the log.
  template <class Response, class Serve>
  void Answer(bool logged, Network::Reply<Response> reply, Serve serve) {
    SimLeader* const now = leader_state();
    if (now == nullptr)
      return reply(MakeError(v1::NOT_LEADER, StrCat(host.name, " is not the leader")));
    serve(*now, WrapReply<Response>(logged, now->incarnation(), std::move(reply)));
  }

  Host host;

 protected:
  // Returns true if calls that are unanswered when the leadership ends fail with a closed link.
  virtual bool ClosesLinks() const { return false; }
  virtual void OnAnswer(bool logged, uint64_t incarnation) {}

  World& world_;

 private:
  template <class Response>
  Network::Reply<Response> WrapReply(bool logged, uint64_t incarnation,
                                     Network::Reply<Response> reply) {
    if (!ClosesLinks()) return reply;
    struct Link {
      explicit Link(Network::Reply<Response> to) : reply(std::move(to)) {}
      Network::Reply<Response> reply;
      bool answered = false;
      ~Link() {
        if (!answered) reply(MakeError(v1::UNREACHABLE, "the link was closed"));
      }
    };
    auto link = std::make_shared<Link>(std::move(reply));
    return [this, logged, incarnation, link](absl::StatusOr<Response> answer) {
      if (std::exchange(link->answered, true)) return;
      if (answer.ok() || !IsTransient(answer.status())) OnAnswer(logged, incarnation);
      link->reply(std::move(answer));
    };
  }
};

// A standalone master. A change is committed when it is on this master's own disk.
class StandaloneMaster final : public MasterNode, private SimMetaLog::Committer {
 public:
  explicit StandaloneMaster(World& world);

  absl::Status Start() override;
  void Crash(bool power) override;
  SimLeader* leader_state() override { return process_ ? &process_->leader_state : nullptr; }
  // Returns the durable tables.
  const KeyValueReader& tables() const { return *tables_; }

  SimTables CopyTables() const { return *tables_; }
  // Uses `copy` from the next start on. The newest tables are left unchanged, and the checkers keep
  // using them.
  void UseOldCopy(const SimTables& copy) { old_copy_ = std::make_shared<SimTables>(copy); }
  void UseNewestTables() { old_copy_ = nullptr; }

 private:
  void Commit(std::shared_ptr<const Overlay> changes, std::vector<v1::MetaOp> operations,
              std::function<void()> done) override;

  struct Process {
    Process(StandaloneMaster& node, Duration offset);
    const std::shared_ptr<SimTables> tables;
    SimClock clock;
    SimLeader leader_state;
  };
  const std::shared_ptr<SimTables> tables_;
  std::shared_ptr<SimTables> old_copy_;
  std::unique_ptr<Process> process_;
};

}  // namespace appendfs::sim
