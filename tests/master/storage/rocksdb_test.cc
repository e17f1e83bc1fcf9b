#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>

#include "common/str_cat.h"
#include "master/state/ops/namespace_state_machine.h"
#include "master/state/reads.h"
#include "master/storage/rocksdb_database.h"
#include "master/storage/rocksdb_env.h"
#include "master/storage/rocksdb_status.h"
#include "master/storage/rocksdb_tables.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "master/tables/table_names.h"
#include "tests/common/temp_dir.h"
#include "tests/master/storage/log_helpers.h"
#include "tests/master/storage/rocksdb_meta_log.h"

namespace appendfs {
namespace {

using ::testing::HasSubstr;

class RocksDbTest : public ::testing::Test {
 protected:
  RocksDbTest() : directory_(dir_ / "meta") {}

  absl::StatusOr<OpenedMetaLog> Open() { return OpenRocksDbMetaLog(directory_, machine_, clock_); }

  TempDir dir_;
  const std::string directory_;
  NamespaceStateMachine machine_;
  SystemClock clock_;
};

TEST_F(RocksDbTest, Restart_KeepsEverything) {
  std::string uuid;
  uint64_t client, inode, index;
  {
    absl::StatusOr<OpenedMetaLog> opened = Open();
    ASSERT_TRUE(opened.ok()) << opened.status();
    EXPECT_TRUE(opened->created);
    EXPECT_EQ(opened->incarnation, 1u);
    uuid = opened->cluster_uuid;
    client = OpenSession(*opened->log);
    absl::StatusOr<v1::MetaResult> result =
        ProposeAndWait(*opened->log, MakeFileOp(client, 1, "f"));
    inode = result->make_node().entry().attributes().inode();
    index = result->index();
  }
  absl::StatusOr<OpenedMetaLog> opened = Open();
  ASSERT_TRUE(opened.ok()) << opened.status();
  EXPECT_FALSE(opened->created);
  EXPECT_EQ(opened->cluster_uuid, uuid);
  EXPECT_EQ(opened->incarnation, 2u);
  absl::StatusOr<v1::Entry> entry = Lookup(*opened->log->Snapshot(), kRootInode, "f");
  ASSERT_TRUE(entry.ok());
  EXPECT_EQ(entry->attributes().inode(), inode);
  absl::StatusOr<v1::MetaResult> next = ProposeAndWait(*opened->log, MakeFileOp(client, 2, "g"));
  EXPECT_EQ(next->make_node().entry().attributes().inode(), inode + 1);
  EXPECT_GT(next->index(), index);
}

TEST_F(RocksDbTest, MutationRetriedAfterRestart_GetsOriginalResult) {
  uint64_t client;
  std::string first;
  {
    absl::StatusOr<OpenedMetaLog> opened = Open();
    client = OpenSession(*opened->log);
    first =
        ProposeAndWait(*opened->log, MakeFileOp(client, 1, "f"))->make_node().SerializeAsString();
    ASSERT_FALSE(ProposeAndWait(*opened->log, UnlinkFileOp(client, 2, "f"))->has_error());
  }
  absl::StatusOr<OpenedMetaLog> opened = Open();
  EXPECT_EQ(
      ProposeAndWait(*opened->log, MakeFileOp(client, 1, "f"))->make_node().SerializeAsString(),
      first);
  EXPECT_FALSE(ProposeAndWait(*opened->log, UnlinkFileOp(client, 2, "f"))->has_error());
  EXPECT_FALSE(Lookup(*opened->log->Snapshot(), kRootInode, "f").ok());
}

TEST_F(RocksDbTest, Snapshot_IgnoresLaterCommits) {
  absl::StatusOr<OpenedMetaLog> opened = Open();
  uint64_t client = OpenSession(*opened->log);
  std::unique_ptr<KeyValueReader> before = opened->log->Snapshot();
  ASSERT_FALSE(ProposeAndWait(*opened->log, MakeFileOp(client, 1, "f"))->has_error());
  EXPECT_FALSE(Lookup(*before, kRootInode, "f").ok());
  v1::ReadDirectoryRequest request;
  request.set_inode(1);
  EXPECT_EQ(ReadDirectoryPage(*before, request)->entries_size(), 0);
  EXPECT_EQ(ReadDirectoryPage(*opened->log->Snapshot(), request)->entries_size(), 1);
}

// Prefix Bloom filters select the SST files that have keys for an id, and must not skip any.
TEST_F(RocksDbTest, Scan_SomeInFilesSomeInMemory_FindsAllInOrder) {
  constexpr uint64_t kDirectories = 200, kNames = 60;  // enough to be flushed on close
  const auto commit = [](DurableTables& tables, const std::function<void(Overlay&)>& change) {
    Overlay changes(&tables);
    change(changes);
    ASSERT_TRUE(tables.Commit(changes).ok());
  };
  const auto name = [](uint64_t i) { return StrCat("n", 100 + i); };
  {
    auto tables = OpenRocksDbTables(directory_);
    ASSERT_TRUE(tables.ok()) << tables.status();
    commit(**tables, [&](Overlay& changes) {
      for (uint64_t directory = 1; directory <= kDirectories; ++directory)
        for (uint64_t i = 0; i < kNames; i += 2)
          changes.Put(Table::kDentries, layout::DentryKey(InodeId(2 * directory), name(i)), "old");
      for (uint64_t id = 1; id <= kDirectories * kNames / 2; ++id)
        changes.Put(Table::kHandles, layout::IdKey(ChunkHandle(id)), "handle");
    });
  }
  auto tables = OpenRocksDbTables(directory_);
  ASSERT_TRUE(tables.ok()) << tables.status();
  commit(**tables, [&](Overlay& changes) {
    for (uint64_t i = 1; i < kNames; i += 2)
      changes.Put(Table::kDentries, layout::DentryKey(InodeId(20), name(i)), "new");
    changes.Delete(Table::kDentries, layout::DentryKey(InodeId(20), name(0)));
    changes.Put(Table::kDentries, layout::DentryKey(InodeId(21), name(0)), "new");
  });

  const auto scan = [&](Table table, const std::string& prefix, const std::string& from) {
    std::vector<std::string> keys;
    EXPECT_TRUE((*tables)
                    ->Snapshot()
                    ->Scan(table, prefix, from,
                           [&](std::string_view key, std::string_view) {
                             keys.emplace_back(key);
                             return true;
                           })
                    .ok());
    EXPECT_TRUE(std::is_sorted(keys.begin(), keys.end()));
    return keys;
  };
  const auto id = [](uint64_t inode) { return layout::IdKey(InodeId(inode)); };
  EXPECT_EQ(scan(Table::kDentries, id(20), "").size(), kNames - 1);
  EXPECT_EQ(scan(Table::kDentries, id(20), layout::DentryKey(InodeId(20), name(31))).size(),
            kNames - 31);
  EXPECT_EQ(scan(Table::kDentries, id(21), "").size(), 1u);
  EXPECT_EQ(scan(Table::kDentries, id(23), "").size(), 0u);
  EXPECT_EQ(scan(Table::kDentries, "", "").size(), (kDirectories + 1) * kNames / 2);
  EXPECT_EQ(scan(Table::kHandles, "", "").size(), kDirectories * kNames / 2);
}

// The SST files of an older master have no prefix Bloom filters.
TEST_F(RocksDbTest, Scan_FilesOfAnOlderMaster_FindsAll) {
  constexpr uint64_t kDirectories = 50, kNames = 20;
  {
    rocksdb::Options options;
    options.create_if_missing = options.create_missing_column_families = true;
    std::vector<rocksdb::ColumnFamilyDescriptor> families = {
        {rocksdb::kDefaultColumnFamilyName, options}};
    for (std::string_view name : kTableNames) families.emplace_back(std::string(name), options);
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    OpenedDb opened = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(options, directory_, families, &handles, &opened).ok());
    const std::unique_ptr<rocksdb::DB> db = TakeDb(opened);
    rocksdb::ColumnFamilyHandle* dentries = handles[1 + static_cast<size_t>(Table::kDentries)];
    for (uint64_t directory = 1; directory <= kDirectories; ++directory)
      for (uint64_t i = 0; i < kNames; ++i)
        ASSERT_TRUE(
            db->Put({}, dentries, layout::DentryKey(InodeId(directory), StrCat("name-", i)), "old")
                .ok());
    ASSERT_TRUE(db->Flush({}, handles).ok());
    for (rocksdb::ColumnFamilyHandle* handle : handles) db->DestroyColumnFamilyHandle(handle);
  }
  auto tables = OpenRocksDbTables(directory_);
  ASSERT_TRUE(tables.ok()) << tables.status();
  for (uint64_t directory = 1; directory <= kDirectories; ++directory) {
    uint64_t found = 0;
    const auto count = [&](std::string_view, std::string_view) { return ++found > 0; };
    ASSERT_TRUE(
        (*tables)->Scan(Table::kDentries, layout::IdKey(InodeId(directory)), "", count).ok());
    EXPECT_EQ(found, kNames);
  }
}

TEST_F(RocksDbTest, SecondProcess_IsKeptOut) {
  absl::StatusOr<OpenedMetaLog> opened = Open();
  absl::StatusOr<OpenedMetaLog> second = Open();
  EXPECT_TRUE(HasReason(second.status(), v1::INPUT_OUTPUT));
  EXPECT_THAT(std::string(second.status().message()), HasSubstr(directory_));
}

TEST_F(RocksDbTest, NewerFormat_IsRefused) {
  {
    absl::StatusOr<std::unique_ptr<DurableTables>> tables = OpenRocksDbTables(directory_);
    ASSERT_TRUE(tables.ok()) << tables.status();
    Overlay changes(tables->get());
    PutNumber(changes, layout::kFormatVersionKey, layout::kFormatVersion + 1);
    ASSERT_TRUE((*tables)->Commit(changes).ok());
  }
  absl::Status status = Open().status();
  EXPECT_TRUE(HasReason(status, v1::VERSION_MISMATCH));
  EXPECT_THAT(std::string(status.message()), HasSubstr("newer appendfs-master"));
}

TEST_F(RocksDbTest, LostCurrentFile_IsNotANewCluster) {
  ASSERT_TRUE(Open().ok());
  std::filesystem::remove(directory_ + "/CURRENT");
  absl::Status status = Open().status();
  EXPECT_TRUE(HasReason(status, v1::INPUT_OUTPUT)) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr("damaged"));
}

// This happens if the master's disk is not mounted, or --data-dir is wrong.
TEST_F(RocksDbTest, DirectoryWithUnrelatedFiles_IsRefusedAndUnchanged) {
  std::filesystem::create_directories(directory_ + "/journal");
  std::ofstream(directory_ + "/identity") << "appendfs-chunkserver";
  EXPECT_THAT(std::string(Open().status().message()), HasSubstr("of a chunkserver"));
  std::filesystem::remove_all(directory_ + "/journal");
  EXPECT_THAT(std::string(Open().status().message()), HasSubstr("something else (identity)"));
  std::filesystem::remove(directory_ + "/identity");
  std::ofstream(directory_ + "/events.jsonl") << "{}";
  EXPECT_TRUE(HasReason(Open().status(), v1::INPUT_OUTPUT));
  EXPECT_TRUE(std::filesystem::remove(directory_ + "/events.jsonl"));
  EXPECT_TRUE(std::filesystem::is_empty(directory_));
  std::filesystem::create_directories(directory_ + "/lost+found");  // as on a new file system
  EXPECT_TRUE(Open().ok());
}

TEST_F(RocksDbTest, UnexpectedCluster_IsRefused) {
  MetaLogOptions options;
  options.cluster_uuid = Open()->cluster_uuid;
  const auto open = [&](const std::string& directory) {
    return OpenRocksDbMetaLog(directory, machine_, clock_, options);
  };
  EXPECT_EQ(open(directory_)->cluster_uuid, options.cluster_uuid);
  EXPECT_TRUE(HasReason(open(dir_ / "other").status(), v1::WRONG_CLUSTER));
  options.cluster_uuid = "00000000-0000-4000-8000-000000000000";
  const absl::Status status = open(directory_).status();
  EXPECT_TRUE(HasReason(status, v1::WRONG_CLUSTER)) << status;
}

TEST_F(RocksDbTest, DirectoryCannotBeCreated_ErrorNamesIt) {
  absl::Status status = OpenRocksDbMetaLog("/proc/nowhere", machine_, clock_).status();
  EXPECT_FALSE(status.ok());
  EXPECT_THAT(std::string(status.message()), HasSubstr("/proc/nowhere"));
}

// A table whose rows are in three files of one level. The first block of the second is damaged.
class DamagedSstTest : public RocksDbTest {
 protected:
  static constexpr int kFiles = 3, kRowsPerFile = 100;

  void SetUp() override {
    database_ = RocksDbDatabase::Open(directory_, RocksDbDatabase::Use::kLogged).value();
    for (int file = 0; file < kFiles; ++file) {
      for (int row = 0; row < kRowsPerFile; ++row) Put(StrCat("file", file, "-row", row));
      ASSERT_TRUE(database_->Flush().ok());
    }
    ASSERT_TRUE(Compact().ok());
    std::vector<rocksdb::LiveFileMetaData> files;
    database_->db().GetLiveFilesMetaData(&files);
    ASSERT_EQ(files.size(), size_t{kFiles});
    std::ranges::sort(files, {}, &rocksdb::LiveFileMetaData::smallestkey);
    ASSERT_GT(files[1].level, 0);
    path_ = directory_ + files[1].name;
    database_.reset();
    Flip(20);
    database_ = RocksDbDatabase::Open(directory_, RocksDbDatabase::Use::kLogged).value();
  }
  void Put(const std::string& key) {
    ASSERT_TRUE(database_->db().Put({}, database_->family(Table::kInodes), key, "value").ok());
  }
  rocksdb::Status Compact() {
    return database_->db().CompactRange({}, database_->family(Table::kInodes), nullptr, nullptr);
  }
  void Flip(std::streamoff offset) {
    std::fstream file(path_, std::ios::in | std::ios::out | std::ios::binary);
    const char byte = static_cast<char>(file.seekg(offset).get() ^ 1);
    file.seekp(offset).put(byte);
  }
  absl::StatusOr<int> CountRows() {
    int rows = 0;
    APPENDFS_RETURN_IF_ERROR(
        database_->Scan(nullptr, Table::kInodes, "", "", [&](auto, auto) { return ++rows > 0; }));
    return rows;
  }

  std::shared_ptr<RocksDbDatabase> database_;
  std::string path_;
};

TEST_F(DamagedSstTest, Scan_Fails_AndRecordsTheDamage) {
  EXPECT_THAT(std::string(CountRows().status().message()), HasSubstr(path_));
  EXPECT_FALSE(database_->FoundDamage().ok());
}

TEST_F(DamagedSstTest, VerifyFiles_FindsItWithoutAScan) {
  EXPECT_THAT(std::string(database_->VerifyFiles().message()), HasSubstr(path_));
  EXPECT_FALSE(database_->FoundDamage().ok());
}

TEST_F(DamagedSstTest, VerifyFiles_OtherFilesCannotBeOpened_StillFindsIt) {
  std::vector<rocksdb::LiveFileMetaData> files;
  database_->db().GetLiveFilesMetaData(&files);
  for (const rocksdb::LiveFileMetaData& file : files) {
    const std::string path = directory_ + file.name;
    if (path == path_) continue;
    std::filesystem::remove(path);
    std::filesystem::create_symlink(path, path);  // ELOOP
  }
  EXPECT_FALSE(database_->VerifyFiles().ok());
  EXPECT_THAT(std::string(database_->FoundDamage().message()), HasSubstr(path_));
}

TEST(RocksDbStatusTest, UnreadableSector_IsDamage_AndALackOfDescriptorsIsNot) {
  std::unique_ptr<rocksdb::RandomAccessFile> memory;
  ASSERT_TRUE(rocksdb::Env::Default()->NewRandomAccessFile("/proc/self/mem", &memory, {}).ok());
  rocksdb::Slice read;
  char byte = 0;
  EXPECT_TRUE(IsDamage(memory->Read(0, 1, &read, &byte))) << "an unmapped address gives EIO";
  EXPECT_FALSE(IsDamage(rocksdb::Status::IOError("While open", std::strerror(EMFILE))));
}

TEST_F(DamagedSstTest, Compaction_Fails_AndDropsNoRow) {
  Put("a");
  Put("z");
  EXPECT_TRUE(Compact().IsCorruption());
  database_.reset();
  Flip(20);
  database_ = RocksDbDatabase::Open(directory_, RocksDbDatabase::Use::kLogged).value();
  EXPECT_EQ(CountRows().value(), kFiles * kRowsPerFile + 2);
}

TEST(RocksDbStatusTest, NewerFormat_IsNotCalledDamage) {
  const auto status_for = [](const char* version) {
    return FromOpeningRocksDb(
        rocksdb::Status::Corruption(StrCat("Corrupt or unsupported format_version: ", version)),
        "d");
  };
  EXPECT_TRUE(HasReason(status_for("6"), v1::VERSION_MISMATCH));
  EXPECT_TRUE(HasReason(status_for("65541"), v1::INPUT_OUTPUT));
}

}  // namespace
}  // namespace appendfs
