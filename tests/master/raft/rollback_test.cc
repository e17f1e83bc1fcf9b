// Masters that are started on an old copy of their data directory.

#include <random>

#include "tests/master/raft/consensus_core_fixture.h"

namespace appendfs {
namespace {

class RollbackTest : public ConsensusCoreTest {
 protected:
  // Takes a copy of the directory of `stale_`, and commits two more entries.
  void SetUp() override {
    ConsensusCoreTest::SetUp();
    if (IsSkipped()) return;
    StartThree();
    Propose("a");
    Step(10);
    leader_ = Leader();
    stale_ = leader_ == kThird ? kSecond : kThird;
    other_ = MemberId(6 - leader_.value() - stale_.value());
    old_copy_ = masters_[stale_].persisted;
    for (const char* data : {"b", "c"}) Propose(data);
    Step(10);
  }
  void Reboot(MemberId id) { Restart(id, masters_[id].persisted); }
  bool IsRefused(MemberId id) { return masters_[id].core->rollback().rolled_back(); }
  void ExpectAllHave(const std::vector<std::string>& tables) {
    Step(20);
    for (const auto& [id, master] : masters_) {
      EXPECT_FALSE(IsRefused(id)) << id;
      EXPECT_EQ(tables, master.tables) << id;
    }
  }

  MemberId leader_, stale_, other_;
  RawRaftNode::PersistedState old_copy_;
};

TEST_F(RollbackTest, Follower_OldCopy_StaysRefusedAfterElectionsAndRestarts) {
  Restart(stale_, old_copy_);
  const auto expect_refused = [&] {
    Propose("more");
    Step(20);
    EXPECT_TRUE(IsRefused(stale_));
    EXPECT_TRUE(masters_[Leader()].core->rollback().IsRolledBack(stale_, now_));
    EXPECT_FALSE(masters_[Leader()].core->IsFollowedBy(stale_, now_ - 5 * kStep));
    EXPECT_FALSE(masters_[stale_].core->KnownCommitIndex(now_));
    EXPECT_EQ(old_copy_.entries, masters_[stale_].persisted.entries);
  };
  expect_refused();
  ASSERT_TRUE(masters_[leader_].core->TransferLeadership(MemberId(), now_));
  Step(20);
  ASSERT_EQ(other_, Leader());
  expect_refused();
  Reboot(leader_);
  Reboot(other_);
  Restart(stale_, old_copy_);
  expect_refused();
}

TEST_F(RollbackTest, Follower_OldCopyWhileAllWereDown_IsRefused) {
  posted_.clear();
  Reboot(leader_);
  Reboot(other_);
  Restart(stale_, old_copy_);
  Propose("d");
  EXPECT_TRUE(IsRefused(stale_));
}

TEST_F(RollbackTest, Follower_LacksOnlyTheLastEntryOfAnIdleCluster_IsRefused) {
  old_copy_ = masters_[stale_].persisted;
  Propose("d");
  Step(120);
  posted_.clear();
  masters_.erase(leader_);
  Reboot(other_);
  Restart(stale_, old_copy_);
  Step(100);
  EXPECT_TRUE(IsRefused(stale_));
  EXPECT_FALSE(Leader());
}

TEST_F(RollbackTest, Follower_OldCopy_DoesNotCountForAQuorum) {
  masters_.erase(other_);
  Restart(stale_, old_copy_);
  ConsensusCore& leader = *masters_[leader_].core;
  ASSERT_TRUE(leader.Propose(leader.state().term, "d"));
  Step(200);
  EXPECT_FALSE(Leader());
  EXPECT_EQ("c", masters_[leader_].tables.back());
}

// Together the two would elect a leader that lacks a committed entry.
TEST_F(RollbackTest, Follower_RefusedThenRestarted_DoesNotVoteForAMasterThatMissedIt) {
  old_copy_ = masters_[stale_].persisted;
  disconnected_ = other_;
  Propose("only on the leader and the rolled-back master");
  Restart(stale_, old_copy_);
  Step(10);
  masters_.erase(leader_);
  posted_.clear();
  Reboot(stale_);
  disconnected_ = MemberId();
  Step(200);
  EXPECT_FALSE(Leader());
}

TEST_F(RollbackTest, Follower_NewestDirectoryAgain_IsAccepted) {
  const RawRaftNode::PersistedState newest = masters_[stale_].persisted;
  Restart(stale_, old_copy_);
  Propose("d");
  Step(20);
  ASSERT_TRUE(IsRefused(stale_));
  Restart(stale_, newest);
  ExpectAllHave({"a", "b", "c", "d"});
  EXPECT_FALSE(masters_[Leader()].core->rollback().IsRolledBack(stale_, now_));
}

TEST_F(RollbackTest, Masters_LosePowerAndMessagesAtRandom_NoneIsRefused) {
  std::mt19937 random(1);
  delivers_ = [&](MemberId, ConsensusCore::Message&) { return random() % 10 != 0; };
  for (int i = 0; i < 3000; ++i) {
    const MemberId id(1 + random() % 3);
    if (random() % 40 == 0) Reboot(id);
    if (random() % 60 == 0) disconnected_ = random() % 2 == 0 ? id : MemberId();
    masters_[id].sync_time = static_cast<int>(random() % 3) * kStep;
    for (auto& [member, master] : masters_) master.core->Propose(master.core->state().term, "x");
    Step();
    for (const auto& [member, master] : masters_) ASSERT_FALSE(IsRefused(member)) << "step " << i;
  }
  EXPECT_GT(masters_[kFirst].core->rollback().acknowledged_index(), 100u);
}

// The newest copy knows that the two others have acknowledged more than their copies hold.
TEST_F(RollbackTest, All_CopiesTakenAMomentApart_ElectTheNewestAndCanRollForward) {
  std::map<MemberId, RawRaftNode::PersistedState> copies{{stale_, old_copy_}}, newest;
  copies[other_] = masters_[other_].persisted;
  for (const char* data : {"d", "e", "f"}) Propose(data);
  copies[leader_] = masters_[leader_].persisted;
  Propose("g");
  for (const auto& [id, master] : masters_) newest[id] = master.persisted;
  for (int seed = 1; seed <= 10; ++seed) {
    RawRaftNode::Seed(seed);
    posted_.clear();
    for (const auto& [id, copy] : copies) Restart(id, copy);
    Propose("after the rollback");
    EXPECT_EQ(leader_, Leader());
    ExpectAllHave({"a", "b", "c", "d", "e", "f", "after the rollback"});
  }
  posted_.clear();
  for (const auto& [id, persisted] : newest) Restart(id, persisted);
  Propose("h");
  ExpectAllHave({"a", "b", "c", "d", "e", "f", "g", "h"});
}

// The copy dates from when the first master was the only voter, so it would elect itself.
TEST_F(RollbackTest, Master_OldCopyWithoutTheOtherVoters_IsRefused) {
  Restart(kFirst, {.start = kInitialLogPosition}, /*voters=*/1);
  Step(100);
  EXPECT_TRUE(IsRefused(kFirst));
  EXPECT_FALSE(masters_[kFirst].core->leader_status(now_).leads);
  Propose("d");
}

}  // namespace
}  // namespace appendfs
