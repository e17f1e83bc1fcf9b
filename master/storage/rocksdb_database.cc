#include "master/storage/rocksdb_database.h"

#include <glog/logging.h>
#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <system_error>
#include <utility>

#include "common/os/file_system.h"
#include "common/str_cat.h"
#include "common/util/low_priority_executor.h"
#include "master/storage/data_directory.h"
#include "master/storage/rocksdb_env.h"
#include "master/storage/rocksdb_logger.h"
#include "master/storage/rocksdb_status.h"
#include "master/storage/wal_marker.h"
#include "master/tables/table_names.h"

namespace appendfs {
namespace {

constexpr size_t kBlockCacheBytes = 128 << 20;
// The filter of an SST file is one block, of 1 % of the file or more. Many filters must fit into
// each cache shard, or every lookup rereads them. With RocksDB's default of 64 shards and 64 MiB
// files, a master with a million files serves under 350 lookups per second; with these values,
// 7,000.
constexpr int kBlockCacheShardBits = 2;  // log2 of the number of block cache shards
constexpr uint64_t kFileBytes = 16 << 20;
constexpr size_t kWriteBufferBytes = 64 << 20;  // memtable size of all column families together
// The limit on the total WAL size. A restart after a crash replays the whole WAL.
constexpr uint64_t kWalBytes = 64 << 20;
// With fewer operations than this in the WAL, the next start is fast even without a flush.
constexpr uint64_t kFlushOnCloseOperations = 10'000;

// Tables that are scanned by an id prefix, such as a directory's entries or a file's chunks.
constexpr std::array kReadByPrefix = {Table::kDentries, Table::kChunks, Table::kResults,
                                      Table::kXattrs};
constexpr size_t kPrefixBytes = 8;

constexpr Duration kFirstVerification = std::chrono::seconds(5);
constexpr Duration kVerificationInterval = std::chrono::hours(1);

rocksdb::Options MakeOptions() {
  rocksdb::Options options;
  options.env = TablesEnv();
  options.create_if_missing = true;
  options.create_missing_column_families = true;
  // RocksDB's default recovery mode would silently drop every operation after a corrupt record.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  options.max_total_wal_size = kWalBytes;
  options.db_write_buffer_size = kWriteBufferBytes;
  options.write_buffer_size = kWriteBufferBytes / 4;
  options.target_file_size_base = kFileBytes;
  options.max_open_files = 512;
  // The default is sixteen threads per table, which creates and destroys hundreds of threads at
  // startup.
  options.max_file_opening_threads = 1;
  options.max_background_jobs = 2;
  options.bytes_per_sync = 1 << 20;
  // Treat a missing or truncated WAL as corruption. wal_marker.h covers the newest WAL.
  options.track_and_verify_wals_in_manifest = true;
  options.info_log = MakeRocksDbLogger();
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = rocksdb::NewLRUCache(kBlockCacheBytes, kBlockCacheShardBits);
  table.cache_index_and_filter_blocks = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  table.format_version = kSstFormatVersion;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return options;
}

rocksdb::ColumnFamilyOptions OptionsOf(Table table, const rocksdb::Options& all) {
  rocksdb::ColumnFamilyOptions options(all);
  // A memtable Bloom filter detects a missing key or id prefix without a search.
  options.memtable_prefix_bloom_size_ratio = 0.02;
  options.memtable_whole_key_filtering = true;
  // Start each memtable insertion at the position of the previous key with the same prefix. A
  // group's keys arrive sorted, and a client's results are consecutive. A hint takes about 200
  // bytes, so directories do not get their own.
  options.memtable_insert_with_hint_prefix_extractor.reset(
      rocksdb::NewCappedPrefixTransform(table == Table::kResults ? kPrefixBytes : 0));
  if (std::find(kReadByPrefix.begin(), kReadByPrefix.end(), table) != kReadByPrefix.end())
    options.prefix_extractor.reset(rocksdb::NewFixedPrefixTransform(kPrefixBytes));
  return options;
}

// Returns the names of the existing column families, after checking that the database is complete.
absl::StatusOr<std::vector<std::string>> FindFamilies(const rocksdb::Options& options,
                                                      const std::string& directory) {
  std::vector<std::string> names;
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  APPENDFS_ASSIGN_OR_RETURN(const bool has_tables, HoldsTables(*files, directory));
  if (!has_tables) return names;
  APPENDFS_RETURN_IF_ERROR(WalMarker::Check(*files, directory));
  APPENDFS_RETURN_IF_ERROR(
      FromOpeningRocksDb(rocksdb::DB::ListColumnFamilies(options, directory, &names), directory));
  for (const std::string& name : names)
    if (name != rocksdb::kDefaultColumnFamilyName &&
        std::find(kTableNames.begin(), kTableNames.end(), name) == kTableNames.end())
      return MakeError(v1::VERSION_MISMATCH,
                       StrCat("metadata in ", directory, " has a table '", name,
                              "' that this program does not know: run the newer appendfs-master"));
  return names;
}

// Returns the lowest key above all that start with `prefix`, or an empty string if there is none.
std::string KeyAfterPrefix(std::string_view prefix) {
  std::string key(prefix.substr(0, prefix.find_last_not_of('\xff') + 1));
  if (!key.empty()) key.back() = static_cast<char>(static_cast<unsigned char>(key.back()) + 1);
  return key;
}

absl::Status MakeDirectories(const std::string& directory) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  return error ? ErrnoError("mkdir", directory, error.value()) : absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::shared_ptr<RocksDbDatabase>> RocksDbDatabase::Open(const std::string& directory,
                                                                       Use use) {
  rocksdb::Options options = MakeOptions();
  options.atomic_flush = use == Use::kUnlogged;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> names, FindFamilies(options, directory));
  const bool writes = use != Use::kRead;
  if (writes) APPENDFS_RETURN_IF_ERROR(MakeDirectories(directory));
  if (!writes && names.empty())
    return MakeError(v1::NO_ENTRY, StrCat("there is no metadata in ", directory));
  std::vector<rocksdb::ColumnFamilyDescriptor> families = {
      {rocksdb::kDefaultColumnFamilyName, options}};
  std::vector<size_t> tables;
  for (size_t table = 0; table < kTableNames.size(); ++table) {
    const std::string name(kTableNames[table]);
    if (!writes && std::find(names.begin(), names.end(), name) == names.end()) continue;
    families.emplace_back(name, OptionsOf(static_cast<Table>(table), options));
    tables.push_back(table);
  }
  std::vector<rocksdb::ColumnFamilyHandle*> opened;
  OpenedDb db = nullptr;
  APPENDFS_RETURN_IF_ERROR(FromOpeningRocksDb(
      writes ? rocksdb::DB::Open(options, directory, families, &opened, &db)
             : rocksdb::DB::OpenForReadOnly(options, directory, families, &opened, &db),
      directory));
  Handles handles = {};
  for (size_t i = 0; i < tables.size(); ++i) handles[tables[i]] = opened[i + 1];
  return std::shared_ptr<RocksDbDatabase>(
      new RocksDbDatabase(directory, use, TakeDb(db), std::move(opened), handles));
}

RocksDbDatabase::RocksDbDatabase(std::string directory, Use use, std::unique_ptr<rocksdb::DB> db,
                                 std::vector<rocksdb::ColumnFamilyHandle*> all,
                                 const Handles& handles)
    : directory_(std::move(directory)),
      use_(use),
      db_(std::move(db)),
      all_(std::move(all)),
      handles_(handles) {
  if (use == Use::kRead) return;
  verifier_ = MakeLowPriorityExecutor("verify-tables", Niceness::kLow);
  VerifyAfter(kFirstVerification, *verifier_);
}

RocksDbDatabase::~RocksDbDatabase() {
  is_closing_ = true;
  verifier_.reset();
  uint64_t operations = 0;
  db_->GetAggregatedIntProperty(rocksdb::DB::Properties::kNumEntriesActiveMemTable, &operations);
  if (use_ == Use::kLogged && operations >= kFlushOnCloseOperations)
    if (const absl::Status flushed = Flush(); !flushed.ok())
      LOG(WARNING) << "cannot flush the metadata, so the next start has to replay the log: "
                   << flushed.message();
  for (rocksdb::ColumnFamilyHandle* handle : all_) db_->DestroyColumnFamilyHandle(handle);
}

absl::StatusOr<std::optional<std::string>> RocksDbDatabase::Get(const rocksdb::Snapshot* snapshot,
                                                                Table table,
                                                                std::string_view key) const {
  rocksdb::ColumnFamilyHandle* const family = handles_[static_cast<size_t>(table)];
  if (!family) return std::nullopt;
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  rocksdb::PinnableSlice value;
  const rocksdb::Status status = db_->Get(options, family, ToSlice(key), &value);
  if (status.IsNotFound()) return std::nullopt;
  APPENDFS_RETURN_IF_ERROR(FromRead(status));
  return std::optional<std::string>(value.ToString());
}

absl::Status RocksDbDatabase::Scan(
    const rocksdb::Snapshot* snapshot, Table table, std::string_view prefix, std::string_view from,
    const std::function<bool(std::string_view key, std::string_view value)>& visit) const {
  rocksdb::ColumnFamilyHandle* const family = handles_[static_cast<size_t>(table)];
  if (!family) return absl::OkStatus();
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  options.prefix_same_as_start = prefix.size() >= kPrefixBytes;
  options.total_order_seek = !options.prefix_same_as_start;
  // The tables use no range deletions. With support for them, RocksDB before 8.7 drops the error of
  // a file's first block, and skips the rest of that level.
  options.ignore_range_deletions = true;
  // A full table scan would evict the blocks that clients need.
  options.fill_cache = !prefix.empty();
  // The meta table has no prefix extractor, so without a bound its iterator would step over all
  // tombstones up to the next live key.
  const std::string end = KeyAfterPrefix(prefix);
  const rocksdb::Slice bound = ToSlice(end);
  if (!end.empty() && table == Table::kMeta) options.iterate_upper_bound = &bound;
  std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator(options, family));
  for (at->Seek(ToSlice(std::max(prefix, from))); at->Valid(); at->Next()) {
    std::string_view key = ToView(at->key());
    if (!key.starts_with(prefix) || !visit(key, ToView(at->value()))) break;
  }
  return FromRead(at->status());
}

absl::Status RocksDbDatabase::FromRead(const rocksdb::Status& status) const {
  absl::Status result = FromRocksDb(status, directory_);
  if (!IsDamage(status)) return result;
  absl::MutexLock lock(&mutex_);
  LOG_IF(ERROR, damage_.ok()) << result.message();
  damage_.Update(result);
  return result;
}

absl::Status RocksDbDatabase::FoundDamage() const {
  absl::MutexLock lock(&mutex_);
  return damage_;
}

// DB::VerifyChecksum does the same, but cannot be interrupted.
absl::Status RocksDbDatabase::VerifyFiles() {
  const auto live_files = [this] {
    std::vector<rocksdb::LiveFileMetaData> files;
    db_->GetLiveFilesMetaData(&files);
    return files;
  };
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  const rocksdb::Options options = MakeOptions();  // with an empty block cache
  absl::Status result;
  for (const rocksdb::LiveFileMetaData& file : live_files()) {
    if (is_closing_) break;
    const rocksdb::Status status = rocksdb::VerifySstFileChecksum(
        options, rocksdb::EnvOptions(), read, file.db_path + file.name, file.largest_seqno);
    if (status.ok()) continue;
    // A compaction may have replaced the file.
    if (std::ranges::count(live_files(), file.name, &rocksdb::LiveFileMetaData::name) == 0)
      continue;
    result.Update(FromRead(status.IsPathNotFound() ? rocksdb::Status::Corruption(status.ToString())
                                                   : status));
  }
  return result;
}

void RocksDbDatabase::VerifyAfter(Duration delay, Executor& thread) {
  thread.PostAfter(delay, [this, &thread] {
    const absl::Status verified = VerifyFiles();
    LOG_IF(WARNING, !verified.ok() && FoundDamage().ok())
        << "cannot verify the metadata: " << verified.message();
    VerifyAfter(kVerificationInterval, thread);
  });
}

absl::Status RocksDbDatabase::Commit(const Overlay& changes) {
  rocksdb::WriteBatch batch;
  rocksdb::Status status;
  changes.ForEach([&](Table table, std::string_view key, const std::optional<std::string>& value) {
    if (!status.ok()) return;
    rocksdb::ColumnFamilyHandle* family = handles_[static_cast<size_t>(table)];
    status = value ? batch.Put(family, ToSlice(key), *value) : batch.Delete(family, ToSlice(key));
  });
  rocksdb::WriteOptions options;
  options.sync = use_ == Use::kLogged;
  options.disableWAL = use_ == Use::kUnlogged;
  if (status.ok()) status = db_->Write(options, &batch);
  return FromRocksDb(status, directory_);
}

absl::Status RocksDbDatabase::Flush() {
  rocksdb::FlushOptions options;
  // Waiting until the flush cannot stall a write takes longer than the stall itself.
  options.allow_write_stall = true;
  return FromRocksDb(db_->Flush(options, all_), directory_);
}

absl::Status RocksDbDatabase::DropTables() {
  std::vector<rocksdb::ColumnFamilyHandle*> dropped;
  for (size_t table = 0; table < handles_.size(); ++table)
    if (static_cast<Table>(table) != Table::kMeta) dropped.push_back(handles_[table]);
  return FromRocksDb(db_->DropColumnFamilies(dropped), directory_);
}

absl::StatusOr<bool> RocksDbDatabase::HasTables(const std::string& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> names,
                            FindFamilies(MakeOptions(), directory));
  return names.size() > 2;  // the meta table and RocksDB's default column family always exist
}

}  // namespace appendfs
