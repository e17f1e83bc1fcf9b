// Tests the events that the chunk manager emits about servers and replicas.

#include "tests/master/chunks/manager_fixture.h"
#include "tests/master/recording_events.h"

namespace appendfs {
namespace {

using std::chrono::seconds;

class ManagerEventsTest : public ManagerTest {
 protected:
  ManagerEventsTest() { options_.events = &events_; }

  RecordingEvents events_;
};

TEST_F(ManagerEventsTest, ServerLostAndBack_OneEventEach) {
  StartCluster(4);
  EXPECT_EQ(events_.Count("server-joined"), 4);
  EXPECT_EQ(events_.Count("safe-mode-left"), 1);
  fleet_.Kill(0);
  time_.RunFor(seconds(10));
  EXPECT_EQ(events_.Count("server-lost"), 1);
  EXPECT_EQ(events_.events().back().server, ServerId(fleet_[0].id));
  fleet_.Start(0);
  time_.RunFor(seconds(10));
  EXPECT_EQ(events_.Count("server-back"), 1);
  EXPECT_EQ(events_.Count("server-lost"), 1);
}

TEST_F(ManagerEventsTest, MasterRestarts_NoEventsForKnownServers) {
  StartCluster(3);
  StopMaster();
  events_.Clear();
  StartMaster();
  time_.RunFor(seconds(10));
  EXPECT_EQ(events_.events().size(), 1u) << "the end of safe mode";
}

TEST_F(ManagerEventsTest, Repair_EmitsEventWhenDone) {
  StartCluster(4);
  for (int i = 0; i < 5; ++i) {
    const InodeId inode = MakeFile(StrCat("f", i));
    const auto chunk = OpenTail(inode);
    ASSERT_TRUE(chunk.ok()) << chunk.status();
    WriteAll(*chunk, "abc");
  }
  fleet_.Kill(0);
  time_.RunFor(seconds(30));
  EXPECT_EQ(Status().under_replicated_chunks(), 0u);
  EXPECT_EQ(Status().at_risk_chunks(), 0u);
  EXPECT_GE(events_.Count("repair-done"), 1);
  EXPECT_EQ(events_.Count("recovery-stuck"), 0);
}

TEST_F(ManagerEventsTest, RecoveryWithoutAServerForItsCopy_IsStuck) {
  StartCluster(3);
  fleet_.Kill(0);
  time_.RunFor(seconds(60));
  const auto chunk = OpenTail(MakeFile("a"));
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  WriteAll(*chunk, "abc");
  fleet_.Kill(1);
  time_.RunFor(seconds(60));
  EXPECT_EQ(Status().stuck_recoveries(), 1u);
  fleet_.Start(0);
  time_.RunFor(seconds(60));
  EXPECT_EQ(Status().stuck_recoveries(), 0u);
}

TEST_F(ManagerEventsTest, StuckRecovery_IsReportedOnce) {
  StartCluster(3);
  const auto chunk = OpenTail(MakeFile("a"));
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  WriteAll(*chunk, "abc");
  fleet_.Kill(0);
  fleet_.Kill(1);
  time_.RunFor(seconds(60));
  EXPECT_EQ(events_.Count("recovery-stuck"), 1);
  EXPECT_EQ(Status().stuck_recoveries(), 1u);
  fleet_.Start(0);
  fleet_.Start(1);
  time_.RunFor(seconds(60));
  EXPECT_EQ(Status().stuck_recoveries(), 0u);
}

}  // namespace
}  // namespace appendfs
