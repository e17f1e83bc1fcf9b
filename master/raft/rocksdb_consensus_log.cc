#include <rocksdb/db.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>

#include <cstdint>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "common/str_cat.h"
#include "master/raft/consensus_log.h"
#include "master/storage/data_directory.h"
#include "master/storage/rocksdb_env.h"
#include "master/storage/rocksdb_logger.h"
#include "master/storage/rocksdb_status.h"
#include "master/storage/wal_marker.h"
#include "master/tables/layout.h"

namespace appendfs {
namespace {

// The Raft log is a small RocksDB database in `consensus/`:
//
//   key                  value
//   -------------------  --------------------------------------------------
//   cluster              the cluster's UUID, as text
//   entry | index        an entry, as serialized by the Raft node
//   masters              MasterList: the masters that this one joined
//   member               number: this master's member id
//   start                index | term: the position just before the first entry
//   state                the Raft node's latest hard state, with its vote, followed by
//                        StoredConsensusState (proto/consensus.proto)
constexpr char kClusterKey[] = "cluster", kMastersKey[] = "masters", kMemberKey[] = "member",
               kStartKey[] = "start", kStateKey[] = "state";

constexpr uint64_t kBufferBytes = 16 << 20;

std::string EntryKey(uint64_t index) { return "entry" + layout::EncodeNumber(index); }

std::string ConsensusDirectory(const std::string& data_dir) { return data_dir + "/consensus"; }

rocksdb::Options LogOptions() {
  rocksdb::Options options;
  options.env = TablesEnv();
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  options.track_and_verify_wals_in_manifest = true;
  options.info_log = MakeRocksDbLogger();
  // With these sizes, trimmed entries are dropped before they are flushed from the memtable, or
  // else by the next compaction.
  options.write_buffer_size = kBufferBytes;
  options.level0_file_num_compaction_trigger = 2;
  options.target_file_size_base = kBufferBytes;
  options.max_background_jobs = 2;
  options.max_open_files = 64;
  options.max_file_opening_threads = 1;
  rocksdb::BlockBasedTableOptions table;
  table.format_version = kSstFormatVersion;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return options;
}

absl::Status RemoveAll(const std::string& directory) {
  std::error_code error;
  std::filesystem::remove_all(directory, error);
  return error ? ErrnoError("remove", directory, error.value()) : absl::OkStatus();
}

class RocksDbConsensusLog final : public ConsensusLog {
 public:
  RocksDbConsensusLog(std::string directory, std::unique_ptr<rocksdb::DB> db)
      : directory_(std::move(directory)), db_(std::move(db)) {}

  absl::Status Load() {
    // The log needs range deletions, and with them an iterator of RocksDB before 8.7 may drop a
    // read error and skip entries. Only the start of a master iterates.
    APPENDFS_RETURN_IF_ERROR(FromOpeningRocksDb(db_->VerifyChecksum(), directory_));
    APPENDFS_ASSIGN_OR_RETURN(const std::string member, Need(kMemberKey));
    APPENDFS_ASSIGN_OR_RETURN(self_.cluster_uuid, Need(kClusterKey));
    APPENDFS_ASSIGN_OR_RETURN(const std::string masters, Need(kMastersKey));
    APPENDFS_ASSIGN_OR_RETURN(const std::string start, Need(kStartKey));
    const std::optional<MemberId> id = layout::DecodeIdKey<MemberId>(member);
    const std::optional<LogPosition> position = layout::DecodeLogPosition(start);
    if (!id || !position || !self_.masters.ParseFromString(masters))
      return Damaged("its member id, start position or list of masters cannot be parsed");
    self_.member = *id;
    start_ = *position;
    const std::unique_ptr<rocksdb::Iterator> last(db_->NewIterator({}));
    last->SeekForPrev(EntryKey(UINT64_MAX));
    last_ = start_.index;
    if (last->Valid()) last_ = std::max(last_, IndexOf(ToView(last->key())).value_or(0));
    return FromRocksDb(last->status(), directory_);
  }

  const Self& self() const override { return self_; }

  absl::StatusOr<RawRaftNode::PersistedState> Read() const override {
    RawRaftNode::PersistedState persisted{.start = start_};
    const rocksdb::Status found = db_->Get({}, kStateKey, &persisted.hard_state);
    if (!found.IsNotFound()) APPENDFS_RETURN_IF_ERROR(FromRocksDb(found, directory_));
    const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator({}));
    uint64_t next = start_.index + 1;
    for (at->Seek(EntryKey(next)); at->Valid(); at->Next(), ++next) {
      const std::optional<uint64_t> index = IndexOf(ToView(at->key()));
      if (!index) break;
      if (*index != next) return Damaged(StrCat("entry ", next, " is missing"));
      persisted.entries.emplace_back(at->value().ToString());
    }
    APPENDFS_RETURN_IF_ERROR(FromRocksDb(at->status(), directory_));
    // Unlike an iterator, a lookup reports every read error.
    std::string entry;
    const rocksdb::Status beyond = db_->Get({}, EntryKey(next), &entry);
    if (beyond.ok()) return Damaged(StrCat("entry ", next, " could not be read"));
    if (!beyond.IsNotFound()) return FromRocksDb(beyond, directory_);
    return persisted;
  }

  absl::Status Write(const std::string& hard_state,
                     const std::vector<RawRaftNode::Entry>& entries) override {
    rocksdb::WriteBatch batch;
    if (!entries.empty()) {
      RemoveEntries(batch, entries.front().index, last_);
      for (const RawRaftNode::Entry& entry : entries) batch.Put(EntryKey(entry.index), entry.bytes);
      last_ = entries.back().index;
    }
    if (!hard_state.empty()) batch.Put(kStateKey, hard_state);
    if (batch.Count() == 0) return absl::OkStatus();
    if (trimmed_from_) {
      RemoveEntries(batch, *trimmed_from_, start_.index);
      batch.Put(kStartKey, layout::EncodeLogPosition(start_));
      trimmed_from_.reset();
    }
    return Commit(batch);
  }

  // The trim is written with the next batch. As an unsynced WAL record of its own, it could be lost
  // in a crash while a later synced record survives, and the log would then look corrupt.
  absl::Status Trim(LogPosition start) override {
    if (start.index <= start_.index) return absl::OkStatus();
    if (!trimmed_from_) trimmed_from_ = start_.index + 1;
    start_ = start;
    return absl::OkStatus();
  }

  absl::Status BeginAt(LogPosition start) override {
    rocksdb::WriteBatch batch;
    RemoveEntries(batch, 0, last_);
    batch.Put(kStartKey, layout::EncodeLogPosition(start));
    start_ = start;
    last_ = start.index;
    trimmed_from_.reset();
    return Commit(batch);
  }

 private:
  static std::optional<uint64_t> IndexOf(std::string_view key) {
    constexpr std::string_view kPrefix = "entry";
    if (!key.starts_with(kPrefix)) return std::nullopt;
    return layout::DecodeNumber(key.substr(kPrefix.size()));
  }
  static void RemoveEntries(rocksdb::WriteBatch& batch, uint64_t first, uint64_t last) {
    if (first <= last) batch.DeleteRange(EntryKey(first), EntryKey(last + 1));
  }

  absl::Status Damaged(std::string_view how) const {
    return MakeError(v1::INPUT_OUTPUT, StrCat("the Raft log in ", directory_, " is damaged: ", how,
                                              ". ", kDamageRemedy));
  }
  absl::StatusOr<std::string> Need(const char* key) const {
    std::string value;
    const rocksdb::Status found = db_->Get({}, key, &value);
    if (found.IsNotFound()) return Damaged(StrCat(key, " is missing"));
    APPENDFS_RETURN_IF_ERROR(FromRocksDb(found, directory_));
    return value;
  }

  absl::Status Commit(rocksdb::WriteBatch& batch) {
    rocksdb::WriteOptions options;
    options.sync = true;
    if (failure_.ok()) failure_ = FromRocksDb(db_->Write(options, &batch), directory_);
    return failure_;
  }

  const std::string directory_;
  const std::unique_ptr<rocksdb::DB> db_;
  Self self_;
  LogPosition start_;
  // First index of a trim that is not written to disk yet. The trim extends to `start_`.
  std::optional<uint64_t> trimmed_from_;
  uint64_t last_ = 0;
  absl::Status failure_;
};

// Returns null if the data directory has no Raft log.
absl::StatusOr<std::unique_ptr<RocksDbConsensusLog>> OpenLogOf(FileSystem& files,
                                                               const std::string& data_dir,
                                                               bool writes) {
  APPENDFS_ASSIGN_OR_RETURN(const bool there, HasConsensusLog(files, data_dir));
  if (!there) return nullptr;
  const std::string directory = ConsensusDirectory(data_dir);
  APPENDFS_RETURN_IF_ERROR(WalMarker::Check(*MakePosixFileSystem(), directory));
  OpenedDb db = nullptr;
  APPENDFS_RETURN_IF_ERROR(
      FromOpeningRocksDb(writes ? rocksdb::DB::Open(LogOptions(), directory, &db)
                                : rocksdb::DB::OpenForReadOnly(LogOptions(), directory, &db),
                         directory));
  auto log = std::make_unique<RocksDbConsensusLog>(directory, TakeDb(db));
  APPENDFS_RETURN_IF_ERROR(log->Load());
  return log;
}

}  // namespace

absl::StatusOr<std::unique_ptr<ConsensusLog>> OpenConsensusLog(FileSystem& files,
                                                               const std::string& data_dir) {
  return OpenLogOf(files, data_dir, /*writes=*/true);
}

absl::StatusOr<std::unique_ptr<const ConsensusLog>> ReadConsensusLog(FileSystem& files,
                                                                     const std::string& data_dir) {
  return OpenLogOf(files, data_dir, /*writes=*/false);
}

absl::Status CreateConsensusLog(FileSystem& files, const std::string& data_dir,
                                const ConsensusLog::Self& self, LogPosition start) {
  const std::string directory = ConsensusDirectory(data_dir);
  APPENDFS_ASSIGN_OR_RETURN(const bool there, HasConsensusLog(files, data_dir));
  if (there)
    return MakeError(v1::INVALID, StrCat(data_dir, " already belongs to a replicated master"));
  APPENDFS_RETURN_IF_ERROR(files.MakeDirectory(data_dir));
  APPENDFS_RETURN_IF_ERROR(RemoveConsensusLog(files, data_dir));
  APPENDFS_ASSIGN_OR_RETURN(const bool was_member, files.Exists(LastMemberFileOf(data_dir)));
  if (was_member) APPENDFS_RETURN_IF_ERROR(files.Remove(LastMemberFileOf(data_dir)));
  APPENDFS_ASSIGN_OR_RETURN(const TablesLocation tables, FindTables(files, data_dir));
  // The snapshot position recorded for the tables belongs to an earlier log, or to none, so reset
  // it.
  if (tables.number != 0)
    APPENDFS_RETURN_IF_ERROR(MoveTables(files, data_dir, tables.number, start));
  const std::unique_ptr<FileSystem> posix = MakePosixFileSystem();
  APPENDFS_RETURN_IF_ERROR(posix->MakeDirectory(directory));
  rocksdb::Options options = LogOptions();
  options.create_if_missing = true;
  {
    OpenedDb opened = nullptr;
    APPENDFS_RETURN_IF_ERROR(
        FromOpeningRocksDb(rocksdb::DB::Open(options, directory, &opened), directory));
    const std::unique_ptr<rocksdb::DB> db = TakeDb(opened);
    rocksdb::WriteBatch batch;
    batch.Put(kMemberKey, layout::IdKey(self.member));
    batch.Put(kClusterKey, self.cluster_uuid);
    batch.Put(kMastersKey, self.masters.SerializeAsString());
    batch.Put(kStartKey, layout::EncodeLogPosition(start));
    rocksdb::WriteOptions synced;
    synced.sync = true;
    APPENDFS_RETURN_IF_ERROR(FromRocksDb(db->Write(synced, &batch), directory));
  }
  APPENDFS_RETURN_IF_ERROR(posix->SyncDirectory(data_dir));
  return ReplaceFile(files, MemberFileOf(data_dir),
                     StrCat(self.member, " of ", self.cluster_uuid, "\n"));
}

absl::Status RemoveConsensusLog(FileSystem& files, const std::string& data_dir) {
  APPENDFS_ASSIGN_OR_RETURN(const bool there, files.Exists(MemberFileOf(data_dir)));
  if (there) {
    APPENDFS_RETURN_IF_ERROR(files.Rename(MemberFileOf(data_dir), LastMemberFileOf(data_dir)));
    APPENDFS_RETURN_IF_ERROR(files.SyncDirectory(data_dir));
  }
  return RemoveAll(ConsensusDirectory(data_dir));
}

}  // namespace appendfs
