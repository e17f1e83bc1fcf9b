#include <gmock/gmock.h>

#include <filesystem>
#include <sstream>

#include "master/archive/archive_restore.h"
#include "master/archive/damage.h"
#include "master/archive/extraction.h"
#include "master/archive/tier_policy.h"
#include "master/expiry/expiry_job.h"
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
  std::string KeyOf(const v1::ChunkRecord& record) const {
    return ObjectKey(site_.uuid, file_, record.objects(0));
  }
  // Restores the newest catalogue without any chunkserver, and returns the file's bytes.
  std::string RestoredBytes(uint64_t inode) {
    const std::unique_ptr<DurableTables> tables = MakeMemoryTables();
    EXPECT_TRUE(
        RestoreFromArchive(bucket_,
                           {.read_only = true,
                            .servers_lost = true,
                            .on_data = [this](RestoredData data) { restored_ = std::move(data); }},
                           *tables, clock_.WallNanos())
            .ok());
    std::string bytes;
    for (const v1::ChunkRecord& record : FakeSite::ChunksOf(*tables, inode))
      bytes += site_.ObjectBytesOf(record);
    return bytes;
  }

  // Returns the report of an extraction from the newest catalogue.
  std::string Extract(const std::string& path) {
    const std::string target = testing::TempDir() + "appendfs-extracted-" + RandomKeyPart();
    const auto catalogue = DownloadCatalogue(bucket_, "", UINT64_MAX, [](std::string_view) {});
    std::ostringstream out;
    EXPECT_TRUE(ExtractFromArchive(bucket_, catalogue.value(), path, target, out).ok());
    std::filesystem::remove_all(target);
    return out.str();
  }

  static constexpr std::chrono::hours kTwoDays{48};
  FakeClock clock_;
  FakeBucket bucket_;
  FakeSite site_{bucket_, clock_};
  const uint64_t directory_ = site_.ns.Make(kRoot, "web", v1::DIRECTORY);
  uint64_t file_ = 0;
  RestoredData restored_;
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
  EXPECT_TRUE(!round.is_complete && round.problem.ok());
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

TEST_F(ArchiveDataTest, LifecycleRuleOrFailedInspectionAfterTheDownload_KeepsTheReplicas) {
  WriteChunk("line\n");
  const CatalogueRound::Result catalogue = RoundAfter(kTwoDays);
  const auto has_replicas_after = [&](absl::StatusOr<bool> outcome) {
    TieringJob::Options options{.catalogue = catalogue.catalogues.back().key};
    options.keeps_objects = [&](const std::vector<std::string>& keys) -> absl::StatusOr<bool> {
      if (keys.empty()) return true;
      EXPECT_THAT(keys, testing::ElementsAre(KeyOf(Tail())));
      return outcome;
    };
    EXPECT_EQ(TieringJob(site_.context(), options).Run(*catalogue.tables)->problem.ok(),
              outcome.ok());
    return site_.replicated.contains(Tail().chunk().handle());
  };
  EXPECT_TRUE(has_replicas_after(false));
  EXPECT_TRUE(has_replicas_after(MakeError(v1::UNREACHABLE, "overloaded")));
  EXPECT_FALSE(has_replicas_after(true));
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
  RoundAfter({});
  EXPECT_TRUE(site_.IsInDoubt());
  EXPECT_EQ(site_.lost_chunks, 1u);
  EXPECT_EQ(site_.repairable_chunks, 1u);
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

TEST_F(ArchiveDataTest, RestoredChunk_WasSealedAfterItsUpload_CanBeReadFromTheBucket) {
  site_.Append(file_, "line\n");
  RoundAfter({});
  site_.Seal(file_);
  RoundAfter({});
  ASSERT_EQ(Tail().chunk().tier(), v1::TIER_LOCAL);
  const std::unique_ptr<DurableTables> tables = MakeMemoryTables();
  ASSERT_TRUE(RestoreFromArchive(bucket_, {}, *tables, clock_.WallNanos()).ok());
  EXPECT_EQ(FakeSite::ChunksOf(*tables, file_).back().chunk().tier(), v1::TIER_ARCHIVED);
}

TEST_F(ArchiveDataTest, ColdObjectIsLost_NothingIsDeletedOrMadeCold_UntilTheLossIsAccepted) {
  WriteChunk("cold\n");
  ASSERT_TRUE(site_.Tier(RoundAfter(kTwoDays)).ok());
  bucket_.objects.erase(KeyOf(Tail()));
  bucket_.objects[ObjectKey(site_.uuid, {.round = 1})] = "unused";
  WriteChunk("local\n");
  EXPECT_EQ(site_.Sweep(RoundAfter({})).value(), 0u);
  EXPECT_EQ(site_.lost_chunks, 1u);

  const auto before = bucket_.objects;
  const CatalogueRound::Result later = RoundAfter(kTwoDays);
  EXPECT_EQ(site_.Sweep(later).value(), 0u);
  site_.Tier(later).IgnoreError();
  EXPECT_EQ(Tail().chunk().tier(), v1::TIER_ARCHIVED);
  for (const auto& [key, bytes] : before)
    EXPECT_TRUE(bucket_.objects.contains(key) || key.find("/owners/") != key.npos) << key;

  EXPECT_EQ(AcceptLoss(site_.context(), /*confirmed=*/false)->files(0).path(), "/web/log");
  EXPECT_TRUE(site_.IsInDoubt());
  EXPECT_EQ(AcceptLoss(site_.context(), /*confirmed=*/true)->file_count(), 1u);
  EXPECT_FALSE(site_.IsInDoubt());
  EXPECT_EQ(site_.Sweep(RoundAfter({})).value(), 1u);
  ASSERT_TRUE(site_.Tier(RoundAfter({})).ok());
  EXPECT_EQ(Tail().chunk().tier(), v1::TIER_COLD);
}

TEST_F(ArchiveDataTest, ColdObjectIsFlipped_OnlyAReadFindsIt_AndOnlyAReadClearsIt) {
  WriteChunk("cold\n");
  ASSERT_TRUE(site_.Tier(RoundAfter(kTwoDays)).ok());
  std::string& object = bucket_.objects[KeyOf(Tail())];
  object[0] ^= 1;
  ASSERT_TRUE(site_.Sweep(RoundAfter({})).ok());
  EXPECT_FALSE(site_.IsInDoubt());
  ASSERT_TRUE(site_.Sweep(RoundAfter({}), /*sample_bytes=*/100).ok());
  ASSERT_TRUE(site_.Sweep(RoundAfter({})).ok());
  RoundAfter({});
  EXPECT_TRUE(site_.IsInDoubt());
  object[0] ^= 1;
  ASSERT_TRUE(site_.Sweep(RoundAfter({}), /*sample_bytes=*/100).ok());
  RoundAfter({});
  EXPECT_FALSE(site_.IsInDoubt());
}

TEST_F(ArchiveDataTest, ObjectIsTruncated_ARestoreNamesTheFile_AndTheSweepHasItUploadedAgain) {
  site_.Append(file_, "a line\n");
  const CatalogueRound::Result catalogue = RoundAfter({});
  bucket_.objects[KeyOf(Tail())].pop_back();
  RestoredBytes(file_);
  ASSERT_EQ(restored_.damaged_files.size(), 1u);
  EXPECT_EQ(restored_.damaged_files[0].path(), "/web/log");
  EXPECT_EQ(restored_.damaged_files[0].damage(), v1::ArchiveObject::WRONG_SIZE);

  ASSERT_TRUE(site_.Sweep(catalogue).ok());
  RoundAfter({});
  EXPECT_EQ(RestoredBytes(file_), "a line\n");
  EXPECT_TRUE(restored_.damaged_files.empty());
  EXPECT_FALSE(site_.IsInDoubt());
}

TEST_F(ArchiveDataTest, LogIsCompressedDuringARound_TheCatalogueHasItUnderOneOfItsNames) {
  const uint64_t other = site_.ns.Make(directory_, "other");
  WriteChunk("yesterday\n");
  RoundAfter({});
  site_.Append(file_, "today\n");
  site_.Append(other, "a line\n");
  uint64_t compressed = 0;
  site_.damage = [&](std::string&) {
    if (compressed != 0) return;
    compressed = site_.ns.Make(directory_, "log.gz");
    site_.Append(compressed, "compressed\n");
    EXPECT_FALSE(site_.Apply(site_.ns.UnlinkOp(directory_, "log")).has_error());
  };
  EXPECT_TRUE(site_.Round()->is_complete);
  EXPECT_EQ(RestoredBytes(file_), "yesterday\ntoday\n");
  EXPECT_TRUE(site_.Round()->is_complete);
  EXPECT_EQ(RestoredBytes(compressed), "compressed\n");
  EXPECT_EQ(RestoredBytes(file_), "");
}

TEST_F(ArchiveDataTest, LogIsReplacedByOneThatIsNotUploaded_TheEarlierPromiseEnds) {
  WriteChunk("yesterday\n");
  const uint64_t promised_ns = site_.Round()->data_ns;
  const uint64_t compressed = site_.ns.Make(directory_, "log.gz");
  site_.Append(compressed, "compressed\n");
  site_.unreachable.insert(site_.ChunksOf(compressed).back().chunk().handle());
  EXPECT_EQ(site_.Round()->data_ns, promised_ns);
  site_.Apply(site_.ns.UnlinkOp(directory_, "log"));
  EXPECT_EQ(site_.Round()->data_ns, 0u);
  RestoredBytes(compressed);
  EXPECT_EQ(restored_.last_complete_ns, promised_ns);
}

TEST_F(ArchiveDataTest, FileWithAnyNameUnderARule_IsArchived) {
  for (const bool keeps_first_name : {true, false}) {
    const std::string name = keeps_first_name ? "linked" : "moved";
    const uint64_t file = site_.ns.Make(kRoot, name);
    site_.Append(file, "a line\n");
    site_.Apply(site_.ns.LinkOp(file, directory_, name));
    if (!keeps_first_name) site_.Apply(site_.ns.UnlinkOp(kRoot, name));
    RoundAfter({});
    EXPECT_EQ(RestoredBytes(file), "a line\n") << name;
  }
}

TEST_F(ArchiveDataTest, Removal_CountsByTheNameOrTheQuota_AsUploadsDo) {
  const auto make = [this](uint64_t directory, const std::string& name) {
    const uint64_t file = site_.ns.Make(directory, name);
    site_.Append(file, "a line\n");
    return file;
  };
  const auto counts = [this](uint64_t directory, const std::string& name) {
    const uint64_t before = CountArchivedRemovals(site_.ns.tables()).value();
    EXPECT_FALSE(site_.Apply(site_.ns.UnlinkOp(directory, name)).has_error());
    return CountArchivedRemovals(site_.ns.tables()).value() > before;
  };
  site_.Apply(site_.ns.LinkOp(make(kRoot, "outside"), directory_, "link"));
  EXPECT_TRUE(counts(directory_, "link"));
  EXPECT_FALSE(counts(kRoot, "outside"));

  site_.Apply(site_.ns.LinkOp(make(directory_, "inside"), kRoot, "link"));
  EXPECT_TRUE(counts(directory_, "inside"));
  EXPECT_TRUE(counts(kRoot, "link"));

  const uint64_t deep =
      site_.ns.Make(site_.ns.Make(kRoot, "tree", v1::DIRECTORY), "deep", v1::DIRECTORY);
  make(deep, "log");
  site_.Apply(site_.ns.RenameOp(kRoot, "tree", directory_, "tree"));
  EXPECT_TRUE(counts(deep, "log"));
}

TEST_F(ArchiveDataTest, Extraction_FileHasLeftAnExemptDirectory_IsReportedAsMissing) {
  const uint64_t exempt = site_.ns.Make(directory_, "tmp", v1::DIRECTORY);
  v1::MetaOp op;
  op.mutable_set_archive_rule()->set_inode(exempt);
  op.mutable_set_archive_rule()->mutable_rule()->set_exempt(true);
  site_.Apply(op);
  const uint64_t linked = site_.ns.Make(exempt, "linked");
  const uint64_t moved = site_.ns.Make(site_.ns.Make(exempt, "tree", v1::DIRECTORY), "log");
  for (const uint64_t file : {linked, moved, site_.ns.Make(exempt, "scratch")}) {
    site_.Append(file, "a line\n");
    site_.unreachable.insert(site_.ChunksOf(file).back().chunk().handle());
  }
  site_.Apply(site_.ns.LinkOp(linked, directory_, "linked"));
  site_.Apply(site_.ns.RenameOp(exempt, "tree", directory_, "tree"));
  RoundAfter({});
  const std::string report = Extract("/web");
  EXPECT_THAT(report, testing::HasSubstr("/web/linked: it had not been uploaded yet"));
  EXPECT_THAT(report, testing::HasSubstr("/web/tree/log: it had not been uploaded yet"));
  EXPECT_THAT(report, testing::HasSubstr("1 file was exempt"));
}

TEST_F(ArchiveDataTest, SizeLimit_WaitsForTheUpload_AndRemovesNoOtherFileMeanwhile) {
  WriteChunk("oldest\n");
  const uint64_t newest = site_.ns.Make(directory_, "newest");
  site_.Append(newest, "newest\n");
  site_.Seal(newest);
  v1::MetaOp op;
  op.mutable_set_expiry()->set_inode(directory_);
  op.mutable_set_expiry()->mutable_rule()->set_above_bytes(10);
  ASSERT_FALSE(site_.Apply(op).has_error());
  const auto run_expiry = [this] {
    PolicyFeed policies;
    const OpenInodes none;
    ExpiryJob job({clock_, policies, [this] { return site_.Snapshot(); }}, {none});
    for (int step = 0; step < 10; ++step)
      if (const auto expire = job.Step().value().op) job.OnResult(site_.Apply(*expire));
    return site_.ns.List(directory_);
  };
  EXPECT_EQ(run_expiry(), (std::vector<std::string>{"log", "newest"}));
  RoundAfter({});
  EXPECT_EQ(run_expiry(), std::vector<std::string>{"newest"});
}

}  // namespace
}  // namespace appendfs
