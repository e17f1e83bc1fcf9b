#include "master/chunks/repair/balancer.h"

#include <gtest/gtest.h>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr uint64_t kMiB = 1 << 20;

// Four servers. The first is nearly full and the last is empty.
class BalancerTest : public testing::Test {
 protected:
  BalancerTest() {
    for (uint64_t id = 1; id <= 4; ++id) {
      v1::RegisterRequest request;
      request.set_address(StrCat("cs", id));
      request.set_start_id(id);
      v1::HeartbeatRequest beat;
      beat.set_server_id(id);
      beat.set_registration(servers_.Register(ServerId(id), request, now_).number);
      beat.set_capacity_bytes(1000 * kMiB);
      beat.set_available_bytes(id == 1 ? 100 * kMiB : id == 4 ? 1000 * kMiB : 500 * kMiB);
      EXPECT_TRUE(servers_.Heartbeat(beat, now_));
      servers_.SetReported(ServerId(id));
    }
  }
  // Adds a chunk with replicas on the first three servers.
  void AddChunk(uint64_t handle, uint64_t length, v1::ChunkState state = v1::SEALED) {
    v1::Chunk record;
    record.set_handle(handle);
    record.set_epoch(1);
    record.set_state(state);
    record.set_length(length);
    SealedChunk& chunk = chunks_.AddSealed(record);
    for (uint64_t id = 1; id <= 3; ++id)
      chunk.Set(*servers_.Find(ServerId(id)), ReplicaHealth::kGood);
  }

  const Duration now_ = std::chrono::seconds(1000);
  ServerTable servers_{{.dead_after = std::chrono::seconds(2)}, now_};
  ChunkTable chunks_;
  Balancer balancer_{chunks_, servers_};
};

TEST_F(BalancerTest, ManyChunks_AreScannedInRounds) {
  constexpr uint64_t kEmpty = 50'000;  // moving these would not help
  for (uint64_t handle = 1; handle <= kEmpty; ++handle) AddChunk(handle, 0);
  AddChunk(kEmpty + 1, kMiB);
  int rounds = 1;
  while (balancer_.PlanRound(10, now_).empty()) {
    ASSERT_FALSE(balancer_.all_seen());
    ++rounds;
  }
  EXPECT_EQ(rounds, 3);
  EXPECT_TRUE(balancer_.all_seen()) << "the next round starts from the beginning";
  const std::vector<Balancer::Move> none = balancer_.PlanRound(10, now_);
  EXPECT_TRUE(none.empty());
  EXPECT_FALSE(balancer_.all_seen());
}

TEST_F(BalancerTest, ParkedChunk_IsMoved) {
  AddChunk(1, kMiB, v1::PARKED);
  EXPECT_EQ(balancer_.PlanRound(10, now_).size(), 1u);
}

TEST_F(BalancerTest, NothingToDo_IsAllSeen) {
  for (uint64_t handle = 1; handle <= 30'000; ++handle) AddChunk(handle, 0);
  EXPECT_TRUE(balancer_.PlanRound(10, now_).empty());
  ASSERT_FALSE(balancer_.all_seen());
  EXPECT_TRUE(balancer_.PlanRound(100, now_).empty()) << "they may differ by that much";
  EXPECT_TRUE(balancer_.all_seen());
}

}  // namespace
}  // namespace appendfs
