// Tests the identities of masters, and how the CA is stored in the metadata.
#include "master/auth/local_identity.h"

#include <gmock/gmock.h>

#include "common/security/certificate_authority.h"
#include "common/security/identity_file.h"
#include "master/state/identity_table.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/master/auth/identities_fixture.h"

namespace appendfs {
namespace {

using std::chrono::seconds;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

class ReplicatedIdentitiesTest : public IdentitiesFixture {
 protected:
  ReplicatedIdentitiesTest() {
    addresses_ = {"m1:9400", "m2:9400"};
    masters_.list.set_self(1);
    v1::MasterList list;
    for (uint64_t member : {1, 2}) {
      masters_.Add(member, addresses_[member - 1]);
      *list.add_masters() = masters_.list.masters(static_cast<int>(member) - 1).member();
    }
    Overlay changes(tables_.get());
    PutRecord(changes, Table::kMeta, layout::kMastersKey, list);
    EXPECT_TRUE(tables_->Commit(changes).ok());
  }
};

// The master may have been down when the CA was created, and needs the log to learn of it.
TEST_F(ReplicatedIdentitiesTest, Master_IsReachedInPlaintextUntilItPresentsItsIdentity) {
  connected_.peers = {{.role = v1::ROLE_MASTER, .description = "m2:9400"}};
  Invite(v1::ROLE_SERVER);
  Pass(seconds(3));
  EXPECT_THAT(identities_->State().open_servers(), ElementsAre("m2:9400"));

  Credentials others;
  LocalIdentity second(*files_, dir_ / "second", others);
  ASSERT_TRUE(files_->MakeDirectory(dir_ / "second").ok());
  ASSERT_TRUE(second.Sync(*tables_, "m2:9400").ok());
  ASSERT_TRUE(others.identity());
  EXPECT_NE(others.identity()->subject().number, credentials_.identity()->subject().number);
  connected_.peers[0].identity = others.identity()->subject().number;
  Pass(seconds(3));
  EXPECT_THAT(identities_->State().open_servers(), IsEmpty());
  EXPECT_THAT(identities_->List()->identities(), SizeIs(2));
  EXPECT_TRUE(HasReason(End(others.identity()->subject().number).status(), v1::INVALID));
}

// If m2 became the leader, a peer that called it in plaintext would never get a newer state.
TEST_F(ReplicatedIdentitiesTest, ClientsAndChunkservers_NeverCallAMasterInPlaintext) {
  connected_.peers = {{.role = v1::ROLE_MASTER, .description = "m2:9400"}};
  const ServerId server = AddServer("cs1:9410");
  const auto state_on_join = [&](v1::Role role) {
    return Send(Call(Invite(role), "host", NewKey::Make().value())).value().state();
  };
  for (v1::Role role : {v1::ROLE_MOUNT, v1::ROLE_SERVER, v1::ROLE_OPERATOR}) {
    EXPECT_THAT(state_on_join(role).open_servers(), ElementsAre("cs1:9410"));
    EXPECT_THAT(identities_->UpdateFor(role, {}, 0, "").open_servers(), ElementsAre("cs1:9410"));
  }
  EXPECT_THAT(state_on_join(v1::ROLE_MASTER).open_servers(), Contains("m2:9400"));

  const Subject cs1{.role = v1::ROLE_SERVER, .number = JoinAs(v1::ROLE_SERVER, "cs1")};
  const auto bind = [&](auto done) { identities_->BindServer(cs1, server, std::move(done)); };
  EXPECT_THAT(Await<v1::SecurityState>(bind).value().open_servers(), IsEmpty());
}

TEST_F(ReplicatedIdentitiesTest, ReinstalledMaster_KeepsOnlyItsNewIdentity) {
  const uint64_t before = JoinAs(v1::ROLE_MASTER, "m2"), now = JoinAs(v1::ROLE_MASTER, "m2-new");
  connected_.peers = {{.role = v1::ROLE_MASTER, .description = "m2:9400", .identity = before}};
  Pass(seconds(3));
  connected_.peers[0].identity = now;
  Pass(seconds(3));
  EXPECT_THAT(identities_->State().ended(), Contains(before));
  EXPECT_THAT(identities_->State().ended(), Not(Contains(now)));
  EXPECT_THAT(identities_->State().open_servers(), IsEmpty());
}

TEST_F(ReplicatedIdentitiesTest, RemovedMaster_LosesItsIdentityAlsoAfterAFailover) {
  const uint64_t second = JoinAs(v1::ROLE_MASTER, "m2"), joining = JoinAs(v1::ROLE_MASTER, "m3");
  connected_.peers = {{.role = v1::ROLE_MASTER, .description = "m2:9400", .identity = second}};
  Pass(seconds(3));
  connected_.peers.clear();
  Pass(seconds(3));
  EXPECT_THAT(identities_->State().ended(), Not(Contains(second))) << "it is only away";

  v1::MasterList list = GetMasters(*tables_).value();
  list.mutable_masters()->RemoveLast();
  Overlay changes(tables_.get());
  PutRecord(changes, Table::kMeta, layout::kMastersKey, list);
  ASSERT_TRUE(tables_->Commit(changes).ok());
  masters_.list.mutable_masters()->RemoveLast();
  addresses_.pop_back();
  BecomeLeader();
  Pass(seconds(3));
  const v1::SecurityState state = identities_->State();
  EXPECT_THAT(state.ended(), Contains(second));
  EXPECT_THAT(state.ended(), Not(Contains(joining)));
  EXPECT_THAT(state.ended(), Not(Contains(credentials_.identity()->subject().number)));
}

TEST_F(ReplicatedIdentitiesTest, MasterWithoutAnIdentityInAClosedCluster_RefusesPlaintext) {
  connected_.peers = {{.role = v1::ROLE_MASTER, .description = "m2:9400"}};
  ASSERT_TRUE(Close(/*refuse=*/true, /*although=*/true)->closed());
  Credentials others;
  ASSERT_TRUE(files_->MakeDirectory(dir_ / "moved").ok());
  ASSERT_TRUE(LocalIdentity(*files_, dir_ / "moved", others).Sync(*tables_, "m9:9400").ok());
  EXPECT_FALSE(others.identity());
  EXPECT_TRUE(others.refuses_open());
}

TEST_F(ReplicatedIdentitiesTest, MasterThatConnectsWithoutAnIdentity_GetsOne) {
  Invite(v1::ROLE_SERVER);
  connected_.peers = {{.role = v1::ROLE_MASTER, .description = "m3:9400"}};
  Pass(seconds(3));
  Credentials others;
  ASSERT_TRUE(files_->MakeDirectory(dir_ / "third").ok());
  LocalIdentity third(*files_, dir_ / "third", others);
  ASSERT_TRUE(third.Sync(*tables_, "m3:9400").ok());
  EXPECT_TRUE(others.identity());
}

class LocalIdentityTest : public IdentitiesFixture {};

TEST_F(LocalIdentityTest, SavedIdentity_IsTheSameAfterARestart) {
  SyncLocalIdentity();
  EXPECT_FALSE(credentials_.identity());
  Invite(v1::ROLE_SERVER);
  Credentials next;
  LocalIdentity own(*files_, dir_.path(), next);
  ASSERT_TRUE(own.Load().ok());
  ASSERT_TRUE(next.identity());
  EXPECT_EQ(next.identity()->certificate(), credentials_.identity()->certificate());
  ASSERT_TRUE(own.Sync(*tables_, "elsewhere:9400").ok());
  EXPECT_EQ(next.identity()->certificate(), credentials_.identity()->certificate());
}

TEST_F(LocalIdentityTest, TablesAsOfTheLastFlush_BringNoOldKeyBack) {
  Invite(v1::ROLE_SERVER);
  SyncLocalIdentity();
  const std::unique_ptr<KeyValueReader> flushed = tables_->Snapshot();
  v1::MetaOp op;
  op.mutable_renew_key()->set_number(credentials_.identity()->subject().number);
  log_.Propose(std::move(op), [](const auto&) {});
  SyncLocalIdentity();
  ASSERT_EQ(credentials_.identity()->subject().key, 1u);

  Credentials next;
  LocalIdentity own(*files_, dir_.path(), next);
  ASSERT_TRUE(own.Load().ok());
  ASSERT_TRUE(own.Sync(*flushed, addresses_.front()).ok());
  EXPECT_EQ(next.identity()->subject().key, 1u);
}

TEST_F(LocalIdentityTest, LostFile_IsRecreatedWithTheSameNumber) {
  Invite(v1::ROLE_SERVER);
  ASSERT_TRUE(files_->Remove(dir_ / "identity.pem").ok());
  Credentials next;
  LocalIdentity own(*files_, dir_.path(), next);
  ASSERT_TRUE(own.Load().ok());
  EXPECT_FALSE(next.identity());
  ASSERT_TRUE(own.Sync(*tables_, "m1:9400").ok());
  ASSERT_TRUE(next.identity());
  EXPECT_EQ(next.identity()->subject(), credentials_.identity()->subject());
}

TEST_F(LocalIdentityTest, Revocation_IsKnownAfterARestartWithoutTables) {
  const uint64_t number = JoinAs(v1::ROLE_MOUNT, "web7");
  const Subject web7{credentials_.identity()->subject().cluster_uuid, v1::ROLE_MOUNT, "web7",
                     number};
  ASSERT_TRUE(End(number).ok());
  SyncLocalIdentity();
  Credentials next;
  ASSERT_TRUE(LocalIdentity(*files_, dir_.path(), next).Load().ok());
  EXPECT_TRUE(HasReason(next.Check(web7), v1::ACCESS_DENIED));
}

// The saved copy may be a year old, and all peers refuse an expired certificate.
TEST_F(LocalIdentityTest, RenewedExternalIdentity_IsUsedFromTheStart) {
  const CertificateAuthority company = CertificateAuthority::Make("company").value();
  const CertificateAuthority next_company = CertificateAuthority::Make("company").value();
  const CertificateAuthority cluster = CertificateAuthority::Make("cluster-1").value();
  Subject own{"cluster-1", v1::ROLE_MASTER, "m1"};
  own.number = ExternalIdentityNumber(own);
  const auto issue = [&](const CertificateAuthority& authority, const std::string& path,
                         const std::string& others = "") {
    const NewKey key = NewKey::Make().value();
    const std::string certificate = authority.Sign(own, key.public_der).value();
    const StoredIdentity kept{
        .identity = Identity::FromPem(StrCat(key.pem, certificate, authority.certificate(), others))
                        .value()};
    EXPECT_TRUE(WriteIdentityFile(*files_, path, kept).ok());
    return certificate;
  };
  const auto shown = [&] {
    Credentials next;
    EXPECT_TRUE(LocalIdentity(*files_, dir_.path(), next, dir_ / "given.pem").Load().ok());
    EXPECT_THAT(next.identity()->trusted_cas(), HasSubstr(cluster.certificate()));
    return next.identity()->certificate();
  };
  const std::string kept = issue(company, dir_ / "identity.pem", cluster.certificate());
  const std::string renewed = issue(company, dir_ / "given.pem");
  EXPECT_EQ(shown(), renewed);
  issue(next_company, dir_ / "given.pem");  // a CA that peers may not trust yet
  EXPECT_EQ(shown(), kept);
}

class AuthorityFormatTest : public IdentitiesFixture {
 protected:
  void Change(absl::Status (*change)(KeyValueTransaction&)) {
    Overlay changes(tables_.get());
    ASSERT_TRUE(change(changes).ok());
    ASSERT_TRUE(tables_->Commit(changes).ok());
  }
};

TEST_F(AuthorityFormatTest, Authority_OutlastsChangesOfReplication_UntilItIsRemoved) {
  Invite(v1::ROLE_SERVER);
  Change(FormatForReplicated);
  EXPECT_EQ(GetLogPosition(*tables_).value(), kInitialLogPosition);
  Change(FormatForStandalone);
  EXPECT_EQ(GetLogPosition(*tables_).value(), LogPosition());
  EXPECT_TRUE(ReadTablesId(*tables_).ok());
  EXPECT_NE(ReadSecurityState(*tables_)->number(), 0u);
  Change(RemoveAuthority);
  EXPECT_EQ(ReadSecurityState(*tables_)->number(), 0u);
}

TEST_F(AuthorityFormatTest, DamagedLogPosition_IsAnError) {
  Overlay changes(tables_.get());
  changes.Put(Table::kMeta, layout::kLogPositionKey, "short");
  EXPECT_TRUE(HasReason(GetLogPosition(changes).status(), v1::INPUT_OUTPUT));
}

}  // namespace
}  // namespace appendfs
