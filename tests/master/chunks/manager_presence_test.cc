// Tests the probing of chunkserver addresses: cloned data directories, servers that have moved, and
// servers that send heartbeats but are unreachable.

#include <gmock/gmock.h>

#include "tests/master/chunks/manager_fixture.h"
#include "tests/master/recording_events.h"

namespace appendfs {
namespace {

using std::chrono::seconds;
using testing::Contains;
using testing::HasSubstr;

class ManagerPresenceTest : public ManagerTest {
 protected:
  ManagerPresenceTest() { options_.events = &events_; }

  // Adds a machine with a copy of this server's data directory.
  FakeServer& Clone(size_t number) {
    const uint64_t id = fleet_[number].id;
    FakeServer& clone = fleet_.Add();
    clone.id = id;
    clone.replicas = fleet_[number].replicas;
    return clone;
  }

  RecordingEvents events_;
};

TEST_F(ManagerPresenceTest, Clone_IsRefusedAndReportedOnce) {
  StartCluster(3);
  const uint64_t registration = fleet_[0].registration;
  const FakeServer& clone = Clone(0);
  time_.RunFor(seconds(60));  // the clone keeps retrying
  EXPECT_TRUE(HasReason(clone.refused, v1::WRONG_SERVER)) << clone.refused;
  EXPECT_THAT(std::string(clone.refused.message()), HasSubstr("empty --data-dir"));
  EXPECT_EQ(fleet_[0].registration, registration) << "the other one was left alone";
  EXPECT_EQ(events_.Count("server-cloned"), 1);
  EXPECT_EQ(events_.Count("server-restarted"), 0);
  EXPECT_THAT(Status().reasons(), Contains(HasSubstr("a copy of chunkserver 1")));
  fleet_.Kill(3);
  time_.RunFor(seconds(700));
  EXPECT_EQ(Status().health(), "ok") << Status().ShortDebugString();
}

TEST_F(ManagerPresenceTest, Clone_AfterMasterRestart_DoesNotReplaceTheOriginal) {
  StartCluster(3);
  fleet_[0].skips_heartbeats = true;
  StopMaster();
  const FakeServer& clone = Clone(0);
  StartMaster();
  time_.RunFor(seconds(2));
  EXPECT_FALSE(clone.registered);
  fleet_[0].skips_heartbeats = false;
  time_.RunFor(seconds(5));
  EXPECT_TRUE(fleet_[0].registered);
  EXPECT_TRUE(HasReason(clone.refused, v1::WRONG_SERVER)) << clone.refused;
}

TEST_F(ManagerPresenceTest, ServerThatHasMoved_RegistersImmediately) {
  StartCluster(3);
  fleet_.Kill(0);
  fleet_[0].address = "elsewhere:9410";
  fleet_.Start(0);
  time_.RunFor(seconds(1));
  EXPECT_TRUE(fleet_[0].registered) << fleet_[0].refused;
  EXPECT_EQ(events_.Count("server-cloned"), 0);
}

TEST_F(ManagerPresenceTest, OldProcessHangs_NewOneTakesItsPlaceAndKeepsIt) {
  StartCluster(3);
  fleet_[0].health = FakeServer::Health::kHung;
  FakeServer& next = Clone(0);
  time_.RunFor(seconds(5));
  EXPECT_TRUE(next.registered) << next.refused;
  const uint64_t registration = next.registration;
  fleet_[0].health = FakeServer::Health::kUp;
  time_.RunFor(seconds(10));
  EXPECT_EQ(next.registration, registration);
  EXPECT_TRUE(HasReason(fleet_[0].refused, v1::WRONG_SERVER)) << fleet_[0].refused;
  EXPECT_EQ(events_.Count("server-cloned"), 1);
}

TEST_F(ManagerPresenceTest, UnreachableServer_IsReportedAndAvoided) {
  StartCluster(4);
  fleet_[0].unreachable = true;
  time_.RunFor(seconds(15));
  EXPECT_EQ(events_.Count("server-unreachable"), 1);
  EXPECT_EQ(Status().health(), "degraded");
  EXPECT_THAT(Status().reasons(), Contains(HasSubstr("is unreachable from the master")));
  EXPECT_TRUE(manager_->ListServers().servers(0).alive());
  EXPECT_THAT(manager_->ListServers().servers(0).unreachable(), HasSubstr("refused"));
  const auto chunk = OpenTail(MakeFile("a"));
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  EXPECT_FALSE(fleet_[0].replicas.contains(chunk->handle()));
  fleet_[1].unreachable = fleet_[2].unreachable = true;
  time_.RunFor(seconds(15));
  EXPECT_EQ(Status().health(), "critical") << "one can be reached";
  fleet_[0].unreachable = fleet_[1].unreachable = fleet_[2].unreachable = false;
  time_.RunFor(seconds(30));
  EXPECT_EQ(events_.Count("server-reached"), 3);
  EXPECT_EQ(Status().health(), "ok") << Status().ShortDebugString();
}

TEST_F(ManagerPresenceTest, TwoServersWithOneAddress_OnlyTheWrongOneIsReported) {
  StartCluster(3);
  FakeServer& added = fleet_.Add();
  added.address = fleet_[0].address;
  time_.RunFor(seconds(15));
  EXPECT_EQ(events_.Count("server-unreachable"), 1);
  ASSERT_EQ(Status().problems_size(), 1) << Status().ShortDebugString();
  EXPECT_EQ(Status().problems(0).server_id(), added.id);
  EXPECT_THAT(Status().reasons(), Contains(HasSubstr("chunkserver 1 responds at that address")));
  fleet_.Kill(3);
  added.address = "own:9410";
  fleet_.Start(3);
  time_.RunFor(seconds(15));
  EXPECT_EQ(Status().health(), "ok") << Status().ShortDebugString();
}

TEST_F(ManagerPresenceTest, ReplacementAtTheAddressOfADeadServer_IsNotReported) {
  StartCluster(3);
  // The replacement registers while the master still takes its predecessor for alive.
  fleet_.Kill(0);
  std::swap(fleet_.Add().address, fleet_[0].address);
  time_.RunFor(seconds(30));
  EXPECT_EQ(events_.Count("server-lost"), 1);
  EXPECT_EQ(events_.Count("server-unreachable"), 0);
}

TEST_F(ManagerPresenceTest, ServerThatDies_IsLostAndNotUnreachable) {
  StartCluster(4);
  fleet_.Kill(0);
  time_.RunFor(seconds(10));
  EXPECT_EQ(events_.Count("server-lost"), 1);
  EXPECT_EQ(events_.Count("server-unreachable"), 0);
}

}  // namespace
}  // namespace appendfs
