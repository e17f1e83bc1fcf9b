#include "master/chunks/cluster/sealed_chunk_map.h"

#include <gtest/gtest.h>

#include "master/chunks/registry/missing_replica_scanner.h"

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
