#include "chunkserver/engine/identity_manager.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "tests/common/security/test_cluster.h"
#include "tests/common/temp_dir.h"

namespace appendfs {
namespace {

constexpr char kCluster[] = "cluster-1";

class IdentityManagerTest : public testing::Test {
 protected:
  IdentityManagerTest() {
    std::filesystem::create_directory(disk_);
    answer_ = StoredIdentity{authority_.Join(v1::ROLE_SERVER, "cs1"), "m1:9400,m2:9400", {}};
    answer_->state.set_number(3);
    answer_->state.add_open_servers("old:9410");
    Restart();
  }
  void Restart() {
    credentials_ = std::make_shared<Credentials>();
    manager_.reset();
    grant_keys_ = std::make_unique<GrantKeyring>();
    manager_ = std::make_unique<IdentityManager>(IdentityStore(*files_, {disk_}, ""), credentials_,
                                                 *grant_keys_, [this](const JoinToken& line) {
                                                   absl::MutexLock lock(&mutex_);
                                                   join_calls_.push_back(line.masters);
                                                   return answer_;
                                                 });
    manager_->OnJoined([this] {
      absl::MutexLock lock(&mutex_);
      has_joined_ = true;
    });
  }
  JoinToken Invitation() const {
    return {"m1:9400", KeyHash(authority_.authority().certificate()).value(), "secret"};
  }
  bool Wait(const std::function<bool()>& condition) {
    absl::MutexLock lock(&mutex_);
    return mutex_.AwaitWithTimeout(absl::Condition(&condition), absl::Seconds(10));
  }
  // Polls `condition`, to wait for background work.
  static bool WaitUntil(const std::function<bool()>& condition) {
    const absl::Time end = absl::Now() + absl::Seconds(10);
    while (!condition() && absl::Now() < end) absl::SleepFor(absl::Milliseconds(1));
    return condition();
  }

  TempDir dir_;
  const std::string disk_ = dir_ / "disk";
  const std::unique_ptr<FileSystem> files_ = MakePosixFileSystem();
  TestCluster authority_{kCluster};
  absl::Mutex mutex_;
  absl::StatusOr<StoredIdentity> answer_;
  std::vector<std::string> join_calls_;
  bool has_joined_ = false;
  std::shared_ptr<Credentials> credentials_;
  std::unique_ptr<GrantKeyring> grant_keys_;
  std::unique_ptr<IdentityManager> manager_;
};

TEST_F(IdentityManagerTest, JoinFileIsFilledLate_IsReadUntilAMasterAccepts) {
  std::optional<JoinToken> in_file;
  manager_->WatchInvitation([&] { return std::exchange(in_file, std::nullopt); });
  ASSERT_TRUE(manager_->Load(std::nullopt).ok());
  ASSERT_TRUE(manager_->BindToCluster("", false).ok());
  const absl::Status refused = MakeError(v1::ACCESS_DENIED, "no identity");
  EXPECT_FALSE(manager_->Rejoin(refused));
  EXPECT_FALSE(manager_->must_join());

  in_file = Invitation();
  EXPECT_FALSE(manager_->Rejoin(refused));
  ASSERT_TRUE(manager_->must_join());
  ASSERT_TRUE(manager_->JoinWithInvitation().ok());
  manager_->OnState(answer_->state);

  // A renewed token must not undo the revocation of a running server.
  in_file = Invitation();
  EXPECT_FALSE(manager_->Rejoin(refused));
  EXPECT_EQ(join_calls_.size(), 1u);
}

TEST_F(IdentityManagerTest, OpenCluster_DoesNothing) {
  ASSERT_TRUE(manager_->Load(std::nullopt).ok());
  ASSERT_TRUE(manager_->BindToCluster(kCluster, false).ok());
  EXPECT_FALSE(manager_->must_join());
  v1::SecurityState state;
  state.set_number(9);
  state.set_refuses_open(true);
  manager_->OnState(state);  // ignored: without an identity it would lock itself out
  EXPECT_FALSE(manager_->is_closed());
  EXPECT_TRUE(std::filesystem::is_empty(disk_));
}

TEST_F(IdentityManagerTest, Invited_JoinsOnce_AndKeepsTheIdentityAfterARestart) {
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  EXPECT_EQ(manager_->masters(), "m1:9400");
  ASSERT_TRUE(manager_->BindToCluster("", false).ok());
  ASSERT_TRUE(manager_->must_join());
  ASSERT_TRUE(manager_->JoinWithInvitation().ok());
  EXPECT_FALSE(manager_->must_join());
  EXPECT_FALSE(credentials_->UsesPlaintext("m1:9400"));
  EXPECT_TRUE(credentials_->UsesPlaintext("old:9410"));
  Restart();
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  EXPECT_FALSE(manager_->must_join());
  EXPECT_EQ(manager_->masters(), "m1:9400,m2:9400");
  EXPECT_EQ(credentials_->identity()->subject().name, "cs1");
  EXPECT_EQ(join_calls_.size(), 1u);
}

TEST_F(IdentityManagerTest, Invited_ByAnotherCluster_IsRejected) {
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  ASSERT_TRUE(manager_->BindToCluster("cluster-2", false).ok());
  EXPECT_TRUE(HasReason(manager_->JoinWithInvitation(), v1::WRONG_CLUSTER));
  EXPECT_EQ(credentials_->identity(), nullptr);
  EXPECT_TRUE(std::filesystem::is_empty(disk_));
}

TEST_F(IdentityManagerTest, Invited_AsAMount_IsRejected) {
  answer_ = StoredIdentity{authority_.Join(v1::ROLE_MOUNT, "web7"), "m1:9400", {}};
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  const absl::Status status = manager_->JoinWithInvitation();
  EXPECT_TRUE(HasReason(status, v1::INVALID)) << status;
}

TEST_F(IdentityManagerTest, InvitedWhileRunning_JoinsInTheBackground) {
  ASSERT_TRUE(manager_->Load(std::nullopt).ok());
  ASSERT_TRUE(manager_->BindToCluster(kCluster, false).ok());
  const std::string line = ToText({"m1:9400", std::string(43, 'h'), std::string(43, 's')});
  manager_->OnInvitation(line);
  manager_->OnInvitation(line);  // every heartbeat response repeats it
  ASSERT_TRUE(Wait([this] { return has_joined_; }));
  EXPECT_NE(credentials_->identity(), nullptr);
  EXPECT_TRUE(std::filesystem::exists(disk_ + "/identity.pem"));
  manager_->OnInvitation(line);
  EXPECT_TRUE(Wait([this] { return join_calls_.size() == 1; }));
}

TEST_F(IdentityManagerTest, Revocations_SurviveARestart) {
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  ASSERT_TRUE(manager_->JoinWithInvitation().ok());
  v1::SecurityState state;
  state.set_number(12);
  state.set_refuses_open(true);
  state.add_ended(5);
  manager_->OnState(state);
  EXPECT_TRUE(manager_->is_closed());
  ASSERT_TRUE(WaitUntil([&] { return manager_->persisted_state_number() == 12; }));
  Restart();
  ASSERT_TRUE(manager_->Load(std::nullopt).ok());
  EXPECT_TRUE(credentials_->refuses_open());
  ASSERT_EQ(credentials_->state().ended_size(), 1);
  EXPECT_EQ(credentials_->state().ended(0), 5u);
}

TEST_F(IdentityManagerTest, MastersAddedLater_SurviveARestart) {
  answer_->masters = "m1:9400";
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  ASSERT_TRUE(manager_->JoinWithInvitation().ok());
  manager_->OnMasters("");  // a standalone master sends no list
  manager_->OnMasters("10.0.0.1:9400,m2:9400,m3:9400");
  const std::string all = "m1:9400,10.0.0.1:9400,m2:9400,m3:9400";
  ASSERT_TRUE(WaitUntil([&] { return MastersInFile(*files_, disk_ + "/identity.pem") == all; }));
  Restart();
  ASSERT_TRUE(manager_->Load(std::nullopt).ok());
  EXPECT_EQ(manager_->masters(), all);
}

TEST_F(IdentityManagerTest, GrantKeys_SurviveARestart) {
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  ASSERT_TRUE(manager_->JoinWithInvitation().ok());
  v1::GrantKeys keys;
  for (uint64_t number : {8, 9}) {
    v1::GrantKey& key = *keys.add_keys();
    key.set_number(number);
    key.set_key(std::string(32, '\0'));
  }
  manager_->OnGrantKeys(keys);
  ASSERT_TRUE(WaitUntil([&] { return manager_->persisted_grant_key() == 9; }));
  Restart();
  ASSERT_TRUE(manager_->Load(std::nullopt).ok());
  EXPECT_EQ(grant_keys_->keys().SerializeAsString(), keys.SerializeAsString());
}

TEST_F(IdentityManagerTest, InvitedByARestoredCluster_RejoinsIfTheOldIdentityIsRejected) {
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  ASSERT_TRUE(manager_->JoinWithInvitation().ok());
  TestCluster restored(kCluster);
  const std::string authority = KeyHash(restored.authority().certificate()).value();
  answer_ = StoredIdentity{restored.Join(v1::ROLE_SERVER, "cs1"), "m1:9400", {}};
  Restart();
  ASSERT_TRUE(manager_->Load(JoinToken{"m1:9400", authority, "secret"}).ok());
  EXPECT_FALSE(manager_->must_join());
  v1::GrantKeys keys;
  keys.add_keys()->set_number(2000);
  grant_keys_->Set(keys);
  ASSERT_TRUE(manager_->Rejoin(MakeError(v1::UNREACHABLE, "it has another authority")));
  EXPECT_EQ(grant_keys_->newest(), 0u) << "the new CA restarts the key numbering";
  EXPECT_EQ(credentials_->identity()->authority(), restored.authority().certificate());
  Restart();
  ASSERT_TRUE(manager_->Load(JoinToken{"m1:9400", authority, "secret"}).ok());
  EXPECT_FALSE(manager_->Rejoin(MakeError(v1::UNREACHABLE, "it is down")));
}

TEST_F(IdentityManagerTest, IdentityRevoked_RejoinsWithAnInvitation) {
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  ASSERT_TRUE(manager_->JoinWithInvitation().ok());
  const absl::Status refusal = MakeError(v1::ACCESS_DENIED, "number 1 has been ended");
  EXPECT_FALSE(manager_->Rejoin(refusal)) << "that invitation has been used";
  Restart();
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  answer_ = StoredIdentity{authority_.Join(v1::ROLE_SERVER, "cs1-2"), "m1:9400", {}};
  ASSERT_TRUE(manager_->Rejoin(refusal));
  EXPECT_EQ(credentials_->identity()->subject().name, "cs1-2");
}

TEST_F(IdentityManagerTest, UntrustedMaster_DoesNotCauseARejoin) {
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  ASSERT_TRUE(manager_->JoinWithInvitation().ok());
  Restart();
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  answer_ = StoredIdentity{authority_.Join(v1::ROLE_SERVER, "cs1-2"), "m1:9400", {}};
  EXPECT_FALSE(
      manager_->Rejoin(MakeError(v1::NOT_BELIEVED, "master m1 presented an outdated key")));
  EXPECT_EQ(credentials_->identity()->subject().name, "cs1");
}

TEST_F(IdentityManagerTest, InvitationOfAnotherAuthority_IsDroppedOnceTheIdentityIsAccepted) {
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  ASSERT_TRUE(manager_->JoinWithInvitation().ok());
  Restart();
  ASSERT_TRUE(manager_->Load(JoinToken{"m1:9400", "another", "secret"}).ok());
  manager_->OnState(credentials_->state());
  EXPECT_FALSE(manager_->Rejoin(MakeError(v1::ACCESS_DENIED, "")));
}

TEST_F(IdentityManagerTest, DirectoryOfAClosedCluster_WithoutItsIdentity_ErrorNamesTheRemedy) {
  ASSERT_TRUE(manager_->Load(std::nullopt).ok());
  const absl::Status status = manager_->BindToCluster(kCluster, true);
  EXPECT_TRUE(HasReason(status, v1::ACCESS_DENIED)) << status;
  EXPECT_NE(status.message().find("admin invite server"), std::string::npos) << status;
  Restart();
  ASSERT_TRUE(manager_->Load(Invitation()).ok());
  EXPECT_TRUE(manager_->BindToCluster(kCluster, true).ok());
  EXPECT_TRUE(credentials_->refuses_open()) << "before it has joined, too";
}

TEST_F(IdentityManagerTest, ExternalIdentityFile_ClosedFlagComesFromTheDirectory) {
  const std::string path = dir_ / "own.pem";
  ASSERT_TRUE(WriteIdentityFile(*files_, path, {answer_->identity, "", {}}).ok());
  IdentityManager manager(IdentityStore(*files_, {disk_}, path), credentials_, *grant_keys_, {});
  ASSERT_TRUE(manager.Load(std::nullopt).ok());
  EXPECT_FALSE(credentials_->refuses_open());
  ASSERT_TRUE(manager.BindToCluster(kCluster, true).ok());
  EXPECT_TRUE(credentials_->refuses_open());
}

TEST_F(IdentityManagerTest, IdentityOfAnotherCluster_IsRefused) {
  ASSERT_TRUE(WriteIdentityFile(*files_, disk_ + "/identity.pem", *answer_).ok());
  ASSERT_TRUE(manager_->Load(std::nullopt).ok());
  EXPECT_TRUE(HasReason(manager_->BindToCluster("cluster-2", false), v1::WRONG_CLUSTER));
}

}  // namespace
}  // namespace appendfs
