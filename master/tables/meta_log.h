#pragma once

#include <cstdint>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The state machine of the metadata log, which applies one operation to the tables. It is
// deterministic: the outcome depends only on the tables and the operation. A refused operation
// returns a MetaResult with an error and changes nothing. A non-OK status means that the tables
// could not be read, and stops the log.
class MetaStateMachine {
 public:
  virtual ~MetaStateMachine() = default;
  virtual absl::StatusOr<v1::MetaResult> Apply(const v1::MetaOp& op,
                                               KeyValueTransaction& tables) = 0;
};

// A hook that sees every operation on the log's thread, at the point where its order is decided. It
// writes the state of the open files at that moment into the operation, so that later events cannot
// change the outcome.
class MetaLogGate {
 public:
  virtual ~MetaLogGate() = default;
  // Called before `op` is applied to `tables`, to fill in the state of this moment
  // (MetaOp.open_inodes). An error means that the tables could not be read.
  virtual absl::Status Prepare(v1::MetaOp& op, const KeyValueReader& tables) = 0;
  // Called after `op` was applied or refused, but before it is durable.
  virtual void Applied(const v1::MetaOp& op, const v1::MetaResult& result) = 0;
  // Called when all operations applied so far are durable and visible in snapshots.
  virtual void Committed() = 0;
};

// The only way to change the master's durable state. Operations are applied one at a time in index
// order, with group commit: all operations proposed during one sync share the next one. The log may
// be local or replicated.
class MetaLog {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<v1::MetaResult>) &&>;

  virtual ~MetaLog() = default;
  // Queues an operation; may be called from any thread. `done` runs on the log's thread, in index
  // order, after the operation and its result are durable, and must not block. NOT_LEADER means
  // that the operation was not applied. Any other non-OK status means that the log has failed and
  // the master must stop. The log stamps the operation with the leader's time.
  virtual void Propose(v1::MetaOp op, Done done) = 0;
  // Returns a snapshot that includes every completed operation, and possibly newer ones. May be
  // called from any thread.
  virtual std::unique_ptr<KeyValueReader> Snapshot() const = 0;
  // Completes the queued operations, and returns once no callback is running. Later proposals are
  // dropped without a callback. Call it before destroying the objects that the callbacks use.
  // Snapshot() keeps working.
  virtual void Stop() {}
  // Like Stop(), for a master that is no longer the leader. Pending operations are in doubt, so
  // their callbacks are destroyed without being called. Clients retry at the next leader, which
  // knows the outcome.
  virtual void Abandon() {}

 protected:
  // Only the trash brings a time of its own, which the operation saves for the next leader.
  static void Stamp(v1::MetaOp& op, const Clock& clock) {
    if (op.now_ns() == 0) op.set_now_ns(clock.WallNanos());
  }
};

}  // namespace appendfs
