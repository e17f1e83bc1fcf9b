#include "client/spool/spool_identity.h"

#include <gtest/gtest.h>

#include "tests/common/fake_time.h"
#include "tests/sim/sim_file_system.h"

namespace appendfs {
namespace {

constexpr Duration kIn2026 = std::chrono::hours(24 * 365 * 56 + 24 * 30);

class SpoolIdentityTest : public testing::Test {
 protected:
  absl::StatusOr<std::unique_ptr<SpoolIdentity>> Take(const std::string& cluster) {
    return SpoolIdentity::Take(disk_, "/spool", cluster, clock_);
  }
  SimFileSystem disk_;
  FakeClock clock_;  // starts long before 2025
};

TEST_F(SpoolIdentityTest, EachClient_NumbersAboveAllBeforeIt) {
  auto first = Take("a");
  ASSERT_TRUE(first.ok()) << first.status();
  ASSERT_TRUE((*first)->SetSessions({.client = ClientId(17)}).ok());
  const Sequence sequence = (*first)->first_sequence();
  first->reset();
  const auto second = Take("a");
  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_EQ((*second)->client(), ClientId(17));
  EXPECT_GT((*second)->first_sequence(), Sequence(sequence.value() + (uint64_t{1} << 39)));
}

// The machine is rolled back to a snapshot, but the cluster remembers the sequence numbers used
// since.
TEST_F(SpoolIdentityTest, DiskOfAnHourAgo_NumbersAboveWhatWasUsedSince) {
  clock_.Advance(kIn2026);
  ASSERT_TRUE(Take("a").ok());
  const std::string snapshot = *ReadWholeFile(disk_, "/spool/spool");
  clock_.Advance(std::chrono::minutes(1));
  const Sequence since = (*Take("a"))->first_sequence();
  ASSERT_TRUE(ReplaceFile(disk_, "/spool/spool", snapshot).ok());
  clock_.Advance(std::chrono::minutes(1));
  EXPECT_GT((*Take("a"))->first_sequence(), since);
}

TEST_F(SpoolIdentityTest, ClockFarAhead_LeavesNumbersForOthers) {
  clock_.Advance(std::chrono::years(100));
  const Sequence first = (*Take("a"))->first_sequence();
  EXPECT_GT((*Take("a"))->first_sequence(), first);
  EXPECT_LT(first, Sequence(uint64_t{1} << 41));
}

TEST_F(SpoolIdentityTest, SecondClient_IsRefusedAsLongAsThereIsTheFirst) {
  auto first = Take("a");
  ASSERT_TRUE(first.ok()) << first.status();
  EXPECT_TRUE(HasReason(Take("a").status(), v1::NOT_READY));
  first->reset();
  EXPECT_TRUE(Take("a").ok());
}

TEST_F(SpoolIdentityTest, AnotherClustersSpool_IsRefusedByName) {
  ASSERT_TRUE(Take("a").ok());
  const absl::Status refused = Take("b").status();
  EXPECT_TRUE(HasReason(refused, v1::WRONG_CLUSTER));
  EXPECT_NE(refused.message().find("of cluster a"), refused.message().npos) << refused;
}

// A spool on a full disk can drain only if opening it needs no free space.
TEST_F(SpoolIdentityTest, FullDisk_IsTakenByTheNextClients) {
  ASSERT_TRUE((*Take("a"))->SetSessions({.client = ClientId(17)}).ok());
  disk_.SetCapacity(0);
  Sequence newest;
  for (uint64_t i = 1; i < 200; ++i) {
    SCOPED_TRACE(i);
    if (i % 3 == 0) {
      disk_.FailPowerAfter(1 + i % 8);
      (void)Take("a");
      disk_.Crash(i);
    }
    const auto next = Take("a");
    ASSERT_TRUE(next.ok()) << next.status();
    EXPECT_EQ((*next)->client(), ClientId(i == 1 ? 17 : 1'000'000 * (i - 1)));
    EXPECT_GT((*next)->first_sequence(), newest);
    newest = (*next)->first_sequence();
    ASSERT_TRUE((*next)->SetSessions({.client = ClientId(1'000'000 * i)}).ok());
  }
}

TEST_F(SpoolIdentityTest, FullDiskWithTheFileOfAnEarlierRelease_IsTakenWhileItsLengthSuffices) {
  clock_.Advance(kIn2026);
  ASSERT_TRUE(disk_.MakeDirectory("/spool").ok());
  const std::string earlier = "appendfs spool 1\ncluster a\ngeneration 98\nclient 17\n";
  ASSERT_TRUE(ReplaceFile(disk_, "/spool/spool", earlier).ok());
  disk_.SetCapacity(0);
  for (int client = 0; client < 2; ++client) {  // 99, then 100, which uses the final newline's byte
    const auto taken = Take("a");
    ASSERT_TRUE(taken.ok()) << taken.status();
    EXPECT_EQ((*taken)->client(), ClientId(17));
  }
  EXPECT_TRUE(HasReason((*Take("a"))->SetSessions({.client = ClientId(180)}), v1::NO_SPACE));
  EXPECT_EQ((*Take("a"))->client(), ClientId(17));
}

TEST_F(SpoolIdentityTest, UsedByAnOlderRelease_TheStaleExtentIsRemoved) {
  ASSERT_TRUE(Take("a").ok());
  ASSERT_TRUE(ReplaceFile(disk_, "/spool/extent", "any").ok());
  ASSERT_TRUE(Take("a").ok());
  EXPECT_TRUE(disk_.Exists("/spool/extent").value());
  const std::string older = "appendfs spool 1\ncluster a\ngeneration 98\nclient 17\n";
  ASSERT_TRUE(ReplaceFile(disk_, "/spool/spool", older).ok());
  ASSERT_TRUE(Take("a").ok());
  EXPECT_FALSE(disk_.Exists("/spool/extent").value());
}

// With 2^24 generations the 64 bits of a sequence number are used up.
TEST_F(SpoolIdentityTest, GenerationOutOfRange_IsRefusedAndLeftAsItIs) {
  ASSERT_TRUE(Take("a").ok());
  const std::string head = "appendfs spool 2\ncluster a\ngeneration ";
  for (const char* rest :
       {"16777215\nclient 7\n", "-1\nclient 7\n", "5\nclient 7\nearlier 16777216 6 0\n"}) {
    ASSERT_TRUE(ReplaceFile(disk_, "/spool/spool", head + rest).ok());
    const absl::Status refused = Take("a").status();
    EXPECT_TRUE(HasReason(refused, v1::INVALID)) << rest;
    EXPECT_NE(refused.message().find("out of range"), refused.message().npos) << refused;
    EXPECT_EQ(*ReadWholeFile(disk_, "/spool/spool"), head + rest);
  }
  ASSERT_TRUE(ReplaceFile(disk_, "/spool/spool", head + "16777214\nclient 7\n").ok());
  EXPECT_EQ(Take("a").value()->generation(), 16777215u);
}

}  // namespace
}  // namespace appendfs
