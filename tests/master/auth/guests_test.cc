// Tests inviting guests, changing their rights, and rotating the keys that sign their grants.
#include <gmock/gmock.h>

#include "common/security/grant.h"
#include "master/state/directory_policy.h"
#include "master/state/grant_key_table.h"
#include "master/state/reads.h"
#include "master/tables/records.h"
#include "tests/master/auth/identities_fixture.h"

namespace appendfs {
namespace {

using std::chrono::hours;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class GuestsTest : public IdentitiesFixture {
 protected:
  static v1::InviteRequest Request(const std::string& path, v1::Rights rights = v1::RIGHTS_WRITE) {
    v1::InviteRequest request;
    request.set_role(v1::ROLE_GUEST);
    request.set_path(path);
    request.mutable_export_()->set_rights(rights);
    return request;
  }
  void CloseCluster() { ASSERT_TRUE(Close(true, /*although=*/true)->closed()); }
  // Sends an invite request. If `counts` is set, also runs the background count of the subtree.
  absl::StatusOr<v1::InviteResponse> SendInvite(const v1::InviteRequest& request,
                                                bool counts = true) {
    std::optional<absl::StatusOr<v1::InviteResponse>> answer;
    identities_->Invite(request, requester_, [&](absl::StatusOr<v1::InviteResponse> given) {
      answer = std::move(given);
    });
    v1::MetaOp count;
    count.mutable_count_quotas();
    for (int i = 0; i < 3000 && !answer; ++i) {
      work_->RunAll();
      clock_.Advance(std::chrono::milliseconds(10));
      if (counts) log_.Propose(count, [](const auto&) {});
    }
    return answer ? *std::move(answer) : MakeError(v1::TIMED_OUT, "no answer");
  }
  uint64_t JoinAsGuest(const v1::InviteRequest& request) {
    const absl::StatusOr<JoinToken> line = Invite(request);
    EXPECT_TRUE(line.ok()) << line.status();
    const auto identity = Join(line.value(), "web7");
    EXPECT_TRUE(identity.ok()) << identity.status();
    EXPECT_EQ((*identity)->subject().role, v1::ROLE_GUEST);
    return (*identity)->subject().number;
  }
  absl::StatusOr<v1::ChangeExportResponse> Change(const v1::ChangeExportRequest& request) {
    return Await<v1::ChangeExportResponse>(
        [&](auto done) { identities_->ChangeExport(request, requester_, std::move(done)); });
  }
  v1::IdentityInfo Listed(uint64_t number) const {
    const v1::ListIdentitiesResponse list = identities_->List().value();
    for (const v1::IdentityInfo& identity : list.identities())
      if (identity.number() == number) return identity;
    return {};
  }
  std::vector<uint64_t> Keys() const {
    std::vector<uint64_t> numbers;
    const v1::GrantKeys keys = identities_->guests().keys();
    for (const v1::GrantKey& key : keys.keys()) numbers.push_back(key.number());
    return numbers;
  }
  uint64_t SignedWith(uint64_t guest) const {
    return identities_->guests().Find(guest)->key.number();
  }
  // Adds a connected chunkserver that has an identity.
  ConnectedPeer& AddConnectedServer() {
    const ServerId server = AddServer("cs1:9410");
    return connected_.peers.emplace_back(ConnectedPeer{.role = v1::ROLE_SERVER,
                                                       .description = "cs1:9410",
                                                       .server_id = server.value(),
                                                       .identity = 99,
                                                       .state_number = ~0ull});
  }
};

TEST_F(GuestsTest, OpenCluster_RefusesGuestsUntilItIsClosed) {
  const absl::Status refused = SendInvite(Request("/web")).status();
  EXPECT_TRUE(HasReason(refused, v1::NOT_SUPPORTED)) << refused;
  EXPECT_THAT(Text(refused), HasSubstr("appendfs admin close"));
  EXPECT_EQ(identities_->State().number(), 0u) << "a refused invitation creates no CA";
  EXPECT_FALSE(ResolvePath(*tables_, "/web").ok());
}

TEST_F(GuestsTest, MasterDown_FirstGuestIsInvited) {
  CloseCluster();
  masters_.Add(1, "m1:9400");
  masters_.Add(2, "m2:9400");
  masters_.list.mutable_masters(1)->set_reachable(false);
  const absl::Status invited = SendInvite(Request("/web")).status();
  EXPECT_TRUE(invited.ok()) << invited;
}

TEST_F(GuestsTest, InvalidInvitations_ExplainTheProblem) {
  CloseCluster();
  const auto why = [&](const v1::InviteRequest& request) {
    const absl::Status status = SendInvite(request).status();
    EXPECT_FALSE(status.ok());
    return Text(status);
  };
  EXPECT_THAT(why(Request("web")), HasSubstr("must be an absolute path"));
  EXPECT_THAT(why(Request("/web", v1::RIGHTS_UNSPECIFIED)), HasSubstr("must be read, append"));
  EXPECT_THAT(why(Request("/web/../etc")), HasSubstr(".."));
  v1::InviteRequest too_long = Request("/web");
  too_long.set_lasts_ms(31ull * 24 * 3'600'000);
  EXPECT_EQ(why(too_long), "a join token for a guest can be valid for at most 30 days");
  too_long.set_lasts_ms(30ull * 24 * 3'600'000);
  EXPECT_TRUE(SendInvite(too_long).ok());
  too_long.set_role(v1::ROLE_MOUNT);
  EXPECT_THAT(why(too_long), HasSubstr("7 days"));
}

TEST_F(GuestsTest, MissingDirectory_IsCreatedForItsOwner) {
  CloseCluster();
  v1::InviteRequest request = Request("/nodes/web7/");
  request.mutable_export_()->mutable_owner()->set_uid(1001);
  request.mutable_export_()->mutable_owner()->set_gid(1002);
  const absl::StatusOr<v1::InviteResponse> invited = SendInvite(request);
  ASSERT_TRUE(invited.ok()) << invited.status();
  EXPECT_EQ(invited->warning(), "");
  const auto attributes = [&](const std::string& path) {
    return GetEntry(*tables_, ResolvePath(*tables_, path).value())->attributes();
  };
  EXPECT_EQ(attributes("/nodes").uid(), 0u);
  EXPECT_EQ(attributes("/nodes/web7").uid(), 1001u);
  EXPECT_EQ(attributes("/nodes/web7").gid(), 1002u);
  EXPECT_EQ(attributes("/nodes/web7").mode(), 0755u);

  request.set_path("/nodes");
  EXPECT_THAT(SendInvite(request)->warning(), HasSubstr("chown 1001:1002"));
  request.mutable_export_()->set_rights(v1::RIGHTS_READ);
  EXPECT_EQ(SendInvite(request)->warning(), "") << "a read-only guest creates no files";
}

TEST_F(GuestsTest, DirectoryWithFiles_IsExportedOnceItIsCounted) {
  CloseCluster();
  ASSERT_TRUE(SendInvite(Request("/nodes/web7")).ok());
  const absl::Status early = SendInvite(Request("/nodes"), /*counts=*/false).status();
  EXPECT_TRUE(HasReason(early, v1::NOT_READY)) << early;
  EXPECT_THAT(identities_->ListInvitations()->invitations(), SizeIs(1));
  EXPECT_TRUE(SendInvite(Request("/nodes")).ok());
}

TEST_F(GuestsTest, JoinedGuest_HasTheExportOfItsInvitation) {
  CloseCluster();
  v1::InviteRequest request = Request("/web", v1::RIGHTS_APPEND);
  request.mutable_export_()->mutable_owner()->set_uid(1001);
  ASSERT_TRUE(SendInvite(request).ok());
  const v1::Invitation invitation = identities_->ListInvitations()->invitations(0);
  EXPECT_EQ(invitation.path(), "/web");
  EXPECT_EQ(invitation.export_().rights(), v1::RIGHTS_APPEND);
  const uint64_t guest = JoinAsGuest(request);
  const v1::IdentityInfo identity = Listed(guest);
  EXPECT_EQ(identity.path(), "/web");
  EXPECT_EQ(identity.export_().rights(), v1::RIGHTS_APPEND);
  EXPECT_EQ(identity.export_().owner().uid(), 1001u);
  EXPECT_EQ(identity.export_().directory(), ResolvePath(*tables_, "/web")->value());
  EXPECT_EQ(identities_->guests().Find(guest)->guest_export.directory(),
            identity.export_().directory());
}

TEST_F(GuestsTest, WholeTree_NeedsNoCounting) {
  CloseCluster();
  const v1::IdentityInfo identity = Listed(JoinAsGuest(Request("/", v1::RIGHTS_READ)));
  EXPECT_EQ(identity.path(), "/");
  EXPECT_EQ(identity.export_().directory(), kRootInode.value());
  EXPECT_THAT(PoliciesFor(*tables_, kRootInode).value(), IsEmpty());
}

TEST_F(GuestsTest, ChangedRights_ApplyImmediately) {
  CloseCluster();
  const uint64_t guest = JoinAsGuest(Request("/web", v1::RIGHTS_APPEND));
  const std::vector<uint64_t> before = Keys();
  v1::ChangeExportRequest more;
  more.set_name("web7");
  more.set_rights(v1::RIGHTS_WRITE);
  more.mutable_owner()->set_uid(5);
  const absl::StatusOr<v1::ChangeExportResponse> changed = Change(more);
  ASSERT_TRUE(changed.ok()) << changed.status();
  EXPECT_EQ(changed->identity().path(), "/web");
  EXPECT_EQ(identities_->guests().Find(guest)->guest_export.rights(), v1::RIGHTS_WRITE);
  EXPECT_EQ(identities_->guests().Find(guest)->guest_export.owner().uid(), 5u);
  EXPECT_EQ(Keys(), before) << "no rights were reduced";

  v1::ChangeExportRequest less;
  less.set_number(guest);
  less.set_rights(v1::RIGHTS_READ);
  less.set_no_owner(true);
  AddConnectedServer().state_number = 0;
  EXPECT_THAT(Change(less)->unconfirmed(), ElementsAre("cs1:9410"));
  EXPECT_FALSE(identities_->guests().Find(guest)->guest_export.has_owner());
  EXPECT_THAT(Keys(), SizeIs(1));
  EXPECT_GT(Keys().back(), before.back());

  less.set_number(JoinAs(v1::ROLE_MOUNT, "web8"));
  EXPECT_THAT(Text(Change(less).status()), HasSubstr("web8 is not a guest"));
}

TEST_F(GuestsTest, RevokingAGuest_InvalidatesAllGrants) {
  CloseCluster();
  const uint64_t guest = JoinAsGuest(Request("/web")), other = JoinAsGuest(Request("/web"));
  const Grant grant{guest, ClientId(1), InodeId(5), v1::RIGHTS_WRITE};
  const std::string signed_before = SignGrant(grant, identities_->guests().Find(guest)->key);
  ASSERT_TRUE(End(guest).ok());
  GrantKeyring ring;
  ring.Set(identities_->guests().keys());
  EXPECT_TRUE(HasReason(ring.Open(signed_before).status(), v1::GRANT_OUTDATED));
  EXPECT_TRUE(HasReason(identities_->guests().Find(guest).status(), v1::ACCESS_DENIED));
  EXPECT_TRUE(ring.Open(SignGrant(grant, identities_->guests().Find(other)->key)).ok());

  const std::vector<uint64_t> keys = Keys();
  ASSERT_TRUE(End(JoinAs(v1::ROLE_MOUNT, "web8")).ok());
  EXPECT_EQ(Keys(), keys) << "mounts have no grants";
}

TEST_F(GuestsTest, RefusedInvitation_LeavesTheDirectoryFree) {
  CloseCluster();
  v1::InviteRequest request = Request("/web");
  JoinAsGuest(request);
  request.set_path("/logs");
  request.set_name("web7");
  EXPECT_TRUE(HasReason(SendInvite(request).status(), v1::ENTRY_EXISTS));
  EXPECT_FALSE(ResolvePath(*tables_, "/logs").ok());
}

TEST_F(GuestsTest, InvitationThatFailed_LeavesTheDirectoryFreeSoon) {
  CloseCluster();
  ASSERT_TRUE(SendInvite(Request("/nodes/web7")).ok());
  const auto is_free = [&](const std::string& path) {
    return PoliciesFor(*tables_, ResolvePath(*tables_, path).value())->empty();
  };
  ASSERT_TRUE(HasReason(SendInvite(Request("/nodes"), /*counts=*/false).status(), v1::NOT_READY));
  Pass(std::chrono::minutes(5));
  EXPECT_FALSE(is_free("/nodes")) << "the operator may still retry";
  Pass(std::chrono::minutes(10));
  EXPECT_TRUE(is_free("/nodes"));
  EXPECT_FALSE(is_free("/nodes/web7"));

  v1::MetaOp share;  // exported by a leader that then failed
  share.mutable_export_directory()->set_path("/nodes");
  log_.Propose(share, [](const auto&) {});
  BecomeLeader();
  EXPECT_FALSE(is_free("/nodes"));
  Pass(std::chrono::minutes(15));
  EXPECT_TRUE(is_free("/nodes"));
}

TEST_F(GuestsTest, DirectoryOfTheLastGuest_IsFreeAgain) {
  CloseCluster();
  const uint64_t first = JoinAsGuest(Request("/web")), second = JoinAsGuest(Request("/web"));
  ASSERT_TRUE(SendInvite(Request("/web")).ok());
  const auto is_free = [&] {
    return PoliciesFor(*tables_, ResolvePath(*tables_, "/web").value())->empty();
  };
  ASSERT_TRUE(End(first).ok());
  ASSERT_TRUE(End(second).ok());
  EXPECT_FALSE(is_free()) << "an invitation is still valid";
  Pass(hours(2));
  EXPECT_TRUE(is_free());
  EXPECT_EQ(Listed(JoinAsGuest(Request("/web"))).path(), "/web");
  EXPECT_FALSE(is_free());
}

TEST_F(GuestsTest, RestoredBackup_HasNeitherGuestsNorKeys) {
  CloseCluster();
  JoinAsGuest(Request("/web"));
  const uint64_t before = Keys().back();
  Overlay backup(tables_.get());
  ASSERT_TRUE(RemoveAuthority(backup).ok());
  ASSERT_TRUE(tables_->Commit(backup).ok());
  EXPECT_THAT(ReadGrantKeys(*tables_)->keys(), IsEmpty());
  clock_.Advance(seconds(10));
  BecomeLeader();
  CloseCluster();
  EXPECT_THAT(PoliciesFor(*tables_, ResolvePath(*tables_, "/web").value()).value(), IsEmpty());
  JoinAsGuest(Request("/web"));
  EXPECT_GT(Keys().back(), before) << "chunkservers ignore lower key numbers";
}

TEST_F(GuestsTest, GrantKeys_RotateTwiceADay_AndSignOnceAllServersHaveThem) {
  CloseCluster();
  EXPECT_THAT(Keys(), IsEmpty());
  Pass(hours(13));
  EXPECT_THAT(Keys(), IsEmpty()) << "there is no guest yet";
  ConnectedPeer& server = AddConnectedServer();
  const uint64_t guest = JoinAsGuest(Request("/web"));
  const uint64_t first = Keys().at(0);
  EXPECT_EQ(SignedWith(guest), first) << "there is no other";
  Pass(hours(30));
  EXPECT_THAT(Keys(), ElementsAre(first)) << "a chunkserver does not know this one yet";
  server.grant_key = first;
  Pass(seconds(1));
  Pass(seconds(1));
  ASSERT_THAT(Keys(), SizeIs(2));
  const uint64_t second = Keys().at(1);
  EXPECT_EQ(SignedWith(guest), first);
  // A failover in the middle of the rotation.
  BecomeLeader();
  Pass(hours(1));
  EXPECT_THAT(Keys(), ElementsAre(first, second));
  EXPECT_EQ(SignedWith(guest), first);
  server.grant_key = second;
  Pass(seconds(1));
  EXPECT_EQ(SignedWith(guest), second);
  Pass(hours(10));
  EXPECT_THAT(Keys(), ElementsAre(first, second));
  Pass(hours(3));
  ASSERT_THAT(Keys(), SizeIs(2));
  EXPECT_EQ(Keys().at(0), second);
}

TEST_F(GuestsTest, Keys_AreInNoEvent) {
  CloseCluster();
  JoinAsGuest(Request("/web"));
  const std::string key = identities_->guests().keys().keys(0).key();
  EXPECT_THAT(key, SizeIs(32));
  for (const ClusterEvent& event : diary_.events())
    EXPECT_EQ(event.text.find(key), std::string::npos);
}

}  // namespace
}  // namespace appendfs
