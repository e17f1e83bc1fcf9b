#include "master/archive/settled_files.h"

#include <gtest/gtest.h>

#include <random>

#include "common/str_cat.h"
#include "master/archive/tier_policy.h"
#include "tests/master/archive/fake_site.h"

namespace appendfs {
namespace {

struct SettlingSite {
  SettlingSite() {
    clock.Advance(std::chrono::hours(24 * 1000));
    site.SetRule(archived, 3600);
  }
  uint64_t Write(uint64_t directory, const std::string& name) {
    const uint64_t file = site.MakeInOwnGroup(directory, name);
    site.Append(file, "a line\n");
    site.Seal(file);
    return file;
  }
  void RunRound() { EXPECT_TRUE(site.Tier(site.Round().value().catalogue).ok()); }
  std::set<uint64_t> Visited(const KeyValueReader& tables) {
    std::set<uint64_t> files;
    const auto visit = [&files](const v1::ChunkRecord& record, const FileArchivePolicy&) {
      files.insert(record.chunk().inode());
      return absl::OkStatus();
    };
    EXPECT_TRUE(ScanChunksWithPolicy(site.context(), tables, ScanFor::kTiers, visit).ok());
    return files;
  }
  // Lists the uploads and the steps that scans of `tables` find.
  std::string Work(const KeyValueReader& tables) {
    std::string work;
    for (const ScanFor kind : {ScanFor::kUploads, ScanFor::kTiers, ScanFor::kTiersAndLocks}) {
      const auto visit = [&](const v1::ChunkRecord& record, const FileArchivePolicy& policy) {
        const ChunkHandle handle(record.chunk().handle());
        const TierStep step = NextTierStep(record, policy, site.ReplicasOf(handle),
                                           clock.WallNanos(), kind == ScanFor::kTiersAndLocks);
        if (kind == ScanFor::kUploads ? policy.is_archived && NextUploadOffset(record)
                                      : step != TierStep::kNone)
          work += StrCat(handle, ":", static_cast<int>(step), " ");
        return absl::OkStatus();
      };
      EXPECT_TRUE(ScanChunksWithPolicy(site.context(), tables, kind, visit).ok());
    }
    return work;
  }
  std::string Usage() { return CountArchiveUsage(site, clock.WallNanos())->ShortDebugString(); }

  FakeClock clock;
  FakeBucket bucket;
  FakeSite site{bucket, clock};
  const uint64_t archived = site.ns.Make(kRoot, "archived", v1::DIRECTORY);
};

class SettledFilesTest : public testing::Test, protected SettlingSite {};

TEST_F(SettledFilesTest, Scan_ReadsWhatHasChangedOrIsDue_AndEverythingDaily) {
  const uint64_t old = Write(archived, "old"), local = Write(kRoot, "local");
  clock.Advance(std::chrono::minutes(40));
  const uint64_t recent = Write(archived, "recent");
  RunRound();
  EXPECT_EQ(Visited(*site.Snapshot()), std::set<uint64_t>());
  site.Append(recent, "more\n");
  EXPECT_EQ(Visited(*site.Snapshot()), std::set{recent});
  clock.Advance(std::chrono::minutes(30));
  EXPECT_EQ(Visited(*site.Snapshot()), (std::set{old, recent}));
  RunRound();
  RunRound();
  EXPECT_EQ(Visited(*site.Snapshot()), std::set{recent});  // an open chunk grows unnoticed
  clock.Advance(std::chrono::hours(24));
  EXPECT_EQ(Visited(*site.Snapshot()), (std::set{old, local, recent}));
}

TEST_F(SettledFilesTest, ChangeDuringAScan_IsNotSettledByIt) {
  const uint64_t file = Write(kRoot, "log");
  SettledFiles& settled = *site.settled_files();
  const auto scan_during = [&](const std::function<void()>& change) {
    const auto view = settled.ViewOf(*site.Snapshot(), clock.WallNanos(), false).value();
    change();
    settled.Update(view, {{file / SettledFiles::kInodesPerGroup, {}}},
                   std::make_shared<SettledFiles::Inodes>());
  };
  scan_during([&] { site.Apply(site.ns.LinkOp(file, archived, "log")); });
  EXPECT_NE(Work(*site.Snapshot()), "");
  scan_during([&] { site.Append(file, "more\n"); });
  EXPECT_EQ(Visited(*site.Snapshot()), std::set{file});
}

// Changes files, names, rules, replicas or the time. Some of its operations are refused.
void ChangeAtRandom(SettlingSite& world, const std::vector<uint64_t>& directories,
                    std::mt19937& random) {
  FakeSite& site = world.site;
  const uint64_t from = directories[random() % directories.size()];
  const uint64_t to = directories[random() % directories.size()];
  const std::string name = StrCat(random() % 2);
  const uint64_t file = site.ns.Find(from, name);
  if (file == 0) {
    random() % 4 == 0 ? site.MakeInOwnGroup(from, name) : world.Write(from, name);
    return;
  }
  v1::MetaOp op;
  switch (random() % 16) {
    case 0: return site.Append(file, "more\n");
    case 1: return site.Seal(file);
    case 2: op = site.ns.LinkOp(file, to, StrCat("link", random())); break;
    case 3: op = site.ns.UnlinkOp(from, name); break;
    case 4: op = site.ns.RenameOp(from, name, to, name); break;
    case 5:
      op = site.ns.RenameOp(site.ns.AttributesOf(directories.back()).parent(), "tree", to, "tree");
      break;
    case 6: return site.SetRule(from, random() % 3 * 1800);
    case 7:
      op.mutable_set_archive_rule()->set_inode(from);
      if (random() % 2 == 0) op.mutable_set_archive_rule()->mutable_rule()->set_exempt(true);
      break;
    case 8:
      for (const v1::ChunkRecord& record : site.ChunksOf(file))
        if (record.chunk().tier() == v1::TIER_ARCHIVED)
          site.replicated.erase(record.chunk().handle());
      return;
    case 9: return world.clock.Advance(std::chrono::minutes(25));
    case 10:
      op.mutable_set_retention()->set_inode(from);
      op.mutable_set_retention()->set_keep_seconds(100'000);
      if (random() % 8 != 0) return;  // retention refuses most other changes
      break;
    default:
      op.mutable_count_quotas();
      while (site.Apply(op).id() != 0) continue;
      return world.RunRound();
  }
  site.Apply(op);
}

TEST(SettledFilesModelTest, RandomChanges_ScansFindTheSameWorkAndUsageAsFullOnes) {
  for (unsigned seed = 0; seed < 12; ++seed) {
    std::mt19937 random(seed);
    SettlingSite world;
    FakeSite& site = world.site;
    const std::vector<uint64_t> directories = {kRoot, world.archived,
                                               site.ns.Make(kRoot, "other", v1::DIRECTORY),
                                               site.ns.Make(kRoot, "tree", v1::DIRECTORY)};
    std::unique_ptr<KeyValueReader> older;  // tiering works on the tables of a catalogue
    for (int step = 0; step < 120; ++step) {
      if (step % 5 == 0) older = site.Snapshot();
      ChangeAtRandom(world, directories, random);
      const auto describe = [&](bool skips) {
        site.skips_settled = skips;
        const std::string work = StrCat(world.Work(*site.Snapshot()), "| ", world.Work(*older));
        return step % 2 == 0 ? work : work + world.Usage();
      };
      const std::string expected = describe(false);
      ASSERT_EQ(describe(true), expected) << "seed " << seed << ", step " << step;
    }
  }
}

}  // namespace
}  // namespace appendfs
