// Tests the status of a cluster with too many chunks to scan them for each request.

#include "common/util/crc32c.h"
#include "tests/master/chunks/manager_fixture.h"

namespace appendfs {
namespace {

class ManagerLargeStatusTest : public ManagerTest {
 protected:
  static constexpr uint32_t kChunks = 51'000;

  // Restarts the master with kChunks sealed chunks on three servers.
  void SetUp() override {
    options_.chunk_map_cache = nullptr;
    StartCluster(3);
    v1::ChunkRecord record;
    v1::Chunk& chunk = *record.mutable_chunk();
    chunk.set_inode(MakeFile("large").value());
    StopMaster();
    Overlay changes(tables_.get());
    first_ = TakeNumbers(changes, layout::kNextHandleKey, kChunks).value();
    chunk.set_epoch(1);
    chunk.set_state(v1::SEALED);
    chunk.set_length(1);
    chunk.set_crc32c(Crc32c("x"));
    for (uint32_t index = 0; index < kChunks; ++index) {
      chunk.set_handle(first_ + index);
      chunk.set_index(index);
      PutChunk(changes, record);
      for (size_t server = 0; server < fleet_.size(); ++server)
        fleet_[server].replicas[chunk.handle()] = {.epoch = Epoch(1), .data = "x", .sealed = true};
    }
    ASSERT_TRUE(tables_->Commit(changes).ok());
    StartCluster(3);
    ASSERT_EQ(Status().health(), "ok") << Status().ShortDebugString();
  }

  uint64_t first_ = 0;
};

TEST_F(ManagerLargeStatusTest, AllCounts_AreCurrent) {
  const auto idle = OpenTail(MakeFile("idle"));
  ASSERT_TRUE(idle.ok()) << idle.status();
  WriteAll(*idle, "line");
  v1::ServerEvent& event = fleet_[PrimaryOf(*idle)].events.emplace_back();
  event.set_kind(v1::ServerEvent::CHUNK_IS_IDLE);
  event.set_handle(idle->handle());
  event.set_epoch(idle->epoch());
  DamageAll(first_);
  time_.RunFor(std::chrono::seconds(1));
  EXPECT_EQ(Status().chunks(), kChunks + 1);
  EXPECT_EQ(Status().open_chunks(), 0u);
  EXPECT_EQ(Status().parked_chunks(), 1u);
  EXPECT_EQ(Status().lost_chunks(), 1u);
  EXPECT_EQ(Status().damaged_replicas(), 3u);
  EXPECT_EQ(Status().health(), "critical");

  // The first status that shows the server as down also counts all its chunks.
  fleet_.Kill(0);
  ASSERT_TRUE(
      time_.RunUntil([&] { return Status().servers_alive() == 2; }, std::chrono::seconds(10)));
  EXPECT_EQ(Status().under_replicated_chunks(), kChunks + 1);
}

}  // namespace
}  // namespace appendfs
