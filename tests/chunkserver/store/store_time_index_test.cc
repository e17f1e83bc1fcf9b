#include <gtest/gtest.h>

#include <cmath>
#include <random>
#include <string>
#include <vector>

#include "chunkserver/store/sidecar.h"
#include "tests/chunkserver/store/compress_replica.h"
#include "tests/chunkserver/store/store_core_fixture.h"

namespace appendfs {
namespace {

class StoreTimeIndexTest : public StoreCoreTest {
 protected:
  using Spans = std::vector<TimeIndex::Span>;

  StoreTimeIndexTest() { Create(kA); }
  // Appends ten bytes in each of `count` seconds, and adds their spans to `expected_`.
  void AppendSeconds(uint64_t first, uint64_t count) {
    for (uint64_t second = first; second < first + count; ++second) {
      const uint64_t offset = State(kA).durable_length;
      AppendBatch batch = MakeAppend(kA, offset, "ten bytes\n", ClientId(1), Sequence(second));
      batch.mtime_ns = TimeIndex::EndOf(second);
      ASSERT_TRUE(Do(batch).status.ok());
      expected_.push_back({offset, offset + 10, second});
    }
  }
  // Appends `count` lines, in batches of ten, about 100 a second and of 40 to 300 bytes.
  void AppendStamped(size_t count) {
    for (size_t i = 0; i < count; i += 10) {
      const uint64_t offset = State(kA).durable_length;
      StampWriter stamps;
      uint64_t end = offset;
      for (int line = 0; line < 10; ++line) {
        const uint64_t bytes = 40 + random_() % 261;
        stamps.Add(bytes, now_ms_ += std::llround(std::exponential_distribution(0.1)(random_)));
        stamps_.emplace_back(end += bytes, now_ms_);
      }
      AppendBatch batch = MakeAppend(kA, offset, std::string(end - offset, 'x'), ClientId(1),
                                     Sequence(++sequence_));
      batch.mtime_ns = (now_ms_ + 7000) * 1'000'000;
      batch.stamps = stamps.encoded();
      ASSERT_TRUE(Do(batch).status.ok());
    }
  }
  using Stamps = std::vector<std::pair<uint64_t, uint64_t>>;  // their ends, and milliseconds
  Stamps ReadStamps(ChunkHandle handle) {
    const TimeIndex index = core_->ReadTimeIndex(handle).value();
    Stamps stamps;
    for (uint64_t at = 0; at < index.stamps().length(); at = stamps.back().first)
      for (const StampIndex::Stamp& one : index.stamps().StampsAt(at))
        stamps.emplace_back(one.end, one.ms);
    return stamps;
  }
  Spans Index() { return core_->ReadTimeIndex(kA).value().spans(); }
  void WriteSidecarFile(const std::string& bytes) {
    ASSERT_TRUE(fs_.Open(path_, FileSystem::OpenMode::kCreateOrOpen).value()->Truncate(0).ok());
    ASSERT_TRUE(fs_.Open(path_, FileSystem::OpenMode::kCreateOrOpen).value()->Write(0, bytes).ok());
  }

  const std::string path_ = layout::SidecarPath(kDirectory, kA);
  const std::string stamps_path_ = layout::StampsPath(kDirectory, kA);
  Spans expected_;
  Stamps stamps_;
  std::mt19937 random_{1};
  uint64_t now_ms_ = 1'800'000'000'000, sequence_ = 0;
};

TEST_F(StoreTimeIndexTest, Stamps_SurviveCrashesAndCompression_AndTakeTwoBytesALine) {
  for (int round = 0; round < 5; ++round) {
    AppendStamped(3300);
    if (round != 2) {
      ASSERT_TRUE(core_->Checkpoint().ok());
    }
    if (round % 2 == 0) CrashAndOpen();
    ASSERT_EQ(ReadStamps(kA), stamps_) << round;
  }
  EXPECT_LE(ReadWholeFile(fs_, stamps_path_)->size(), 2 * 4 * StampIndex::kBlockStamps);
  const uint32_t delay = State(kA).delay_seconds;
  EXPECT_TRUE(delay == 7 || delay == 8) << delay;
  Seal(kA);
  ASSERT_TRUE(core_->Checkpoint().ok());
  ASSERT_TRUE(CompressReplica(*core_, kA, Fetch(kA), 100'000).ok());
  CrashAndOpen();
  EXPECT_EQ(ReadStamps(kA), stamps_);
  EXPECT_EQ(State(kA).delay_seconds, delay);
}

TEST_F(StoreTimeIndexTest, Stamps_TruncatedWithinAStoredBlock_ContinueAfterIt) {
  AppendStamped(9000);
  ASSERT_TRUE(core_->Checkpoint().ok());
  stamps_.resize(3000);
  ASSERT_TRUE(Do(ConformReplica{.handle = kA, .epoch = Epoch(1), .length = stamps_.back().first})
                  .status.ok());
  AppendStamped(5000);
  CrashAndOpen();
  ASSERT_EQ(ReadStamps(kA), stamps_);
  ASSERT_TRUE(core_->Checkpoint().ok());
  CrashAndOpen();
  EXPECT_EQ(ReadStamps(kA), stamps_);
}

TEST_F(StoreTimeIndexTest, Stamps_FileIsDamagedOrGone_CostsOnlyTimes) {
  AppendStamped(9000);
  ASSERT_TRUE(core_->Checkpoint().ok());
  const std::string bytes = Fetch(kA);
  ASSERT_TRUE(
      fs_.Open(stamps_path_, FileSystem::OpenMode::kReadWrite).value()->Write(99, "??").ok());
  constexpr size_t kBlock = StampIndex::kBlockStamps;
  stamps_.erase(stamps_.begin(), stamps_.begin() + kBlock - 1);
  stamps_.front().second = kLostStamp;
  EXPECT_EQ(ReadStamps(kA), stamps_);
  ASSERT_TRUE(fs_.Remove(stamps_path_).ok());
  AppendStamped(4000);
  ASSERT_TRUE(core_->Checkpoint().ok());
  CrashAndOpen();
  stamps_.erase(stamps_.begin() + 1, stamps_.begin() + kBlock);
  stamps_[1].second = kLostStamp;
  EXPECT_EQ(ReadStamps(kA), stamps_);
  EXPECT_FALSE(State(kA).damaged);
  EXPECT_TRUE(Fetch(kA).starts_with(bytes));
}

TEST_F(StoreTimeIndexTest, Stamps_OfAnImport_GetAFileOfTheirOwn_WhichGoesWithTheReplica) {
  AppendStamped(9000);
  ASSERT_TRUE(core_->Checkpoint().ok());
  const ChunkHandle copy(999);
  const std::string bytes = Fetch(kA);
  {
    const auto import =
        ReplicaImport::Begin(*core_, MakeCreate(copy).identity, Epoch(2), [](auto task) {
          return task();
        }).value();
    ASSERT_TRUE(import->Write(bytes).ok());
    import->SetTimeIndex(core_->ReadTimeIndex(kA).value());
    ASSERT_TRUE(import->Finish(bytes.size(), Crc32c(bytes), 1, {}, /*seal=*/true).ok());
  }
  ASSERT_TRUE(Do(DeleteReplica{kA}).status.ok());
  ASSERT_TRUE(core_->Checkpoint().ok());
  ASSERT_TRUE(core_->RemoveDeleted().ok());
  EXPECT_FALSE(*fs_.Exists(stamps_path_));
  CrashAndOpen();
  EXPECT_EQ(ReadStamps(copy), stamps_);
}

TEST_F(StoreTimeIndexTest, Crash_IndexIsRebuiltFromSidecarAndJournal) {
  AppendSeconds(100, 3);
  ASSERT_TRUE(core_->Checkpoint().ok());
  AppendSeconds(200, 2);
  CrashAndOpen();
  EXPECT_EQ(Index(), expected_);
  EXPECT_EQ(State(kA).time_spans, 5u);
}

TEST_F(StoreTimeIndexTest, Truncation_CutsTheIndexToo) {
  AppendSeconds(100, 3);
  ASSERT_TRUE(Do(ConformReplica{.handle = kA, .epoch = Epoch(1), .length = 10}).status.ok());
  expected_.resize(1);
  AppendSeconds(101, 1);
  CrashAndOpen();
  EXPECT_EQ(Index(), expected_);
}

TEST_F(StoreTimeIndexTest, LargeIndexOfSealedReplica_LeavesMemory_AndSurvivesNewSidecars) {
  AppendSeconds(100, 300);
  Seal(kA);
  ASSERT_TRUE(core_->Checkpoint().ok());
  EXPECT_EQ(State(kA).time_spans, 0u);
  EXPECT_EQ(Index(), expected_);
  ASSERT_TRUE(CompressReplica(*core_, kA, Fetch(kA), 1000).ok());
  ASSERT_TRUE(Do(FenceReplica{kA, Epoch(5)}).status.ok());
  ASSERT_TRUE(core_->Checkpoint().ok());
  CrashAndOpen();
  EXPECT_EQ(Index(), expected_);
}

TEST_F(StoreTimeIndexTest, SidecarIsCorruptedLater_BytesAreStillCovered) {
  AppendSeconds(100, 300);
  Seal(kA);
  ASSERT_TRUE(core_->Checkpoint().ok());
  WriteSidecarFile("garbage");
  EXPECT_EQ(Index(), (Spans{{0, 3000, TimeIndex::kUnknownSecond, false}}));
}

TEST_F(StoreTimeIndexTest, SidecarIsCorruptedLater_CompressionReportsTheDamage) {
  AppendSeconds(100, 300);
  Seal(kA);
  ASSERT_TRUE(core_->Checkpoint().ok());
  WriteSidecarFile("garbage");
  EXPECT_TRUE(HasReason(CompressReplica(*core_, kA, Fetch(kA), 1000), v1::CHECKSUM_MISMATCH));
}

TEST_F(StoreTimeIndexTest, SidecarOfOlderRelease_OldBytesAreInexact_NewOnesExact) {
  AppendSeconds(100, 3);
  ASSERT_TRUE(core_->Checkpoint().ok());
  core_ = nullptr;
  Sidecar sidecar = DecodeSidecar(*ReadWholeFile(fs_, path_), path_, kA).value();
  sidecar.time_index = TimeIndex();
  WriteSidecarFile(EncodeSidecar(sidecar));
  Open();
  expected_ = {{0, 30, 102, false}};
  AppendSeconds(200, 1);
  EXPECT_EQ(Index(), expected_);
}

}  // namespace
}  // namespace appendfs
