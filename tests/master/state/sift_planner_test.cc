// Tests the summaries and lists with which a search leaves out files.

#include "master/state/sift_planner.h"

#include <gmock/gmock.h>

#include <random>

#include "common/str_cat.h"
#include "master/state/search_plan.h"
#include "master/tables/layout.h"
#include "tests/common/test_seed.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

class SiftPlannerTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kTick = 1'000'000'000;

  SiftPlannerTest() {
    ns_.before_commit = [this](Overlay& changes) {
      changes.Put(Table::kMeta, layout::kAppliedIndexKey, layout::EncodeNumber(++index_));
      cache_.BeforeCommit(changes, index_);
    };
    v1::MetaOp op;
    op.mutable_start_master();
    ns_.Run(op);
    request_.add_directories(kRoot);
    request_.set_from_sequence(1);
    request_.mutable_summarize()->set_uid(99);
    request_.mutable_summarize()->set_prunes(true);
  }

  v1::PlanSearchResponse Plan(SearchSummaries& cache) const {
    const SiftSources sources{cache, [](ChunkHandle) { return ServerId(1); },
                              [](ServerId server) { return StrCat("cs", server); }};
    return PlanSearch(ns_.tables(), request_, &sources);
  }
  v1::PlanSearchResponse::Directory PlanRoot() { return Plan(cache_).directories(0); }

  // Appends ten bytes to a new or empty file in the next second, and rotates it.
  void AppendAndRotate(const std::string& name) {
    ns_.SetTime(ns_.now() + kTick);
    const uint64_t inode = ns_.Find(kRoot, name) ? ns_.Find(kRoot, name) : ns_.Make(kRoot, name);
    const uint64_t handle = ns_.Reserve();
    if (!ns_.Run(ns_.AllocateOp(inode, 0, handle)).has_error()) ns_.Seal(handle, 10, ns_.now());
    v1::MetaOp op;
    op.mutable_rotate()->set_parent(kRoot);
    op.mutable_rotate()->set_name(name);
    op.mutable_rotate()->set_inode(inode);
    ns_.Run(op);
  }
  void Chmod(uint64_t inode, uint32_t mode) {
    v1::MetaOp op;
    ns_.AssignMutationId(*op.mutable_set_attributes()->mutable_mutation());
    op.mutable_set_attributes()->set_inode(inode);
    op.mutable_set_attributes()->set_mode(mode);
    ns_.Run(op);
  }
  void SearchLogsSince(uint64_t second) {
    request_.set_with_logs(true);
    request_.set_skips_rotated(true);
    request_.set_since_ns(second * kTick);
    request_.mutable_summarize()->set_has_times(true);
  }

  TinyNamespace ns_;
  uint64_t index_ = 0;
  SearchSummaries cache_;
  v1::PlanSearchRequest request_;
};

TEST_F(SiftPlannerTest, RandomChanges_CachedPlanEqualsAFreshOne) {
  std::mt19937_64 random(TestSeed());
  for (int step = 0; step < 600; ++step) {
    const std::vector<std::string> names = ns_.List(kRoot);
    const std::string log = StrCat("log", random() % 3);
    const std::string name = names.empty() ? log : names[random() % names.size()];
    const uint64_t inode = ns_.Find(kRoot, name);
    switch (random() % 8) {
      case 0: Chmod(inode, random() % 2 == 0 ? 0600 : 0644); break;
      case 1: ns_.Run(ns_.AllocateOp(inode, 0, ns_.Reserve())); break;
      case 2: ns_.Run(ns_.UnlinkOp(kRoot, name)); break;
      case 3: ns_.Run(ns_.RenameOp(kRoot, name, kRoot, StrCat("moved", step))); break;
      case 4: ns_.Run(ns_.LinkOp(inode, kRoot, StrCat("link", step))); break;
      default: AppendAndRotate(log);
    }
    SearchLogsSince(random() % (ns_.now() / kTick + 1));
    if (random() % 2 == 0) {
      request_.set_with_logs(false);
      request_.set_since_ns(0);
    }
    request_.set_from_sequence(request_.since_ns() / 1000 + 1);
    SearchSummaries empty;
    ASSERT_EQ(Plan(cache_).DebugString(), Plan(empty).DebugString()) << "step " << step;
  }
}

TEST_F(SiftPlannerTest, TimeRange_ListsItsFilesAndTheLastByteBeforeThem) {
  for (int i = 0; i < 9; ++i) AppendAndRotate("app.log");
  SearchLogsSince(8);
  const v1::PlanSearchResponse plan = Plan(cache_);
  EXPECT_TRUE(plan.directories(0).is_pruned());
  v1::SiftedChunks chunks;
  ASSERT_TRUE(chunks.ParseFromString(plan.sift_lists(0).chunks()));
  EXPECT_THAT(chunks.kinds(), ::testing::ElementsAre(v1::SiftedChunks::TEXT, v1::SiftedChunks::TEXT,
                                                     v1::SiftedChunks::LAST_BYTE));
}

TEST_F(SiftPlannerTest, GapInTheRange_IsNotPruned) {
  for (int i = 0; i < 9; ++i) AppendAndRotate("app.log");
  ASSERT_FALSE(ns_.Run(ns_.UnlinkOp(kRoot, ns_.List(kRoot)[3])).has_error());
  SearchLogsSince(7);
  EXPECT_TRUE(PlanRoot().is_pruned());
  SearchLogsSince(2);
  EXPECT_FALSE(PlanRoot().is_pruned());
  EXPECT_EQ(PlanRoot().listing().entries_size(), 1);
}

TEST_F(SiftPlannerTest, UnreadableFile_IsInNoList) {
  const uint64_t file = ns_.Make(kRoot, "auth.log");
  ns_.Seal(ns_.Allocate(file), 10);
  EXPECT_EQ(Plan(cache_).sift_lists_size(), 1);
  Chmod(file, 0640);
  EXPECT_EQ(Plan(cache_).sift_lists_size(), 0);
  EXPECT_THAT(PlanRoot().summary().unsifted(), ::testing::ElementsAre(file));
}

TEST_F(SiftPlannerTest, LargeDirectory_IsReadInSeveralRequests) {
  for (int i = 0; i < 9000; ++i) ns_.Make(kRoot, StrCat("job", i));
  EXPECT_TRUE(PlanRoot().is_pending());
  EXPECT_EQ(PlanRoot().summary().files_size(), 9000);
}

}  // namespace
}  // namespace appendfs
