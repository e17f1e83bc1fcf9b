#include "master/chunks/cluster/sealed_chunk_map.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <fstream>
#include <random>

#include "master/chunks/registry/missing_replica_scanner.h"
#include "tests/common/test_seed.h"

namespace appendfs {
namespace {

class SealedChunkMapTest : public testing::Test {
 protected:
  static constexpr ChunkHandle kFirst{1}, kSecond{2}, kThird{3};

  SealedChunkMapTest() {
    map_->Commit(kFirst, parked_);
    map_->Commit(kSecond, parked_);
    leader_->UseSealed(map_->Lend());
  }

  const SealedChunk parked_{100, 7, Epoch(2), /*parked=*/true}, sealed_{100, 7, Epoch(2)};
  std::shared_ptr<SealedChunkMap> map_ = std::make_shared<SealedChunkMap>(SealedChunks(), true);
  std::optional<ChunkTable> leader_{std::in_place};
};

TEST_F(SealedChunkMapTest, LeaderFollowsTheLog_NothingIsStoredTwice) {
  EXPECT_EQ(leader_->FindSealed(kFirst), &map_->chunks().at(kFirst));
  map_->Commit(kFirst, sealed_);
  leader_->RemoveSealed(kSecond);
  EXPECT_EQ(map_->difference_count(), 2u);
  EXPECT_TRUE(leader_->FindSealed(kFirst)->parked())
      << "a commit must not change the leader's view";
  leader_->SealParked(kFirst);
  map_->Commit(kSecond, std::nullopt);
  EXPECT_EQ(map_->difference_count(), 0u);
}

TEST_F(SealedChunkMapTest, LeaderIsDeposedWithOperationsInFlight_NextTermHasTheCommittedState) {
  ServerState server;
  leader_->FindSealed(kFirst)->Set(server, ReplicaHealth::kGood);
  leader_->RemoveSealed(kSecond);  // never committed
  map_->Commit(kThird, sealed_);   // never seen by the leader
  EXPECT_EQ(map_->Lend(), nullptr);
  EXPECT_EQ(map_->CopyCommitted().size(), 3u);
  leader_.emplace();
  leader_->UseSealed(map_->Lend());
  EXPECT_EQ(leader_->sealed_count(), 3u);
  EXPECT_TRUE(leader_->FindSealed(kFirst)->replicas().empty());
  EXPECT_TRUE(leader_->FindSealed(kSecond)->parked());
  EXPECT_FALSE(leader_->FindSealed(kThird)->parked());
}

TEST_F(SealedChunkMapTest, CacheDropsTheMap_LeaderKeepsIt_AndRecordsNoDifferences) {
  map_->StopFollowingLog();
  leader_->RemoveSealed(kFirst);
  EXPECT_EQ(map_->difference_count(), 0u);
  map_.reset();
  EXPECT_NE(leader_->FindSealed(kSecond), nullptr);
}

TEST_F(SealedChunkMapTest, RandomChangesAcrossTerms_SummaryEqualsARecount) {
  std::mt19937 random(TestSeed());
  for (int step = 0; step < 100'000; ++step) {
    const ChunkHandle handle(random() % 40);
    v1::Chunk record;
    record.set_handle(handle.value());
    record.set_length(random() % 1000);
    record.set_state(random() % 2 ? v1::PARKED : v1::SEALED);
    ServerState server;
    server.slot = static_cast<ServerSlot>(random() % 8);
    server.mark = static_cast<uint8_t>(1 + random() % 2);
    switch (random() % 20) {
      case 0: leader_->AddSealed(record).Set(server, ReplicaHealth::kGood); break;
      case 1: leader_->RemoveSealed(handle); break;
      case 2: leader_->SealParked(handle); break;
      case 3: leader_->SetTier(handle, v1::TIER_COLD); break;
      case 4: map_->Commit(handle, SealedChunk(record)); break;
      case 5: map_->Commit(handle, std::nullopt); break;
      case 6:
        leader_->ForSomeSealed(handle, 5, [&](ChunkHandle visited, SealedChunk& chunk) {
          chunk.Drop(server.slot);
          if (random() % 2) leader_->FindSealed(visited)->Unconfirm(0);
        });
        break;
      case 7:
        if (random() % 20 != 0) break;
        leader_.emplace();
        map_->Commit(handle, SealedChunk(record));
        leader_->UseSealed(map_->Lend());
        break;
      case 8: {
        ChunkSummary recount;
        for (const auto& [any, chunk] : map_->chunks()) recount.Add(chunk);
        ASSERT_TRUE(leader_->UpdateSummary().groups() == recount.groups()) << "step " << step;
        break;
      }
      default:
        if (SealedChunk* chunk = leader_->FindSealed(handle))
          chunk->Set(server, static_cast<ReplicaHealth>(random() % 4));
    }
  }
}

TEST_F(SealedChunkMapTest, SameReplicasInAnotherOrder_ShareAGroup) {
  ServerState server;
  for (server.slot = 1; server.slot <= 3; ++server.slot)
    leader_->FindSealed(kFirst)->Set(server, ReplicaHealth::kGood);
  for (server.slot = 3; server.slot >= 1; --server.slot)
    leader_->FindSealed(kSecond)->Set(server, ReplicaHealth::kGood);
  const ChunkSummary::Groups& groups = leader_->UpdateSummary().groups();
  ASSERT_EQ(groups.size(), 1u);
  EXPECT_EQ(groups.begin()->second, (ChunkSummary::Totals{.chunks = 2, .bytes = 200}));
}

TEST_F(SealedChunkMapTest, LargeMapIsReplaced_ItsMemoryIsReturned) {
  if (::mallinfo2().uordblks == 0) GTEST_SKIP() << "this is not glibc's allocator";
  const auto resident_pages = [] {
    int64_t size = 0, resident = 0;
    std::ifstream("/proc/self/statm") >> size >> resident;
    return resident;
  };
  const auto load = [&] {
    SealedChunks chunks;
    for (uint64_t handle = 1; handle <= 1'000'000; ++handle)
      chunks.emplace_hint(chunks.end(), handle, sealed_);
    leader_->LoadSealed(std::move(chunks));
  };
  ::malloc_trim(0);
  const int64_t before = resident_pages();
  load();
  const int64_t one_map = resident_pages() - before;
  load();
  EXPECT_LT(resident_pages() - before, one_map * 3 / 2);
}

// Chunk N has one replica, on server 1 + N % kServers. All servers have registered again since.
class MissingReplicaScannerTest : public testing::Test {
 protected:
  static constexpr uint64_t kServers = 50, kChunks = 50'000;

  MissingReplicaScannerTest() {
    for (uint64_t id = 1; id <= kServers; ++id) servers_.Register(ServerId(id), {}, now_);
    v1::Chunk record;
    for (uint64_t handle = 1; handle <= kChunks; ++handle) {
      record.set_handle(handle);
      chunks_.AddSealed(record);
      Confirm(handle);
    }
    for (uint64_t id = 1; id <= kServers; ++id) servers_.Register(ServerId(id), {}, now_);
  }
  static ServerId HolderOf(uint64_t handle) { return ServerId(1 + handle % kServers); }
  void Confirm(uint64_t handle) {
    chunks_.FindSealed(ChunkHandle(handle))
        ->Set(*servers_.Find(HolderOf(handle)), ReplicaHealth::kGood);
  }
  bool IsListed(uint64_t handle) {
    return !chunks_.FindSealed(ChunkHandle(handle))->replicas().empty();
  }
  void RunTicks() {
    for (int tick = 0; tick < 20; ++tick) scanner_.OnTick(now_);
  }

  const Duration now_ = std::chrono::seconds(1000);
  ServerTable servers_{{.dead_after = std::chrono::seconds(2)}, now_};
  ChunkTable chunks_;
  RepairPlanner repair_{chunks_, servers_, {}};
  MissingReplicaScanner scanner_{chunks_, servers_, repair_};
};

TEST_F(MissingReplicaScannerTest, AllServersReport_TwoPassesFindWhatIsMissing) {
  const auto is_missing = [](uint64_t handle) { return handle % 9973 == 1; };
  for (uint64_t handle = 1; handle <= kChunks; ++handle)
    if (!is_missing(handle)) Confirm(handle);
  for (uint64_t id = 1; id <= kServers; ++id) scanner_.OnReported(ServerId(id), now_);
  EXPECT_FALSE(servers_.Find(ServerId(kServers))->report_checked);
  RunTicks();
  EXPECT_EQ(scanner_.scanned_chunks(), 2 * kChunks);
  for (uint64_t handle = 1; handle <= kChunks; ++handle)
    ASSERT_NE(IsListed(handle), is_missing(handle)) << "chunk=" << handle;
  for (const ServerState& server : servers_.all()) EXPECT_TRUE(server.report_checked);
  EXPECT_EQ(repair_.waiting(), 6u);
}

TEST_F(MissingReplicaScannerTest, NothingIsMissing_NoChunkIsScanned) {
  for (uint64_t handle = kServers; handle <= kChunks; handle += kServers) Confirm(handle);
  scanner_.OnReported(HolderOf(kServers), now_);
  EXPECT_TRUE(servers_.Find(HolderOf(kServers))->report_checked);
  EXPECT_EQ(scanner_.scanned_chunks(), 0u);
}

TEST_F(MissingReplicaScannerTest, ServerRegistersAgainDuringThePass_ItsReplicasAreKept) {
  const ServerId server = HolderOf(kChunks);
  scanner_.OnReported(server, now_);
  servers_.Register(server, {}, now_);
  RunTicks();
  EXPECT_TRUE(IsListed(kChunks));
  EXPECT_TRUE(IsListed(kChunks - 1)) << "its server has not reported yet";
  EXPECT_FALSE(servers_.Find(server)->report_checked);
}

}  // namespace
}  // namespace appendfs
