// Masters that join a closed cluster, fail to, or are removed from it.

#include <atomic>

#include "tests/master/server/closed_cluster_fixture.h"

namespace appendfs {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;

TEST_F(ClosedClusterTest, MasterThatWasDown_RejoinsWithAnInvitation) {
  ASSERT_NO_FATAL_FAILURE(AddThree());
  Master& away = *masters_[2];
  away.process.reset();
  EXPECT_FALSE(Close(*masters_[0], true).closed()) << "it would be locked out";
  EXPECT_TRUE(Close(*masters_[0], true, /*although=*/true).closed());

  MasterOptions options;
  options.invitation = Invite(*masters_[0], v1::ROLE_MASTER);
  const absl::Status back = Begin(away, options);
  ASSERT_TRUE(back.ok()) << back;
  EXPECT_TRUE(WaitUntil([&] {  // the leader sees the new identity
    for (const Master* master : {masters_[0].get(), masters_[1].get()}) {
      v1::ListMastersResponse list;
      const absl::Status asked = CallRpc<v1::Masters>(
          MakeChannel(SocketOf(*master)), v1::ListMastersRequest(), list, &v1::Masters::Stub::List);
      if (asked.ok() && list.masters_size() == 3 && list.masters(2).identity() != 0) return true;
    }
    return false;
  }));
}

TEST_F(ClosedClusterTest, NewMaster_NeedsAnInvitation) {
  const Master& first = AddClosed();
  Master& stranger = Reserve();
  MasterOptions options;
  options.join = first.address;
  const absl::Status refused = Begin(stranger, options);
  EXPECT_TRUE(HasReason(refused, v1::ACCESS_DENIED)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr("appendfs admin invite master"));

  options.invitation = Invite(first, v1::ROLE_MASTER);
  const absl::Status joined = Begin(stranger, options);
  ASSERT_TRUE(joined.ok()) << joined;
  EXPECT_EQ(stranger.process->cluster_uuid(), first.process->cluster_uuid());
}

TEST_F(ClosedClusterTest, JoinThatCannotSucceed_DoesNotUseTheInvitationUp) {
  const Master& first = AddClosed();
  Master& second = Reserve();
  MasterOptions options;
  options.join = first.address;
  const JoinToken for_a_server = Invite(first, v1::ROLE_SERVER);
  options.invitation = for_a_server;
  EXPECT_THAT(std::string(Begin(second, options).message()), HasSubstr("for the role server"));
  EXPECT_TRUE(Join(for_a_server, "cs1", seconds(20)).ok());

  options.invitation = Invite(first, v1::ROLE_MASTER);
  options.cluster = "00000000-0000-4000-8000-000000000000";
  EXPECT_TRUE(HasReason(Begin(second, options), v1::WRONG_CLUSTER));
  options.cluster.clear();
  second.address = first.address;  // the port is in use
  EXPECT_FALSE(Begin(second, options).ok());

  const absl::Status joined = Begin(Reserve(), options);
  EXPECT_TRUE(joined.ok()) << joined;
}

TEST_F(ClosedClusterTest, MasterThatBootstrappedByMistake_RefusesToIgnoreAnInvitation) {
  const Master& first = AddClosed();
  Master& second = AddClosed();
  const std::string own = second.process->cluster_uuid();
  second.process.reset();
  MasterOptions options;
  options.join = first.address;
  options.invitation = Invite(first, v1::ROLE_MASTER);
  const absl::Status refused = Begin(second, options);
  EXPECT_TRUE(HasReason(refused, v1::WRONG_CLUSTER)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr(own));
  EXPECT_THAT(std::string(refused.message()), HasSubstr(first.process->cluster_uuid()));
  const absl::Status joined = Begin(Reserve(), options);
  EXPECT_TRUE(joined.ok()) << joined;
}

TEST_F(ClosedClusterTest, DirectoryOfAnUnfinishedJoin_BootstrapsNoCluster) {
  const StoredIdentity kept = Join(Invite(AddClosed(), v1::ROLE_MASTER), "m2", seconds(20)).value();
  Master& second = Reserve();
  ASSERT_TRUE(WriteIdentityFile(second.directory / "identity.pem", kept).ok());
  EXPECT_THAT(std::string(Begin(second, Closed()).message()), HasSubstr("finish joining"));
}

TEST_F(ClosedClusterTest, MasterRemovedWhileDown_IsRevokedAndNotifiedOnReturn) {
  const Master& first = AddClosed();
  Master& second = Reserve();
  MasterOptions options;
  options.join = first.address;
  options.invitation = Invite(first, v1::ROLE_MASTER);
  ASSERT_TRUE(Begin(second, options).ok());
  const uint64_t number =
      ReadIdentityFile(second.directory / "identity.pem").value().identity->subject().number;
  const auto find_identity = [&] {
    v1::ListIdentitiesResponse list;
    (void)CallLocally<v1::Identities>(first, v1::ListIdentitiesRequest(), list,
                                      &v1::Identities::Stub::ListIdentities);
    for (const v1::IdentityInfo& identity : list.identities())
      if (identity.number() == number) return identity;
    return v1::IdentityInfo();
  };
  ASSERT_TRUE(WaitUntil([&] { return find_identity().connected(); }));
  Invite(first, v1::ROLE_VIEWER);  // makes the leader record the identities of connected masters
  second.process.reset();

  v1::RemoveMasterRequest remove;
  remove.set_address(second.address);
  v1::RemoveMasterResponse left;
  // Becoming standalone again may cut off the reply.
  (void)CallLocally<v1::Masters>(first, remove, left, &v1::Masters::Stub::Remove);
  EXPECT_TRUE(WaitUntil([&] { return find_identity().ended(); }));

  const auto reason = std::make_shared<std::atomic<Reason>>(v1::REASON_UNSPECIFIED);
  options.on_failure = [reason](const absl::Status& why) { *reason = ReasonOf(why); };
  ASSERT_TRUE(Begin(second, options).ok());
  EXPECT_TRUE(WaitUntil([&] { return *reason == v1::STALE_COMMAND; }));
}

// The join token stays in the master's configuration, so it is passed at every start.
TEST_F(ClosedClusterTest, MasterWithTokenFromBeforeCaRotation_StartsNormally) {
  const Master& first = AddClosed();
  Master& second = Reserve();
  MasterOptions options;
  options.join = first.address;
  options.invitation = Invite(first, v1::ROLE_MASTER);
  const absl::Status joined = Begin(second, options);
  ASSERT_TRUE(joined.ok()) << joined;
  second.process.reset();
  options.invitation->authority = *KeyHash(CertificateAuthority::Make("before")->certificate());
  const absl::Status again = Begin(second, options);
  EXPECT_TRUE(again.ok()) << again;
}

TEST_F(ClosedClusterTest, TokenFromBeforeCaRotation_ErrorGivesRemedy) {
  JoinToken line = Invite(AddClosed(), v1::ROLE_MOUNT);
  line.authority = *KeyHash(CertificateAuthority::Make("before")->certificate());
  const absl::Status refused = Join(line, "host", seconds(20)).status();
  EXPECT_TRUE(HasReason(refused, v1::ACCESS_DENIED)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr("appendfs admin invite"));
}

TEST_F(ClosedClusterTest, OpenClusterWithCa_AcceptsOnlyInvitedMasters) {
  const Master& first = Add();
  const JoinToken invitation = Invite(first, v1::ROLE_MASTER);
  Master& second = Reserve();
  MasterOptions options;
  options.join = first.address;
  const absl::Status refused = Begin(second, options);
  ASSERT_TRUE(HasReason(refused, v1::ACCESS_DENIED)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr("appendfs admin invite master"));
  options.invitation = invitation;
  const absl::Status joined = Begin(second, options);
  EXPECT_TRUE(joined.ok()) << joined;
}

TEST_F(ClosedClusterTest, OpenClusterWithCa_RefusesSnapshotOverPlaintext) {
  ASSERT_NO_FATAL_FAILURE(AddThree());
  const Master& first = *masters_[0];
  EXPECT_TRUE(CopyTables(first).ok());
  Invite(first, v1::ROLE_MOUNT);
  const absl::Status refused = CopyTables(first);
  EXPECT_TRUE(HasReason(refused, v1::ACCESS_DENIED)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr("appendfs admin invite master"));
}

}  // namespace
}  // namespace appendfs
