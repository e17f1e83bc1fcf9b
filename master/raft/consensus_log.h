#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/os/file_system.h"
#include "common/status.h"
#include "master/raft/raw_raft_node.h"
#include "proto/masters.pb.h"

namespace appendfs {

// The durable Raft state of a replicated master: the log entries since the tables were last
// flushed, its vote, and its member id. It is stored apart from the tables, because those can be
// replaced by a snapshot from another master, which would bring an older vote. Only one thread may
// write.
class ConsensusLog {
 public:
  // The identity of this master within the Raft group.
  struct Self {
    MemberId member;
    std::string cluster_uuid;
    // The masters that this one joined, or only itself. The list in the tables takes precedence
    // once it exists.
    v1::MasterList masters;
  };
  virtual ~ConsensusLog() = default;

  virtual const Self& self() const = 0;
  virtual absl::StatusOr<RawRaftNode::PersistedState> Read() const = 0;

  // Atomically writes the hard state and the entries, which are durable when it returns OK. An
  // empty `hard_state` leaves the stored one unchanged. `entries` replace all entries from the
  // first one's index on. After an error, no more writes are allowed.
  virtual absl::Status Write(const std::string& hard_state,
                             const std::vector<RawRaftNode::Entry>& entries) = 0;
  // Discards the entries up to and including `start`. This becomes durable with the next Write().
  virtual absl::Status Trim(LogPosition start) = 0;
  // Durably discards all entries, after the tables were replaced by a snapshot taken at `start`.
  virtual absl::Status BeginAt(LogPosition start) = 0;
};

// Opens the Raft log in a master's data directory. Returns null for a standalone master, which has
// none. Returns INPUT_OUTPUT on errors, including a missing part of the log.
absl::StatusOr<std::unique_ptr<ConsensusLog>> OpenConsensusLog(FileSystem& files,
                                                               const std::string& data_dir);
// Like OpenConsensusLog(), but read-only.
absl::StatusOr<std::unique_ptr<const ConsensusLog>> ReadConsensusLog(FileSystem& files,
                                                                     const std::string& data_dir);
// Creates the Raft log, which makes this a replicated master. Atomic, and durable when it returns
// OK. `start` is kInitialLogPosition for the first master, which already has tables, and zero for a
// master that joins.
absl::Status CreateConsensusLog(FileSystem& files, const std::string& data_dir,
                                const ConsensusLog::Self& self, LogPosition start);
// Removes the Raft log, which makes this a standalone master. No other master may be left, and the
// tables must have been flushed; reopen them with OpenRocksDbTables(). Returns OK if there is no
// log.
absl::Status RemoveConsensusLog(FileSystem& files, const std::string& data_dir);

}  // namespace appendfs
