#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "common/link/frame.h"
#include "master/tables/meta_log.h"
#include "master/tables/overlay.h"

namespace appendfs {

// The metadata state machine. Applies each MetaOp to the tables, and returns the original result
// for a mutation that was applied before. Keeps no state of its own. Called only on the log's
// thread.
//
// Each operation runs on an overlay that is discarded if the operation is refused, so handlers
// never need to undo changes.
class NamespaceStateMachine final : public MetaStateMachine {
 public:
  // An operation that changes more than `max_bytes` is refused. Replicated masters send an
  // operation's changes in one frame, with little overhead. A frame that is too large would be
  // retried forever and block all later commits. The limit also applies to a standalone master,
  // because it may be replicated later.
  explicit NamespaceStateMachine(size_t max_bytes = kMaxFrameBytes / 4 * 3)
      : max_bytes_(max_bytes) {}

  absl::StatusOr<v1::MetaResult> Apply(const v1::MetaOp& op, KeyValueTransaction& tables) override;

  // Sets a function that receives each QuotaRecord that an operation writes, before it is durable.
  // A deleted record is empty. Call this before the log starts.
  using PolicyObserver = std::function<void(uint64_t quota, const std::string& record)>;
  void ObservePolicies(PolicyObserver observer) { policy_observer_ = std::move(observer); }

  // `observer` gets the changes of each operation, before any snapshot shows them. Set it before
  // the log starts.
  using Observer = std::function<void(const Overlay& changes)>;
  void SetObserver(Observer observer) { observer_ = std::move(observer); }

 private:
  const size_t max_bytes_;
  PolicyObserver policy_observer_;
  Observer observer_;
};

}  // namespace appendfs
