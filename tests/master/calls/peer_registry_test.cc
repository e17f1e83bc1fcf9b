#include "master/calls/peer_registry.h"

#include "absl/synchronization/notification.h"
#include "tests/master/master_fixture.h"

namespace appendfs {
namespace {

class PeerRegistryTest : public MasterFixture {
 protected:
  // These sessions are not started: their timer would take a step of the fake clock for a pause.
  const std::unique_ptr<Sessions> untimed_ =
      Sessions::Create({}, *opened_.log, files_, clock_).value();
  PeerRegistry peers_{
      {*opened_.log, *untimed_, files_, chunks_, KnownMasters::Standalone(), clock_}};
};

TEST_F(PeerRegistryTest, IdleClientWithoutIdentity_IsReportedWithItsExpiry) {
  ClientId client;
  absl::Notification opened;
  untimed_->Open("tail on web7", 0, [&](absl::StatusOr<ClientId> id) {
    client = id.value();
    opened.Notify();
  });
  opened.WaitForNotification();
  peers_.Record(client, Caller(), 0);
  clock_.Advance(std::chrono::seconds(10));
  EXPECT_EQ(peers_.List().back().join_blocker, "");
  clock_.Advance(std::chrono::seconds(15));
  EXPECT_EQ(peers_.List().back().join_blocker,
            "no contact for 25s: if it has exited, its session expires in 2m35s");
  ASSERT_TRUE(untimed_->KeepAlive(client).ok());
  EXPECT_EQ(peers_.List().back().join_blocker, "");
}

}  // namespace
}  // namespace appendfs
