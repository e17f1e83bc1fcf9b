#pragma once

#include <rocksdb/db.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "master/tables/overlay.h"

namespace appendfs {

// The RocksDB database in one table directory, with one column family per table. Any thread may
// read; only one thread at a time may write.
class RocksDbDatabase {
 public:
  enum class Use {
    kLogged,    // each commit is synced to the WAL
    kUnlogged,  // no WAL; a flush is atomic across all tables
    kRead,      // read-only; not even recovery writes anything
  };
  // Opens the database. Errors are those of OpenRocksDbTables(), and name the directory.
  static absl::StatusOr<std::shared_ptr<RocksDbDatabase>> Open(const std::string& directory,
                                                               Use use);
  // Closes the database. Flushes it first if the WAL holds many operations.
  ~RocksDbDatabase();

  // Get() and Scan() behave as in KeyValueReader. With a null `snapshot` they read the current
  // state.
  absl::StatusOr<std::optional<std::string>> Get(const rocksdb::Snapshot* snapshot, Table table,
                                                 std::string_view key) const;
  absl::Status Scan(
      const rocksdb::Snapshot* snapshot, Table table, std::string_view prefix,
      std::string_view from,
      const std::function<bool(std::string_view key, std::string_view value)>& visit) const;

  // Reads every block of every SST file from disk, and returns the first error. A writable
  // database does this by itself, soon after it is opened and then every hour.
  absl::Status VerifyFiles();
  absl::Status FoundDamage() const;  // see KeyValueReader

  absl::Status Commit(const Overlay& changes);
  absl::Status Flush();
  // Drops all tables except the meta table. HasTables() then returns false until the database is
  // opened for writing again.
  absl::Status DropTables();
  static absl::StatusOr<bool> HasTables(const std::string& directory);

  rocksdb::DB& db() const { return *db_; }
  rocksdb::ColumnFamilyHandle* family(Table table) const {
    return handles_[static_cast<size_t>(table)];
  }

 private:
  // A handle is null if its table does not exist, because a read-only open does not create tables.
  using Handles = std::array<rocksdb::ColumnFamilyHandle*, kTableCount>;
  RocksDbDatabase(std::string directory, Use use, std::unique_ptr<rocksdb::DB> db,
                  std::vector<rocksdb::ColumnFamilyHandle*> all, const Handles& handles);

  // Converts the result of a read, and records it if it is damage.
  absl::Status FromRead(const rocksdb::Status& status) const;
  void VerifyAfter(Duration delay, Executor& thread);

  const std::string directory_;
  const Use use_;
  const std::unique_ptr<rocksdb::DB> db_;
  const std::vector<rocksdb::ColumnFamilyHandle*> all_;
  const Handles handles_;
  mutable absl::Mutex mutex_;
  mutable absl::Status damage_ ABSL_GUARDED_BY(mutex_);
  std::atomic<bool> is_closing_ = false;
  std::unique_ptr<Executor> verifier_;
};

}  // namespace appendfs
