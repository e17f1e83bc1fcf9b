#include <gmock/gmock.h>

#include <cstdlib>
#include <map>
#include <random>
#include <set>

#include "common/planted.h"
#include "master/archive/archive_restore.h"
#include "master/archive/catalogue_codec.h"
#include "master/archive/catalogue_round.h"
#include "master/storage/restore.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/common/fake_time.h"
#include "tests/master/archive/fake_bucket.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

using std::chrono::hours;
using std::chrono::minutes;

class ArchiveTest : public testing::Test {
 protected:
  using Tables = std::unique_ptr<DurableTables>;

  ArchiveTest() {
    if (const char* bug = std::getenv("APPENDFS_PLANT")) Plant(bug);
    clock_.Advance(hours(24 * 1000));
  }

  static Tables Clone(const KeyValueReader& from) {
    Tables copy = MakeMemoryTables();
    Overlay changes(copy.get());
    for (int i = 0; i < kTableCount; ++i)
      EXPECT_TRUE(from.Scan(static_cast<Table>(i), "", "",
                            [&](auto key, auto value) {
                              changes.Put(static_cast<Table>(i), key, value);
                              return true;
                            })
                      .ok());
    EXPECT_TRUE(copy->Commit(changes).ok());
    return copy;
  }
  // Logs one operation, which stores `value` under `key`.
  static absl::Status Log(DurableTables& tables, std::string_view key, const std::string& value) {
    Overlay changes(&tables);
    changes.Put(Table::kMeta, key, value);
    APPENDFS_RETURN_IF_ERROR(TakeNumbers(changes, layout::kAppliedIndexKey, 1).status());
    return tables.Commit(changes);
  }
  absl::Status Round(DurableTables& tables, bool take_over = false) {
    clock_.Advance(minutes(10));
    return CatalogueRound{.bucket = bucket_,
                          .cluster = cluster_,
                          .log = {.snapshot = [&] { return tables.Snapshot(); },
                                  .commit =
                                      [&](const v1::ArchiveRecord& record) {
                                        return Log(tables, layout::kArchiveKey,
                                                   record.SerializeAsString());
                                      }},
                          .clock = clock_,
                          .keep = hours(3 * 24),
                          .take_over = take_over}
        .Run()
        .status();
  }
  absl::Status ChangeAndRound(DurableTables& tables, const std::string& value) {
    APPENDFS_RETURN_IF_ERROR(Log(tables, "value", value));
    return Round(tables);
  }
  absl::StatusOr<Tables> Restore(const ArchiveRestoreOptions& options = {}) {
    Tables tables = MakeMemoryTables();
    APPENDFS_RETURN_IF_ERROR(
        RestoreFromArchive(bucket_, options, *tables, clock_.WallNanos()).status());
    return tables;
  }
  std::string RestorableValue(uint64_t at_ns = UINT64_MAX) {
    return Restore({.at_ns = at_ns, .read_only = true})
        .value()
        ->Get(Table::kMeta, "value")
        ->value_or("");
  }
  std::vector<Catalogue> Catalogues() { return ListCatalogues(bucket_, cluster_).value(); }

  FakeClock clock_;
  FakeBucket bucket_;
  Tables original_ = Clone(TinyNamespace().tables());
  const std::string cluster_ = ReadTablesId(*original_)->cluster_uuid;
};

TEST_F(ArchiveTest, NothingChanged_WritesNothing_UnlessTheCatalogueIsGone) {
  ASSERT_TRUE(Round(*original_).ok());
  const auto before = bucket_.objects;
  ASSERT_TRUE(Round(*original_).ok());
  EXPECT_EQ(bucket_.objects, before);
  bucket_.objects.erase(Catalogues().back().key);
  ASSERT_TRUE(Round(*original_).ok());
  EXPECT_EQ(bucket_.objects.size(), 2u);  // one catalogue and one mark
}

TEST_F(ArchiveTest, Pruning_KeepsTwoHours_ThenOneADay_AndForeignObjects) {
  bucket_.objects[cluster_ + "/catalogues/notes.txt"] = "";
  for (int i = 0; i < 6 * 24; ++i) {
    clock_.Advance(minutes(50));
    ASSERT_TRUE(ChangeAndRound(*original_, StrCat(i)).ok());
  }
  EXPECT_EQ(Catalogues().size(), 4u + 3);
  EXPECT_EQ(bucket_.objects.size(), 4u + 3 + 2);
  clock_.Advance(hours(24 * 30));
  const uint64_t before_the_mistake = clock_.WallNanos();
  ASSERT_TRUE(ChangeAndRound(*original_, "mistake").ok());
  EXPECT_EQ(Catalogues().size(), 2u);
  EXPECT_EQ(RestorableValue(before_the_mistake), "143");
}

TEST_F(ArchiveTest, Pruning_AfterARestore_WaitsUntilTheOrphansAreForgotten) {
  ASSERT_TRUE(ChangeAndRound(*original_, "restored").ok());
  const uint64_t backup_ns = clock_.WallNanos();
  ASSERT_TRUE(ChangeAndRound(*original_, "orphaned").ok());
  const uint64_t restored_ns = clock_.WallNanos();
  const Tables restored = Restore({.at_ns = backup_ns}).value();
  ASSERT_TRUE(ChangeAndRound(*restored, "new").ok());
  clock_.Advance(hours(24 * 30));
  ASSERT_TRUE(ChangeAndRound(*restored, "later").ok());
  EXPECT_EQ(RestorableValue(restored_ns), "orphaned");

  ASSERT_TRUE(ForgetUnknown(*restored).ok());
  ASSERT_TRUE(Round(*restored).ok());
  EXPECT_GT(Catalogues().front().made_ns, restored_ns);
}

TEST_F(ArchiveTest, ClockGoesBack_TheLastUploadIsStillTheNewest) {
  ASSERT_TRUE(ChangeAndRound(*original_, "first").ok());
  clock_.Advance(-minutes(20));
  ASSERT_TRUE(ChangeAndRound(*original_, "second").ok());
  EXPECT_EQ(RestorableValue(), "second");
}

TEST_F(ArchiveTest, Twin_OriginalReturnsAfterARestore_TouchesNothing) {
  ASSERT_TRUE(ChangeAndRound(*original_, "old").ok());
  const Tables restored = Restore().value();
  ASSERT_TRUE(ChangeAndRound(*restored, "new").ok());
  clock_.Advance(hours(24 * 30));
  const auto before = bucket_.objects;
  EXPECT_TRUE(HasReason(ChangeAndRound(*original_, "stale"), v1::WRONG_CLUSTER));
  EXPECT_EQ(bucket_.objects, before);
  EXPECT_TRUE(Round(*restored).ok());

  ASSERT_TRUE(Round(*original_, /*take_over=*/true).ok());
  EXPECT_TRUE(HasReason(ChangeAndRound(*restored, "stopped"), v1::WRONG_CLUSTER));
  EXPECT_EQ(RestorableValue(), "stale");
}

TEST_F(ArchiveTest, Twin_CloneRunsARoundAtAnyPoint_AtMostOneContinues) {
  for (int point = 0; point < 8; ++point) {
    ASSERT_TRUE(Round(*original_, /*take_over=*/true).ok());
    const Tables clone = Clone(*original_);
    int requests = 0;
    bucket_.before = [&] {
      if (requests++ == point) ChangeAndRound(*clone, "clone").IgnoreError();
      return FakeBucket::Fault::kNone;
    };
    ChangeAndRound(*original_, "original").IgnoreError();
    bucket_.before = FakeBucket().before;
    const bool original_continues = ChangeAndRound(*original_, "original").ok();
    EXPECT_FALSE(ChangeAndRound(*clone, "clone").ok() && original_continues) << point;
  }
}

TEST_F(ArchiveTest, ReadOnlyOrFromAFile_LeavesTheBucketAlone) {
  ASSERT_TRUE(Round(*original_).ok());
  const auto before = bucket_.objects;
  EXPECT_TRUE(HasReason(Round(*Restore({.read_only = true}).value()), v1::READ_ONLY));
  const Tables from_file = MakeMemoryTables();
  const std::string backup = before.at(Catalogues().back().key);
  const auto read = [&](const auto& visit) { return DecodeCatalogue("file", backup, visit); };
  ASSERT_TRUE(RestoreBackup("file", read, *from_file, clock_.WallNanos()).ok());
  EXPECT_TRUE(HasReason(Round(*from_file), v1::WRONG_CLUSTER));
  EXPECT_EQ(bucket_.objects, before);
}

TEST_F(ArchiveTest, RestoreThatCannotSucceed_DoesNotStopTheCluster) {
  ASSERT_TRUE(Round(*original_).ok());
  EXPECT_TRUE(HasReason(Restore({.at_ns = 1}).status(), v1::NO_ENTRY));
  EXPECT_FALSE(RestoreFromArchive(bucket_, {}, *Clone(*original_), 1).ok());
  std::string& newest = bucket_.objects[Catalogues().back().key];
  const std::string intact = newest;
  for (size_t at = 0; at < intact.size(); at += 7) {
    newest = intact.substr(0, at);
    EXPECT_TRUE(HasReason(Restore().status(), v1::INPUT_OUTPUT)) << at;
  }
  newest = intact;
  newest[newest.size() / 2] ^= 1;
  EXPECT_FALSE(Restore().ok());
  newest = intact;
  bucket_.objects[NewCatalogueKey("another", {})] = intact;
  EXPECT_THAT(std::string(Restore().status().message()), testing::HasSubstr("--cluster"));
  EXPECT_TRUE(HasReason(Restore({.cluster = "another"}).status(), v1::WRONG_CLUSTER));
  EXPECT_TRUE(ChangeAndRound(*original_, "next").ok());
}

TEST_F(ArchiveTest, RequestsFailAtRandom_NeverContested_AndEverySuccessIsRestorable) {
  std::mt19937 random(1);
  int succeeded = -1;
  for (int i = 0; i < 200; ++i) {
    bucket_.before = [&] {
      return random() % 8 != 0 ? FakeBucket::Fault::kNone
                               : static_cast<FakeBucket::Fault>(1 + random() % 2);
    };
    const absl::Status status = ChangeAndRound(*original_, StrCat(i));
    bucket_.before = FakeBucket().before;
    ASSERT_TRUE(status.ok() || HasReason(status, v1::UNREACHABLE)) << status;
    if (status.ok()) succeeded = i;
    if (succeeded < 0) continue;
    EXPECT_GE(std::stoi(RestorableValue()), succeeded);
  }
  EXPECT_GT(succeeded, 100);
}

}  // namespace
}  // namespace appendfs
