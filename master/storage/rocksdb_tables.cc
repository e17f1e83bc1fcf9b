#include "master/storage/rocksdb_tables.h"

#include <rocksdb/db.h>

#include <utility>

#include "common/os/file_system.h"
#include "common/str_cat.h"
#include "master/state/format.h"
#include "master/storage/data_directory.h"
#include "master/storage/rocksdb_database.h"

namespace appendfs {
namespace {

using Visit = std::function<bool(std::string_view key, std::string_view value)>;

// A snapshot that keeps the database open while it exists.
class RocksDbSnapshot final : public KeyValueReader {
 public:
  explicit RocksDbSnapshot(std::shared_ptr<const RocksDbDatabase> database)
      : database_(std::move(database)), guard_(&database_->db()), snapshot_(guard_.snapshot()) {}

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    return database_->Get(snapshot_, table, key);
  }
  absl::Status Scan(Table table, std::string_view prefix, std::string_view from,
                    const Visit& visit) const override {
    return database_->Scan(snapshot_, table, prefix, from, visit);
  }
  absl::Status FoundDamage() const override { return database_->FoundDamage(); }

 private:
  const std::shared_ptr<const RocksDbDatabase> database_;
  rocksdb::ManagedSnapshot guard_;
  const rocksdb::Snapshot* const snapshot_;
};

// Two optimizations do not pay, as measured with one process that changes metadata through a mount.
// A row cache in front of RocksDB gains nothing. Replying between the WAL sync and the memtable
// insertion gains 5-14 %, but runs callbacks inside RocksDB's write, with rows that no snapshot
// shows yet.
class RocksDbTables final : public DurableTables {
 public:
  explicit RocksDbTables(std::shared_ptr<RocksDbDatabase> database)
      : database_(std::move(database)) {}

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    return database_->Get(nullptr, table, key);
  }
  absl::Status Scan(Table table, std::string_view prefix, std::string_view from,
                    const Visit& visit) const override {
    return database_->Scan(nullptr, table, prefix, from, visit);
  }
  absl::Status FoundDamage() const override { return database_->FoundDamage(); }
  std::unique_ptr<KeyValueReader> Snapshot() const override {
    return std::make_unique<RocksDbSnapshot>(database_);
  }
  absl::Status Commit(const Overlay& changes) override { return database_->Commit(changes); }
  absl::Status Flush() override { return database_->Flush(); }

 private:
  const std::shared_ptr<RocksDbDatabase> database_;
};

absl::StatusOr<std::unique_ptr<RocksDbTables>> Open(const std::string& directory,
                                                    RocksDbDatabase::Use use) {
  APPENDFS_ASSIGN_OR_RETURN(auto database, RocksDbDatabase::Open(directory, use));
  return std::make_unique<RocksDbTables>(std::move(database));
}

}  // namespace

absl::StatusOr<TablesLocation> LocateTables(FileSystem& files, const std::string& data_dir) {
  APPENDFS_ASSIGN_OR_RETURN(TablesLocation location, FindTables(files, data_dir));
  if (location.number != 0) return location;
  APPENDFS_ASSIGN_OR_RETURN(const bool has_directory, HasTablesDirectory(files, data_dir));
  if (!has_directory) return location;
  // An interrupted transfer also leaves a subdirectory, but then the old tables were not dropped.
  APPENDFS_ASSIGN_OR_RETURN(const bool has_tables, RocksDbDatabase::HasTables(data_dir));
  if (has_tables) return location;
  return MakeError(v1::INPUT_OUTPUT,
                   StrCat("metadata in ", data_dir,
                          " is damaged: it has moved to a tables-N directory, but the file ",
                          data_dir, "/tables is missing. ", kDamageRemedy));
}

absl::Status CheckMayRunStandalone(FileSystem& files, const std::string& data_dir,
                                   const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const LogPosition position, GetLogPosition(tables));
  if (position == LogPosition()) return absl::OkStatus();
  // The list of masters in the tables is no evidence, because after a crash it is behind the log.
  APPENDFS_ASSIGN_OR_RETURN(const bool is_last, files.Exists(LastMemberFileOf(data_dir)));
  if (is_last) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const bool has_log, files.Exists(data_dir + "/consensus"));
  const std::string member = MemberFileOf(data_dir);
  return MakeError(
      v1::INPUT_OUTPUT,
      StrCat(member,
             " is missing, but the metadata belongs to a replicated master, which must not serve "
             "alone. ",
             has_log ? StrCat("Put the file back; an empty one is enough: touch ", member)
                     : StrCat("Its Raft log (consensus/) is missing too. ", kDamageRemedy)));
}

absl::StatusOr<std::unique_ptr<DurableTables>> OpenRocksDbTables(const std::string& data_dir) {
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  APPENDFS_ASSIGN_OR_RETURN(const bool shared, HasConsensusLog(*files, data_dir));
  if (shared)
    return MakeError(
        v1::INVALID,
        StrCat(data_dir,
               " belongs to a replicated master, so its metadata cannot be changed offline: first "
               "make the master standalone (appendfs admin masters remove, or "
               "appendfs-master --alone)"));
  APPENDFS_ASSIGN_OR_RETURN(const TablesLocation location, LocateTables(*files, data_dir));
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<DurableTables> tables,
                            Open(location.directory, RocksDbDatabase::Use::kLogged));
  APPENDFS_RETURN_IF_ERROR(CheckMayRunStandalone(*files, data_dir, *tables));
  Overlay changes(tables.get());
  APPENDFS_RETURN_IF_ERROR(FormatForStandalone(changes));
  if (!changes.empty()) APPENDFS_RETURN_IF_ERROR(tables->Commit(changes));
  APPENDFS_ASSIGN_OR_RETURN(const bool was_member, files->Exists(LastMemberFileOf(data_dir)));
  if (was_member) APPENDFS_RETURN_IF_ERROR(files->Remove(LastMemberFileOf(data_dir)));
  return tables;
}

absl::StatusOr<std::unique_ptr<KeyValueReader>> ReadRocksDbTables(const std::string& data_dir) {
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  APPENDFS_ASSIGN_OR_RETURN(const TablesLocation location, LocateTables(*files, data_dir));
  return Open(location.directory, RocksDbDatabase::Use::kRead);
}

absl::StatusOr<std::unique_ptr<DurableTables>> OpenUnloggedTables(const std::string& directory) {
  return Open(directory, RocksDbDatabase::Use::kUnlogged);
}

absl::Status EmptyUnloggedTables(const std::string& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const bool has_tables, RocksDbDatabase::HasTables(directory));
  if (!has_tables) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const auto database,
                            RocksDbDatabase::Open(directory, RocksDbDatabase::Use::kUnlogged));
  return database->DropTables();
}

}  // namespace appendfs
