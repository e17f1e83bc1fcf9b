#include <gtest/gtest.h>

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
  Spans Index() { return core_->ReadTimeIndex(kA).value().spans(); }
  void WriteSidecarFile(const std::string& bytes) {
    ASSERT_TRUE(fs_.Open(path_, FileSystem::OpenMode::kCreateOrOpen).value()->Truncate(0).ok());
    ASSERT_TRUE(fs_.Open(path_, FileSystem::OpenMode::kCreateOrOpen).value()->Write(0, bytes).ok());
  }

  const std::string path_ = layout::SidecarPath(kDirectory, kA);
  Spans expected_;
};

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
