// Tests the migration of an open cluster to mutual TLS, and the creation of a closed cluster.
#include "master/auth/tls_migration.h"

#include <gmock/gmock.h>

#include "tests/master/auth/identities_fixture.h"

namespace appendfs {
namespace {

using std::chrono::hours;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class ClosingTest : public IdentitiesFixture {
 protected:
  static std::vector<std::string> Open(const v1::CloseClusterResponse& response) {
    std::vector<std::string> names;
    for (const v1::OpenConnection& open : response.open()) names.push_back(open.description());
    return names;
  }
};

TEST_F(ClosingTest, ConnectedPeers_JoinOneByOne_ThenTheClusterCloses) {
  const ServerId server = AddServer("cs1:9410"), away = AddServer("cs2:9410");
  connected_.peers = {
      {.role = v1::ROLE_SERVER, .description = "cs1:9410", .server_id = server.value()},
      {.role = v1::ROLE_MOUNT, .description = "web7:/mnt"}};
  EXPECT_EQ(identities_->InvitationFor(v1::ROLE_SERVER), "");
  EXPECT_THAT(Open(Close(true).value()), ElementsAre("cs1:9410", "web7:/mnt", "cs2:9410"));

  const JoinToken for_servers = ParseJoinToken(identities_->InvitationFor(v1::ROLE_SERVER)).value();
  const JoinToken for_mounts = ParseJoinToken(identities_->InvitationFor(v1::ROLE_MOUNT)).value();
  EXPECT_THAT(identities_->ListInvitations()->invitations(), IsEmpty());
  const Subject cs1 = Join(for_servers, "cs1").value()->subject();
  EXPECT_EQ(cs1.role, v1::ROLE_SERVER);
  connected_.peers[0].identity = cs1.number;
  Pass(hours(100));
  BecomeLeader();
  EXPECT_EQ(identities_->InvitationFor(v1::ROLE_MOUNT), ToText(for_mounts));
  const Subject web7 = Join(for_mounts, "web7").value()->subject();
  EXPECT_EQ(web7.role, v1::ROLE_MOUNT);
  connected_.peers[1].identity = web7.number;

  const v1::CloseClusterResponse waiting = Close(true).value();
  EXPECT_FALSE(waiting.closed());
  EXPECT_THAT(Open(waiting), ElementsAre("cs2:9410"));
  EXPECT_THAT(waiting.open(0).obstacle(), HasSubstr("down"));
  ASSERT_TRUE(Bind(Join(for_servers, "cs2").value()->subject().number, away).ok());

  EXPECT_FALSE(Close(false)->closed());
  EXPECT_TRUE(Close(true)->closed());
  EXPECT_TRUE(identities_->State().refuses_open());
  EXPECT_THAT(identities_->State().open_servers(), IsEmpty());
  EXPECT_EQ(identities_->InvitationFor(v1::ROLE_MOUNT), "");
  EXPECT_FALSE(Join(for_mounts, "late").ok());
  EXPECT_TRUE(Close(true)->closed());
  EXPECT_EQ(diary_.Count("cluster-closing"), 1);
  EXPECT_EQ(diary_.Count("cluster-closed"), 1);
}

TEST_F(ClosingTest, Forced_LocksOutPeersWithoutAnIdentity) {
  connected_.peers = {{.role = v1::ROLE_MOUNT, .description = "old", .join_blocker = "no contact"}};
  EXPECT_FALSE(Close(true)->closed());
  const v1::CloseClusterResponse closed = Close(true, /*although=*/true).value();
  EXPECT_TRUE(closed.closed());
  EXPECT_THAT(Open(closed), ElementsAre("old"));
}

TEST_F(ClosingTest, MasterDown_IsReportedBeforeTheCaIsCreated) {
  masters_.Add(1, "m1:9400");
  masters_.Add(2, "m2:9400");
  masters_.list.set_self(1);
  masters_.list.mutable_masters(1)->set_reachable(false);
  const absl::Status refused = Close(false).status();
  EXPECT_TRUE(HasReason(refused, v1::NOT_READY)) << refused;
  EXPECT_THAT(Text(refused), HasSubstr("m2:9400"));
  EXPECT_EQ(identities_->State().number(), 0u);
}

TEST_F(IdentitiesFixture, CreatedClosed_RefusesPlaintextFromTheStart) {
  identities_.reset();
  addresses_.clear();
  Identities identities({.log = log_,
                         .clock = clock_,
                         .events = diary_,
                         .masters = masters_,
                         .connected = connected_,
                         .cluster_uuid = ReadTablesId(*tables_)->cluster_uuid,
                         .addresses = [this] { return addresses_; },
                         .credentials = credentials_,
                         .on_state_changed = [] {}},
                        MakeThreadExecutor("identities"));
  ASSERT_TRUE(identities.BeginClosed().ok());
  EXPECT_TRUE(identities.State().refuses_open());
  ASSERT_TRUE(local_identity_.Sync(*tables_, "m1:9400").ok());
  EXPECT_TRUE(credentials_.identity());
  EXPECT_TRUE(credentials_.refuses_open());
}

}  // namespace
}  // namespace appendfs
