// Tests invitations (join tokens) and enrollment.
#include "master/auth/invitations.h"

#include <gmock/gmock.h>

#include "common/security/certificate_authority.h"
#include "common/security/secrets.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/master/auth/identities_fixture.h"

namespace appendfs {
namespace {

using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

class InvitationsTest : public IdentitiesFixture {};

TEST_F(InvitationsTest, FirstOne_GivesTheClusterAnAuthorityAndThisMasterAnIdentity) {
  EXPECT_EQ(identities_->State().number(), 0u);
  const JoinToken line = Invite(v1::ROLE_SERVER);
  EXPECT_EQ(line.masters, "m1:9400");
  ASSERT_TRUE(credentials_.identity());
  EXPECT_EQ(line.authority, KeyHash(credentials_.identity()->authority()).value());
  EXPECT_EQ(credentials_.identity()->subject().role, v1::ROLE_MASTER);
  EXPECT_GT(identities_->State().number(), 0u);
  EXPECT_FALSE(identities_->State().refuses_open());
  EXPECT_EQ(diary_.Count("authority-founded"), 1);
  Invite(v1::ROLE_SERVER);
  EXPECT_EQ(diary_.Count("authority-founded"), 1);
}

TEST_F(InvitationsTest, Joined_HasTheInvitedRoleAndItsName) {
  const auto identity = Join(Invite(v1::ROLE_SERVER), "cs1");
  ASSERT_TRUE(identity.ok()) << identity.status();
  const Subject& subject = (*identity)->subject();
  EXPECT_EQ(subject.cluster_uuid, ReadTablesId(*tables_)->cluster_uuid);
  EXPECT_EQ(subject.role, v1::ROLE_SERVER);
  EXPECT_EQ(subject.name, "cs1");
  EXPECT_TRUE(credentials_.Check(subject).ok());
  const v1::ListIdentitiesResponse list = identities_->List().value();
  ASSERT_THAT(list.identities(), SizeIs(2));
  EXPECT_TRUE(list.identities(0).connected());  // this master
  EXPECT_FALSE(list.identities(1).connected());
  EXPECT_EQ(list.identities(1).invited_by(), requester_.name);
  EXPECT_EQ(diary_.Count("identity-joined"), 1);
}

// The audit log keeps the calls of a mount apart from those of operators by their identity.
TEST_F(InvitationsTest, RepeatedJoin_IsAuditedAsACallOfThatClient) {
  const v1::JoinCall call = Call(Invite(v1::ROLE_MOUNT), "web7", NewKey::Make().value());
  ASSERT_TRUE(Send(call).ok());
  clock_.Advance(std::chrono::seconds(1));
  ASSERT_TRUE(Send(call).ok());
  EXPECT_THAT(audit_.records(), ::testing::ElementsAre(::testing::StartsWith("done||"),
                                                       ::testing::StartsWith("done|mount web7|")));
}

TEST_F(InvitationsTest, UsedUp_IsRefused) {
  const JoinToken line = Invite(v1::ROLE_SERVER, 2);
  EXPECT_TRUE(Join(line, "cs1").ok());
  EXPECT_EQ(identities_->ListInvitations()->invitations(0).uses_left(), 1u);
  EXPECT_TRUE(Join(line, "cs2").ok());
  const absl::Status third = Join(line, "cs3").status();
  EXPECT_TRUE(HasReason(third, v1::ACCESS_DENIED)) << third;
  EXPECT_THAT(identities_->ListInvitations()->invitations(), IsEmpty());
}

TEST_F(InvitationsTest, UsedTwiceConcurrently_AdmitsOne) {
  const JoinToken line = Invite(v1::ROLE_SERVER);
  int served = 0, refused = 0;
  for (const char* name : {"cs1", "cs2"})
    identities_->Join(
        Call(line, name, NewKey::Make().value()), "10.0.0.7:1",
        [&](const absl::StatusOr<v1::JoinAnswer>& answer) { ++(answer.ok() ? served : refused); });
  Pass(seconds(1));
  EXPECT_EQ(served, 1);
  EXPECT_EQ(refused, 1);
}

TEST_F(InvitationsTest, WrongSecret_IsRefusedWithoutEchoOrLogEntry) {
  JoinToken line = Invite(v1::ROLE_SERVER);
  const std::string right = std::exchange(line.secret, NewSecret());
  const int before = log_.proposals();
  const absl::Status refused = Join(line, "cs1").status();
  EXPECT_TRUE(HasReason(refused, v1::ACCESS_DENIED)) << refused;
  EXPECT_THAT(Text(refused), Not(HasSubstr(line.secret)));
  line.secret = "";
  EXPECT_FALSE(Join(line, "cs1").ok());
  EXPECT_EQ(log_.proposals(), before) << "guesses must not fill the log";
  line.secret = right;
  EXPECT_TRUE(Join(line, "cs1").ok());
}

TEST_F(InvitationsTest, Secret_IsInNoEventAndNoTable) {
  const JoinToken line = Invite(v1::ROLE_SERVER, 5);
  EXPECT_TRUE(Join(line, "cs1").ok());
  for (const ClusterEvent& event : diary_.events())
    EXPECT_THAT(event.text, Not(HasSubstr(line.secret)));
  ASSERT_TRUE(tables_
                  ->Scan(Table::kMeta, "", "",
                         [&](std::string_view, std::string_view value) {
                           EXPECT_THAT(std::string(value), Not(HasSubstr(line.secret)));
                           return true;
                         })
                  .ok());
}

TEST_F(InvitationsTest, AfterAnHour_Expires) {
  const JoinToken line = Invite(v1::ROLE_SERVER, 2);
  Pass(minutes(59));
  EXPECT_TRUE(Join(line, "cs1").ok());
  Pass(minutes(2));
  const absl::Status late = Join(line, "cs2").status();
  EXPECT_TRUE(HasReason(late, v1::ACCESS_DENIED)) << late;
}

TEST_F(InvitationsTest, GroupsTokenInItsLastTenth_WarnsUntilItHasASuccessor) {
  v1::InviteRequest request;
  request.set_role(v1::ROLE_MOUNT);
  request.set_lasts_ms(100 * 3'600'000);
  ASSERT_TRUE(Invite(request).ok());  // for one host
  request.set_uses(100);
  ASSERT_TRUE(Invite(request).ok());
  Pass(hours(89));
  EXPECT_THAT(identities_->Warnings(), IsEmpty());
  Pass(minutes(90));
  BecomeLeader();
  EXPECT_THAT(identities_->Warnings(),
              ::testing::ElementsAre(::testing::HasSubstr("expires in 10 hours")));
  ASSERT_TRUE(Invite(request).ok());
  EXPECT_THAT(identities_->Warnings(), IsEmpty());
}

TEST_F(InvitationsTest, SetupTokenWithUsesLeft_ExpiresWithoutAWarning) {
  Invite(v1::ROLE_MOUNT, 100);
  Pass(minutes(59));
  EXPECT_THAT(identities_->Warnings(), IsEmpty());
}

// Such a leader compares the stored hash with that of the secret, and ignores `per_host`.
TEST_F(InvitationsTest, PerHostToken_IsUnknownToALeaderOfTheLastRelease) {
  ASSERT_TRUE(Close(true, /*although=*/true)->closed());
  v1::InviteRequest request;
  request.set_role(v1::ROLE_GUEST);
  request.set_path("/hosts");
  request.mutable_export_()->set_rights(v1::RIGHTS_APPEND);
  request.set_per_host(true);
  // The last use would release /hosts, and wait for a count that nothing runs here.
  request.set_uses(2);
  const JoinToken token = Invite(request).value();
  const InvitationRecords stored = ReadInvitations(*tables_).value();
  ASSERT_THAT(stored, SizeIs(1));
  EXPECT_NE(stored.begin()->second.secret_hash(), Sha256(token.secret));
  EXPECT_TRUE(Join(token, "web1").ok());
}

TEST_F(InvitationsTest, WallClockChange_DoesNotAffectExpiry) {
  const JoinToken line = Invite(v1::ROLE_SERVER, 3);
  clock_.SetAhead(hours(87'600));
  EXPECT_TRUE(Join(line, "cs1").ok());
  clock_.SetAhead(-hours(87'600));
  Pass(minutes(59));
  EXPECT_TRUE(Join(line, "cs2").ok());
  Pass(minutes(2));
  EXPECT_FALSE(Join(line, "cs3").ok());
}

TEST_F(InvitationsTest, Failover_KeepsTheRemainingLifetime) {
  const JoinToken line = Invite(v1::ROLE_SERVER, 3);
  Pass(minutes(40));
  BecomeLeader();
  EXPECT_TRUE(Join(line, "cs1").ok());
  Pass(minutes(15));
  EXPECT_TRUE(Join(line, "cs2").ok());
  Pass(minutes(7));
  EXPECT_FALSE(Join(line, "cs3").ok());
}

TEST_F(InvitationsTest, LostAnswer_CostsNoSecondUse) {
  const JoinToken line = Invite(v1::ROLE_SERVER);
  const v1::JoinCall call = Call(line, "cs1", NewKey::Make().value());
  log_.LoseAnswers(true);
  EXPECT_FALSE(Send(call).ok());
  log_.LoseAnswers(false);
  BecomeLeader();
  const auto again = Send(call);
  ASSERT_TRUE(again.ok()) << again.status();
  const auto once_more = Send(call);
  ASSERT_TRUE(once_more.ok()) << once_more.status();
  EXPECT_THAT(identities_->List()->identities(), SizeIs(2));
  // Another peer has a different key, so its request is not a retry.
  EXPECT_FALSE(Join(line, "cs1").ok());
}

TEST_F(InvitationsTest, InvalidName_IsRefusedAndCostsNoUse) {
  const JoinToken line = Invite(v1::ROLE_SERVER);
  for (const std::string& name : {std::string(), std::string("a/b"), std::string(".."),
                                  std::string(300, 'x'), std::string("a\nb"), std::string("-f")}) {
    const absl::Status refused = Join(line, name).status();
    EXPECT_TRUE(HasReason(refused, v1::INVALID)) << name << ": " << refused;
  }
  v1::JoinCall call = Call(line, "cs1", NewKey::Make().value());
  call.set_public_key("no key");
  EXPECT_FALSE(Send(call).ok());
  EXPECT_TRUE(Join(line, "cs1").ok());
}

TEST_F(InvitationsTest, TakenName_GetsANumber) {
  const JoinToken line = Invite(v1::ROLE_SERVER, 5);
  const std::string longest(100, 'x');
  EXPECT_EQ(Join(line, "cs").value()->subject().name, "cs");
  EXPECT_EQ(Join(line, "cs").value()->subject().name, "cs-2");
  EXPECT_EQ(Join(line, "cs").value()->subject().name, "cs-3");
  EXPECT_EQ(Join(line, longest).value()->subject().name, longest);
  EXPECT_EQ(Join(line, longest).value()->subject().name, std::string(98, 'x') + "-2");
}

// Joins must stay cheap, because each one delays all other operations in the log.
TEST_F(InvitationsTest, ThousandsAtOnce_JoinOneByOne_AndNamesStayUnique) {
  Invite(v1::ROLE_MOUNT);  // creates the CA
  constexpr int kHosts = 2000;
  v1::MetaOp invite;
  v1::InvitationRecord& invitation = *invite.mutable_add_invitation()->mutable_invitation();
  invitation.set_role(v1::ROLE_MOUNT);
  invitation.set_uses_left(kHosts);
  invitation.set_secret_hash("hash");
  log_.Propose(invite, [](const auto& added) { ASSERT_TRUE(added.ok()) << added.status(); });
  std::string last;  // name of the last host; every tenth is called "node"
  for (int host = 1; host <= kHosts; ++host) {
    v1::MetaOp op;
    op.mutable_join()->set_secret_hash("hash");
    op.mutable_join()->set_public_key(StrCat("the public key of host ", host));
    op.mutable_join()->set_name(host % 10 == 0 ? "node" : StrCat("host", host));
    log_.Propose(op, [&](const auto& joined) { last = joined->identity().name(); });
  }
  EXPECT_EQ(last, StrCat("node-", kHosts / 10));
}

TEST_F(InvitationsTest, AfterManyLostHosts_JoinsTicksAndStatusReadNoMoreRows) {
  constexpr int kLostHosts = 10'000;
  ASSERT_TRUE(Close(/*refuse=*/true).ok());
  const auto rows_to_join_as = [&](const std::string& expected) {
    BecomeLeader();
    const int before = log_.rows_read();
    EXPECT_EQ(Join(Invite(v1::ROLE_MOUNT), "web").value()->subject().name, expected);
    EXPECT_TRUE(identities_->List(Identities::Scope::kServers).ok());
    Pass(std::chrono::seconds(2));
    return log_.rows_read() - before;
  };
  const int at_first = rows_to_join_as("web");

  Overlay changes(tables_.get());
  uint64_t number = TakeNumbers(changes, layout::kNextIdentityKey, kLostHosts).value();
  v1::IdentityRecord lost;
  lost.set_role(v1::ROLE_MOUNT);
  for (int host = 0; host < kLostHosts; ++host) {
    lost.set_name(NameWithSuffix("web", host + 2));
    PutIdentity(changes, number++, lost);
  }
  ASSERT_TRUE(tables_->Commit(changes).ok());
  EXPECT_LE(rows_to_join_as(NameWithSuffix("web", kLostHosts + 2)), at_first);
  EXPECT_EQ(identities_->valid_count(), kLostHosts + 3u);  // with the master
}

TEST_F(InvitationsTest, JoinsThatTheIndexHasNotSeen_KeepTheirNamesAndKeys) {
  const JoinToken line = Invite(v1::ROLE_MOUNT, 5);
  v1::MetaOp op;
  op.mutable_join()->set_secret_hash(Sha256(line.secret));
  op.mutable_join()->set_name("web");
  op.mutable_join()->set_free_name("web");
  op.mutable_join()->set_indexed_below(GetNumber(*tables_, layout::kNextIdentityKey).value());
  std::vector<std::string> names;
  for (const char* key : {"first", "second", "first"}) {
    op.mutable_join()->set_public_key(key);
    log_.Propose(op, [&](const auto& joined) { names.push_back(joined->identity().name()); });
  }
  EXPECT_EQ(names, (std::vector<std::string>{"web", "web-2", "web"}));
}

TEST_F(InvitationsTest, WithAName_AssignsThatName) {
  v1::InviteRequest request;
  request.set_role(v1::ROLE_OPERATOR);
  request.set_name("anna");
  const absl::StatusOr<JoinToken> line = Invite(request);
  ASSERT_TRUE(line.ok()) << line.status();
  EXPECT_EQ(Join(*line, "laptop").value()->subject().name, "anna");
  EXPECT_TRUE(HasReason(Invite(request).status(), v1::ENTRY_EXISTS));
  request.set_name("bert");
  request.set_uses(2);
  EXPECT_TRUE(HasReason(Invite(request).status(), v1::INVALID));
}

TEST_F(InvitationsTest, InvalidRequest_IsRefused) {
  v1::InviteRequest request;
  EXPECT_TRUE(HasReason(Invite(request).status(), v1::INVALID));
  request.set_role(v1::ROLE_SERVER);
  request.set_uses(1'000'000);
  EXPECT_TRUE(HasReason(Invite(request).status(), v1::INVALID));
  request.set_uses(1);
  request.set_lasts_ms(UINT64_MAX);
  EXPECT_TRUE(HasReason(Invite(request).status(), v1::INVALID));
  request.set_lasts_ms(0);
  request.set_name("a/b");
  EXPECT_TRUE(HasReason(Invite(request).status(), v1::INVALID));
  EXPECT_EQ(identities_->State().number(), 0u);
}

TEST_F(InvitationsTest, RevokedWhileItsTokenIsValid_EventNamesTheInvitation) {
  const JoinToken line = Invite(v1::ROLE_MOUNT, 2);
  const uint64_t invitation = identities_->ListInvitations()->invitations(0).number();
  const auto web = Join(line, "web7");
  ASSERT_TRUE(web.ok()) << web.status();
  ASSERT_TRUE(End((*web)->subject().number).ok());
  EXPECT_THAT(diary_.events().back().text,
              HasSubstr(StrCat("appendfs admin invites rm ", invitation)));
}

TEST_F(InvitationsTest, Removed_IsRefused) {
  const JoinToken line = Invite(v1::ROLE_SERVER);
  v1::RemoveInvitationRequest request;
  request.set_number(identities_->ListInvitations()->invitations(0).number());
  const auto remove = [&] {
    return Await<v1::RemoveInvitationResponse>(
        [&](auto done) { identities_->RemoveInvitation(request, requester_, std::move(done)); });
  };
  EXPECT_TRUE(remove().ok());
  EXPECT_TRUE(HasReason(remove().status(), v1::NO_ENTRY));
  EXPECT_FALSE(Join(line, "cs1").ok());
  EXPECT_EQ(diary_.Count("invitation-removed"), 1);
}

}  // namespace
}  // namespace appendfs
