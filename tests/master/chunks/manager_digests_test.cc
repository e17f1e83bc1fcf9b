// Tests the SHA-256 of chunks of retained files: it is logged once two replicas agree, and then
// used to restore replicas that were tampered with.

#include <gmock/gmock.h>

#include <algorithm>

#include "common/security/secrets.h"
#include "master/tables/records.h"
#include "tests/common/forged_crc32c.h"
#include "tests/master/chunks/manager_fixture.h"

namespace appendfs {
namespace {

using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;

const std::string kBytes = "operator logged in\n";

class FakeEvents final : public ClusterEvents {
 public:
  void Emit(ClusterEvent event) override { kinds.push_back(event.kind); }
  size_t Count(std::string_view kind) const {
    return static_cast<size_t>(std::ranges::count(kinds, kind));
  }
  std::vector<std::string> kinds;
};

class ManagerDigestsTest : public ManagerTest {
 protected:
  ManagerDigestsTest() {
    options_.events = &events_;
    options_.merging.scan_interval = hours(100);
  }

  void SetRetention(uint64_t seconds) {
    v1::MetaOp op;
    op.set_now_ns(time_.WallNanos());
    op.mutable_set_retention()->set_inode(kRootInode.value());
    op.mutable_set_retention()->set_keep_seconds(seconds);
    op.mutable_set_retention()->set_may_shorten(true);
    const auto result = log_->Apply(op);
    ASSERT_TRUE(result.ok() && !result->has_error()) << result->error().message();
  }
  // Applies the directory's policy to the files that existed before it was set.
  void CountAll() {
    v1::MetaOp op;
    op.mutable_count_quotas();
    while (log_->Apply(op)->id() != 0) {
    }
  }
  v1::Chunk AppendAndSeal(InodeId inode, const std::string& bytes = kBytes) {
    v1::Chunk chunk = *OpenTail(inode);
    WriteAll(chunk, bytes);
    v1::ServerEvent event;
    event.set_kind(v1::ServerEvent::CHUNK_IS_FULL);
    event.set_handle(chunk.handle());
    event.set_epoch(chunk.epoch());
    fleet_[PrimaryOf(chunk)].events.push_back(event);
    EXPECT_TRUE(
        time_.RunUntil([&] { return SealedCopies(chunk.handle(), bytes) == 3; }, seconds(5)));
    return chunk;
  }
  std::string Known(const v1::Chunk& chunk) {
    const auto record = FindChunk(*tables_->Snapshot(), ChunkHandle(chunk.handle()));
    return record.ok() && *record ? (*record)->sha256() : "none";
  }
  bool BecomesKnown(const v1::Chunk& chunk, Duration within = seconds(20)) {
    return time_.RunUntil([&] { return !Known(chunk).empty(); }, within);
  }
  std::string& BytesAt(size_t number, const v1::Chunk& chunk) {
    return fleet_[number].replicas.at(chunk.handle()).data;
  }

  FakeEvents events_;
};

TEST_F(ManagerDigestsTest, SealedChunkOfRetainedFile_DigestIsLoggedSoon) {
  StartCluster(3);
  SetRetention(86400);
  time_.RunFor(seconds(11));  // the retention rules are polled every 10 s
  const v1::Chunk chunk = AppendAndSeal(MakeFile("audit"));
  ASSERT_TRUE(BecomesKnown(chunk, seconds(3)));
  EXPECT_EQ(Known(chunk), Sha256(kBytes));
}

TEST_F(ManagerDigestsTest, NothingRetained_NoServerIsQueried) {
  StartCluster(3);
  const v1::Chunk chunk = AppendAndSeal(MakeFile("log"));
  time_.RunFor(seconds(1));
  const int conforms = fleet_[0].conforms;
  time_.RunFor(minutes(30));
  EXPECT_EQ(Known(chunk), "");
  EXPECT_EQ(fleet_[0].conforms, conforms);
}

TEST_F(ManagerDigestsTest, SealedBeforeRetention_IsHashedInTheBackground) {
  StartCluster(3);
  const v1::Chunk chunk = AppendAndSeal(MakeFile("audit"));
  SetRetention(86400);
  CountAll();
  EXPECT_TRUE(BecomesKnown(chunk));
}

TEST_F(ManagerDigestsTest, ParkedForAnHour_IsSealedAndHashed) {
  StartCluster(3);
  SetRetention(86400);
  const InodeId inode = MakeFile("audit");
  const v1::Chunk chunk = *OpenTail(inode);
  WriteAll(chunk, kBytes);
  v1::ServerEvent idle;
  idle.set_kind(v1::ServerEvent::CHUNK_IS_IDLE);
  idle.set_handle(chunk.handle());
  idle.set_epoch(chunk.epoch());
  fleet_[PrimaryOf(chunk)].events.push_back(idle);
  time_.RunFor(minutes(30));
  EXPECT_EQ(Plan(inode).chunks(0).state(), v1::PARKED);
  EXPECT_TRUE(BecomesKnown(chunk, hours(3)));
  EXPECT_EQ(Plan(inode).chunks(0).state(), v1::SEALED);
}

// The forged replica has the right length and CRC32C. Write access to one server's disk is enough
// for that.
TEST_F(ManagerDigestsTest, ForgedReplica_IsRebuilt) {
  options_.digests.verify_period = minutes(10);
  StartCluster(3);
  SetRetention(86400);
  const v1::Chunk chunk = AppendAndSeal(MakeFile("audit"));
  ASSERT_TRUE(BecomesKnown(chunk));
  BytesAt(1, chunk) = ForgeCrc32c(kBytes);
  EXPECT_TRUE(time_.RunUntil([&] { return BytesAt(1, chunk) == kBytes; }, minutes(25)));
  EXPECT_EQ(events_.Count("replica-changed"), 1u);
  time_.RunFor(minutes(25));
  EXPECT_EQ(SealedCopies(chunk.handle(), kBytes), 3u);
  EXPECT_EQ(events_.Count("replica-changed"), 1u);
}

TEST_F(ManagerDigestsTest, ForgedBeforeHashing_MajorityWins) {
  StartCluster(3);
  const v1::Chunk chunk = AppendAndSeal(MakeFile("audit"));
  BytesAt(0, chunk) = ForgeCrc32c(kBytes);
  SetRetention(86400);
  CountAll();
  ASSERT_TRUE(BecomesKnown(chunk));
  EXPECT_EQ(Known(chunk), Sha256(kBytes));
  EXPECT_TRUE(time_.RunUntil([&] { return BytesAt(0, chunk) == kBytes; }, minutes(3)));
}

TEST_F(ManagerDigestsTest, AllForged_ReportedAndLeftUnchanged) {
  options_.digests.verify_period = minutes(10);
  StartCluster(3);
  SetRetention(86400);
  const v1::Chunk chunk = AppendAndSeal(MakeFile("audit"));
  ASSERT_TRUE(BecomesKnown(chunk));
  for (size_t i = 0; i < 3; ++i) BytesAt(i, chunk) = ForgeCrc32c(kBytes, i);
  time_.RunFor(hours(1));
  EXPECT_EQ(events_.Count("kept-chunk-changed"), 1u);
  EXPECT_EQ(events_.Count("replica-changed"), 0u);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(BytesAt(i, chunk), ForgeCrc32c(kBytes, i));
}

// A server is lost, and one of the remaining sources for its replica is forged.
TEST_F(ManagerDigestsTest, CopyOfAForgedReplica_IsRefused) {
  StartCluster(4);
  SetRetention(86400);
  const v1::Chunk chunk = AppendAndSeal(MakeFile("audit"));
  ASSERT_TRUE(BecomesKnown(chunk));
  std::vector<size_t> holders;
  for (size_t i = 0; i < 4; ++i)
    if (fleet_[i].replicas.contains(chunk.handle())) holders.push_back(i);
  BytesAt(holders[0], chunk) = ForgeCrc32c(kBytes);
  fleet_.Kill(holders[2]);
  EXPECT_TRUE(
      time_.RunUntil([&] { return SealedCopies(chunk.handle(), kBytes) == 2; }, minutes(2)));
}

}  // namespace
}  // namespace appendfs
