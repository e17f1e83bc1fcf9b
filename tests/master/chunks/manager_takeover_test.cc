// Tests a new leader after a failover.

#include "common/protocol.h"
#include "tests/master/chunks/manager_fixture.h"
#include "tests/master/fake_leader_lease.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class ManagerTakeoverTest : public ManagerTest {
 protected:
  ManagerTakeoverTest() { options_.lease = &lease_; }

  // Creates a file with one sealed chunk.
  v1::Chunk MakeSealed(const std::string& name) {
    const v1::Chunk chunk = OpenTail(MakeFile(name)).value();
    WriteAll(chunk, "abc");
    v1::ServerEvent full;
    full.set_kind(v1::ServerEvent::CHUNK_IS_FULL);
    full.set_handle(chunk.handle());
    full.set_epoch(chunk.epoch());
    fleet_[PrimaryOf(chunk)].events.push_back(full);
    time_.RunFor(seconds(1));
    return chunk;
  }
  // Starts a new leader. The servers register only when it announces itself.
  void TakeOver() {
    StopMaster();
    for (size_t i = 0; i < fleet_.size(); ++i) fleet_[i].skips_heartbeats = true;
    options_.leader_announcement.set_master("m2:9400");
    StartMaster();
  }

  FakeLeaderLease lease_;
};

TEST_F(ManagerTakeoverTest, NewFile_HasItsChunkBeforeAnythingIsReported) {
  StartCluster(4);
  const InodeId file = MakeFile("f");
  for (size_t i = 0; i < fleet_.size(); ++i) fleet_[i].withholds_report = true;
  TakeOver();
  const Duration began = time_.Monotonic();
  const absl::StatusOr<v1::Chunk> chunk = OpenTail(file);
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  EXPECT_EQ(chunk->replicas_size(), 3);
  EXPECT_LT(time_.Monotonic() - began, milliseconds(60));
}

TEST_F(ManagerTakeoverTest, ServerThatIsDown_IsNotWaitedForLong) {
  StartCluster(3);
  const InodeId file = MakeFile("f");
  fleet_.Kill(2);
  TakeOver();
  const Duration began = time_.Monotonic();
  EXPECT_EQ(OpenTail(file)->replicas_size(), 2);
  EXPECT_LT(time_.Monotonic() - began, milliseconds(400));
}

TEST_F(ManagerTakeoverTest, Garbage_IsNotDeletedWithoutLeaderLease) {
  StartCluster(3);
  const v1::Chunk chunk = MakeSealed("f");
  lease_.leads_for = Duration::zero();
  RemoveFile("f");
  time_.RunFor(seconds(5));
  EXPECT_EQ(fleet_.Holders(chunk.handle()).size(), 3u);
  lease_.leads_for = milliseconds(200);
  time_.RunFor(seconds(2));
  EXPECT_TRUE(fleet_.Holders(chunk.handle()).empty());
}

TEST_F(ManagerTakeoverTest, ChunkMissingFromTheCache_IsNotDeleted) {
  StartCluster(3);
  const v1::Chunk chunk = MakeSealed("f");
  const ChunkMapCache nothing{LoadedChunks()};
  options_.chunk_map_cache = &nothing;
  StopMaster();
  StartMaster();
  time_.RunFor(seconds(10));
  EXPECT_EQ(fleet_.Holders(chunk.handle()).size(), 3u);
  EXPECT_EQ(Status().chunks(), 1u);
  options_.chunk_map_cache = nullptr;
}

TEST_F(ManagerTakeoverTest, ServerOfHigherGeneration_SupersedesThisMaster) {
  absl::Status reported;
  options_.generation = 2;
  options_.on_superseded = [&](const absl::Status& why) { reported = why; };
  StartCluster(3);
  v1::RegisterRequest request;
  request.set_server_id(fleet_[0].id);
  request.set_address(fleet_[0].address);
  request.set_start_id(fleet_[0].start_id);
  request.set_generation(2);
  std::vector<absl::Status> answers;
  const auto done = [&](const absl::StatusOr<v1::RegisterResponse>& answer) {
    answers.push_back(answer.status());
  };
  manager_->Register(request, done);
  request.set_generation(3);
  manager_->Register(request, done);
  time_.RunFor(milliseconds(10));
  ASSERT_EQ(answers.size(), 2u);
  EXPECT_TRUE(answers[0].ok()) << answers[0];
  EXPECT_TRUE(HasReason(answers[1], v1::STALE_COMMAND)) << answers[1];
  EXPECT_EQ(reported, answers[1]);
}

TEST_F(ManagerTakeoverTest, ServerOfHigherGeneration_ReportsItOnAnnouncement) {
  StartCluster(3);
  absl::Status reported;
  options_.on_superseded = [&](const absl::Status& why) { reported = why; };
  fleet_[1].generation = 1;
  TakeOver();
  time_.RunFor(milliseconds(100));
  EXPECT_TRUE(HasReason(reported, v1::STALE_COMMAND)) << reported;
}

}  // namespace
}  // namespace appendfs
