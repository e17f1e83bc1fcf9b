// Tests the compression of replicas selected by the master, on a real directory.

#include "chunkserver/compression/compressor.h"

#include <gmock/gmock.h>

#include <chrono>
#include <filesystem>

#include "chunkserver/search/word_table.h"
#include "tests/chunkserver/store/disk_set_fixture.h"

namespace appendfs {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

std::string ManyLines(size_t length) {
  std::string lines;
  for (std::mt19937_64 random(7); lines.size() < length;)
    lines += "10.0.0." + std::to_string(random() % 256) + " GET /" +
             std::to_string(random() % 999) + " 200\n";
  lines.resize(length);
  return lines;
}

class CompressorTest : public DiskSetTest {
 protected:
  CompressorTest() {
    Open({one_});
    Restart();
  }
  void Restart() {
    compressor_.reset();
    compressor_ = std::make_unique<Compressor>(*store_, clock_);
  }
  // Creates a replica. If `idle` is set, its last append is more than an hour old.
  void Make(ChunkHandle handle, const std::string& bytes, bool sealed, bool idle = false) {
    ASSERT_TRUE(Do(MakeCreate(handle)).ok());
    for (size_t at = 0; at < bytes.size(); at += 1 << 20) {
      AppendBatch batch = MakeAppend(handle, at, bytes.substr(at, 1 << 20));
      batch.mtime_ns = idle ? 1 : clock_.WallNanos();
      ASSERT_TRUE(Do(std::move(batch)).ok());
    }
    if (!sealed) return;
    const ConformReplica seal{
        .handle = handle, .epoch = Epoch(1), .length = bytes.size(), .seal = true};
    ASSERT_TRUE(Do(seal).ok());
  }
  // Returns false if `condition` is not met within 90 seconds.
  bool WaitUntil(const std::function<bool()>& condition) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(90);
    while (!condition()) {
      if (std::chrono::steady_clock::now() > end) return false;
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return true;
  }
  bool IsCompressed(ChunkHandle handle) { return store_->State(handle)->stored_bytes > 0; }

  const std::string lines_ = ManyLines(3'000'000);
  std::unique_ptr<Compressor> compressor_;
};

TEST_F(CompressorTest, ReplicaAtRest_IsOfferedOnceAndCompressedIfSelected) {
  Make(kA, lines_, /*sealed=*/true);
  Make(kB, lines_.substr(0, 100'000), /*sealed=*/false, /*idle=*/true);
  Make(kC, lines_.substr(0, 100'000), /*sealed=*/false);
  Make(ChunkHandle(4), lines_.substr(0, 1000), /*sealed=*/true);  // too small
  const std::vector<ChunkHandle> named = compressor_->Candidates();
  EXPECT_THAT(named, ElementsAre(kA, kB));
  compressor_->Advise(named, std::vector<uint32_t>{3, 0});
  ASSERT_TRUE(WaitUntil([&] { return IsCompressed(kA); }));
  EXPECT_THAT(compressor_->Candidates(), ElementsAre(kB));
  EXPECT_FALSE(IsCompressed(kB));
  const auto read = store_->Read(kA, 0, 1 << 30);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_TRUE(read->payload.view() == lines_);

  const std::unique_ptr<StoredFrames> stored = store_->OpenFrames(kA);
  WordTableBuilder words;
  uint64_t end = 0;
  for (const StoredFrame& frame : stored->frames()) {
    ASSERT_EQ(frame.offset, end);
    end += frame.length;
    EXPECT_LT(frame.length, (1u << 20) + (1u << 10));
    EXPECT_TRUE(end == lines_.size() || lines_[end - 1] == '\n') << end;
    words.Add(std::string_view(lines_).substr(frame.offset, frame.length));
  }
  EXPECT_EQ(end, lines_.size());
  EXPECT_TRUE(*stored->ReadWordTable(0, 1 << 30) == words.Encode());
}

TEST_F(CompressorTest, NewlySealedReplica_DoesNotWaitForTheScanOfOlderOnes) {
  for (uint64_t handle = 1; handle <= 20; ++handle)
    Make(ChunkHandle(handle), std::string(40'000, 'x'), /*sealed=*/false, /*idle=*/true);
  const ChunkHandle newest(21);
  Make(newest, std::string(40'000, 'x'), /*sealed=*/true);
  const std::vector<ChunkHandle> named = compressor_->Candidates();
  EXPECT_LT(named.size(), 20u);
  EXPECT_THAT(named, ::testing::Contains(newest));
}

TEST_F(CompressorTest, NoCandidateSelected_IsNotOfferedAgainImmediately) {
  Make(kA, lines_, /*sealed=*/true);
  const std::vector<ChunkHandle> named = compressor_->Candidates();
  EXPECT_THAT(named, ElementsAre(kA));
  compressor_->Advise(named, std::vector<uint32_t>{0});
  EXPECT_THAT(compressor_->Candidates(), IsEmpty());
}

TEST_F(CompressorTest, CompressionDisabledInCluster_OffersNoMoreCandidates) {
  for (uint64_t handle = 1; handle <= 20; ++handle)
    Make(ChunkHandle(handle), std::string(40'000, 'x'), /*sealed=*/true);
  const std::vector<ChunkHandle> named = compressor_->Candidates();
  ASSERT_LT(named.size(), 20u);
  compressor_->Advise(named, {});
  EXPECT_THAT(compressor_->Candidates(), IsEmpty());
}

TEST_F(CompressorTest, IncompressibleReplica_StaysRawAndIsNotOfferedAgain) {
  Make(kA, RandomBytes(1, 1'000'000), /*sealed=*/true);
  Make(kB, lines_, /*sealed=*/true);
  compressor_->Advise(compressor_->Candidates(), std::vector<uint32_t>{3, 3});
  ASSERT_TRUE(WaitUntil([&] { return IsCompressed(kB); }));
  EXPECT_FALSE(IsCompressed(kA));
  EXPECT_THAT(compressor_->Candidates(), IsEmpty());
}

TEST_F(CompressorTest, Backlog_CountsSelectedReplicasUntilTheyAreDone) {
  Make(kA, lines_.substr(0, 200'000), /*sealed=*/true);
  Make(kB, lines_.substr(0, 100'000), /*sealed=*/true);
  compressor_->Advise(compressor_->Candidates(), std::vector<uint32_t>{3, 3});
  ASSERT_TRUE(WaitUntil([&] { return compressor_->backlog_bytes() == 0; }));
  EXPECT_TRUE(IsCompressed(kA) && IsCompressed(kB));
}

TEST(CompressionBacklog, RecentReplicasGoFirst_AndObsoleteOnesAreDropped) {
  CompressionBacklog backlog;
  EXPECT_TRUE(backlog.Put({ChunkHandle(1), 3, 1, /*recent=*/false}));
  EXPECT_TRUE(backlog.Put({ChunkHandle(2), 3, 10, /*recent=*/false}));
  EXPECT_TRUE(backlog.Put({ChunkHandle(3), 3, 100, /*recent=*/true}));
  EXPECT_FALSE(backlog.Put({ChunkHandle(1), 19, 1, /*recent=*/false}));
  EXPECT_EQ(backlog.Start().value().handle, ChunkHandle(3));
  EXPECT_FALSE(backlog.Put({ChunkHandle(3), 3, 100, /*recent=*/true})) << "it is running";
  EXPECT_EQ(backlog.bytes(), 111u);
  EXPECT_EQ(backlog.recent_bytes(), 100u);
  backlog.RemoveIf(ChunkHandle(1), ChunkHandle(3), [](ChunkHandle) { return true; });
  EXPECT_EQ(backlog.bytes(), 101u);
  backlog.Finish(ChunkHandle(3));
  EXPECT_EQ(backlog.bytes(), 1u);
  EXPECT_EQ(backlog.Start().value().level, 19);
  EXPECT_FALSE(backlog.Start());
}

TEST_F(CompressorTest, StoppedMidway_LeavesNoTemporaryFile) {
  Make(kA, ManyLines(10'000'000), /*sealed=*/true);
  compressor_->Advise(std::vector{kA}, std::vector<uint32_t>{19});
  const auto unfinished = [&] {
    for (const auto& entry : std::filesystem::recursive_directory_iterator(one_))
      if (entry.path().extension() == ".tmp") return true;
    return false;
  };
  ASSERT_TRUE(WaitUntil(unfinished));
  compressor_.reset();
  EXPECT_FALSE(unfinished());
  EXPECT_FALSE(IsCompressed(kA));
  Restart();
}

}  // namespace
}  // namespace appendfs
