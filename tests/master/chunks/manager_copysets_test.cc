#include <gtest/gtest.h>

#include <map>
#include <set>

#include "tests/master/chunks/manager_fixture.h"

namespace appendfs {
namespace {

class ManagerCopysetsTest : public ManagerTest {
 protected:
  static constexpr int kFiles = 40;
  using Holders = std::map<uint64_t, std::set<uint64_t>>;  // the live servers of each chunk

  // Gives each file a chunk from another writer. Half of them are sealed, and the others parked.
  void WriteFiles() {
    for (int file = 0; file < kFiles; ++file) {
      v1::OpenTailRequest request;
      request.set_client_id(100 + file);
      request.set_inode(MakeFile(StrCat("file", file)).value());
      std::optional<v1::Chunk> chunk;
      manager_->OpenTail(request, time_.Monotonic() + std::chrono::seconds(5),
                         [&](absl::StatusOr<v1::Chunk> tail) { chunk = tail.value(); });
      ASSERT_TRUE(time_.RunUntil([&] { return chunk.has_value(); }, std::chrono::seconds(5)));
      WriteAll(*chunk, "line\n");
      v1::ServerEvent& event = fleet_[PrimaryOf(*chunk)].events.emplace_back();
      event.set_kind(file % 2 ? v1::ServerEvent::CHUNK_IS_IDLE
                              : v1::ServerEvent::REPLICA_MUST_MOVE);
      event.set_handle(chunk->handle());
      event.set_epoch(chunk->epoch());
    }
    time_.RunFor(std::chrono::seconds(1));
    ASSERT_EQ(Status().parked_chunks(), kFiles / 2u);
  }
  void Configure(v1::BalanceRequest::Switch balancing, uint32_t scatter_width = 0) {
    v1::BalanceRequest request;
    request.set_balancing(balancing);
    request.set_scatter_width(scatter_width);
    manager_->fleet().Balance(request, "test", [](const auto& done) { EXPECT_TRUE(done.ok()); });
    time_.RunFor(std::chrono::milliseconds(100));
  }
  Holders AllHolders() {
    Holders holders;
    for (size_t i = 0; i < fleet_.size(); ++i)
      for (const auto& [handle, replica] : fleet_[i].replicas)
        if (fleet_[i].health == FakeServer::Health::kUp) holders[handle].insert(fleet_[i].id);
    return holders;
  }
  size_t FullestServer() {
    size_t fullest = 0;
    for (size_t i = 0; i < fleet_.size(); ++i)
      if (fleet_[i].replicas.size() > fleet_[fullest].replicas.size()) fullest = i;
    return fullest;
  }
  v1::FleetSettings StoredSettings() {
    return GetRecord<v1::FleetSettings>(*tables_, Table::kMeta, layout::kFleetSettingsKey)
        .value()
        .value_or(v1::FleetSettings());
  }
  // Expects that every chunk has its bytes on exactly three live servers, which form a copyset.
  void ExpectAllInCopysets() {
    const v1::FleetSettings stored = StoredSettings();
    const std::vector<uint64_t> ids(stored.copysets().begin(), stored.copysets().end());
    const CopysetTable copysets = CopysetTable::Decode(ids);
    const Holders holders = AllHolders();
    EXPECT_EQ(holders.size(), size_t{kFiles});
    std::set<std::set<uint64_t>> in_use;
    for (const auto& [handle, servers] : holders) {
      EXPECT_TRUE(copysets.Find(std::vector<ServerId>(servers.begin(), servers.end())))
          << "chunk=" << handle << " is on " << testing::PrintToString(servers);
      for (uint64_t id : servers) EXPECT_EQ(fleet_.ById(id)->replicas.at(handle).data, "line\n");
      in_use.insert(servers);
    }
    const v1::CopysetStatus status = Status().copysets();
    EXPECT_EQ(status.chunks_outside(), 0u);
    EXPECT_EQ(status.in_use(), in_use.size());
    EXPECT_EQ(status.planned(), copysets.size());
  }
  void RestartMaster() {
    StopMaster();
    StartMaster();
  }
};

TEST_F(ManagerCopysetsTest, ServerIsLost_ItsChunksAreRepairedIntoCopysets_AlsoAcrossAFailover) {
  StartCluster(12);
  Configure(v1::BalanceRequest::OFF, 6);
  WriteFiles();
  ExpectAllInCopysets();
  EXPECT_DOUBLE_EQ(Status().copysets().loss_probability(), Status().copysets().in_use() / 220.0);
  fleet_.Kill(FullestServer());
  time_.RunFor(std::chrono::seconds(10));
  ExpectAllInCopysets();
  fleet_.Kill(FullestServer());
  time_.RunFor(std::chrono::seconds(3));
  RestartMaster();
  time_.RunFor(std::chrono::seconds(40));
  ExpectAllInCopysets();
}

TEST_F(ManagerCopysetsTest, LostServerReturnsAfterTheRepair_ChunksEndUpInCopysets) {
  StartCluster(10);
  WriteFiles();
  const size_t lost = FullestServer();
  fleet_.Kill(lost);
  time_.RunFor(std::chrono::seconds(10));
  fleet_.Start(lost);
  time_.RunFor(std::chrono::seconds(25));
  ExpectAllInCopysets();
}

TEST_F(ManagerCopysetsTest, Failover_KeepsTheCopysetsAndMovesNothing) {
  StartCluster(9);
  for (int joined = 0; joined < 3; ++joined) {
    fleet_.Add();
    time_.RunFor(std::chrono::seconds(1));
  }
  WriteFiles();
  const Holders before = AllHolders();
  const std::string stored = StoredSettings().SerializeAsString();
  RestartMaster();
  time_.RunFor(std::chrono::seconds(15));
  EXPECT_EQ(StoredSettings().SerializeAsString(), stored);
  EXPECT_EQ(AllHolders(), before);
}

TEST_F(ManagerCopysetsTest, ClusterOutgrowsFreePlacement_ChunksMigrateOnlyWhileBalancingIsOn) {
  StartCluster(7);
  Configure(v1::BalanceRequest::OFF);
  WriteFiles();
  EXPECT_EQ(Status().copysets().planned(), 0u);
  const Holders before = AllHolders();
  while (fleet_.size() < 12) fleet_.Add();
  Configure(v1::BalanceRequest::AS_IT_IS, 4);
  time_.RunFor(std::chrono::seconds(8));
  EXPECT_GT(Status().copysets().chunks_outside(), 0u);
  EXPECT_EQ(Status().health(), "ok");
  EXPECT_EQ(AllHolders(), before);
  EXPECT_TRUE(StoredSettings().balancing_off()) << "storing the copysets has undone a setting";

  Configure(v1::BalanceRequest::ON);
  RestartMaster();  // while chunks are between copysets
  time_.RunFor(std::chrono::seconds(20));
  ExpectAllInCopysets();
  const Holders migrated = AllHolders();
  time_.RunFor(std::chrono::seconds(35));
  EXPECT_EQ(AllHolders(), migrated);
}

TEST_F(ManagerCopysetsTest, ServerIsDrained_ItsChunksStayInCopysets) {
  StartCluster(10);
  Configure(v1::BalanceRequest::OFF);
  WriteFiles();
  const size_t drained = FullestServer();
  v1::DrainRequest request;
  request.set_server(StrCat(fleet_[drained].id));
  request.set_action(v1::DrainRequest::BEGIN);
  manager_->fleet().Drain(request, "test", [](const auto& done) { EXPECT_TRUE(done.ok()); });
  time_.RunFor(std::chrono::seconds(10));
  fleet_.Kill(drained);
  time_.RunFor(std::chrono::seconds(3));
  ExpectAllInCopysets();
}

TEST_F(ManagerCopysetsTest, ScatterWidthOutOfRange_IsRefused) {
  StartCluster(3);
  v1::BalanceRequest request;
  request.set_scatter_width(1);
  absl::Status status;
  manager_->fleet().Balance(request, "test", [&](const auto& done) { status = done.status(); });
  time_.RunFor(std::chrono::milliseconds(100));
  EXPECT_TRUE(HasReason(status, v1::INVALID));
  EXPECT_EQ(Status().copysets().scatter_width(), 16u);
}

}  // namespace
}  // namespace appendfs
