// Tests of log retention, applying and replication, including during snapshot transfers.

#include "tests/master/raft/consensus_core_fixture.h"

namespace appendfs {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

TEST_F(ConsensusCoreTest, Resync_EntriesCommittedDuringFetch_AreAppliedAgain) {
  StartThree();
  for (const char* data : {"a", "b", "c"}) Propose(data);
  Step(10);
  const MemberId leader = Leader(), odd = leader == kThird ? kSecond : kThird;
  Master& master = masters_[odd];
  ASSERT_THAT(master.tables, ElementsAre("a", "b", "c"));
  master.core->Resync(leader, now_);
  const std::optional<ConsensusCore::SnapshotRequest> order = master.core->TakeSnapshotRequest();
  ASSERT_TRUE(order);
  EXPECT_EQ(leader, order->from);
  const RawRaftNode::State then = masters_[leader].core->state();
  EXPECT_EQ(then.committed, order->min_index);
  for (const char* data : {"d", "e"}) Propose(data);
  Step(10);
  master.core->OnSnapshotFetched({then.committed, then.term}, masters_[leader].core->masters());
  std::optional<ConsensusCore::Work> work = master.core->Take(now_);
  ASSERT_TRUE(work);
  EXPECT_EQ(LogPosition({then.committed, then.term}), work->resync);
  ASSERT_THAT(work->apply, SizeIs(2));
  EXPECT_EQ("d", work->apply[0].data);
  EXPECT_EQ("e", work->apply[1].data);
  master.core->Done(now_);
  Propose("f");
  Step(10);
  EXPECT_THAT(master.tables, ElementsAre("a", "b", "c", "d", "e", "f"));
}

// The follower fetched the snapshot while it lagged, and cannot use it before it has the earlier
// entries.
TEST_F(ConsensusCoreTest, Resync_SnapshotIsAhead_WaitsUntilLocalTablesCatchUp) {
  StartThree();
  Propose("a");
  Step(10);
  const MemberId leader = Leader(), odd = leader == kThird ? kSecond : kThird;
  ConsensusCore& core = *masters_[odd].core;
  core.Resync(leader, now_);
  ASSERT_TRUE(core.TakeSnapshotRequest());
  const RawRaftNode::State then = masters_[leader].core->state();
  core.OnSnapshotFetched({then.committed + 1, then.term}, masters_[leader].core->masters());
  EXPECT_FALSE(core.HasWork());
  Propose("b");
  bool renewed = false;
  for (int i = 0; i < 20 && !renewed; ++i) {
    now_ += kStep;
    for (auto& [id, master] : masters_) master.core->Tick(now_);
    for (auto& [to, message] : std::exchange(posted_, {}))
      masters_[to].core->Receive(std::move(message), now_);
    for (auto& [id, master] : masters_)
      if (id != odd) Work(id);
    Post(odd, core.TakeUrgent());
    while (std::optional<ConsensusCore::Work> work = core.Take(now_)) {
      renewed = renewed || work->resync;
      Post(odd, std::move(work->then));
      core.Done(now_);
    }
  }
  EXPECT_TRUE(renewed);
}

TEST_F(ConsensusCoreTest, Take_LogGrows_IsTrimmedPeriodically) {
  StartThree();
  for (int i = 0; i < 100; ++i) Propose(std::string(100, 'x'));
  const std::vector<LogPosition>& trims = masters_[kFirst].trims;
  EXPECT_THAT(trims, SizeIs(::testing::AllOf(::testing::Ge(5u), ::testing::Le(10u))));
  EXPECT_GT(trims.back().index, 60u);
}

TEST_F(ConsensusCoreTest, Take_FollowerIsDown_RetainsMoreLog) {
  StartThree();
  Propose("a");
  const MemberId leader = Leader();
  disconnected_ = leader == kThird ? kSecond : kThird;
  for (int i = 0; i < 60; ++i) Propose(std::string(100, 'x'));
  EXPECT_THAT(masters_[leader].trims, IsEmpty());
  for (int i = 0; i < 60; ++i) Propose(std::string(100, 'x'));
  EXPECT_THAT(masters_[leader].trims, ::testing::Not(IsEmpty()));
}

// Each entry goes to three masters, but a quorum needs only two.
class HeldEntriesTest : public ConsensusCoreTest {
 protected:
  void SetUp() override {
    ConsensusCoreTest::SetUp();
    if (IsSkipped()) return;
    StartThree();
    Elect();
    Step(5);
    leader_ = Leader();
    delivers_ = [this](MemberId, ConsensusCore::Message& message) {
      if (!message.urgent) ++entry_messages_[message.peer];
      return true;
    };
    // The two followers are up to date, so only their messages tell them apart.
    ProposeWithinTick("first");
    ASSERT_THAT(entry_messages_, SizeIs(1));
    needed_ = entry_messages_.begin()->first;
    spare_ = MemberId(6 - leader_.value() - needed_.value());
  }
  ConsensusCore& leader() { return *masters_[leader_].core; }
  void Deliver() {
    for (int round = 0; round < 4; ++round) {
      for (auto& [to, message] : std::exchange(posted_, {}))
        masters_[to].core->Receive(std::move(message), now_);
      for (auto& [id, master] : masters_) Work(id);
    }
  }
  void ProposeWithinTick(const std::string& data) {
    EXPECT_TRUE(leader().Propose(leader().leader_status(now_).term, data));
    Deliver();
  }

  MemberId leader_, needed_, spare_;
  std::map<MemberId, int> entry_messages_;
};

TEST_F(HeldEntriesTest, AllFollowersKeepUp_OneGetsATicksEntriesInOneMessage) {
  for (const char* data : {"second", "third"}) ProposeWithinTick(data);
  EXPECT_THAT(masters_[leader_].tables, ElementsAre("first", "second", "third"));
  EXPECT_EQ(entry_messages_[needed_], 3);
  EXPECT_EQ(entry_messages_[spare_], 0);
  Step();
  EXPECT_EQ(entry_messages_[spare_], 1);
  EXPECT_EQ(masters_[spare_].persisted.entries, masters_[leader_].persisted.entries);
  // The message has the commit index of the last one that was joined.
  EXPECT_THAT(masters_[spare_].tables, ::testing::IsSupersetOf({"first", "second"}));
}

TEST_F(HeldEntriesTest, NeededFollowerFails_ReleaseCommitsWithoutATick) {
  disconnected_ = needed_;
  ProposeWithinTick("second");
  EXPECT_THAT(masters_[leader_].tables, ElementsAre("first"));
  leader().ReleaseHeldEntries();
  Deliver();
  EXPECT_THAT(masters_[leader_].tables, ElementsAre("first", "second"));
}

TEST_F(HeldEntriesTest, FollowerIsDown_NothingIsHeld) {
  disconnected_ = spare_;
  Step(15);
  ProposeWithinTick("second");
  EXPECT_FALSE(leader().holds_entries());
  EXPECT_THAT(masters_[leader_].tables, ElementsAre("first", "second"));
}

TEST_F(HeldEntriesTest, JoinedMessageIsLost_FollowerCatchesUp) {
  ProposeWithinTick("second");
  leader().ReleaseHeldEntries();
  leader().TakeUrgent();
  ProposeWithinTick("third");
  Step(20);
  EXPECT_EQ(masters_[spare_].tables, masters_[leader_].tables);
}

TEST_F(HeldEntriesTest, JoinEntries_OnlyIfTheSecondMessageContinuesTheFirst) {
  Step();
  std::vector<std::string> sent;
  delivers_ = [&](MemberId, ConsensusCore::Message& message) {
    if (!message.urgent && message.peer == needed_) sent.push_back(message.raft);
    return true;
  };
  for (const char* data : {"a", "b", "c"}) ProposeWithinTick(data);
  ASSERT_THAT(sent, SizeIs(3));
  std::string joined = sent[0];
  EXPECT_FALSE(RawRaftNode::JoinEntries(joined, sent[0]));
  EXPECT_FALSE(RawRaftNode::JoinEntries(joined, sent[2]));
  EXPECT_EQ(joined, sent[0]);
  EXPECT_TRUE(RawRaftNode::JoinEntries(joined, sent[1]));
  EXPECT_TRUE(RawRaftNode::JoinEntries(joined, sent[2]));
  EXPECT_EQ(RawRaftNode::Read(joined)->committed, RawRaftNode::Read(sent[2])->committed);
}

TEST_F(ConsensusCoreTest, KnownCommitIndex_SnapshotPending_NoneUntilInstalled) {
  StartThree();
  Propose("a");
  Step(10);
  const MemberId leader = Leader(), behind = leader == kThird ? kSecond : kThird;
  ConsensusCore& core = *masters_[behind].core;
  EXPECT_EQ(core.state().applied, core.KnownCommitIndex(now_));
  disconnected_ = behind;
  for (int i = 0; i < 120; ++i) Propose(std::string(100, 'x'));
  disconnected_ = MemberId();
  Step(40);
  ASSERT_TRUE(core.TakeSnapshotRequest());
  EXPECT_FALSE(core.KnownCommitIndex(now_));
  core.OnSnapshotFailed();  // for example because the disk is full
  ASSERT_TRUE(core.KnownCommitIndex(now_));
  EXPECT_GT(*core.KnownCommitIndex(now_), core.state().applied);
  Step(40);
  ASSERT_TRUE(core.TakeSnapshotRequest());
  const RawRaftNode::State now = masters_[leader].core->state();
  core.OnSnapshotFetched({now.committed, now.term}, masters_[leader].core->masters());
  Step(10);
  EXPECT_EQ(now.committed, core.state().applied);
  EXPECT_EQ(core.state().applied, core.KnownCommitIndex(now_));
}

// The local log does not show what the other masters have committed in the meantime.
TEST_F(ConsensusCoreTest, KnownCommitIndex_NoLeaderContactSinceStart_None) {
  Start(kFirst, 3);
  EXPECT_FALSE(masters_[kFirst].core->KnownCommitIndex(now_));
}

// This must also work on a learner, which never campaigns.
TEST_F(ConsensusCoreTest, KnownCommitIndex_LeaderContactLost_None) {
  StartThree();
  Propose("a");
  Step(10);
  disconnected_ = Leader() == kThird ? kSecond : kThird;
  const ConsensusCore& core = *masters_[disconnected_].core;
  EXPECT_TRUE(core.KnownCommitIndex(now_));
  now_ += std::chrono::seconds(2);
  EXPECT_FALSE(core.KnownCommitIndex(now_));
  EXPECT_FALSE(core.leader_status(now_).leader);
}

TEST_F(ConsensusCoreTest, PinLogFrom_SnapshotTransfer_LogIsRetainedUntilFollowerCatchesUp) {
  StartThree();
  Propose("a");
  const MemberId leader = Leader();
  disconnected_ = leader == kThird ? kSecond : kThird;
  masters_[leader].core->PinLogFrom(3, now_ + std::chrono::hours(1));
  masters_[leader].core->PinLogFrom(50, now_ + std::chrono::hours(1));
  for (int i = 0; i < 150; ++i) Propose(std::string(100, 'x'));
  EXPECT_THAT(masters_[leader].trims, IsEmpty());
  disconnected_ = MemberId();
  Step(50);
  Propose("b");
  EXPECT_THAT(masters_[Leader()].trims, ::testing::Not(IsEmpty()));
}

// A follower with a full disk, for example, restarts the transfer forever.
TEST_F(ConsensusCoreTest, PinLogFrom_TransferKeepsFailing_LogIsStillTrimmed) {
  StartThree();
  Propose("a");
  const MemberId leader = Leader();
  disconnected_ = leader == kThird ? kSecond : kThird;
  ConsensusCore& core = *masters_[leader].core;
  for (int minute = 0; minute < 30; ++minute) {
    core.PinLogFrom(core.state().applied, now_ + std::chrono::minutes(10));
    for (int i = 0; i < 10; ++i) Propose(std::string(100, 'x'));
    now_ += std::chrono::minutes(1);
    Step(20);  // the same master stays leader or is re-elected
    ASSERT_EQ(leader, Leader());
  }
  EXPECT_THAT(masters_[leader].trims, ::testing::Not(IsEmpty()));
}

}  // namespace
}  // namespace appendfs
