#include "master/chunks/cluster/copyset_placement.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "common/str_cat.h"
#include "master/chunks/cluster/copyset_planner.h"
#include "master/chunks/repair/balancer.h"

namespace appendfs {
namespace {

// Twelve servers in four racks, with their copysets.
class CopysetPlacementTest : public testing::Test {
 protected:
  static constexpr uint64_t kServers = 12, kChunkBytes = 1 << 20, kCapacityBytes = 1000 << 20;

  CopysetPlacementTest() {
    std::vector<CopysetServer> all;
    for (ServerId id(1); id.value() <= kServers; id = id.Next()) {
      v1::RegisterRequest request;
      request.set_domain(StrCat("rack=r", id.value() % 4, ",host=h", id));
      servers_.Register(id, request, now_);
      servers_.SetReported(id);
      SendHeartbeat(id);
      all.push_back({id, servers_.Find(id)->domain_ids, kCapacityBytes});
    }
    servers_.SetCopysets(CopysetTable(PlanCopysets({}, all, 16)));
  }
  void SendHeartbeat(ServerId id, uint64_t append_byte_rate = 0) {
    v1::HeartbeatRequest beat;
    beat.set_server_id(id.value());
    beat.set_registration(1);
    beat.set_capacity_bytes(kCapacityBytes);
    beat.set_available_bytes(kCapacityBytes - used_[id]);
    beat.mutable_pressure()->set_append_byte_rate(append_byte_rate);
    EXPECT_TRUE(servers_.Heartbeat(beat, now_));
  }
  // Places a chunk, and counts it as open.
  ChunkPlacement Place(uint64_t writer, ServerId previous_primary = {}) {
    ChunkPlacement placement =
        PlaceChunkInCopyset(servers_, kChunkBytes, now_, {ClientId(writer), previous_primary})
            .value();
    EXPECT_TRUE(servers_.copysets().Find(placement.members));
    for (ServerId id : placement.members) servers_.AddOpenReplica(id, id == placement.primary, 1);
    return placement;
  }
  void AddReplica(SealedChunk& chunk, ServerId id) {
    chunk.Set(*servers_.Find(id), ReplicaHealth::kGood);
    used_[id] += kChunkBytes;
    SendHeartbeat(id);
  }
  void AddChunks(size_t count, const Copyset& holders) {
    v1::Chunk record;
    record.set_state(v1::SEALED);
    record.set_length(kChunkBytes);
    for (size_t i = 0; i < count; ++i) {
      record.set_handle(chunks_.sealed_count() + 1);
      SealedChunk& chunk = chunks_.AddSealed(record);
      for (ServerId id : holders) AddReplica(chunk, id);
    }
  }
  std::vector<ServerId> HoldersOf(const SealedChunk& chunk) const {
    std::vector<ServerId> holders;
    for (const SealedChunk::Replica& replica : chunk.replicas())
      holders.push_back(servers_.AtSlot(replica.server).id);
    return holders;
  }
  // Runs the balancer until a whole pass finds nothing to do. Returns the number of replicas moved.
  size_t Balance() {
    size_t moved = 0;
    for (int round = 0; round < 1000; ++round) {
      const bool from_start = balancer_.all_seen();
      const std::vector<Balancer::Move> moves = balancer_.PlanRound(10, now_);
      if (moves.empty() && from_start && balancer_.all_seen()) return moved;
      for (Balancer::Move move : moves) {
        SealedChunk& chunk = *chunks_.FindSealed(move.handle);
        move.then.insert(move.then.begin(), {move.from, move.to});
        for (const ReplicaMove& step : move.then) {
          EXPECT_TRUE(chunk.Drop(servers_.SlotOf(step.from)));
          used_[step.from] -= kChunkBytes;
          SendHeartbeat(step.from);
          AddReplica(chunk, step.to);
          std::set<uint64_t> racks;
          for (ServerId id : HoldersOf(chunk)) racks.insert(id.value() % 4);
          EXPECT_EQ(racks.size(), 3u) << "a step has lost a rack";
          ++moved;
        }
        EXPECT_TRUE(servers_.copysets().Find(HoldersOf(chunk)));
      }
    }
    ADD_FAILURE() << "balancing does not terminate";
    return moved;
  }

  const Duration now_ = std::chrono::seconds(1000);
  std::map<ServerId, uint64_t> used_;
  ServerTable servers_{{.dead_after = std::chrono::seconds(2)}, now_};
  ChunkTable chunks_;
  Balancer balancer_{chunks_, servers_};
};

TEST_F(CopysetPlacementTest, OneWritersFiles_ShareCopysetAndPrimary) {
  const ChunkPlacement first = Place(7);
  for (int file = 0; file < 100; ++file) {
    const ChunkPlacement next = Place(7);
    EXPECT_EQ(next.members, first.members);
    EXPECT_EQ(next.primary, first.primary);
  }
}

TEST_F(CopysetPlacementTest, ManyWriters_UseAllServersAlike) {
  for (uint64_t writer = 1; writer <= 1200; ++writer) Place(writer);
  for (const ServerState& server : servers_.all()) {
    EXPECT_NEAR(server.open_chunks, 300, 75);
    EXPECT_NEAR(server.primaries, 100, 40);
  }
}

TEST_F(CopysetPlacementTest, OneWriterWithThousandsOfFiles_UsesSeveralCopysets) {
  for (int file = 0; file < 2000; ++file) Place(7);
  for (const ServerState& server : servers_.all()) EXPECT_LT(server.open_chunks, 1500u);
}

TEST_F(CopysetPlacementTest, MemberIsFullerOrSuspect_WriterMovesOnWithAllItsFiles) {
  const ServerId fuller = Place(7).members[0];
  used_[fuller] = kCapacityBytes / 10;
  SendHeartbeat(fuller);
  const std::vector<ServerId> second = Place(7).members;
  EXPECT_EQ(std::ranges::count(second, fuller), 0);
  EXPECT_EQ(Place(7).members, second);
  servers_.Suspect(second[0], now_, false);
  EXPECT_EQ(std::ranges::count(Place(7).members, second[0]), 0);
}

TEST_F(CopysetPlacementTest, PrimaryIsBusy_ALoneStreamStays_SeveralSpreadOut) {
  const ServerId primary = Place(7).primary;
  SendHeartbeat(primary, 100 << 20);
  EXPECT_EQ(Place(7, primary).primary, primary);
  std::set<ServerId> primaries;
  for (int stream = 0; stream < 3; ++stream) primaries.insert(Place(7, primary).primary);
  EXPECT_EQ(primaries.size(), 3u);
  EXPECT_FALSE(primaries.contains(primary));
}

TEST_F(CopysetPlacementTest, EveryCopysetHasAFullMember_ChunkGoesWhereThereIsSpace) {
  for (ServerId id(3); id.value() <= kServers; id = id.Next()) {
    used_[id] = kCapacityBytes;
    SendHeartbeat(id);
  }
  EXPECT_EQ(PlaceChunkInCopyset(servers_, kChunkBytes, now_)->members.size(), 2u);
  EXPECT_TRUE(
      HasReason(PlaceChunkInCopyset(servers_, kCapacityBytes, now_).status(), v1::NO_SPACE));
}

TEST_F(CopysetPlacementTest, ChunksOnEverySet_MigrateWithAtMostTwoMovesEach) {
  size_t outside = 0;
  for (uint64_t a = 1; a <= kServers; ++a)
    for (uint64_t b = a + 1; b <= kServers; ++b)
      for (uint64_t c = b + 1; c <= kServers; ++c) {
        if (std::set{a % 4, b % 4, c % 4}.size() < 3) continue;
        const Copyset holders{ServerId(a), ServerId(b), ServerId(c)};
        AddChunks(5, holders);
        outside += servers_.copysets().Find(holders) ? 0 : 5;
      }
  const size_t moved = Balance();
  EXPECT_GE(moved, outside);
  EXPECT_LE(moved, 2 * outside);
  chunks_.ForEachSealed([&](ChunkHandle, const SealedChunk& chunk) {
    EXPECT_TRUE(servers_.copysets().Find(HoldersOf(chunk)));
  });
}

TEST_F(CopysetPlacementTest, OneCopysetIsNearlyFull_BalancingEvensItOutAndEnds) {
  AddChunks(900, servers_.copysets().members(0));
  Balance();
  EXPECT_LE(balancer_.Difference(now_), 11);
}

}  // namespace
}  // namespace appendfs
