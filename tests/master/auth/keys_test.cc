// Tests key rotation and CA rotation in a closed cluster.
#include <gmock/gmock.h>

#include "common/security/certificate_authority.h"
#include "common/security/key_renewal.h"
#include "tests/master/auth/identities_fixture.h"

namespace appendfs {
namespace {

using std::chrono::hours;
using std::chrono::seconds;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::SizeIs;
using Step = v1::GetAuthorityResponse;

constexpr Duration kMonth = hours(30 * 24);

class KeysTest : public IdentitiesFixture {
 protected:
  // A simulated client or server.
  struct Program {
    Credentials credentials;
    KeyRenewal renewal;
    size_t index = 0;  // index in `connected_`
    Subject subject() const { return credentials.identity()->subject(); }
  };
  std::unique_ptr<Program> Begin(v1::Role role, const std::string& name) {
    auto program = std::make_unique<Program>();
    EXPECT_TRUE(program->credentials.SetIdentity(Join(Invite(role), name).value()).ok());
    program->index = connected_.peers.size();
    connected_.peers.push_back({.role = role, .description = name});
    Call(*program);
    return program;
  }
  // Simulates the keep-alive or heartbeat that the peer sends every few seconds.
  void Call(Program& program) {
    const Subject own = program.subject();
    ConnectedPeer& seen = connected_.peers[program.index];
    seen.identity = own.number;
    seen.key = own.key;
    seen.state_number = program.credentials.state_number();
    const v1::SecurityState update =
        identities_->UpdateFor(own.role, {own.number, own.key, own.key_fingerprint},
                               seen.state_number, program.renewal.next_key());
    if (update.number() == 0) return;
    program.credentials.UpdateState(update);
    const auto renewed = program.renewal.OnAnswer(update.yours(), *program.credentials.identity());
    if (renewed != nullptr) {
      EXPECT_TRUE(program.credentials.SetIdentity(renewed).ok());
    }
  }
  // Simulates the key renewal that an operator's command performs after its work, without a
  // session.
  void Command(Program& program) {
    for (int calls = 0; calls < 5; ++calls) {
      v1::RenewKeyRequest request;
      request.set_security_number(program.credentials.state_number());
      request.set_next_key(program.renewal.next_key());
      const v1::SecurityState update = identities_->RenewKey(program.subject(), request).security();
      if (update.number() == 0) return;
      program.credentials.UpdateState(update);
      const auto renewed =
          program.renewal.OnAnswer(update.yours(), *program.credentials.identity());
      if (renewed != nullptr) {
        EXPECT_TRUE(program.credentials.SetIdentity(renewed).ok());
      }
    }
  }
  void CallFor(Duration time, std::initializer_list<Program*> programs) {
    for (Duration passed{}; passed < time; passed += seconds(5)) {
      Pass(seconds(5));
      for (Program* program : programs) Call(*program);
    }
  }
  // Returns the minimum of several periods, because some also age the invitations.
  int RowsPerTick() {
    std::vector<int> rows;
    for (int period = 0; period < 5; ++period) {
      const int before = log_.rows_read();
      Pass(seconds(10));
      rows.push_back((log_.rows_read() - before) / 10);
    }
    EXPECT_GT(std::ranges::min(rows), 0);
    return std::ranges::min(rows);
  }
  absl::StatusOr<Step> Replace(bool leaked = false, bool although = false) {
    v1::ReplaceAuthorityRequest request;
    request.set_leaked(leaked);
    request.set_although(although);
    return Await<Step>(
        [&](auto done) { identities_->ReplaceAuthority(request, requester_, std::move(done)); });
  }
};

TEST_F(KeysTest, AfterAMonth_KeysRotate_AndTheOldKeyIsRetired) {
  const auto web = Begin(v1::ROLE_MOUNT, "web7"), cs = Begin(v1::ROLE_SERVER, "cs1");
  const Subject before = web->subject();
  CallFor(seconds(30), {web.get(), cs.get()});
  EXPECT_EQ(web->subject().key, 0u);
  Pass(kMonth);
  CallFor(seconds(20), {web.get(), cs.get()});
  EXPECT_EQ(web->subject().key, 1u);
  EXPECT_EQ(web->subject().number, before.number);
  EXPECT_NE(web->subject().key_fingerprint, before.key_fingerprint);
  EXPECT_TRUE(credentials_.Check(before).ok());  // other processes on the host may still use it
  CallFor(seconds(60), {web.get(), cs.get()});
  const absl::Status returned = credentials_.Check(before);
  EXPECT_TRUE(HasReason(returned, v1::ACCESS_DENIED)) << returned;
  EXPECT_THAT(Text(returned), HasSubstr("presented an outdated key"));
  EXPECT_TRUE(credentials_.CheckEstablished(before).ok());  // existing connections stay open
  EXPECT_TRUE(credentials_.Check(web->subject()).ok());
  EXPECT_FALSE(cs->credentials.Check(before).ok());
  EXPECT_EQ(credentials_.identity()->subject().key, 1u);  // the master's key rotates too
  Pass(seconds(2));
  EXPECT_EQ(diary_.Count("key-returned"), 1);
  EXPECT_THAT(identities_->Warnings(), SizeIs(1));
}

TEST_F(KeysTest, Tick_MoreConnectedHosts_ReadsNoMoreRows) {
  const auto web = Begin(v1::ROLE_MOUNT, "web");
  Pass(kMonth);
  CallFor(seconds(120), {web.get()});
  ASSERT_EQ(web->subject().key, 1u);
  const int at_first = RowsPerTick();
  connected_.peers.insert(connected_.peers.end(), 100, ConnectedPeer(connected_.peers.back()));
  EXPECT_EQ(RowsPerTick(), at_first);
}

TEST_F(KeysTest, Tick_CaRotationWaitsForLostHosts_DoesNotReadThemAll) {
  constexpr int kLostHosts = 50;
  for (int host = 0; host < kLostHosts; ++host)
    ASSERT_TRUE(Join(Invite(v1::ROLE_MOUNT), "web").ok());
  ASSERT_TRUE(Replace().ok());
  EXPECT_LT(RowsPerTick(), kLostHosts);
}

TEST_F(KeysTest, JoinedWhileTheClockWasAhead_StillRotatesItsKey) {
  clock_.SetAhead(12 * 10 * kMonth);
  const auto web = Begin(v1::ROLE_MOUNT, "web7");
  clock_.SetAhead({});
  Pass(kMonth);
  CallFor(seconds(120), {web.get()});
  EXPECT_EQ(web->subject().key, 1u);
}

TEST_F(KeysTest, CertificateThatNeverArrived_LeavesTheOldKeyInUse) {
  const auto web = Begin(v1::ROLE_MOUNT, "web7");
  Pass(kMonth);
  Call(*web);              // learns that its key is due
  Call(*web);              // sends a new public key
  web->renewal.Abandon();  // exits before it gets the certificate
  CallFor(seconds(60), {web.get()});
  EXPECT_EQ(web->subject().key, 0u);
  EXPECT_TRUE(credentials_.Check(web->subject()).ok());
  Pass(kMonth);
  CallFor(seconds(20), {web.get()});
  EXPECT_EQ(web->subject().key, 2u);
}

TEST_F(KeysTest, Authority_IsReplaced_WhileMastersTakeOverFromEachOther) {
  const auto web = Begin(v1::ROLE_MOUNT, "web7"), cs = Begin(v1::ROLE_SERVER, "cs1");
  const auto away = Begin(v1::ROLE_OPERATOR, "anna");
  const std::string first = identities_->GetAuthority()->hash();
  ASSERT_EQ(Replace()->step(), Step::INTRODUCED);
  EXPECT_FALSE(Replace().ok());  // only one rotation at a time
  connected_.peers.pop_back();
  CallFor(seconds(30), {web.get(), cs.get()});
  EXPECT_EQ(identities_->GetAuthority()->step(), Step::INTRODUCED);
  ASSERT_THAT(identities_->GetAuthority()->waits_for(), SizeIs(1));
  EXPECT_EQ(identities_->GetAuthority()->waits_for(0).name(), "anna");
  BecomeLeader();
  connected_.peers.push_back({.role = v1::ROLE_OPERATOR, .description = "anna"});
  CallFor(seconds(20), {web.get(), cs.get(), away.get()});
  EXPECT_EQ(identities_->GetAuthority()->step(), Step::SIGNS);
  EXPECT_NE(identities_->GetAuthority()->hash(), first);
  BecomeLeader();
  CallFor(seconds(90), {web.get(), cs.get(), away.get()});
  EXPECT_EQ(identities_->GetAuthority()->step(), Step::IN_USE);
  for (const Program* program : {web.get(), cs.get(), away.get()}) {
    const std::shared_ptr<const Identity> own = program->credentials.identity();
    EXPECT_NE(KeyHash(own->authority()).value(), first);
    EXPECT_EQ(own->trusted_cas(), own->authority());  // the old CA is no longer trusted
    EXPECT_TRUE(program->credentials.Check(credentials_.identity()->subject()).ok());
  }
  EXPECT_EQ(credentials_.identity()->authority(), web->credentials.identity()->authority());
  EXPECT_TRUE(Join(Invite(v1::ROLE_MOUNT), "web8").ok());
}

TEST_F(KeysTest, Authority_Forced_RevokesOfflineIdentities) {
  const auto web = Begin(v1::ROLE_MOUNT, "web7"), away = Begin(v1::ROLE_OPERATOR, "anna");
  connected_.peers.pop_back();
  ASSERT_TRUE(Replace().ok());
  ASSERT_TRUE(Replace(false, true).ok());
  CallFor(seconds(120), {web.get()});
  EXPECT_EQ(identities_->GetAuthority()->step(), Step::IN_USE);
  EXPECT_FALSE(credentials_.Check(away->subject()).ok());
}

TEST_F(KeysTest, Authority_OperatorsNextCommand_IsEnoughForEachStep) {
  const auto web = Begin(v1::ROLE_MOUNT, "web7"), anna = Begin(v1::ROLE_OPERATOR, "anna");
  connected_.peers.pop_back();
  ASSERT_TRUE(Replace().ok());
  CallFor(seconds(30), {web.get()});
  Command(*anna);
  CallFor(seconds(60), {web.get()});
  ASSERT_EQ(identities_->GetAuthority()->step(), Step::SIGNS);
  Command(*anna);
  CallFor(seconds(60), {web.get()});
  EXPECT_EQ(identities_->GetAuthority()->step(), Step::IN_USE);
  EXPECT_TRUE(credentials_.Check(anna->subject()).ok());
}

TEST_F(KeysTest, Authority_Forced_DoesNotRevokeTheRequester) {
  const auto web = Begin(v1::ROLE_MOUNT, "web7"), anna = Begin(v1::ROLE_OPERATOR, "anna");
  connected_.peers.pop_back();
  requester_.number = anna->subject().number;
  ASSERT_TRUE(Replace().ok());
  ASSERT_TRUE(Replace(/*leaked=*/false, /*although=*/true).ok());
  EXPECT_TRUE(credentials_.Check(anna->subject()).ok());
}

// Otherwise the rotation would wait until an operator revokes that identity.
TEST_F(KeysTest, Authority_CertificateThatNeverArrived_IsReplacedByAnother) {
  const auto web = Begin(v1::ROLE_MOUNT, "web7");
  ASSERT_TRUE(Replace().ok());
  for (int i = 0; i < 100 && web->renewal.next_key().empty(); ++i) CallFor(seconds(5), {web.get()});
  ASSERT_EQ(identities_->GetAuthority()->step(), Step::SIGNS);
  Call(*web);              // sends a new public key
  web->renewal.Abandon();  // exits before it gets the certificate
  CallFor(seconds(30), {web.get()});
  EXPECT_EQ(web->subject().key, 0u);  // not reissued yet: another process may be loading it
  CallFor(seconds(120), {web.get()});
  EXPECT_EQ(web->subject().key, 2u);
  EXPECT_EQ(identities_->GetAuthority()->step(), Step::IN_USE);
  EXPECT_TRUE(credentials_.Check(web->subject()).ok());
}

TEST_F(KeysTest, Authority_MasterThatWasRemoved_IsNotWaitedFor) {
  const auto web = Begin(v1::ROLE_MOUNT, "web7");
  const uint64_t removed = JoinAs(v1::ROLE_MASTER, "m2");
  addresses_.push_back("m2:9400");
  connected_.peers.push_back(
      {.role = v1::ROLE_MASTER, .description = "m2:9400", .identity = removed});
  Pass(seconds(3));
  addresses_.pop_back();
  connected_.peers.pop_back();
  ASSERT_TRUE(Replace().ok());
  CallFor(seconds(120), {web.get()});
  EXPECT_EQ(identities_->GetAuthority()->step(), Step::IN_USE);
  EXPECT_THAT(identities_->State().ended(), Contains(removed));
}

TEST_F(KeysTest, Authority_MasterThatWasInvitedAndNeverCame_NeedNotBeWaitedFor) {
  const auto web = Begin(v1::ROLE_MOUNT, "web7");
  const uint64_t invited = JoinAs(v1::ROLE_MASTER, "m2");
  ASSERT_TRUE(Replace().ok());
  ASSERT_TRUE(Replace(/*leaked=*/false, /*although=*/true).ok());
  CallFor(seconds(120), {web.get()});
  EXPECT_EQ(identities_->GetAuthority()->step(), Step::IN_USE);
  EXPECT_THAT(identities_->State().ended(), Contains(invited));
}

TEST_F(KeysTest, LeakedAuthority_OnlyConnectedPeersWithARecordedKey_GetACertificate) {
  const auto web = Begin(v1::ROLE_MOUNT, "web7"), away = Begin(v1::ROLE_MOUNT, "web8");
  connected_.peers.pop_back();
  // With the CA key, a certificate can be forged for any identity.
  const v1::AuthorityRecord stolen = *FindAuthority(*tables_).value();
  const CertificateAuthority thief =
      CertificateAuthority::FromPem(stolen.key(), stolen.certificate()).value();
  const NewKey key = NewKey::Make().value();
  const std::string forged = thief.Sign(web->subject(), key.public_der).value();
  Program impostor;
  ASSERT_TRUE(
      impostor.credentials
          .SetIdentity(Identity::FromPem(StrCat(key.pem, forged, thief.certificate())).value())
          .ok());
  impostor.index = connected_.peers.size();
  connected_.peers.push_back({.role = v1::ROLE_MOUNT, .description = "impostor"});

  ASSERT_EQ(Replace(/*leaked=*/true)->step(), Step::SIGNS);
  CallFor(seconds(120), {web.get(), &impostor});
  EXPECT_EQ(identities_->GetAuthority()->step(), Step::IN_USE);
  EXPECT_NE(web->credentials.identity()->authority(), thief.certificate());
  EXPECT_EQ(impostor.credentials.identity()->authority(), thief.certificate());
  EXPECT_TRUE(credentials_.Check(web->subject()).ok());
  // Existing connections are refused too.
  EXPECT_FALSE(credentials_.CheckEstablished(impostor.subject()).ok());
  EXPECT_FALSE(credentials_.CheckEstablished(away->subject()).ok());
}

class KeysWithTwoMastersTest : public KeysTest {
 protected:
  KeysWithTwoMastersTest() {
    addresses_.push_back("m2:9400");
    masters_.Add(1, "m1:9400");
    masters_.Add(2, "m2:9400");
    masters_.list.set_self(1);
    connected_.peers.push_back(Follower());
    Pass(seconds(3));
  }
  ConnectedPeer Follower() const {
    return {.role = v1::ROLE_MASTER, .description = "m2:9400", .identity = follower_};
  }
  void SetFollowerReachable(bool is_reachable) {
    masters_.list.mutable_masters(1)->set_reachable(is_reachable);
    if (is_reachable)
      connected_.peers.push_back(Follower());
    else
      connected_.peers.pop_back();
  }
  v1::IdentityRecord FollowerRecord() { return *FindIdentity(*tables_, follower_).value(); }

  const std::unique_ptr<Program> web_ = Begin(v1::ROLE_MOUNT, "web7");
  const uint64_t follower_ = JoinAs(v1::ROLE_MASTER, "m2");
};

TEST_F(KeysWithTwoMastersTest, MasterDown_OtherKeysRotate) {
  SetFollowerReachable(false);
  Pass(kMonth);
  CallFor(seconds(20), {web_.get()});
  EXPECT_EQ(web_->subject().key, 1u);
  EXPECT_EQ(FollowerRecord().key(), 0u);
}

TEST_F(KeysWithTwoMastersTest, MasterFailsDuringItsKeyRotation_OldKeyStaysValid) {
  v1::MetaOp op;
  op.mutable_renew_key()->set_number(follower_);
  log_.Propose(std::move(op), [](const auto&) {});
  Pass(seconds(3));
  ASSERT_EQ(FollowerRecord().key(), 1u);
  SetFollowerReachable(false);
  CallFor(seconds(120), {});
  SetFollowerReachable(true);
  Pass(seconds(3));
  EXPECT_EQ(FollowerRecord().key_floor(), 0u);
  CallFor(seconds(60), {});
  EXPECT_EQ(FollowerRecord().key_floor(), 1u);
}

TEST_F(KeysWithTwoMastersTest, MasterDown_CaRotationWaitsForItWithAWarning) {
  SetFollowerReachable(false);
  EXPECT_THAT(Text(Replace(/*leaked=*/true).status()), HasSubstr("lock out master m2:9400"));
  ASSERT_TRUE(Replace().ok());
  CallFor(seconds(120), {web_.get()});
  EXPECT_THAT(identities_->Warnings(), Contains(HasSubstr("lock out master m2:9400")));
  SetFollowerReachable(true);
  Pass(seconds(5));
  EXPECT_EQ(identities_->GetAuthority()->step(), Step::INTRODUCED) << "it is still catching up";
  CallFor(seconds(120), {web_.get()});
  EXPECT_EQ(identities_->GetAuthority()->step(), Step::IN_USE);
  EXPECT_THAT(identities_->Warnings(), SizeIs(0));
}

TEST_F(KeysTest, ExternalIdentity_IsListed_AndItsExpiryIsMonitored) {
  Invite(v1::ROLE_MOUNT);
  Subject cs{ReadTablesId(*tables_)->cluster_uuid, v1::ROLE_SERVER, "cs9"};
  cs.number = ExternalIdentityNumber(cs);
  cs.expires_at = clock_.WallNanos() / 1'000'000'000 + 10 * 24 * 3600;
  ASSERT_TRUE(credentials_.Check(cs).ok());
  Pass(seconds(3));
  EXPECT_EQ(identities_->List()->identities().rbegin()->name(), "cs9");
  ASSERT_THAT(identities_->Warnings(), SizeIs(1));
  EXPECT_THAT(identities_->Warnings()[0], HasSubstr("expires in 9 days"));
  ASSERT_TRUE(End(cs.number).ok());
  EXPECT_FALSE(credentials_.Check(cs).ok());
}

}  // namespace
}  // namespace appendfs
