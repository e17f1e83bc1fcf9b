// Tests recoveries in which replicas have lost writes, or cannot reach each other.

#include <gmock/gmock.h>

#include "tests/master/chunks/recovery_fixture.h"

namespace appendfs {
namespace {

class RecoveryLostWritesTest : public RecoveryTest {
 protected:
  static FenceAnswer DoubtfulAnswer(uint64_t length) {
    FenceAnswer answer = AnswerWithLength(length);
    answer.in_doubt = true;
    return answer;
  }
  void BegunWith(const ChunkRecovery::LoggedLength& logged) {
    recovery_->OnBeginLogged(absl::OkStatus(), logged, now_);
    Take();
  }
  void PassGrace() { Pass(std::chrono::seconds(1)); }
  // Returns the length that the recovery is copying or has sealed, if any.
  std::optional<uint64_t> AgreedLength() const {
    if (!seals_.empty()) return seals_.back().length;
    return copies_.empty() ? std::nullopt : std::optional(copies_.back().length);
  }
};

TEST_F(RecoveryLostWritesTest, DoubtfulAndLaggingReplica_WaitForTheIntactOne) {
  Start({{kA, true}, {kB, true}, {kC, false}});
  Begun();
  Answer(kA, DoubtfulAnswer(19));
  Answer(kB, AnswerWithLength(19));
  Pass(std::chrono::hours(1));
  EXPECT_EQ(AgreedLength(), std::nullopt);
  EXPECT_THAT(recovery_->Describe(), testing::HasSubstr("its disk has lost writes"));
  EXPECT_FALSE(recovery_->lacks_data()) << "the third server may return";
  Up(kC);
  Answer(kC, AnswerWithLength(100));
  PassGrace();
  EXPECT_EQ(AgreedLength(), 100u);
}

TEST_F(RecoveryLostWritesTest, TwoDoubtfulReplicas_OnlyAForcedSealEndsTheRecovery) {
  StartThree();
  Begun();
  Answer(kA, DoubtfulAnswer(30));
  Answer(kB, DoubtfulAnswer(19));
  Answer(kC, AnswerWithLength(10));
  PassGrace();
  EXPECT_EQ(AgreedLength(), std::nullopt);
  EXPECT_TRUE(recovery_->lacks_data());
  recovery_->Force(now_);
  PassGrace();
  EXPECT_EQ(AgreedLength(), 30u);
}

TEST_F(RecoveryLostWritesTest, AllReplicasAreShorterThanTheLoggedLength_NothingIsAgreed) {
  StartThree();
  BegunWith({.at_least = 900});
  for (ServerId server : {kA, kB, kC}) Answer(server, AnswerWithLength(90));
  PassGrace();
  EXPECT_EQ(AgreedLength(), std::nullopt);
  EXPECT_TRUE(recovery_->lacks_data());
  EXPECT_THAT(recovery_->Describe(), testing::HasSubstr("at least 900 bytes"));
}

TEST_F(RecoveryLostWritesTest, ArchiveHasMoreThanAnyReplica_AgreesOnceAllHaveAnswered) {
  StartThree();
  BegunWith({.at_least = 900, .archived = 900});
  for (ServerId server : {kA, kB, kC}) {
    PassGrace();
    EXPECT_EQ(AgreedLength(), std::nullopt);
    Answer(server, DoubtfulAnswer(90));
  }
  EXPECT_EQ(AgreedLength(), 90u) << "the state machine replaces it with the archived length";
}

TEST_F(RecoveryLostWritesTest, ParkedChunk_OneReplicaWithTheLoggedChecksumIsEnough) {
  StartThree();
  BegunWith({.at_least = 900, .final_crc32c = AnswerWithLength(900).crc32c});
  Answer(kA, AnswerWithLength(90));
  Answer(kB, DoubtfulAnswer(900));
  Answer(kC, kDamaged);
  PassGrace();
  EXPECT_EQ(AgreedLength(), 900u);
}

TEST_F(RecoveryLostWritesTest, LongestReplicaIsCutFromBothOthers_ItsExtraBytesAreNotNeeded) {
  Start({{kA, true, true, {kB, kC}}, {kB, true, true, {kA}}, {kC, true, true, {kA}}});
  Begun();
  Answer(kA, AnswerWithLength(20));
  Answer(kB, AnswerWithLength(10));
  Answer(kC, AnswerWithLength(10));
  PassGrace();
  ASSERT_EQ(seals_.size(), 1u);
  EXPECT_EQ(seals_[0].length, 10u);
  EXPECT_EQ(seals_[0].unconfirmed, std::vector<ServerId>{kA});
}

TEST_F(RecoveryLostWritesTest, LongestReplicaIsCutOffAndOneOtherIsDown_ItsBytesAreKept) {
  Start({{kA, true, true, {kB}}, {kB, true, true, {kA}}, {kC, false}});
  Begun();
  Answer(kA, AnswerWithLength(20));
  Answer(kB, AnswerWithLength(10));
  PassGrace();
  EXPECT_EQ(AgreedLength(), 20u) << "the server that is down may have acknowledged them too";
}

TEST_F(RecoveryTest, LongestReplicaIsSlowAndShortestCannotCatchUp_NextEpochWaitsForTheLongest) {
  StartThree();
  Begun();
  Answer(kB, AnswerWithLength(20));
  Answer(kC, AnswerWithLength(10));
  Pass(RecoveryOptions{}.grace);
  Answer(kA, AnswerWithLength(30));
  Pass(RecoveryOptions{}.copy_timeout);
  Conformed(kA, MakeError(v1::NOT_PERMITTED, "the replica has more bytes"));
  Conformed(kC, MakeError(v1::NO_SPACE, "the disk is full"));
  ASSERT_EQ(begins_.size(), 2u);

  Begun();
  Answer(kB, AnswerWithLength(20));
  Answer(kC, AnswerWithLength(10));
  Pass(RecoveryOptions{}.grace);
  Answer(kA, AnswerWithLength(30));
  Conformed(kB);
  ASSERT_EQ(seals_.size(), 1u);
  EXPECT_EQ(seals_[0].length, 30u);
}

}  // namespace
}  // namespace appendfs
