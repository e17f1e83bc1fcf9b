#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/clock.h"
#include "common/status.h"
#include "master/tables/durable_tables.h"
#include "master/tables/meta_log.h"

namespace appendfs {

struct MetaLogOptions {
  // The cluster that the tables must belong to. If empty, any cluster is accepted, and a new one
  // may be bootstrapped.
  std::string cluster_uuid;
  // Whether a new cluster must be closed before it serves any request (layout::kMustCloseKey).
  bool closed = false;
  // A hook that sees every operation when it is ordered. May be null. Must outlive the log.
  MetaLogGate* gate = nullptr;
  // Called on the log's thread before an operation that adds to the namespace. An error such as
  // NO_SPACE refuses only that operation. If unset, free space is not checked.
  std::function<absl::Status()> check_space;
  // Called on the log's thread with the changes of each group and their applied index, before any
  // snapshot shows them. Optional.
  std::function<void(const Overlay&, uint64_t index)> before_commit;
  // A group commit ends as soon as its changes reach this size; 0 means no limit. On replicated
  // masters, heartbeats would wait behind large groups.
  size_t group_bytes = 0;
  // Called once, on the log's thread, if the log has failed. The master must then stop.
  std::function<void(const absl::Status&)> on_failure;
  // Called once, on the log's thread, if another master has become the leader. The log is unusable
  // afterwards.
  std::function<void()> on_deposed;
  // If set, runs the given function on a thread where committing to the tables is cheaper, and
  // returns when it has finished. Otherwise the log uses its own thread.
  std::function<void(const std::function<void()>&)> run_on;
};

// The result of OpenMetaLog(): the log, and what a new leader needs to know from it.
struct OpenedMetaLog {
  std::unique_ptr<MetaLog> log;
  std::string cluster_uuid;
  uint64_t incarnation = 0;  // the incarnation number of the new leader
  bool created = false;      // the tables were empty, so a new cluster was created
};

// Opens a metadata log with group commit on `tables`, and formats them if they are empty. Only one
// log may use the tables at a time. One thread applies the queued operations, commits them as one
// group, and then replies. That sync dominates the latency of a metadata change: through a mount,
// the median time to create a file is 361 µs with the tables in memory, and 960-1,100 µs on a disk
// that takes 490 µs to write and sync 512 bytes.
//
// `machine` and `clock` must outlive the log. Errors: VERSION_MISMATCH (the tables are newer than
// this program), WRONG_CLUSTER, NOT_LEADER, INPUT_OUTPUT.
absl::StatusOr<OpenedMetaLog> OpenMetaLog(std::shared_ptr<DurableTables> tables,
                                          MetaStateMachine& machine, const Clock& clock,
                                          const MetaLogOptions& options = {});

}  // namespace appendfs
