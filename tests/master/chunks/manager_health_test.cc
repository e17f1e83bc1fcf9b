// Tests how the cluster's health reports free space and replica problems.

#include <gmock/gmock.h>

#include "tests/master/chunks/manager_fixture.h"

namespace appendfs {
namespace {

using std::chrono::seconds;
using testing::Contains;
using testing::HasSubstr;
using testing::Not;

class ManagerHealthTest : public ManagerTest {
 protected:
  void Fill(size_t number) { fleet_[number].available_bytes = options_.chunk_bytes; }
};

TEST_F(ManagerHealthTest, ServerWithoutFreeSpace_IsAReason) {
  StartCluster(3);
  EXPECT_EQ(Status().health(), "ok") << Status().ShortDebugString();
  Fill(0);
  time_.RunFor(seconds(1));
  EXPECT_EQ(Status().health(), "degraded");
  EXPECT_THAT(Status().reasons(),
              Contains(HasSubstr("chunkserver 1 (cs1:9410) has no free space for another chunk")));
}

TEST_F(ManagerHealthTest, TooFewServersWithFreeSpace_IsCritical) {
  StartCluster(3);
  Fill(0);
  Fill(1);
  time_.RunFor(seconds(1));
  EXPECT_EQ(Status().health(), "critical");
  EXPECT_THAT(Status().reasons(0), HasSubstr("1 of 3 live chunkservers have 64 MiB of free space"));
}

TEST_F(ManagerHealthTest, HeartbeatThatEndsTheMargin_GetsTheWarningItself) {
  StartCluster(3);
  const auto report_full = [this](const FakeServer& server) {
    v1::HeartbeatRequest request;
    request.set_server_id(server.id);
    request.set_registration(server.registration);
    request.set_capacity_bytes(server.capacity_bytes);
    request.set_available_bytes(2 * options_.chunk_bytes);
    *request.mutable_position() = server.position;
    return manager_->Heartbeat(request);
  };
  EXPECT_FALSE(report_full(fleet_[0]).nearly_full());
  EXPECT_TRUE(report_full(fleet_[1]).nearly_full());
  EXPECT_TRUE(manager_->IsNearlyFull());
}

TEST_F(ManagerHealthTest, OpenChunkOnTwoServers_IsUnderReplicated) {
  StartCluster(3);
  Fill(2);
  time_.RunFor(seconds(1));
  const auto chunk = OpenTail(MakeFile("busy"));
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  ASSERT_EQ(chunk->replicas_size(), 2);
  EXPECT_EQ(Status().under_replicated_chunks(), 1u);
  EXPECT_EQ(Status().at_risk_chunks(), 0u);
  fleet_[2].available_bytes = fleet_[2].capacity_bytes;
  time_.RunFor(seconds(30));
  EXPECT_EQ(Status().under_replicated_chunks(), 0u);
  EXPECT_EQ(Status().health(), "ok") << Status().ShortDebugString();
}

TEST_F(ManagerHealthTest, StuckRecovery_IsCritical) {
  StartCluster(4);
  const auto chunk = OpenTail(MakeFile("a"));
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  fleet_.Kill(NumberOf(chunk->replicas(0).server_id()));
  fleet_.Kill(NumberOf(chunk->replicas(1).server_id()));
  time_.RunFor(seconds(60));
  EXPECT_EQ(Status().stuck_recoveries(), 1u);
  EXPECT_EQ(Status().at_risk_chunks(), 1u);
  EXPECT_EQ(Status().health(), "critical");
}

TEST_F(ManagerHealthTest, StartingServer_ShowsItsProgress) {
  StartCluster(3);
  fleet_.Kill(0);
  time_.RunFor(seconds(5));
  EXPECT_THAT(Status().reasons(), Contains(HasSubstr("chunkserver 1 (cs1:9410) is down")));
  v1::HeartbeatRequest beat;
  beat.set_server_id(1);
  beat.mutable_starting()->set_chunks_read(1200);
  beat.mutable_starting()->set_chunks(4000);
  beat.mutable_starting()->set_cluster_uuid("another");
  const auto starting = Contains(HasSubstr("(cs1:9410) is starting, 1200 of 4000 chunks read"));
  EXPECT_TRUE(manager_->Heartbeat(beat).register_again());
  EXPECT_THAT(Status().reasons(), Not(starting));
  beat.mutable_starting()->set_cluster_uuid(Status().cluster_uuid());
  EXPECT_TRUE(manager_->Heartbeat(beat).register_again());
  EXPECT_THAT(Status().reasons(), starting);
  EXPECT_EQ(Status().servers_alive(), 2u);
  time_.RunFor(seconds(20));  // no more progress reports
  EXPECT_THAT(Status().reasons(), Contains(HasSubstr("chunkserver 1 (cs1:9410) is down")));
}

TEST_F(ManagerHealthTest, EveryReason_HasARemedy) {
  StartCluster(3);
  const auto chunk = OpenTail(MakeFile("a"));
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  Fill(0);
  fleet_.Kill(2);
  time_.RunFor(seconds(20));
  const v1::GetStatusResponse status = Status();
  EXPECT_GE(status.reasons_size(), 3);
  for (const std::string& reason : status.reasons()) EXPECT_THAT(reason, HasSubstr(": ")) << reason;
}

}  // namespace
}  // namespace appendfs
