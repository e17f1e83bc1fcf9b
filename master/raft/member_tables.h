#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/os/file_system.h"
#include "common/status.h"
#include "master/chunks/cluster/chunk_map_cache.h"
#include "master/raft/raw_raft_node.h"
#include "master/raft/stored_tables.h"
#include "master/storage/backup_file.h"
#include "master/tables/durable_tables.h"
#include "master/tables/log_position.h"
#include "proto/masters.pb.h"

namespace appendfs {

// A snapshot from another master, in its own subdirectory of the data directory. It is not used
// until the file `tables` points to it (data_directory.h).
class ReceivedSnapshot {
 public:
  // `stored` is deleted with this object, unless the caller takes it and marks it to be kept.
  explicit ReceivedSnapshot(std::shared_ptr<StoredTables> stored);

  // Adds the next bytes of the snapshot, which is in the backup format.
  absl::Status Add(std::string_view bytes) { return parser_.Add(bytes); }
  // Verifies the complete snapshot as a restore would, and makes it durable.
  absl::Status Finish();

  // The snapshot's tables and chunk records, which are valid after Finish().
  LogPosition position() const { return position_; }
  v1::MasterList masters() const { return masters_; }
  const std::shared_ptr<StoredTables>& stored() const { return stored_; }
  LoadedChunks TakeChunks() { return std::move(chunks_); }

 private:
  absl::Status Take(const v1::BackupFrame& frame);

  const std::shared_ptr<StoredTables> stored_;
  DurableTables& tables_;
  BackupParser parser_;
  LogPosition position_;
  v1::MasterList masters_;
  LoadedChunks chunks_;
};

// The tables of a replicated master. Changes are committed here only after Raft has committed them,
// so they are already in the ConsensusLog. They become durable in the tables on Flush(), and
// changes lost in a crash are replayed from the log. Commits are atomic, and survive a crash only
// in order. A master that is too far behind replaces its tables with a snapshot from another
// master.
//
// Any thread may read, take snapshots and flush, even while the tables are being replaced. Only one
// thread at a time may call Commit() or Install().
class MemberTables final : public DurableTables {
 public:
  // Opens the tables in a master's data directory, including those of a formerly standalone master,
  // or creates empty ones. `image` caches their chunk records; if it is null, they are read from
  // disk, which takes seconds for a million files. Returns the errors of OpenRocksDbTables().
  static absl::StatusOr<std::unique_ptr<MemberTables>> Open(
      FileSystem& files, const std::string& data_dir,
      std::unique_ptr<ChunkMapCache> image = nullptr);

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override;
  absl::Status Scan(Table table, std::string_view prefix, std::string_view from,
                    const std::function<bool(std::string_view key, std::string_view value)>& visit)
      const override;
  absl::Status FoundDamage() const override { return Current()->tables().FoundDamage(); }
  std::unique_ptr<KeyValueReader> Snapshot() const override;
  absl::Status Commit(const Overlay& changes) override;
  absl::Status Adopt(Overlay&& changes) override;
  // Makes all earlier commits durable.
  absl::Status Flush() override;

  // Returns the last log entry applied to the tables, or zeros if there is none yet. Each commit
  // advances it by writing layout::kLogPositionKey.
  LogPosition position() const;
  // Returns the position of the snapshot that the tables started from, or zeros if they did not. If
  // the log starts earlier, the master crashed right after Install(), and the log must be reset to
  // this position (ConsensusLog::BeginAt).
  LogPosition snapshot_position() const;
  // Returns the membership stored under layout::kMastersKey; empty if there is none yet.
  v1::MasterList masters() const;
  // Returns the cached chunk records of the committed state, from which a new leader starts.
  const ChunkMapCache& image() const;
  // Returns the approximate size of the tables on disk, in bytes.
  uint64_t bytes() const;

  // Starts receiving a snapshot of size `bytes`. Returns NO_SPACE if less than twice that is free.
  absl::StatusOr<std::unique_ptr<ReceivedSnapshot>> BeginSnapshot(uint64_t bytes);
  // Install() atomically replaces the tables with a snapshot. LogStart specifies whether the Raft
  // log must restart at the snapshot, or continues unchanged.
  enum class LogStart { kAtSnapshot, kUnchanged };
  absl::Status Install(std::unique_ptr<ReceivedSnapshot> copy, LogStart log);

 private:
  struct LogSettings {
    LogPosition position;
    v1::MasterList masters;
  };

  MemberTables(FileSystem& files, std::string data_dir, std::unique_ptr<ChunkMapCache> image,
               std::shared_ptr<StoredTables> stored, LogPosition snapshot_position,
               LogSettings settings);
  std::shared_ptr<StoredTables> Current() const;

  FileSystem& files_;
  const std::string data_dir_;
  const std::unique_ptr<ChunkMapCache> image_;
  std::atomic<uint64_t> last_number_;  // highest N used so far for a tables-N directory

  mutable absl::Mutex mutex_;
  std::shared_ptr<StoredTables> stored_ ABSL_GUARDED_BY(mutex_);
  LogPosition snapshot_position_ ABSL_GUARDED_BY(mutex_);
  LogSettings settings_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
