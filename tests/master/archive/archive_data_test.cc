#include <gtest/gtest.h>

#include "master/archive/archive_restore.h"
#include "master/archive/tier_policy.h"
#include "master/storage/check_tables.h"
#include "master/tables/restore_keys.h"
#include "tests/master/archive/fake_site.h"

namespace appendfs {
namespace {

class ArchiveDataTest : public testing::Test {
 protected:
  ArchiveDataTest() {
    clock_.Advance(std::chrono::hours(24 * 1000));
    site_.SetRule(directory_, 3600);
    file_ = site_.ns.Make(directory_, "log");
  }
  CatalogueRound::Result RoundAfter(Duration time) {
    clock_.Advance(time);
    return site_.Round().value().catalogue;
  }
  void WriteChunk(const std::string& bytes) {
    site_.Append(file_, bytes);
    site_.Seal(file_);
  }
  v1::ChunkRecord Tail() { return site_.ChunksOf(file_).back(); }

  static constexpr std::chrono::hours kTwoDays{48};
  FakeClock clock_;
  FakeBucket bucket_;
  FakeSite site_{bucket_, clock_};
  const uint64_t directory_ = site_.ns.Make(kRoot, "web", v1::DIRECTORY);
  uint64_t file_ = 0;
};

TEST_F(ArchiveDataTest, SlowLog_KeepsOneChunkAndFewObjects_AndUploadsEachByteAFewTimes) {
  for (int round = 0; round < 1000; ++round) {
    site_.Append(file_, "a line\n");
    ASSERT_TRUE(
        UploadJob(site_.context(), Duration::max(), [](uint64_t, uint64_t) {}).Run()->is_complete);
    ASSERT_LE(Tail().objects_size(), kMaxGrowingObjects);
  }
  EXPECT_EQ(site_.ObjectBytesOf(Tail()), site_.contents[file_]);
  EXPECT_LE(site_.uploaded_bytes, 6 * site_.contents[file_].size());
}

TEST_F(ArchiveDataTest, BacklogAfterTheDeadline_CatalogueIsWritten_ButPromisesNothing) {
  WriteChunk("old\n");
  site_.Append(file_, "new\n");
  const auto round =
      ArchiveRound{.context = site_.context(), .deadline = Duration::zero()}.Run().value();
  EXPECT_TRUE(!round.uploads.is_complete && round.uploads.problem.ok());
  EXPECT_EQ(round.data_ns, 0u);
  std::vector<CutFile> cut;
  ASSERT_TRUE(RestoreFromArchive(bucket_,
                                 {.read_only = true,
                                  .servers_lost = true,
                                  .on_cut = [&](const CutFile& file) { cut.push_back(file); }},
                                 *MakeMemoryTables(), clock_.WallNanos())
                  .ok());
  ASSERT_EQ(cut.size(), 1u);
  EXPECT_EQ(cut[0].bytes, 0u);
  EXPECT_EQ(cut[0].known_bytes, 4u);
}

TEST_F(ArchiveDataTest, ForcedSealWithoutReplicas_KeepsTheArchivedBytes) {
  site_.Append(file_, "archived\n");
  RoundAfter({});
  site_.Append(file_, "lost\n");
  v1::MetaOp op = site_.BeginSeal(file_);
  op.mutable_seal_chunk()->set_length(0);
  op.mutable_seal_chunk()->mutable_forced();
  EXPECT_EQ(site_.Apply(op).chunk().chunk().tier(), v1::TIER_ARCHIVED);
  EXPECT_EQ(site_.ns.AttributesOf(file_).sealed_bytes(), 9u);
  EXPECT_EQ(CheckTables(site_.ns.tables())->fault_count, 0u);
}

TEST_F(ArchiveDataTest, EmptiedBucket_GetsLocalChunksAgain_AndColdOnesKeepTheirReferences) {
  WriteChunk("cold\n");
  ASSERT_TRUE(site_.Tier(RoundAfter(kTwoDays)).ok());
  WriteChunk("local\n");
  RoundAfter({});
  auto lost = std::exchange(bucket_.objects, {});
  const SweepJob::Audit audit = site_.Round()->audit.value();
  EXPECT_EQ(audit.lost_chunks, 1u);
  EXPECT_EQ(audit.repaired_chunks, 1u);
  EXPECT_EQ(site_.ObjectBytesOf(Tail()), "local\n");
  bucket_.objects.merge(lost);
  EXPECT_EQ(site_.ObjectBytesOf(site_.ChunksOf(file_).front()), "cold\n");
}

TEST_F(ArchiveDataTest, RetentionBeginsDuringTheVerification_TheChunkKeepsItsReplicas) {
  WriteChunk("line\n");
  const CatalogueRound::Result before = RoundAfter(kTwoDays);
  v1::MetaOp op;
  op.mutable_set_retention()->set_inode(directory_);
  op.mutable_set_retention()->set_keep_seconds(1'000'000);
  ASSERT_FALSE(site_.Apply(op).has_error());
  ASSERT_TRUE(site_.Tier(before).ok());
  EXPECT_EQ(Tail().chunk().tier(), v1::TIER_ARCHIVED);
}

TEST_F(ArchiveDataTest, RetentionOutlastsTheLock_LockIsExtended_OrTheChunkIsRecalled) {
  WriteChunk("line\n");
  ASSERT_TRUE(site_.Tier(RoundAfter(kTwoDays)).ok());
  v1::ChunkRecord record = Tail();
  record.set_sha256("digest");
  const FileArchivePolicy policy{
      .is_archived = true, .cold_after_seconds = 1, .retained_seconds = 1000, .is_sealed = true};
  const auto step = [&](Duration margin, bool may_lock) {
    record.set_locked_until_ns(policy.RetainedUntilNs(clock_.WallNanos()) + margin.count());
    return NextTierStep(record, policy, ChunkTiers::Replicas::kNone, clock_.WallNanos(), may_lock);
  };
  EXPECT_EQ(step(kObjectLockMargin, true), TierStep::kNone);
  EXPECT_EQ(step(kTwoDays, true), TierStep::kLock);
  EXPECT_EQ(step(kTwoDays, false), TierStep::kNone);
  EXPECT_EQ(step({}, false), TierStep::kRecall);
}

TEST_F(ArchiveDataTest, Twin_IsRestoredDuringASweep_TheOriginalDeletesAndGivesUpNothing) {
  WriteChunk("line\n");
  bucket_.objects[ObjectKey(site_.uuid, {.round = 1})] = "unused";
  const CatalogueRound::Result catalogue = RoundAfter(kTwoDays);
  ASSERT_TRUE(
      RestoreFromArchive(bucket_, {.servers_lost = true}, *MakeMemoryTables(), clock_.WallNanos())
          .ok());
  const auto before = bucket_.objects;
  EXPECT_TRUE(HasReason(site_.Sweep(catalogue).status(), v1::WRONG_CLUSTER));
  EXPECT_TRUE(HasReason(site_.Tier(catalogue).status(), v1::WRONG_CLUSTER));
  EXPECT_EQ(Tail().chunk().tier(), v1::TIER_ARCHIVED);
  site_.Append(file_, "more\n");
  EXPECT_TRUE(HasReason(site_.Round().status(), v1::WRONG_CLUSTER));
  EXPECT_EQ(bucket_.objects, before);
}

TEST_F(ArchiveDataTest, AfterARestore_OlderObjectsStayUntilTheyAreForgotten_AndForeignKeysForEver) {
  v1::RestoreRecord restore;
  restore.set_restored_ns(clock_.WallNanos());
  restore.set_kept_below(1);
  const auto sweep = [&] {
    site_.ns.Change([&](auto& tables) { PutRecord(tables, Table::kMeta, kRestoredKey, restore); });
    return site_.Sweep(RoundAfter(kTwoDays)).value();
  };
  const std::string older = ObjectKey(site_.uuid, {.round = restore.restored_ns() - 1, .id = 1});
  for (const std::string& key :
       {older, older + ".copy",
        ObjectKey(site_.uuid, {.round = restore.restored_ns() + 1, .id = 2})})
    bucket_.objects[key] = "";
  EXPECT_EQ(sweep(), 1u);
  EXPECT_TRUE(bucket_.objects.contains(older));
  restore.clear_kept_below();
  EXPECT_EQ(sweep(), 1u);
  EXPECT_TRUE(bucket_.objects.contains(older + ".copy"));
}

TEST_F(ArchiveDataTest, RestoredColdChunk_DoesNotLoseReplicasThatItHasGainedSince) {
  WriteChunk("line\n");
  ASSERT_TRUE(site_.Tier(RoundAfter(kTwoDays)).ok());
  ASSERT_EQ(Tail().chunk().tier(), v1::TIER_COLD);
  RoundAfter({});
  const std::unique_ptr<DurableTables> tables = MakeMemoryTables();
  ASSERT_TRUE(RestoreFromArchive(bucket_, {}, *tables, clock_.WallNanos()).ok());
  EXPECT_EQ(FakeSite::ChunksOf(*tables, file_).back().chunk().tier(), v1::TIER_ARCHIVED);
}

}  // namespace
}  // namespace appendfs
