#include "master/raft/member_tables.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <random>

#include "common/str_cat.h"
#include "master/raft/consensus_log.h"
#include "master/state/format.h"
#include "master/storage/backup_file.h"
#include "master/storage/data_directory.h"
#include "master/storage/rocksdb_tables.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/common/crash_copy.h"
#include "tests/common/temp_dir.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

using ::testing::HasSubstr;

// Every row of every table.
using Rows = std::vector<std::string>;
Rows AllRows(const KeyValueReader& tables) {
  Rows rows;
  for (int table = 0; table < kTableCount; ++table)
    EXPECT_TRUE(tables
                    .Scan(static_cast<Table>(table), "", "",
                          [&](std::string_view key, std::string_view value) {
                            rows.push_back(StrCat(table, " ", key, " = ", value));
                            return true;
                          })
                    .ok());
  return rows;
}

void CopyRows(const KeyValueReader& from, Overlay& to) {
  for (int table = 0; table < kTableCount; ++table)
    EXPECT_TRUE(from.Scan(static_cast<Table>(table), "", "",
                          [&](std::string_view key, std::string_view value) {
                            to.Put(static_cast<Table>(table), key, value);
                            return true;
                          })
                    .ok());
}

class MemberTablesTest : public ::testing::Test {
 protected:
  MemberTablesTest() {
    masters_.set_generation(1);
    masters_.set_next_member_id(2);
    masters_.add_masters()->set_member_id(1);
    for (int i = 0; i < 50; ++i) {
      const uint64_t file = names_.Make(1, StrCat("file-", i));
      names_.Seal(names_.Allocate(file), 100);
    }
  }

  // Creates the data directory of a standalone master that has served `names_`.
  void CreateStandalone(const std::string& data_dir) {
    auto tables = OpenRocksDbTables(data_dir);
    ASSERT_TRUE(tables.ok()) << tables.status();
    Overlay changes(tables->get());
    CopyRows(names_.tables(), changes);
    PutRecord(changes, Table::kMeta, layout::kMastersKey, masters_);
    ASSERT_TRUE((*tables)->Commit(changes).ok());
  }
  void BeginMember(const std::string& data_dir, LogPosition start) {
    ConsensusLog::Self self;
    self.member = MemberId(1);
    self.cluster_uuid = "uuid";
    self.masters = masters_;
    const absl::Status created = CreateConsensusLog(*files_, data_dir, self, start);
    ASSERT_TRUE(created.ok()) << created;
  }
  std::unique_ptr<MemberTables> Open(const std::string& data_dir) {
    absl::StatusOr<std::unique_ptr<MemberTables>> tables = MemberTables::Open(*files_, data_dir);
    EXPECT_TRUE(tables.ok()) << tables.status();
    return tables.ok() ? *std::move(tables) : nullptr;
  }

  // Commits changes as applying log entry `index` would.
  static void Commit(MemberTables& tables, uint64_t index, const std::string& value) {
    Overlay changes(&tables);
    for (Table table : {Table::kResults, Table::kQuotaWalks})
      changes.Put(table, layout::EncodeNumber(index), value);
    changes.Put(Table::kMeta, layout::kLogPositionKey, layout::EncodeLogPosition({index, 5}));
    ASSERT_TRUE(tables.Commit(changes).ok());
  }
  static std::string Backup(const KeyValueReader& tables, BackupUse use) {
    std::string bytes;
    EXPECT_TRUE(WriteBackup(
                    tables, 1,
                    [&](std::string_view piece) {
                      bytes += piece;
                      return absl::OkStatus();
                    },
                    use)
                    .ok());
    return bytes;
  }
  std::unique_ptr<ReceivedSnapshot> CopyFrom(MemberTables& to, const std::string& bytes) {
    auto copy = to.BeginSnapshot(bytes.size());
    EXPECT_TRUE(copy.ok()) << copy.status();
    for (size_t at = 0; at < bytes.size(); at += 777)
      EXPECT_TRUE((*copy)->Add(std::string_view(bytes).substr(at, 777)).ok());
    const absl::Status finished = (*copy)->Finish();
    EXPECT_TRUE(finished.ok()) << finished;
    return *std::move(copy);
  }
  // Copies a directory as a crash would leave it, and returns the copy's path.
  std::string Crash(const std::string& data_dir) {
    std::string to = dir_ / StrCat("crashed", ++copies_);
    CopyAsIfCrashed(data_dir, to);
    return to;
  }

  TempDir dir_;
  const std::unique_ptr<FileSystem> files_ = MakePosixFileSystem();
  TinyNamespace names_;
  v1::MasterList masters_;
  int copies_ = 0;
};

TEST_F(MemberTablesTest, Open_StandaloneTables_AreCompleteAndMarkedReplicated) {
  CreateStandalone(dir_ / "data");
  BeginMember(dir_ / "data", kInitialLogPosition);
  const std::unique_ptr<MemberTables> tables = Open(dir_ / "data");
  EXPECT_EQ(tables->position(), kInitialLogPosition);
  EXPECT_EQ(tables->snapshot_position(), LogPosition());
  EXPECT_EQ(tables->masters().masters_size(), 1);
  EXPECT_EQ(tables->image().Copy().at_rest.size(), 50u);
  const std::string crashed = Crash(dir_ / "data");
  auto read = ReadRocksDbTables(crashed);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(GetLogPosition(**read).value(), kInitialLogPosition);
  EXPECT_EQ(AllRows(**read), AllRows(*tables));
  EXPECT_TRUE(HasReason(OpenRocksDbTables(crashed).status(), v1::INVALID));
}

TEST_F(MemberTablesTest, Crash_LeavesAConsistentEarlierState) {
  CreateStandalone(dir_ / "data");
  BeginMember(dir_ / "data", kInitialLogPosition);
  const std::unique_ptr<MemberTables> tables = Open(dir_ / "data");
  std::mt19937 random(11);
  for (uint64_t index = 2; index < 400; ++index) {
    Commit(*tables, index, std::string(1 + random() % 3000, 'v'));
    if (random() % 40 == 0) {
      ASSERT_TRUE(tables->Flush().ok());
    }
    if (index % 50 != 0) continue;
    const std::unique_ptr<MemberTables> after = Open(Crash(dir_ / "data"));
    ASSERT_NE(after, nullptr);
    const uint64_t last = after->position().index;
    EXPECT_LE(last, index);
    for (Table table : {Table::kResults, Table::kQuotaWalks})
      for (uint64_t one = 2; one <= index; ++one)
        ASSERT_EQ(after->Get(table, layout::EncodeNumber(one))->has_value(), one <= last)
            << one << " of " << last;
  }
  ASSERT_TRUE(tables->Flush().ok());
  EXPECT_EQ(Open(Crash(dir_ / "data"))->position(), (LogPosition{399, 5}));
}

TEST_F(MemberTablesTest, RevertToStandalone_TablesHaveStandaloneFormat) {
  CreateStandalone(dir_ / "data");
  BeginMember(dir_ / "data", kInitialLogPosition);
  Commit(*Open(dir_ / "data"), 2, "value");
  ASSERT_TRUE(RemoveConsensusLog(*files_, dir_ / "data").ok());
  auto alone = OpenRocksDbTables(dir_ / "data");
  ASSERT_TRUE(alone.ok()) << alone.status();
  EXPECT_EQ(*(*alone)->Get(Table::kResults, layout::EncodeNumber(2)), "value");
  EXPECT_FALSE((*alone)->Get(Table::kMeta, layout::kLogPositionKey)->has_value());
  EXPECT_EQ(GetMasters(**alone)->masters_size(), 0);
  EXPECT_EQ(GetMasters(**alone)->generation(), 1u);
}

class CopiedTablesTest : public MemberTablesTest {
 protected:
  CopiedTablesTest() {
    CreateStandalone(dir_ / "first");
    BeginMember(dir_ / "first", kInitialLogPosition);
    first_ = Open(dir_ / "first");
    Commit(*first_, 2, "value");
    BeginMember(dir_ / "second", {});
    second_ = Open(dir_ / "second");
  }

  std::unique_ptr<MemberTables> first_, second_;
};

TEST_F(CopiedTablesTest, Installed_MatchTheSourceAndPersist) {
  EXPECT_EQ(second_->position(), LogPosition());
  EXPECT_TRUE(HasReason(OpenRocksDbTables(dir_ / "second").status(), v1::INVALID));
  for (uint64_t round = 1; round < 4; ++round) {
    auto copy = CopyFrom(*second_, Backup(*first_, BackupUse::kSnapshot));
    EXPECT_EQ(copy->position(), first_->position());
    const std::unique_ptr<KeyValueReader> before = second_->Snapshot();
    const Rows rows = AllRows(*before);
    ASSERT_TRUE(second_->Install(std::move(copy), MemberTables::LogStart::kAtSnapshot).ok());
    EXPECT_EQ(AllRows(*before), rows);
    EXPECT_EQ(AllRows(*second_), AllRows(*first_));
    EXPECT_EQ(second_->position(), first_->position());
    EXPECT_EQ(second_->snapshot_position(), first_->position());
    EXPECT_EQ(second_->image().Copy().at_rest.size(), 50u);
    Commit(*first_, 2 + round, "more");
    // A row that the source has deleted must not survive the next install.
    Overlay changes(first_.get());
    changes.Delete(Table::kResults, layout::EncodeNumber(1 + round));
    ASSERT_TRUE(first_->Commit(changes).ok());
  }
  const Rows rows = AllRows(*second_);
  second_.reset();
  EXPECT_FALSE(std::filesystem::exists(dir_ / "second/tables-1"));
  EXPECT_FALSE(std::filesystem::exists(dir_ / "second/tables-2"));
  EXPECT_EQ(AllRows(*Open(dir_ / "second")), rows);
  EXPECT_EQ(AllRows(**ReadRocksDbTables(dir_ / "second")), rows);
}

TEST_F(CopiedTablesTest, Installed_OnTopOfOtherRows_NoneOfThemStays) {
  Commit(*second_, 7, "removed since");
  auto copy = CopyFrom(*second_, Backup(*first_, BackupUse::kSnapshot));
  ASSERT_TRUE(second_->Install(std::move(copy), MemberTables::LogStart::kAtSnapshot).ok());
  EXPECT_EQ(AllRows(*second_), AllRows(*first_));
}

TEST_F(CopiedTablesTest, InterruptedAtAnyPoint_KeepsThePreviousTables) {
  const std::string bytes = Backup(*first_, BackupUse::kSnapshot);
  const Rows before = AllRows(*second_);
  {
    auto copy = second_->BeginSnapshot(bytes.size());
    ASSERT_TRUE((*copy)->Add(bytes.substr(0, bytes.size() / 2)).ok());
    EXPECT_EQ(AllRows(*Open(Crash(dir_ / "second"))), before);
    EXPECT_FALSE((*copy)->Finish().ok());
  }
  EXPECT_FALSE(std::filesystem::exists(dir_ / "second/tables-1"));
  auto copy = CopyFrom(*second_, bytes);
  const std::string crashed = Crash(dir_ / "second");
  EXPECT_EQ(AllRows(*Open(crashed)), before);
  EXPECT_FALSE(std::filesystem::exists(crashed + "/tables-1"));
  ASSERT_TRUE(second_->Install(std::move(copy), MemberTables::LogStart::kAtSnapshot).ok());
  EXPECT_EQ(AllRows(*Open(Crash(dir_ / "second"))), AllRows(*first_));
}

TEST_F(CopiedTablesTest, CorruptOrStandaloneSnapshot_IsRefused) {
  std::string bytes = Backup(*first_, BackupUse::kSnapshot);
  bytes[bytes.size() / 2] ^= 1;
  auto copy = second_->BeginSnapshot(0);
  EXPECT_FALSE((*copy)->Add(bytes).ok());
  copy = second_->BeginSnapshot(0);
  ASSERT_TRUE((*copy)->Add(Backup(*first_, BackupUse::kRestore)).ok());
  EXPECT_TRUE(HasReason((*copy)->Finish(), v1::INVALID));
  copy->reset();
  EXPECT_TRUE(HasReason(second_->BeginSnapshot(uint64_t{1} << 60).status(), v1::NO_SPACE));
}

// An older master reads the format version from the data directory itself, wherever the tables are.
TEST_F(CopiedTablesTest, DataDirectory_KeepsFormatVersionForOlderMasters) {
  ASSERT_TRUE(second_
                  ->Install(CopyFrom(*second_, Backup(*first_, BackupUse::kSnapshot)),
                            MemberTables::LogStart::kAtSnapshot)
                  .ok());
  second_.reset();
  EXPECT_EQ(FindTables(*files_, dir_ / "second")->directory, dir_ / "second/tables-1");
  std::filesystem::remove(dir_ / "second/tables");
  std::filesystem::remove_all(dir_ / "second/tables-1");
  auto old = ReadRocksDbTables(dir_ / "second");
  ASSERT_TRUE(old.ok()) << old.status();
  EXPECT_EQ(GetNumber(**old, layout::kFormatVersionKey).value(), 2u);
}

TEST_F(CopiedTablesTest, TablesFileMissingOrWrong_IsRefusedAndDeletesNothing) {
  ASSERT_TRUE(second_
                  ->Install(CopyFrom(*second_, Backup(*first_, BackupUse::kSnapshot)),
                            MemberTables::LogStart::kAtSnapshot)
                  .ok());
  second_.reset();
  const auto error = [this] {
    return std::string(MemberTables::Open(*files_, dir_ / "second").status().message());
  };
  ASSERT_TRUE(MoveTables(*files_, dir_ / "second", 1, {1'000'000, 1}).ok());
  EXPECT_THAT(error(), ::testing::HasSubstr("records a snapshot at index 1000000"));
  std::filesystem::remove(dir_ / "second/tables");
  EXPECT_THAT(error(), ::testing::HasSubstr("/tables is missing"));
  EXPECT_TRUE(std::filesystem::exists(dir_ / "second/tables-1/CURRENT"));
}

TEST_F(CopiedTablesTest, TablesDirectoryMissing_IsCorruption) {
  ASSERT_TRUE(second_
                  ->Install(CopyFrom(*second_, Backup(*first_, BackupUse::kSnapshot)),
                            MemberTables::LogStart::kAtSnapshot)
                  .ok());
  second_.reset();
  std::filesystem::remove_all(dir_ / "second/tables-1");
  const absl::Status status = MemberTables::Open(*files_, dir_ / "second").status();
  EXPECT_TRUE(HasReason(status, v1::INPUT_OUTPUT)) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr("tables-1"));
}

TEST_F(CopiedTablesTest, BackupForARestore_OmitsTheMasterList) {
  std::unique_ptr<DurableTables> restored = MakeMemoryTables();
  BackupParser pieces("backup", [&](const v1::BackupFrame& frame) {
    Overlay changes(restored.get());
    for (int i = 0; i < frame.keys_size(); ++i)
      if (frame.table() == "meta") changes.Put(Table::kMeta, frame.keys(i), frame.values(i));
    return restored->Commit(changes);
  });
  ASSERT_TRUE(pieces.Add(Backup(*first_, BackupUse::kRestore)).ok());
  EXPECT_EQ(pieces.Finish()->format_version(), layout::kPreviousFormatVersion);
  EXPECT_EQ(GetNumber(*restored, layout::kFormatVersionKey).value(),
            layout::kPreviousFormatVersion);
  EXPECT_FALSE(restored->Get(Table::kMeta, layout::kLogPositionKey)->has_value());
  EXPECT_EQ(GetMasters(*restored)->masters_size(), 0);
  EXPECT_EQ(GetMasters(*restored)->generation(), 1u);
}

}  // namespace
}  // namespace appendfs
