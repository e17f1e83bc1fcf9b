// Tests that the scans find the same with the log index as without it, and that they read less.

#include <gtest/gtest.h>

#include <random>

#include "common/str_cat.h"
#include "master/expiry/expiry_scan.h"
#include "master/rotation/rotation_scan.h"
#include "master/state/log_index.h"
#include "master/storage/backup_file.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/common/test_seed.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

// A view of the tables that counts the rows read, and can hide the log indexes.
class ScannedTables final : public KeyValueReader {
 public:
  ScannedTables(const KeyValueReader& tables, bool has_index)
      : tables_(tables), has_index_(has_index) {}

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    ++rows_;
    if (!has_index_ && key == layout::kReaderTablesKey) return std::nullopt;
    return tables_.Get(table, key);
  }
  absl::Status Scan(
      Table table, std::string_view prefix, std::string_view from,
      const std::function<bool(std::string_view, std::string_view)>& visit) const override {
    return tables_.Scan(table, prefix, from, [&](std::string_view key, std::string_view value) {
      ++rows_;
      return visit(key, value);
    });
  }
  uint64_t rows() const { return rows_; }

 private:
  const KeyValueReader& tables_;
  const bool has_index_;
  mutable uint64_t rows_ = 0;
};

class IndexedScanTest : public testing::Test {
 protected:
  static constexpr uint64_t kSecondNs = 1'000'000'000;

  IndexedScanTest() {
    v1::MetaOp start, trash;
    start.mutable_start_master();
    ns_.Run(start);
    trash.mutable_set_trash()->set_keep_seconds(100'000);
    ns_.Run(trash);
  }

  void Rotate(uint64_t directory, const std::string& name) {
    v1::MetaOp op;
    op.mutable_rotate()->set_parent(directory);
    op.mutable_rotate()->set_name(name);
    op.mutable_rotate()->set_inode(ns_.Find(directory, name));
    ns_.Run(op);
  }
  // Creates the file if necessary, and fills it a second later if it is empty.
  void Write(uint64_t directory, const std::string& name, uint64_t bytes) {
    uint64_t inode = ns_.Find(directory, name);
    if (inode == 0) inode = ns_.Make(directory, name);
    ns_.SetTime(ns_.now() + kSecondNs);
    if (ns_.AttributesOf(inode).sealed_bytes() == 0)
      ns_.Seal(ns_.Allocate(inode), bytes, ns_.now());
  }
  void AddRotatedFiles(uint64_t directory, int count) {
    for (int i = 0; i < count; ++i) {
      Write(directory, "app.log", 10);
      Rotate(directory, "app.log");
    }
  }
  std::shared_ptr<ScannedTables> Tables(bool has_index = true) {
    return std::make_shared<ScannedTables>(ns_.tables(), has_index);
  }
  absl::StatusOr<ExpiryPlan> Plan(const std::shared_ptr<ScannedTables>& tables, uint64_t after,
                                  uint64_t above, size_t max_candidates = 10'000) {
    DirectoryExpiry rule{.directory = kRootInode};
    rule.rule.set_after_seconds(after);
    rule.rule.set_above_bytes(above);
    ExpiryScan scan(tables, rule,
                    {.time_ns = ns_.now(),
                     .is_open = [](InodeId) { return false; },
                     .max_candidates = max_candidates});
    for (bool is_complete = false; !is_complete;) {
      APPENDFS_ASSIGN_OR_RETURN(is_complete, scan.Step());
    }
    return scan.Finish();
  }
  static std::string Describe(const ExpiryPlan& plan) {
    std::string text = StrCat(plan.left.files, " ", plan.left.bytes, " ", plan.by_age.bytes, " ",
                              plan.by_size.bytes, plan.more_by_size ? " more" : "",
                              plan.is_blocked ? " blocked:" : ":");
    for (const ExpiryCandidate& file : plan.due) text += StrCat(" ", file.inode);
    return text;
  }

  TinyNamespace ns_;
};

TEST_F(IndexedScanTest, TenTimesTheRotatedFiles_ScansReadTheSameRows) {
  const auto rows_with = [this](uint64_t files) {
    const auto tables = Tables();
    EXPECT_EQ(Plan(tables, files - 3, 0)->by_age.files, 3u);
    const ExpiryPlan by_size = Plan(tables, 0, 10 * (files - 3)).value();
    EXPECT_EQ(by_size.by_size.files, 3u);
    EXPECT_EQ(by_size.left.files, files - 3 + 1);
    DirectoryRotation rule{.directory = kRootInode};
    rule.rule.set_every_seconds(1);
    rule.rule.add_match("*");
    RotationScan scan(tables, rule, {.time_ns = ns_.now()});
    EXPECT_TRUE(scan.Step().value());
    EXPECT_EQ(scan.Finish().logs, 1u);
    return tables->rows();
  };
  AddRotatedFiles(kRoot, 200);
  const uint64_t few = rows_with(200);
  AddRotatedFiles(kRoot, 1800);
  EXPECT_EQ(rows_with(2000), few);
}

TEST_F(IndexedScanTest, RandomChanges_PlanEqualsThatOfAFullScan) {
  std::mt19937 random(TestSeed());
  const std::vector directories = {ns_.Make(kRoot, "a", v1::DIRECTORY),
                                   ns_.Make(kRoot, "b", v1::DIRECTORY),
                                   ns_.Make(kRoot, "never rotated", v1::DIRECTORY)};
  // Long names make the build of an index take several steps.
  const std::string log(200, 'x');
  const auto compare = [&] {
    const uint64_t after = random() % 2 * (random() % 1000), above = random() % 30'000;
    const size_t candidates = random() % 2 == 0 ? 5 : 10'000;
    EXPECT_EQ(Describe(Plan(Tables(), after, above, candidates).value()),
              Describe(Plan(Tables(false), after, above, candidates).value()));
  };
  v1::MetaOp restore;
  restore.mutable_restore_trash();
  for (int step = 0; step < 700 && !HasFailure(); ++step) {
    const uint64_t from = directories[random() % 2], to = directories[random() % 3];
    Write(from, log, 1 + random() % 100);
    Rotate(from, log);
    const std::vector<std::string> names = ns_.List(from);
    const std::string &name = names[random() % names.size()],
                      other = StrCat(step, random() % 2 == 0 ? ".20260101T000000Z" : "");
    const uint64_t inode = ns_.Find(from, name);
    switch (random() % 10) {
      case 0: ns_.Run(ns_.RenameOp(from, name, to, other)); break;
      case 1:
        ns_.Run(ns_.LinkOp(inode, to, other));
        compare();
        [[fallthrough]];
      case 2:
        ns_.Run(ns_.UnlinkOp(from, name));
        restore.mutable_restore_trash()->set_inode(inode);
        break;
      case 3: ns_.Run(restore); break;
      case 4:
        Write(to, other, 500);
        ns_.Run(ns_.LinkOp(ns_.Find(to, other), from, other + "-link"));
        break;
      case 5: compare(); break;
      default: break;
    }
    if (step % 100 != 99) continue;
    EXPECT_TRUE(IsLogIndexCorrect(ns_.tables(), *GetInode(ns_.tables(), InodeId(from))).value());
    ns_.Change([](KeyValueTransaction& tables) { EXPECT_TRUE(VoidLogIndexes(tables).ok()); });
  }
}

TEST_F(IndexedScanTest, RotatedFileLosesBytes_NoFileIsRemovedForThem) {
  AddRotatedFiles(kRoot, 200);
  const uint64_t handle = ns_.Allocate(ns_.Find(kRoot, "app.log"));
  ns_.Run(ns_.RecoverOp(handle, 2));
  v1::MetaOp park;
  park.mutable_park_chunk()->set_handle(handle);
  park.mutable_park_chunk()->set_epoch(2);
  park.mutable_park_chunk()->set_length(100);
  ns_.Run(park);
  Rotate(kRoot, "app.log");
  EXPECT_EQ(Plan(Tables(), 0, 2010)->by_size.files, 9u);
  ns_.Run(ns_.RecoverOp(handle, 3));
  ASSERT_FALSE(ns_.Run(ns_.SealOp(handle, 3, 10)).has_error());
  EXPECT_EQ(Plan(Tables(), 0, 2010)->by_size.files, 0u);
}

TEST_F(IndexedScanTest, TotalsExceedTheFiles_ScanFails) {
  AddRotatedFiles(kRoot, 3);
  ns_.Change([](KeyValueTransaction& tables) {
    v1::InodeRecord root = GetInode(tables, kRootInode).value();
    root.mutable_log_index()->set_rotated_bytes(1000);
    PutInode(tables, root);
  });
  EXPECT_TRUE(HasReason(Plan(Tables(), 0, 100).status(), v1::INPUT_OUTPUT));
}

TEST_F(IndexedScanTest, OnlyASnapshotForAnotherMasterHasTheIndex) {
  AddRotatedFiles(kRoot, 3);
  for (const BackupUse use : {BackupUse::kRestore, BackupUse::kSnapshot}) {
    std::string backup;
    const auto collect = [&backup](std::string_view bytes) {
      backup += bytes;
      return absl::OkStatus();
    };
    ASSERT_TRUE(WriteBackup(ns_.tables(), 1, collect, use).ok());
    EXPECT_EQ(backup.find(layout::kLogIndexPrefix) != backup.npos, use == BackupUse::kSnapshot);
  }
}

}  // namespace
}  // namespace appendfs
