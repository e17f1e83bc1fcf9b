// Runs the archive's jobs against a bucket that refuses requests, loses responses and damages
// bytes. Between any two requests, files grow, merge, move, lose their replicas and are removed.
#include <gtest/gtest.h>

#include <random>

#include "common/str_cat.h"
#include "master/archive/archive_restore.h"
#include "master/archive/catalogue_codec.h"
#include "master/storage/check_tables.h"
#include "tests/master/archive/fake_site.h"

namespace appendfs {
namespace {

class ArchiveModelTest : public testing::TestWithParam<int> {
 protected:
  static constexpr char kDamaged = '#';  // no file has this byte

  ArchiveModelTest() {
    clock_.Advance(std::chrono::hours(24 * 1000));
    site_.SetRule(archived_, 3600);
    site_.damage = [this](std::string& bytes) {
      if (GetParam() % 3 == 0 && OneIn(8)) bytes[0] = kDamaged;
    };
    site_.may_commit = [this](const v1::MetaOp& op) {
      if (!op.has_archive_chunks() || !op.archive_chunks().changes(0).has_add() || !OneIn(8))
        return true;
      late_ops_.push_back(op);
      return false;
    };
    bucket_.before = [this] {
      if (OneIn(4)) ChangeFiles();
      return OneIn(40) ? static_cast<FakeBucket::Fault>(1 + random_() % 2)
                       : FakeBucket::Fault::kNone;
    };
  }

  bool OneIn(unsigned count) { return has_faults_ && random_() % count == 0; }

  void ChangeFiles() {
    if (files_.size() < 3) {
      const std::string name = StrCat(++names_);
      files_.push_back({site_.MakeInOwnGroup(archived_, name), archived_, name});
    }
    const auto file = files_.begin() + static_cast<int>(random_() % files_.size());
    const unsigned choice = random_() % 40;
    if (choice < 20) {
      site_.Append(file->inode, StrCat(random_(), "\n"));
    } else if (choice < 30) {
      site_.Seal(file->inode);
    } else if (choice < 35) {
      site_.Merge(file->inode);
    } else if (choice < 38) {
      LoseReplicas(file->inode);
    } else {
      promised_.erase(file->inode);
      at_round_start_.erase(file->inode);
      const uint64_t from = std::exchange(file->parent, file->parent == kRoot ? archived_ : kRoot);
      const bool removes = choice == 39;
      EXPECT_FALSE(site_
                       .Apply(removes
                                  ? site_.ns.UnlinkOp(from, file->name)
                                  : site_.ns.RenameOp(from, file->name, file->parent, file->name))
                       .has_error());
      if (removes) files_.erase(file);
    }
  }

  // Destroys the replicas of a chunk that is safe in the bucket, or else cuts them off for a round.
  void LoseReplicas(uint64_t inode) {
    const std::vector<v1::ChunkRecord> chunks = site_.ChunksOf(inode);
    if (chunks.empty()) return;
    const v1::ChunkRecord& record =
        chunks[chunks.size() - 1 - random_() % std::min<size_t>(chunks.size(), 3)];
    // With a bucket that damages objects, the loss would be a second fault.
    if (record.chunk().tier() == v1::TIER_ARCHIVED && GetParam() % 3 != 0)
      site_.replicated.erase(record.chunk().handle());
    else
      site_.unreachable.insert(record.chunk().handle());
  }

  void CheckNoByteIsLost() {
    for (const File& file : files_)
      for (const v1::ChunkRecord& record : site_.ChunksOf(file.inode)) {
        ASSERT_EQ(site_.ObjectBytesOf(record).size(), ArchivedLength(record))
            << "an object is missing";
        if (site_.replicated.contains(record.chunk().handle())) continue;
        ASSERT_EQ(site_.ObjectBytesOf(record), site_.BytesOf(record.chunk()));
      }
  }

  // Restores a catalogue without any chunkserver, and returns the size of each file.
  std::map<uint64_t, size_t> CheckRestoresToPrefixes(uint64_t at_ns) {
    const bool had_faults = std::exchange(has_faults_, false);
    const std::unique_ptr<DurableTables> tables = MakeMemoryTables();
    const auto restored = RestoreFromArchive(
        bucket_, {.cluster = site_.uuid, .at_ns = at_ns, .read_only = true, .servers_lost = true},
        *tables, clock_.WallNanos());
    has_faults_ = had_faults;
    EXPECT_TRUE(restored.ok()) << restored.status();
    EXPECT_EQ(CheckTables(*tables).value().faults, std::vector<std::string>());
    std::map<uint64_t, size_t> sizes;
    for (const auto& [inode, original] : site_.contents) {
      std::string bytes;
      for (const v1::ChunkRecord& record : FakeSite::ChunksOf(*tables, inode))
        bytes += site_.ObjectBytesOf(record);
      sizes[inode] = bytes.size();
      for (size_t i = 0; i < std::min(bytes.size(), original.size()); ++i)
        if (bytes[i] == kDamaged) bytes[i] = original[i];
      EXPECT_EQ(bytes, original.substr(0, bytes.size())) << "inode " << inode;
    }
    return sizes;
  }

  void RunRound() {
    at_round_start_.clear();
    for (const File& file : files_)
      if (file.parent == archived_) at_round_start_[file.inode] = site_.contents[file.inode].size();
    const absl::StatusOr<ArchiveRound::Result> round = site_.Round();
    site_.unreachable.clear();
    ASSERT_FALSE(HasReason(round.status(), v1::WRONG_CLUSTER)) << round.status();
    if (!round.ok()) return;
    if (round->is_complete) promised_ = at_round_start_;
    if (round->data_ns == 0) promised_.clear();
    std::map<uint64_t, size_t> sizes = CheckRestoresToPrefixes(UINT64_MAX);
    for (const auto& [inode, size] : promised_) EXPECT_GE(sizes[inode], size) << "inode " << inode;
    // The other jobs run on their own threads, so their catalogue may be an older one.
    if (!OneIn(3)) catalogue_ = round->catalogue;
    if (!catalogue_.tables) return;
    site_.Tier(catalogue_).IgnoreError();
    if (OneIn(2) || site_.Sweep(catalogue_, OneIn(2) ? 100 : 0).value_or(0) == 0) return;
    for (const Catalogue& catalogue : round->catalogue.catalogues)
      CheckRestoresToPrefixes(catalogue.made_ns);
    for (const v1::MetaOp& op : std::exchange(late_ops_, {})) site_.Apply(op);
  }

  struct File {
    uint64_t inode = 0, parent = 0;
    std::string name;
  };
  std::mt19937 random_{static_cast<unsigned>(GetParam())};
  bool has_faults_ = true;
  FakeClock clock_;
  FakeBucket bucket_;
  FakeSite site_{bucket_, clock_};
  const uint64_t archived_ = site_.ns.Make(kRoot, "archived", v1::DIRECTORY);
  std::vector<File> files_;
  int names_ = 0;
  std::map<uint64_t, size_t> at_round_start_, promised_;  // sizes of archived files
  std::vector<v1::MetaOp> late_ops_;                      // their commit was in doubt
  CatalogueRound::Result catalogue_;
};

TEST_P(ArchiveModelTest, RandomFaults_LoseNothing_AndLeaveNoUnusedObject) {
  for (int round = 0; round < 30 && !HasFailure(); ++round) {
    SCOPED_TRACE(StrCat("seed ", GetParam(), ", round ", round));
    clock_.Advance(std::chrono::minutes(10 + random_() % 50));
    for (unsigned changes = random_() % 10; changes > 0; --changes) ChangeFiles();
    RunRound();
    CheckNoByteIsLost();
  }

  has_faults_ = false;
  for (int round = 0; round < 6 && !HasFailure(); ++round) {
    clock_.Advance(std::chrono::hours(48));
    RunRound();
  }
  CheckNoByteIsLost();
  std::set<std::string> named, stored;
  for (const File& file : files_)
    for (const v1::ChunkRecord& record : site_.ChunksOf(file.inode)) {
      const bool is_archived = file.parent == archived_;
      EXPECT_EQ(site_.replicated.contains(record.chunk().handle()),
                !is_archived || record.chunk().state() != v1::SEALED);
      EXPECT_EQ(ArchivedLength(record), is_archived ? site_.BytesOf(record.chunk()).size() : 0);
      for (const v1::ArchiveObject& object : record.objects())
        named.insert(ObjectKey(site_.uuid, file.inode, object));
    }
  for (const auto& [key, bytes] : bucket_.objects)
    if (ParseObjectKey(site_.uuid, key)) stored.insert(key);
  EXPECT_EQ(stored, named);
}

int ArchiveModelSeeds() {
  const char* seeds = std::getenv("APPENDFS_MODEL_SEEDS");
  return seeds ? std::atoi(seeds) : 24;
}

INSTANTIATE_TEST_SUITE_P(Seeds, ArchiveModelTest, testing::Range(0, ArchiveModelSeeds()));

}  // namespace
}  // namespace appendfs
