#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/os/file_system.h"
#include "common/status.h"
#include "master/raft/consensus_log.h"
#include "master/tables/kv.h"
#include "master/tables/overlay.h"

namespace appendfs {

// Turns a replicated master into a standalone one after the quorum is permanently lost. Presents
// the master's tables with all entries of its log applied. These may include entries that were
// never committed, and include all that this master has acknowledged. Only ForceStandalone() writes
// to disk. Not thread-safe.
class ForcedStandalone {
 public:
  // Reads a master's data directory. Returns INVALID if the master is already standalone and not
  // superseded (data_directory.h), or the
  // errors of opening the log, the tables and the Raft node.
  static absl::StatusOr<std::unique_ptr<ForcedStandalone>> Read(FileSystem& files,
                                                                const std::string& data_dir);

  // The member id is null for a superseded standalone master.
  const ConsensusLog::Self& self() const { return self_; }
  const v1::MasterList& masters() const { return masters_; }
  LogPosition position() const { return position_; }
  const KeyValueReader& tables() const { return latest_; }
  // Returns the wall-clock time of the latest metadata change that this master knows of.
  absl::StatusOr<uint64_t> NewestChangeNs() const;

  // Converts the tables to those of a standalone master, by the rules of a restore (restore.h). It
  // builds them in a new directory, so nothing changes until they are complete. The identities of a
  // closed cluster remain valid.
  absl::Status ForceStandalone(uint64_t now_ns);

 private:
  ForcedStandalone(FileSystem& files, std::string data_dir, std::unique_ptr<KeyValueReader> tables);
  absl::Status ApplyLog(const RawRaftNode::PersistedState& persisted);
  absl::Status ApplyCommitted(RawRaftNode& engine);

  FileSystem& files_;
  const std::string data_dir_;
  const std::unique_ptr<KeyValueReader> tables_;
  Overlay latest_;
  ConsensusLog::Self self_;
  v1::MasterList masters_;
  LogPosition position_;
};

}  // namespace appendfs
