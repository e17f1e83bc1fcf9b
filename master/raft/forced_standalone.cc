#include "master/raft/forced_standalone.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/str_cat.h"
#include "master/raft/stored_tables.h"
#include "master/raft/table_changes.h"
#include "master/state/format.h"
#include "master/storage/backup_file.h"
#include "master/storage/data_directory.h"
#include "master/storage/restore.h"
#include "master/storage/rocksdb_tables.h"
#include "proto/meta_log.pb.h"

namespace appendfs {
namespace {

// A temporary backup file, which is removed on destruction.
class TempFile {
 public:
  TempFile(FileSystem& files, std::string path) : files_(files), path_(std::move(path)) {}
  TempFile(const TempFile&) = delete;
  ~TempFile() { files_.Remove(path_).IgnoreError(); }

  absl::Status Fill(const KeyValueReader& tables, uint64_t now_ns) {
    APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<LocalFile> file,
                              files_.Open(path_, FileSystem::OpenMode::kCreateOrOpen));
    APPENDFS_RETURN_IF_ERROR(file->Truncate(0));
    uint64_t offset = 0;
    return WriteBackup(
               tables, now_ns,
               [&](std::string_view bytes) {
                 const uint64_t at = std::exchange(offset, offset + bytes.size());
                 return file->Write(at, bytes);
               },
               BackupUse::kForceStandalone)
        .status();
  }
  const std::string& path() const { return path_; }

 private:
  FileSystem& files_;
  const std::string path_;
};

}  // namespace

ForcedStandalone::ForcedStandalone(FileSystem& files, std::string data_dir,
                                   std::unique_ptr<KeyValueReader> tables)
    : files_(files),
      data_dir_(std::move(data_dir)),
      tables_(std::move(tables)),
      latest_(tables_.get()) {}

absl::StatusOr<std::unique_ptr<ForcedStandalone>> ForcedStandalone::Read(
    FileSystem& files, const std::string& data_dir) {
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<const ConsensusLog> log,
                            ReadConsensusLog(files, data_dir));
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<KeyValueReader> tables, ReadRocksDbTables(data_dir));
  std::unique_ptr<ForcedStandalone> survivor(
      new ForcedStandalone(files, data_dir, std::move(tables)));
  if (!log) {
    APPENDFS_RETURN_IF_ERROR(CheckMayRunStandalone(files, data_dir, survivor->latest_));
    if (CheckNotSuperseded(files, data_dir).ok())
      return MakeError(v1::INVALID, StrCat("the master in ", data_dir,
                                           " is already standalone: start it normally"));
    APPENDFS_ASSIGN_OR_RETURN(const TablesId id, ReadTablesId(survivor->latest_));
    survivor->self_.cluster_uuid = id.cluster_uuid;
    return survivor;
  }
  survivor->self_ = log->self();
  APPENDFS_ASSIGN_OR_RETURN(survivor->masters_, GetMasters(survivor->latest_));
  APPENDFS_ASSIGN_OR_RETURN(survivor->position_, GetLogPosition(survivor->latest_));
  if (survivor->position_ == LogPosition())
    return MakeError(v1::NO_ENTRY,
                     StrCat("the master in ", data_dir,
                            " has joined a cluster, but has not received its metadata yet"));
  APPENDFS_ASSIGN_OR_RETURN(const RawRaftNode::PersistedState persisted, log->Read());
  APPENDFS_RETURN_IF_ERROR(survivor->ApplyLog(persisted));
  return survivor;
}

// Opens a Raft node with this master as its only voter, which therefore commits every entry in its
// log.
absl::Status ForcedStandalone::ApplyLog(const RawRaftNode::PersistedState& persisted) {
  if (persisted.start.index + persisted.entries.size() <= position_.index) return absl::OkStatus();
  const RawRaftNode::Members single_voter = {.voters = {self_.member}};
  APPENDFS_ASSIGN_OR_RETURN(
      const std::unique_ptr<RawRaftNode> engine,
      RawRaftNode::Open(self_.member, persisted, single_voter, position_.index));
  // Raft refuses to campaign until all committed membership changes are applied.
  APPENDFS_RETURN_IF_ERROR(ApplyCommitted(*engine));
  engine->Campaign();
  return ApplyCommitted(*engine);
}

absl::Status ForcedStandalone::ApplyCommitted(RawRaftNode& engine) {
  while (std::optional<RawRaftNode::Ready> ready = engine.Take()) {
    for (const RawRaftNode::Committed& entry : ready->committed) {
      position_ = entry.position;
      if (entry.kind == RawRaftNode::Committed::Kind::kData && !entry.data.empty())
        APPENDFS_RETURN_IF_ERROR(ReadTableChanges(entry.data, latest_).status());
    }
    engine.Advance();
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> ForcedStandalone::NewestChangeNs() const {
  uint64_t newest = 0;
  APPENDFS_RETURN_IF_ERROR(
      latest_.Scan(Table::kInodes, "", "", [&](std::string_view, std::string_view value) {
        v1::InodeRecord inode;
        if (inode.ParseFromArray(value.data(), static_cast<int>(value.size())))
          newest = std::max(newest, inode.attributes().ctime_ns());
        return true;
      }));
  return newest;
}

absl::Status ForcedStandalone::ForceStandalone(uint64_t now_ns) {
  APPENDFS_ASSIGN_OR_RETURN(const TablesLocation old, FindTables(files_, data_dir_));
  APPENDFS_RETURN_IF_ERROR(RemoveTables(data_dir_, old.number + 1));
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<StoredTables> restored,
                            StoredTables::Open(data_dir_, old.number + 1, /*keep=*/false));
  TempFile backup(files_, data_dir_ + "/alone.backup");
  APPENDFS_RETURN_IF_ERROR(backup.Fill(latest_, now_ns));
  APPENDFS_RETURN_IF_ERROR(
      RestoreBackup(files_, backup.path(), restored->tables(), now_ns).status());
  APPENDFS_RETURN_IF_ERROR(restored->tables().Flush());
  restored->Keep(true);
  // This is the commit point: tables without a log position belong to a standalone master.
  APPENDFS_RETURN_IF_ERROR(MoveTables(files_, data_dir_, restored->number(), LogPosition()));
  APPENDFS_RETURN_IF_ERROR(RemoveConsensusLog(files_, data_dir_));
  APPENDFS_RETURN_IF_ERROR(ClearSuperseded(files_, data_dir_));
  return RemoveTables(data_dir_, old.number);
}

}  // namespace appendfs
