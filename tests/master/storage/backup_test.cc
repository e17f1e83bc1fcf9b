#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "master/chunks/repair/gc_driver.h"
#include "master/state/format.h"
#include "master/state/identity_table.h"
#include "master/state/retention.h"
#include "master/storage/backup_file.h"
#include "master/storage/check_tables.h"
#include "master/storage/restore.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "master/tables/table_names.h"
#include "tests/common/temp_dir.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

constexpr uint64_t kNow = 77;

// Tables that fail after a given number of commits.
class FailingTables final : public DurableTables {
 public:
  FailingTables(DurableTables& tables, int commits) : tables_(tables), left_(commits) {}
  absl::Status Commit(const Overlay& changes) override {
    return left_-- > 0 ? tables_.Commit(changes) : MakeError(v1::INPUT_OUTPUT, "power is gone");
  }
  std::unique_ptr<KeyValueReader> Snapshot() const override { return tables_.Snapshot(); }
  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    return tables_.Get(table, key);
  }
  absl::Status Scan(Table table, std::string_view prefix, std::string_view from,
                    const std::function<bool(std::string_view key, std::string_view value)>& visit)
      const override {
    return tables_.Scan(table, prefix, from, visit);
  }

 private:
  DurableTables& tables_;
  int left_;
};

class BackupTest : public ::testing::Test {
 protected:
  BackupTest() {
    const uint64_t directory = names_.Make(1, "var", v1::DIRECTORY);
    for (int i = 0; i < 40; ++i) names_.Make(directory, StrCat("log-", i));
    names_.Make(1, "link", v1::SYMLINK);
    const uint64_t file = names_.Find(directory, "log-3");
    const uint64_t first = names_.Allocate(file);
    names_.Seal(first, 900);
    names_.Allocate(file, first);
    Save(names_.tables(), path_);
  }

  static void Save(const KeyValueReader& tables, const std::string& path) {
    std::ofstream file(path, std::ios::binary);
    absl::StatusOr<v1::BackupTotals> totals =
        WriteBackup(tables, kNow, [&](std::string_view bytes) {
          file << bytes;
          return absl::OkStatus();
        });
    ASSERT_TRUE(totals.ok()) << totals.status();
    EXPECT_EQ(totals->inodes(), 43u);
  }
  std::string Bytes() const {
    std::ifstream file(path_, std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
  }
  absl::Status Restore(DurableTables& tables, const std::string& path) {
    return RestoreBackup(*files_, path, tables, kNow + 1).status();
  }

  using Records = std::vector<std::pair<std::string, std::string>>;
  static Records All(const KeyValueReader& tables, Table table) {
    Records records;
    EXPECT_TRUE(tables
                    .Scan(table, "", "",
                          [&](std::string_view key, std::string_view value) {
                            records.emplace_back(key, value);
                            return true;
                          })
                    .ok());
    return records;
  }

  TempDir dir_;
  const std::string path_ = dir_ / "backup";
  const std::unique_ptr<FileSystem> files_ = MakePosixFileSystem();
  TinyNamespace names_;
};

TEST_F(BackupTest, Restored_WithAClockAfter2038_ChunksCanStillBeFenced) {
  const std::unique_ptr<DurableTables> tables = MakeMemoryTables();
  ASSERT_TRUE(RestoreBackup(*files_, path_, *tables, UINT64_MAX).ok());
  for (const auto& [key, value] : All(*tables, Table::kChunks)) {
    v1::ChunkRecord record;
    ASSERT_TRUE(record.ParseFromString(value));
    EXPECT_LT(record.chunk().epoch(), kLastEpoch);
  }
}

TEST_F(BackupTest, Restored_HasEveryRecordAndSkipsIdsAhead) {
  std::unique_ptr<DurableTables> tables = MakeMemoryTables();
  ASSERT_TRUE(Restore(*tables, path_).ok());
  for (Table table : {Table::kInodes, Table::kDentries, Table::kHandles, Table::kXattrs})
    EXPECT_EQ(All(*tables, table), All(names_.tables(), table));
  EXPECT_EQ(All(*tables, Table::kChunks).size(), 2u);
  EXPECT_TRUE(All(*tables, Table::kSessions).empty());
  EXPECT_EQ(ReadTablesId(*tables)->cluster_uuid, ReadTablesId(names_.tables())->cluster_uuid);
  for (std::string_view key :
       {layout::kAppliedIndexKey, layout::kIncarnationKey, layout::kNextInodeKey,
        layout::kNextHandleKey, layout::kNextClientKey})
    EXPECT_GE(*GetNumber(*tables, key), *GetNumber(names_.tables(), key) + (1ull << 32)) << key;
  auto record = GetRecord<v1::RestoreRecord>(*tables, Table::kMeta, kRestoredKey);
  EXPECT_EQ((*record)->backup_made_ns(), kNow);
  EXPECT_EQ((*record)->kept_below(), *GetNumber(*tables, layout::kNextHandleKey));
  EXPECT_GT(GetMasters(*tables)->generation(), GetMasters(names_.tables())->generation());
  EXPECT_TRUE(ForgetUnknown(*tables).ok());
  EXPECT_TRUE(HasReason(ForgetUnknown(*tables), v1::INVALID));
  EXPECT_EQ(CheckTables(*tables)->fault_count, 0u);
}

TEST_F(BackupTest, DamagedAnywhere_IsRefusedAndLeavesNothing) {
  const std::string whole = Bytes();
  const std::string damaged = dir_ / "damaged";
  std::unique_ptr<DurableTables> tables = MakeMemoryTables();
  for (size_t at = 0; at < whole.size(); at += 97) {
    std::string flipped = whole;
    flipped[at] ^= 0x10;
    std::ofstream(damaged, std::ios::binary) << flipped;
    EXPECT_FALSE(Restore(*tables, damaged).ok()) << "byte " << at;
    std::ofstream(damaged, std::ios::binary) << whole.substr(0, at);
    const absl::Status cut = Restore(*tables, damaged);
    EXPECT_FALSE(cut.ok()) << "cut at byte " << at;
    EXPECT_THAT(std::string(cut.message()), HasSubstr(damaged));
  }
  EXPECT_TRUE(All(*tables, Table::kMeta).empty());
  EXPECT_TRUE(Restore(*tables, path_).ok());
}

TEST_F(BackupTest, NonEmptyTables_AreRefusedAndUnchanged) {
  TinyNamespace other;
  std::unique_ptr<DurableTables> tables = MakeMemoryTables();
  Overlay changes(tables.get());
  ASSERT_TRUE(*FormatIfEmpty(changes, 1));
  ASSERT_TRUE(tables->Commit(changes).ok());
  const absl::Status status = Restore(*tables, path_);
  EXPECT_TRUE(HasReason(status, v1::INVALID)) << status;
  EXPECT_EQ(All(*tables, Table::kInodes).size(), 1u);
}

TEST_F(BackupTest, InterruptedRestore_IsNeverServed) {
  std::unique_ptr<DurableTables> tables = MakeMemoryTables();
  for (int commits = 1;; ++commits) {
    tables = MakeMemoryTables();
    FailingTables failing(*tables, commits);
    if (Restore(failing, path_).ok()) break;
    Overlay changes(tables.get());
    const absl::Status status = FormatIfEmpty(changes, 1).status();
    EXPECT_TRUE(HasReason(status, v1::INPUT_OUTPUT)) << commits;
    EXPECT_THAT(std::string(status.message()), HasSubstr("was interrupted"));
  }
  Overlay changes(tables.get());
  EXPECT_FALSE(*FormatIfEmpty(changes, 1));
}

// The CA key in a backup would give full control of the cluster.
TEST_F(BackupTest, ClosedCluster_OmitsCaAndReusesNoIdentityNumber) {
  v1::MetaOp op;
  op.mutable_found_authority()->set_key("the key");
  op.mutable_found_authority()->set_certificate("certificate");
  op.mutable_found_authority()->add_masters("m1:9400");
  op.mutable_found_authority()->set_refuse(true);
  ASSERT_FALSE(names_.Run(op).has_error());
  EXPECT_FALSE(*MustClose(names_.tables()));
  v1::InvitationRecord& invitation = *op.mutable_add_invitation()->mutable_invitation();
  invitation.set_role(v1::ROLE_SERVER);
  invitation.set_uses_left(1);
  const uint64_t last = names_.Run(op).id();
  Save(names_.tables(), path_);
  EXPECT_THAT(Bytes(), Not(HasSubstr("the key")));

  std::unique_ptr<DurableTables> tables = MakeMemoryTables();
  ASSERT_TRUE(Restore(*tables, path_).ok());
  EXPECT_EQ(*GetNumber(*tables, layout::kFormatVersionKey), layout::kPreviousFormatVersion);
  EXPECT_FALSE(FindAuthority(*tables)->has_value());
  EXPECT_TRUE(ReadIdentities(*tables)->empty());
  EXPECT_TRUE(ReadInvitations(*tables)->empty());
  EXPECT_GT(*GetNumber(*tables, layout::kNextIdentityKey), last + 500);
  EXPECT_TRUE(*MustClose(*tables));
}

TEST_F(BackupTest, RetainedFiles_StayRetained) {
  v1::MetaOp op;
  op.mutable_set_retention()->set_inode(2);
  op.mutable_set_retention()->set_keep_seconds(100);
  ASSERT_FALSE(names_.Run(op).has_error());
  op.mutable_count_quotas();
  while (names_.Run(op).id() != 0) continue;
  op.mutable_pass_time()->set_passed_ms(50'000);
  names_.Run(op);
  Save(names_.tables(), path_);

  std::unique_ptr<DurableTables> tables = MakeMemoryTables();
  ASSERT_TRUE(Restore(*tables, path_).ok());
  EXPECT_EQ(*RetentionTime(*tables), *RetentionTime(names_.tables()));
  EXPECT_TRUE(CheckTables(*tables)->faults.empty());
  const uint64_t quota = GetInode(*tables, InodeId(2))->own_quota();
  const uint64_t file = names_.Find(2, "log-3");
  EXPECT_TRUE(HasReason(CheckMayRemove(*tables, InodeId(file), "log-3", quota), v1::NOT_PERMITTED));
}

TEST_F(BackupTest, NewerFormat_IsRefused) {
  std::unique_ptr<DurableTables> tables = MakeMemoryTables();
  ASSERT_TRUE(Restore(*tables, path_).ok());
  Overlay changes(tables.get());
  PutNumber(changes, layout::kFormatVersionKey, layout::kFormatVersion + 1);
  const absl::Status status =
      WriteBackup(changes, kNow, [](std::string_view) { return absl::OkStatus(); }).status();
  EXPECT_TRUE(HasReason(status, v1::VERSION_MISMATCH)) << status;
}

class CheckTablesTest : public BackupTest {
 protected:
  CheckTablesTest() : changes_(&names_.tables()) {}
  // Returns the faults in the changed tables, one per line.
  std::string Faults() {
    absl::StatusOr<TablesReport> report = CheckTables(changes_);
    EXPECT_TRUE(report.ok()) << report.status();
    std::string lines;
    for (const std::string& fault : report->faults) lines += fault + "\n";
    EXPECT_EQ(report->fault_count, report->faults.size());
    return lines;
  }
  Overlay changes_;
};

TEST_F(CheckTablesTest, IntactTables_HaveNoFault) { EXPECT_EQ(Faults(), ""); }

TEST_F(CheckTablesTest, LostInode_IsReportedWithItsName) {
  const auto log = FindDentry(names_.tables(), InodeId(2), "log-7");
  ASSERT_TRUE(log.ok() && *log);
  changes_.Delete(Table::kInodes, layout::IdKey(InodeId((*log)->inode())));
  EXPECT_THAT(Faults(), HasSubstr("name 'log-7' in directory 2 refers to inode"));
}

TEST_F(CheckTablesTest, NameWithAnotherType_IsFound) {
  v1::DentryRecord name = GetDentry(names_.tables(), InodeId(2), "log-7").value();
  name.set_type(v1::SYMLINK);
  PutRecord(changes_, Table::kDentries, layout::DentryKey(InodeId(2), "log-7"), name);
  EXPECT_THAT(Faults(), HasSubstr("do not agree on its type"));
}

TEST_F(CheckTablesTest, LostDentry_IsReportedForInodeAndDirectory) {
  changes_.Delete(Table::kDentries, layout::DentryKey(InodeId(2), "log-7"));
  const std::string faults = Faults();
  EXPECT_THAT(faults, HasSubstr("counts 1 names and has 0"));
  EXPECT_THAT(faults, HasSubstr("directory 2 counts 40 entries and has 39"));
}

TEST_F(CheckTablesTest, TrashAndQuotas_PassUntilUsageIsWrong) {
  v1::MetaOp op;
  op.mutable_set_trash()->set_keep_seconds(100);
  names_.Run(op);
  op.mutable_set_quota()->set_inode(2);
  names_.Run(op);
  op.mutable_count_quotas();
  while (names_.Run(op).id() != 0) continue;
  EXPECT_FALSE(names_.Run(names_.UnlinkOp(2, "log-3")).has_error());
  EXPECT_EQ(names_.CountPairs(Table::kTrash), 1);
  EXPECT_EQ(Faults(), "");

  const uint64_t quota = GetInode(names_.tables(), InodeId(2))->own_quota();
  v1::QuotaRecord record;
  record.set_directory(2);
  record.set_used_files(3);
  PutRecord(changes_, Table::kQuotas, layout::QuotaKey(quota), record);
  EXPECT_THAT(Faults(), HasSubstr("counts 3 files of 0 bytes, there are 40 of 900"));
}

TEST_F(CheckTablesTest, RetainedFilesWithoutRetentionClock_AreFound) {
  const uint64_t file = names_.Find(2, "log-3");
  v1::InodeRecord record = GetInode(names_.tables(), InodeId(file)).value();
  record.set_rests_since_ms(5);
  PutInode(changes_, record);
  EXPECT_THAT(Faults(), HasSubstr("retained_time is 0, but files are retained since 5"));
}

TEST_F(CheckTablesTest, CounterBelowUsedIds_IsFound) {
  PutNumber(changes_, layout::kNextInodeKey, 3);
  EXPECT_THAT(Faults(), HasSubstr("next_inode is 3"));
}

TEST_F(CheckTablesTest, RecordThatDoesNotParse_IsFound) {
  changes_.Put(Table::kInodes, layout::IdKey(InodeId(5)), "\xff\xff");
  EXPECT_FALSE(CheckTables(changes_).ok() && Faults().empty());
}

TEST_F(CheckTablesTest, HandlesWithSwappedLocations_AreBothFound) {
  const auto handles = All(names_.tables(), Table::kHandles);
  ASSERT_EQ(handles.size(), 2u);
  changes_.Put(Table::kHandles, handles.begin()->first, handles.rbegin()->second);
  changes_.Put(Table::kHandles, handles.rbegin()->first, handles.begin()->second);
  const auto fault = HasSubstr("is not found by its handle");
  EXPECT_THAT(CheckTables(changes_)->faults, testing::ElementsAre(fault, fault));
}

TEST_F(CheckTablesTest, LostHandle_IsFound) {
  changes_.Delete(Table::kHandles, All(names_.tables(), Table::kHandles).begin()->first);
  EXPECT_THAT(Faults(), HasSubstr("is not found by its handle"));
}

TEST_F(CheckTablesTest, LostInode_IsReportedForEachOfItsChunks) {
  changes_.Delete(Table::kInodes, layout::IdKey(InodeId(names_.Find(2, "log-3"))));
  EXPECT_THAT(CheckTables(changes_)->faults, testing::Contains(HasSubstr(": its inode")).Times(2));
}

}  // namespace
}  // namespace appendfs
