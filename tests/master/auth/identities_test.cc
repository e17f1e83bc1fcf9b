// Tests revoking identities, and binding them to chunkservers.
#include "master/auth/identities.h"

#include <gmock/gmock.h>

#include "common/security/certificate_authority.h"
#include "tests/master/auth/identities_fixture.h"

namespace appendfs {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class IdentityEndTest : public IdentitiesFixture {};

TEST_F(IdentityEndTest, HostJoinedTwiceUnderRelease030_ItsOtherIdentityIsListed) {
  const uint64_t first = JoinAs(v1::ROLE_MOUNT, "web7"), second = JoinAs(v1::ROLE_MOUNT, "web7");
  Overlay changes(tables_.get());
  for (const uint64_t number : {first, second, JoinAs(v1::ROLE_MOUNT, "web7-b")}) {
    v1::IdentityRecord record = *FindIdentity(*tables_, number).value();
    record.clear_requested_name();
    PutIdentity(changes, number, record);
  }
  ASSERT_TRUE(tables_->Commit(changes).ok());
  const v1::EndIdentityResponse ended = End(first).value();
  ASSERT_THAT(ended.same_name(), SizeIs(1));
  EXPECT_EQ(ended.same_name(0).number(), second);
}

TEST_F(IdentityEndTest, Revoked_StaysRevokedAfterAFailover) {
  const uint64_t number = JoinAs(v1::ROLE_MOUNT, "web7");
  const uint64_t before = identities_->State().number();
  ASSERT_TRUE(End(number).ok());
  EXPECT_THAT(identities_->State().ended(), ElementsAre(number));
  EXPECT_GT(identities_->State().number(), before);
  EXPECT_TRUE(HasReason(End(number).status(), v1::NO_ENTRY));
  BecomeLeader();
  EXPECT_THAT(identities_->State().ended(), ElementsAre(number));
  // The host can join again, with a new identity.
  const uint64_t rejoined = JoinAs(v1::ROLE_MOUNT, "web7");
  EXPECT_GT(rejoined, number);
  EXPECT_EQ(diary_.Count("identity-ended"), 1);
}

TEST_F(IdentityEndTest, RevokedKey_CannotJoinAgain) {
  const v1::JoinCall call = Call(Invite(v1::ROLE_SERVER, 2), "cs1", NewKey::Make().value());
  ASSERT_TRUE(Send(call).ok());
  ASSERT_TRUE(End(identities_->List()->identities(1).number()).ok());
  const absl::Status again = Send(call).status();
  EXPECT_TRUE(HasReason(again, v1::ACCESS_DENIED)) << again;
}

TEST_F(IdentityEndTest, RevokedOperator_LosesItsUnusedInvitations) {
  const uint64_t anna = JoinAs(v1::ROLE_OPERATOR, "anna");
  requester_ = {"operator anna", anna};
  const JoinToken line = Invite(v1::ROLE_SERVER, 2);
  ASSERT_TRUE(Join(line, "cs1").ok());
  const v1::EndIdentityResponse ended = End(anna).value();
  EXPECT_EQ(ended.identity().name(), "anna");
  EXPECT_EQ(ended.ended_invitations(), 1u);
  ASSERT_THAT(ended.invited(), SizeIs(1));
  EXPECT_EQ(ended.invited(0).name(), "cs1");
  EXPECT_TRUE(ended.was_last_operator());
  EXPECT_FALSE(Join(line, "cs2").ok());
  // A request of the revoked operator that was still in flight.
  v1::InviteRequest request;
  request.set_role(v1::ROLE_OPERATOR);
  EXPECT_TRUE(HasReason(Invite(request).status(), v1::ACCESS_DENIED));
}

TEST_F(IdentityEndTest, ServersThatHaveNotAcknowledged_AreListed) {
  const uint64_t web = JoinAs(v1::ROLE_MOUNT, "web7"), cs = JoinAs(v1::ROLE_SERVER, "cs1");
  const ServerId acked = AddServer("cs1:9410"), silent = AddServer("cs2:9410");
  ASSERT_TRUE(Bind(cs, acked).ok());
  connected_.peers = {{.role = v1::ROLE_SERVER,
                       .description = "cs1:9410",
                       .server_id = acked.value(),
                       .identity = cs,
                       .state_number = UINT64_MAX},
                      {.role = v1::ROLE_SERVER,
                       .description = "cs2:9410",
                       .server_id = silent.value(),
                       .state_number = 1}};
  EXPECT_THAT(End(web)->unconfirmed(), ElementsAre("cs2:9410"));
  connected_.peers[0].state_number = 1;
  EXPECT_THAT(End(cs)->unconfirmed(), ElementsAre("cs2:9410"));  // the revoked server is not listed
}

TEST_F(IdentityEndTest, LeadersIdentity_CannotBeRevoked) {
  Invite(v1::ROLE_SERVER);
  EXPECT_TRUE(HasReason(End(credentials_.identity()->subject().number).status(), v1::INVALID));
}

class ServerIdentityTest : public IdentitiesFixture {};

TEST_F(ServerIdentityTest, FirstRegistration_BindsItPermanently) {
  const uint64_t first = JoinAs(v1::ROLE_SERVER, "cs1"), second = JoinAs(v1::ROLE_SERVER, "cs2");
  const ServerId one = AddServer("cs1:9410"), two = AddServer("cs2:9410");
  Pass(seconds(2));
  EXPECT_THAT(identities_->State().open_servers(), ElementsAre("cs1:9410", "cs2:9410"));
  EXPECT_TRUE(Bind(first, one).ok());
  EXPECT_THAT(identities_->State().open_servers(), ElementsAre("cs2:9410"));
  EXPECT_TRUE(Bind(first, one).ok());
  EXPECT_TRUE(HasReason(Bind(first, two), v1::ACCESS_DENIED));
  const absl::Status stolen = Bind(second, one);
  EXPECT_TRUE(HasReason(stolen, v1::ACCESS_DENIED)) << stolen;
  EXPECT_THAT(Text(stolen), HasSubstr("appendfs admin identities rm"));
  ASSERT_TRUE(End(first).ok());
  EXPECT_TRUE(Bind(second, one).ok());
  EXPECT_TRUE(HasReason(Bind(first, one), v1::ACCESS_DENIED));
}

TEST_F(ServerIdentityTest, BoundIdentity_WorksForItsServerOnly_AlsoAfterAFailover) {
  const Subject first{.role = v1::ROLE_SERVER, .number = JoinAs(v1::ROLE_SERVER, "cs1")};
  const Subject second{.role = v1::ROLE_SERVER, .number = JoinAs(v1::ROLE_SERVER, "cs2")};
  const ServerId one = AddServer("cs1:9410"), two = AddServer("cs2:9410");
  EXPECT_TRUE(identities_->servers().Check(first, one).ok()) << "joined while it runs";
  ASSERT_TRUE(Bind(first.number, one).ok());
  for (int leader = 0; leader < 2; ++leader, BecomeLeader()) {
    const ServerBindings& servers = identities_->servers();
    EXPECT_TRUE(servers.Check(first, one).ok());
    EXPECT_TRUE(HasReason(servers.Check(first, two), v1::ACCESS_DENIED));
    EXPECT_TRUE(HasReason(servers.Check(second, one), v1::ACCESS_DENIED));
    EXPECT_TRUE(servers.Check(second, two).ok());
  }
}

TEST_F(ServerIdentityTest, ReservedForANewServer_IsReleasedIfRegistrationFails) {
  const Subject caller{.role = v1::ROLE_SERVER, .number = JoinAs(v1::ROLE_SERVER, "cs1")};
  ServerBindings& servers = identities_->servers();
  ASSERT_TRUE(servers.BeginNew(caller, 1).ok());
  EXPECT_TRUE(servers.BeginNew(caller, 1).ok()) << "asked again";
  servers.EndNew(caller);
  EXPECT_TRUE(HasReason(servers.BeginNew(caller, 2), v1::ACCESS_DENIED));
  servers.EndNew(caller);
  EXPECT_TRUE(servers.BeginNew(caller, 2).ok());
}

TEST_F(ServerIdentityTest, RemovedServer_LosesItsIdentity) {
  const uint64_t number = JoinAs(v1::ROLE_SERVER, "cs1");
  const ServerId server = AddServer("cs1:9410");
  ASSERT_TRUE(Bind(number, server).ok());
  v1::MetaOp op;
  op.mutable_forget_server()->set_server_id(server.value());
  log_.Propose(op, [](const auto&) {});
  Pass(seconds(2));
  EXPECT_THAT(identities_->State().ended(), ElementsAre(number));
  EXPECT_THAT(identities_->State().open_servers(), IsEmpty());
}

}  // namespace
}  // namespace appendfs
