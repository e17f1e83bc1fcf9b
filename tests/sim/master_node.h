#pragma once

#include <memory>
#include <string>
#include <utility>

#include "master/tables/kv.h"
#include "tests/sim/network.h"
#include "tests/sim/reign.h"
#include "tests/sim/sim_tables.h"

namespace appendfs::sim {

// A master's machine: the only one, or one of several.
class MasterNode {
 public:
  MasterNode(World& world, std::string name);
  virtual ~MasterNode() = default;

  virtual absl::Status Start() = 0;
  // The process dies; with the power, what was not synced may be lost.
  virtual void Crash(bool power) = 0;
  // What it has because it leads; null: it does not.
  virtual Reign* reign() = 0;

  // A call has come: `serve` gets the reign and what is to be called with the answer, or the
  // caller hears who is to be asked instead. `logged`: the answer is what the log made of it.
  template <class Response, class Serve>
  void Answer(bool logged, Network::Reply<Response> reply, Serve serve) {
    Reign* const now = reign();
    if (now == nullptr)
      return reply(MakeError(v1::NOT_LEADER, StrCat(host.name, " does not lead")));
    serve(*now, Witnessed<Response>(logged, now->incarnation(), std::move(reply)));
  }

  Host host;

 protected:
  // Whoever is not answered before the reign ends finds the link closed.
  virtual bool ClosesLinks() const { return false; }
  virtual void OnAnswer(bool logged, uint64_t incarnation) {}

  World& world_;

 private:
  template <class Response>
  Network::Reply<Response> Witnessed(bool logged, uint64_t incarnation,
                                     Network::Reply<Response> reply) {
    if (!ClosesLinks()) return reply;
    struct Link {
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

// A master that is alone: what it commits is durable when its own disk has it.
class LoneMaster final : public MasterNode, private SimMetaLog::Committer {
 public:
  explicit LoneMaster(World& world);

  absl::Status Start() override;
  void Crash(bool power) override;
  Reign* reign() override { return process_ ? &process_->reign : nullptr; }
  // What is durable.
  const KeyValueReader& tables() const { return *tables_; }

  SimTables CopyTables() const { return *tables_; }
  // From the next start on. The newest tables stay as they are, and the checkers go by those.
  void UseOldCopy(const SimTables& copy) { old_copy_ = std::make_shared<SimTables>(copy); }
  void UseNewestTables() { old_copy_ = nullptr; }

 private:
  void Commit(std::shared_ptr<const Overlay> changes, std::vector<v1::MetaOp> operations,
              std::function<void()> done) override;

  struct Process {
    Process(LoneMaster& node, Duration offset);
    const std::shared_ptr<SimTables> tables;
    SimClock clock;
    Reign reign;
  };
  const std::shared_ptr<SimTables> tables_;
  std::shared_ptr<SimTables> old_copy_;
  std::unique_ptr<Process> process_;
};

}  // namespace appendfs::sim
