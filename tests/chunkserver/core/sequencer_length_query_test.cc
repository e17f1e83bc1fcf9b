// Tests how a primary confirms that a committed length is current.
#include "tests/chunkserver/core/sequencer_fixture.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;

TEST_F(SequencerTest, QueryLength_Confirmed_IsAnswered) {
  Append(1, "hello");
  VoteFor(kSelf, 5);
  VoteFor(kSecond, 5);
  sequencer_->QueryLength(1, false, now_);
  EXPECT_TRUE(lengths_.empty());
  ASSERT_EQ(rounds_[kSecond].size(), 1u);
  sequencer_->OnConfirm(kSecond, {kHandle, rounds_[kSecond][0], kEpoch, absl::OkStatus()});
  ASSERT_TRUE(lengths_.at(1).ok());
  EXPECT_EQ(lengths_.at(1)->length, 5u);
  EXPECT_GT(lengths_.at(1)->mtime_ns, 0u);
}

TEST_F(SequencerTest, QueryLength_RoundInFlight_NeedsTheNextOne) {
  sequencer_->QueryLength(1, false, now_);
  sequencer_->QueryLength(2, false, now_);
  sequencer_->QueryLength(3, false, now_);
  ASSERT_EQ(rounds_[kThird].size(), 1u);
  sequencer_->OnConfirm(kThird, {kHandle, rounds_[kThird][0], kEpoch, absl::OkStatus()});
  EXPECT_EQ(lengths_.size(), 1u);
  ASSERT_EQ(rounds_[kThird].size(), 2u);
  // A late reply to the first round confirms nothing.
  sequencer_->OnConfirm(kSecond, {kHandle, rounds_[kThird][0], kEpoch, absl::OkStatus()});
  EXPECT_EQ(lengths_.size(), 1u);
  sequencer_->OnConfirm(kSecond, {kHandle, rounds_[kThird][1], kEpoch, absl::OkStatus()});
  EXPECT_EQ(lengths_.size(), 3u);
}

TEST_F(SequencerTest, QueryLength_ConfirmedByALaterVoteOnly) {
  Append(1, "hello");
  sequencer_->QueryLength(1, false, now_);
  VoteFor(kSecond, 5);  // for a READY sent before the query
  EXPECT_TRUE(lengths_.empty());
  Append(2, "you");
  VoteFor(kSelf, 8);  // the local replica's vote confirms nothing
  EXPECT_TRUE(lengths_.empty());
  VoteFor(kThird, 8);
  ASSERT_TRUE(lengths_.at(1).ok());
  EXPECT_EQ(lengths_.at(1)->length, 8u);
}

TEST_F(SequencerTest, QueryLength_UnknownOrDamagedReplica_ConfirmsNothing) {
  sequencer_->QueryLength(1, false, now_);
  sequencer_->OnConfirm(kSecond, {kHandle, rounds_[kSecond][0], kEpoch,
                                  MakeError(v1::UNKNOWN_CHUNK, "unknown chunk")});
  EXPECT_TRUE(lengths_.empty());
  sequencer_->Tick(now_ += milliseconds(1100));
  EXPECT_EQ(ReasonOf(lengths_.at(1).status()), v1::QUORUM_LOST);
}

// A log without appends must also get a primary that can confirm its length.
TEST_F(SequencerTest, QueryLength_NoReplicaConfirmsInTime_StopsThePrimary) {
  sequencer_->QueryLength(1, false, now_);
  sequencer_->QueryLength(2, false, now_ += milliseconds(500));
  sequencer_->Tick(now_ += milliseconds(600));
  EXPECT_EQ(ReasonOf(lengths_.at(1).status()), v1::QUORUM_LOST);
  EXPECT_TRUE(sequencer_->stopped());
  ASSERT_TRUE(lengths_.contains(2));
  EXPECT_FALSE(lengths_.at(2).ok());
}

// The replica may have promised the new epoch before it replied to the old epoch's round, and that
// reply may be read much later.
TEST_F(SequencerTest, QueryLength_ReplyToAnOlderEpochsRound_ConfirmsNothing) {
  sequencer_->QueryLength(1, false, now_);
  Sequencer::Setup next{kHandle, kEpoch.Next(), FileOffset(1000), 100, kSelf};
  next.members = {kSelf, kSecond, kThird};
  Sequencer reopened(std::move(next), Sequencer::Options(), *this);
  reopened.QueryLength(2, false, now_);
  ASSERT_EQ(rounds_[kSecond].size(), 2u);
  reopened.OnConfirm(kSecond, {kHandle, rounds_[kSecond][0], kEpoch.Next(), absl::OkStatus()});
  EXPECT_FALSE(lengths_.contains(2));
  reopened.OnConfirm(kSecond, {kHandle, rounds_[kSecond][1], kEpoch.Next(), absl::OkStatus()});
  EXPECT_TRUE(lengths_.contains(2));
}

TEST_F(SequencerTest, QueryLength_NewerPromise_StopsThePrimary) {
  sequencer_->QueryLength(1, false, now_);
  sequencer_->OnConfirm(kSecond, {kHandle, 1, Epoch(4), absl::OkStatus()});
  EXPECT_EQ(ReasonOf(lengths_.at(1).status()), v1::STALE_EPOCH);
  EXPECT_TRUE(sequencer_->stopped());
}

TEST_F(SequencerTest, QueryLength_ReadableHere_WaitsForTheLocalReplica) {
  Append(1, "hello");
  VoteFor(kSecond, 5);
  VoteFor(kThird, 5);
  sequencer_->QueryLength(1, true, now_);
  sequencer_->OnConfirm(kSecond, {kHandle, rounds_[kSecond][0], kEpoch, absl::OkStatus()});
  EXPECT_TRUE(lengths_.empty());
  VoteFor(kSelf, 5);
  ASSERT_TRUE(lengths_.at(1).ok());
  EXPECT_EQ(lengths_.at(1)->length, 5u);
}

}  // namespace
}  // namespace appendfs
