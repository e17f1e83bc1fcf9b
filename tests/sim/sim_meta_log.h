#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "master/tables/durable_tables.h"
#include "master/tables/meta_log.h"
#include "tests/sim/kernel.h"

namespace appendfs::sim {

// A metadata log with group commit, like GroupMetaLog, in which a group takes simulated time to
// become durable.
class SimMetaLog final : public MetaLog {
 public:
  // Makes groups durable.
  class Committer {
   public:
    virtual ~Committer() = default;
    // Calls `done` when the group is durable and applied to the tables, or never if another master
    // has become the leader by then. `changes` is null if there are none, and may be read only
    // while the log exists. `operations` are those that were not rejected.
    virtual void Commit(std::shared_ptr<const Overlay> changes, std::vector<v1::MetaOp> operations,
                        std::function<void()> done) = 0;
  };

  // `index` is that of the last operation applied to `tables`.
  SimMetaLog(Kernel& kernel, Host& host, const Clock& clock, DurableTables& tables,
             MetaStateMachine& machine, MetaLogGate& gate, Committer& committer, uint64_t index)
      : kernel_(kernel),
        host_(host),
        clock_(clock),
        tables_(tables),
        machine_(machine),
        gate_(gate),
        committer_(committer),
        index_(index) {}

  void Propose(v1::MetaOp op, Done done) override;
  std::unique_ptr<KeyValueReader> Snapshot() const override { return tables_.Snapshot(); }
  // Applies an operation synchronously. Only for the startup of a standalone master, when there are
  // no other proposals.
  absl::StatusOr<v1::MetaResult> ApplyNow(v1::MetaOp op);

 private:
  struct Proposal {
    v1::MetaOp op;
    Done done;
    v1::MetaResult result;
  };
  // Calls the method `what` after `delay`, unless the log has been destroyed by then.
  void After(Duration delay, void (SimMetaLog::*what)());
  void Begin();
  absl::Status Apply(std::vector<Proposal>& group);
  void OnCommitted();
  void Answer();

  Kernel& kernel_;
  Host& host_;
  const Clock& clock_;
  DurableTables& tables_;
  MetaStateMachine& machine_;
  MetaLogGate& gate_;
  Committer& committer_;
  uint64_t index_;
  bool busy_ = false;
  std::vector<Proposal> queue_, group_;
  std::shared_ptr<Overlay> changes_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace appendfs::sim
