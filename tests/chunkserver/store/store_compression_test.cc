// Tests the compression of sealed replicas. No failure during the process may lose data.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "chunkserver/store/compressed/frame_table.h"
#include "chunkserver/store/scrub/check_directory.h"
#include "tests/chunkserver/store/compress_replica.h"
#include "tests/chunkserver/store/store_core_fixture.h"

namespace appendfs {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::string SomeLines(uint64_t seed, size_t length) {
  std::string lines;
  for (std::mt19937_64 random(seed); lines.size() < length;)
    lines += "GET /item/" + std::to_string(random() % 1000) + " 200\n";
  lines.resize(length);
  return lines;
}

class StoreCompressionTest : public StoreCoreTest {
 protected:
  static constexpr size_t kFrameBytes = 50'000;  // not a multiple of the block size

  void MakeSealed(ChunkHandle handle, const std::string& bytes) {
    Create(handle);
    for (size_t at = 0; at < bytes.size(); at += 40'000) Append(handle, bytes.substr(at, 40'000));
    Seal(handle);
  }
  absl::Status Compress(ChunkHandle handle, const std::string& bytes) {
    return CompressReplica(*core_, handle, bytes, kFrameBytes);
  }
  bool HasFile(const std::string& path) { return *fs_.Exists(path); }
  // Returns how many of the replica's two possible chunk files exist.
  int FilesOf(ChunkHandle handle) {
    return HasFile(layout::DataPath(kDirectory, handle)) +
           HasFile(layout::CompressedPath(kDirectory, handle));
  }

  const std::string lines_ = SomeLines(1, 300'000);
};

TEST_F(StoreCompressionTest, Compressed_IsReadAsBefore) {
  MakeSealed(kA, lines_);
  const uint32_t before = *core_->PrefixCrc32c(kA, lines_.size());
  ASSERT_TRUE(Compress(kA, lines_).ok());
  EXPECT_GT(State(kA).stored_bytes, 0u);
  EXPECT_LT(State(kA).stored_bytes, lines_.size() / 3);
  for (int round = 0; round < 2; ++round) {
    EXPECT_TRUE(Fetch(kA) == lines_);
    std::mt19937_64 random(5);
    for (int i = 0; i < 200; ++i) {
      const uint64_t offset = random() % lines_.size();
      const auto length = static_cast<uint32_t>(1 + random() % 120'000);
      const auto read = core_->Read(kA, offset, length, /*committed_only=*/true);
      ASSERT_TRUE(read.ok()) << read.status();
      ASSERT_TRUE(read->payload.view() == std::string_view(lines_).substr(offset, length));
      ASSERT_EQ(read->crc32c, Crc32c(read->payload.view()));
    }
    EXPECT_EQ(*core_->PrefixCrc32c(kA, lines_.size()), before);
    EXPECT_EQ(*core_->PrefixCrc32c(kA, 70'001), Crc32c(lines_.substr(0, 70'001)));
    EXPECT_EQ(*core_->Verify(kA, 100'000, 1 << 20), 200'000u);
    EXPECT_TRUE(core_->VerifySidecar(kA).ok());
    CrashAndOpen();
  }
  EXPECT_FALSE(HasFile(layout::DataPath(kDirectory, kA)));
}

TEST_F(StoreCompressionTest, PowerFailsAtEachOperation_OldOrNewIsThere) {
  const std::string bytes = SomeLines(2, 120'000);
  for (uint64_t operation = 1, finished = 0; finished == 0; ++operation) {
    ASSERT_LT(operation, 100u);
    for (uint64_t seed = 1; seed <= 24; ++seed) {
      const ChunkHandle handle(100 * operation + seed);
      MakeSealed(handle, bytes);
      if (seed % 2) {
        ASSERT_TRUE(core_->Checkpoint().ok());
      }
      fs_.FailPowerAfter(operation);
      if (Compress(handle, bytes).ok() && !fs_.power_is_off()) finished = operation;
      core_ = nullptr;
      if (seed % 3)
        fs_.Crash(seed * 1000 + operation);
      else
        fs_.Kill();
      for (int start = 0; start < 2; ++start) {
        Open();
        ASSERT_TRUE(Fetch(handle) == bytes) << "operation " << operation << " seed " << seed;
        ASSERT_LE(FilesOf(handle), 1) << "operation " << operation << " seed " << seed;
        core_ = nullptr;
        fs_.Crash(seed);  // the state recovered at startup must be durable
      }
      Open();
      ASSERT_TRUE(Fetch(handle) == bytes) << "operation " << operation << " seed " << seed;
      ASSERT_TRUE(Do(DeleteReplica{handle}).status.ok());
      ASSERT_TRUE(core_->RemoveDeleted().ok());
      ASSERT_EQ(FilesOf(handle), 0);
    }
  }
}

TEST_F(StoreCompressionTest, ChangedWhileItIsCompressed_KeepsTheChange) {
  MakeSealed(kA, lines_);
  MakeSealed(kB, lines_);
  int changes = 0;
  const auto compress = [&](ChunkHandle handle, const std::function<void()>& meanwhile) {
    auto compression =
        ReplicaCompression::Begin(*core_, handle, [&](absl::AnyInvocable<absl::Status()> task) {
          fs_.DuringNextSync([&] { meanwhile(), ++changes; });  // during the sidecar's sync
          return task();
        });
    FrameCompressor compressor(1);
    (void)(*compression)->Write({lines_.size(), *compressor.Compress(lines_)});
    EXPECT_TRUE((*compression)->Verify("").ok());
    return (*compression)->Finish();
  };
  EXPECT_TRUE(compress(kA, [&] { Do(FenceReplica{kA, Epoch(9)}); }).ok());
  EXPECT_TRUE(compress(kB, [&] { Do(DeleteReplica{kB}); }).ok());
  EXPECT_EQ(changes, 2);
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(State(kA).epoch, Epoch(9));
    EXPECT_GT(State(kA).stored_bytes, 0u);
    EXPECT_TRUE(Fetch(kA) == lines_);
    EXPECT_FALSE(core_->State(kB).ok());
    ASSERT_TRUE(core_->Checkpoint().ok());
    ASSERT_TRUE(core_->RemoveDeleted().ok());
    EXPECT_EQ(FilesOf(kB), 0);
    CrashAndOpen();
  }
}

// The compressed file must match the replica's checksums, whatever caused the difference.
TEST_F(StoreCompressionTest, OtherBytes_AreRefusedAndTheRawOnesStay) {
  MakeSealed(kA, lines_);
  std::string other = lines_;
  other[123'456] ^= 1;
  const absl::Status status = Compress(kA, other);
  EXPECT_TRUE(HasReason(status, v1::CHECKSUM_MISMATCH)) << status;
  EXPECT_TRUE(HasReason(Compress(kA, lines_.substr(1)), v1::CHECKSUM_MISMATCH));
  EXPECT_TRUE(HasReason(Compress(kA, ""), v1::CHECKSUM_MISMATCH));
  EXPECT_EQ(State(kA).stored_bytes, 0u);
  EXPECT_TRUE(Fetch(kA) == lines_);
  EXPECT_FALSE(HasFile(layout::CompressedPath(kDirectory, kA) + ".tmp"));
}

TEST_F(StoreCompressionTest, UnsealedOrCompressedReplica_IsRefused) {
  Create(kA);
  Append(kA, lines_.substr(0, 1000));
  EXPECT_TRUE(HasReason(Compress(kA, lines_.substr(0, 1000)), v1::INVALID));
  EXPECT_TRUE(HasReason(Compress(kB, ""), v1::UNKNOWN_CHUNK));
  MakeSealed(kC, lines_);
  ASSERT_TRUE(Compress(kC, lines_).ok());
  EXPECT_TRUE(HasReason(Compress(kC, lines_), v1::INVALID));
}

TEST_F(StoreCompressionTest, FlippedBit_IsFoundWhereverItIs) {
  MakeSealed(kA, lines_);
  ASSERT_TRUE(Compress(kA, lines_).ok());
  const std::string path = layout::CompressedPath(kDirectory, kA);
  const std::string stored = *ReadWholeFile(fs_, path);
  std::mt19937_64 random(3);
  int harmless = 0;
  for (int i = 0; i < 60; ++i) {
    const uint64_t at = i < 10 ? stored.size() - 1 - 9 * i : random() % stored.size();
    core_ = nullptr;
    ASSERT_TRUE(fs_.FlipBit(path, at, i % 8).ok());
    Open();
    const auto read = core_->Read(kA, 0, 1 << 30, /*committed_only=*/false);
    if (read.ok()) {  // the bit is in the word table, or unused by zstd
      ASSERT_TRUE(read->payload.view() == lines_);
      ++harmless;
    } else {
      ASSERT_TRUE(HasReason(read.status(), v1::CHECKSUM_MISMATCH)) << read.status();
      ASSERT_TRUE(State(kA).damaged);
    }
    core_ = nullptr;  // close before the damage is persisted
    ASSERT_TRUE(fs_.FlipBit(path, at, i % 8).ok());
    Open();
    ASSERT_TRUE(Fetch(kA) == lines_) << at;
  }
  EXPECT_LT(harmless, 20);
}

TEST_F(StoreCompressionTest, MissingOrShort_IsDamage_AndAnImportRepairsIt) {
  MakeSealed(kA, lines_);
  ASSERT_TRUE(Compress(kA, lines_).ok());
  core_ = nullptr;
  auto file = fs_.Open(layout::CompressedPath(kDirectory, kA), FileSystem::OpenMode::kReadWrite);
  ASSERT_TRUE((*file)->Truncate(5).ok());
  Open();
  EXPECT_TRUE(State(kA).damaged);
  EXPECT_THAT(State(kA).damage, HasSubstr("0000000000000001.zst: has 5 bytes"));
  ASSERT_TRUE(Import(kA, lines_).ok());
  EXPECT_EQ(core_->usage().compressed_bytes, 0u);
  EXPECT_EQ(FilesOf(kA), 1);
  ASSERT_TRUE(Compress(kA, lines_).ok());
  CrashAndOpen();
  EXPECT_TRUE(Fetch(kA) == lines_);
}

TEST_F(StoreCompressionTest, Frames_AreReadIndividuallyWithTheirWordTable) {
  MakeSealed(kA, lines_);
  EXPECT_EQ(core_->OpenFrames(kA), nullptr);
  ASSERT_TRUE(Compress(kA, lines_).ok());
  const std::unique_ptr<StoredFrames> stored = core_->OpenFrames(kA);
  const std::vector<StoredFrame>& frames = stored->frames();
  ASSERT_EQ(frames.size(), 6u);
  ASSERT_TRUE(Do(DeleteReplica{kA}).status.ok());  // an open reader keeps working
  ASSERT_TRUE(core_->RemoveDeleted().ok());
  std::string plain(kFrameBytes, '\0');
  for (const size_t i : {3, 0, 5}) {
    EXPECT_EQ(frames[i].offset, i * kFrameBytes);
    EXPECT_EQ(frames[i].length, kFrameBytes);
    ASSERT_TRUE(stored->Read(i, plain.data()).ok());
    EXPECT_TRUE(plain == std::string_view(lines_).substr(i * kFrameBytes, kFrameBytes));
  }
  EXPECT_EQ(*stored->ReadWordTable(0, 1000), "known of its words");
  EXPECT_EQ(*stored->ReadWordTable(6, 2), "of");
  EXPECT_EQ(*stored->ReadWordTable(18, 2), "");
}

// A search would report the table's offsets and length for the frames that it skips unread.
TEST_F(StoreCompressionTest, Frames_FlippedBitInALengthOfTheSeekTable_AreNotOpened) {
  MakeSealed(kA, lines_);
  ASSERT_TRUE(Compress(kA, lines_).ok());
  ASSERT_NE(core_->OpenFrames(kA), nullptr);
  // The last frame's length is followed by the word table's entry and the footer.
  const uint64_t length_at = State(kA).stored_bytes - 9 - 8 - 4;
  ASSERT_TRUE(fs_.FlipBit(layout::CompressedPath(kDirectory, kA), length_at, 4).ok());
  EXPECT_EQ(core_->OpenFrames(kA), nullptr);
}

TEST_F(StoreCompressionTest, Usage_CountsWhatIsCompressed) {
  MakeSealed(kA, lines_);
  MakeSealed(kB, lines_);
  ASSERT_TRUE(Compress(kA, lines_).ok());
  ASSERT_TRUE(Compress(kB, lines_).ok());
  EXPECT_EQ(core_->usage().plain_bytes, 2 * lines_.size());
  ASSERT_TRUE(Do(DeleteReplica{kB}).status.ok());
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(core_->usage().plain_bytes, lines_.size());
    EXPECT_EQ(core_->usage().compressed_bytes, State(kA).stored_bytes);
    Reopen();
  }
}

TEST_F(StoreCompressionTest, CheckDirectory_ReadsIt) {
  MakeSealed(kA, lines_);
  ASSERT_TRUE(Compress(kA, lines_).ok());
  core_ = nullptr;
  auto check = CheckDirectory(fs_, kDirectory);
  ASSERT_TRUE(check.ok()) << check.status();
  EXPECT_THAT(check->problems, IsEmpty());
  EXPECT_EQ(check->bytes, lines_.size());
  ASSERT_TRUE(fs_.FlipBit(layout::CompressedPath(kDirectory, kA), 9000, 0).ok());
  check = CheckDirectory(fs_, kDirectory);
  EXPECT_THAT(check->problems, ::testing::ElementsAre(HasSubstr("chunk=1 ")));
}

TEST_F(StoreCompressionTest, NoSpace_LeavesItRaw) {
  MakeSealed(kA, lines_);
  const FileSystem::Space space = *fs_.GetSpace("/s");
  fs_.SetCapacity(space.total_bytes - space.available_bytes + 2000);
  EXPECT_TRUE(HasReason(Compress(kA, lines_), v1::NO_SPACE));
  EXPECT_TRUE(core_->failure().ok());
  EXPECT_TRUE(Fetch(kA) == lines_);
  fs_.SetCapacity(space.total_bytes);
  EXPECT_TRUE(Compress(kA, lines_).ok());
}

TEST(FrameTable, BadEnds_AreRefused) {
  SimFileSystem fs;
  FrameTable table;
  table.Add(1000, 10);
  table.Add(50, 5);
  const std::string good = std::string(15, 'x') + table.Encode();
  const auto read = [&fs](const std::string& content) {
    EXPECT_TRUE(ReplaceFile(fs, "/file", content).ok());
    return FrameTable::Read(**fs.Open("/file", FileSystem::OpenMode::kRead));
  };
  ASSERT_TRUE(read(good).ok());
  EXPECT_EQ(read(good)->length(), 1050u);
  EXPECT_EQ(read(good)->Find(999), 0u);
  EXPECT_EQ(read(good)->Find(1000), 1u);
  for (size_t i = 0; i < good.size(); ++i) {
    EXPECT_TRUE(HasReason(read(good.substr(0, i)).status(), v1::CHECKSUM_MISMATCH)) << i;
    EXPECT_FALSE(i > 0 && read(good.substr(i)).ok()) << i;
  }
}

}  // namespace
}  // namespace appendfs
