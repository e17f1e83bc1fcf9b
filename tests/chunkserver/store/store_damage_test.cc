// Tests on-disk corruption. It must be detected, mark only the affected replicas as damaged, and
// never be mistaken for a shorter replica.

#include "chunkserver/store/journal/recovery.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "chunkserver/store/compressed/frame_reader.h"
#include "chunkserver/store/compressed/zstd_frames.h"
#include "common/util/crc32c.h"
#include "tests/chunkserver/store/store_core_fixture.h"

namespace appendfs {
namespace {

using ::testing::HasSubstr;

using StoreDamageTest = StoreCoreTest;

TEST_F(StoreDamageTest, Journal_FlippedBitInAnEarlierPayload_DamagesThatReplicaOnly) {
  Create(kA);
  Create(kB);
  Append(kA, "payload of a");
  Append(kB, "payload of b");
  Append(kA, "more of a");
  FlipInJournal("payload of a");
  Reopen();
  EXPECT_TRUE(State(kA).damaged);
  EXPECT_THAT(State(kA).damage, HasSubstr("checksum"));
  EXPECT_EQ(Fetch(kB), "payload of b");
}

TEST_F(StoreDamageTest, OlderSidecarOfAnOpenReplica_IsDamageAndNotAShorterReplica) {
  Create(kA);
  Create(kB);
  Append(kA, "first");
  ASSERT_TRUE(core_->Checkpoint().ok());
  const std::string path = layout::SidecarPath(kDirectory, kA);
  const std::string older = ReadWholeFile(fs_, path).value();
  Append(kA, "second");
  Append(kB, "other");
  ASSERT_TRUE(core_->Checkpoint().ok());
  ASSERT_TRUE(ReplaceFile(fs_, path, older).ok());
  Reopen();
  EXPECT_THAT(State(kA).damage, HasSubstr("older than what was written last"));
  EXPECT_EQ(Fetch(kB), "other");
}

TEST_F(StoreDamageTest, OlderOrDamagedManifest_CostsNoReplica) {
  Create(kA);
  ASSERT_TRUE(core_->Checkpoint().ok());
  const std::string path = layout::ManifestPath(kDirectory);
  const std::string older = ReadWholeFile(fs_, path).value();
  Append(kA, "abc");
  ASSERT_TRUE(core_->Checkpoint().ok());
  for (const std::string& content : {older, older.substr(0, 20), std::string(100, '\xff')}) {
    ASSERT_TRUE(ReplaceFile(fs_, path, content).ok());
    Reopen();
    EXPECT_EQ(Fetch(kA), "abc");
  }
}

// Queuing a damage record wakes no thread, so the next Submit must still request a wake-up.
TEST_F(StoreDamageTest, DamageFound_NextChangeStillWakesCommitThread) {
  Create(kA);
  Create(kB);
  Append(kA, RandomBytes(1, 40000));
  ASSERT_TRUE(core_->Checkpoint().ok());
  ASSERT_TRUE(fs_.FlipBit(layout::DataPath(kDirectory, kA), 100, 5).ok());
  EXPECT_FALSE(core_->Read(kA, 0, 40000, /*committed_only=*/false).ok());
  ASSERT_TRUE(core_->HasQueued());
  EXPECT_TRUE(core_->Submit(FenceReplica{kB, Epoch(2)}, 1));
  EXPECT_FALSE(core_->Submit(FenceReplica{kB, Epoch(3)}, 2)) << "a wake-up was already requested";
}

TEST_F(StoreDamageTest, ChunkFileThatCannotBeOpened_IsDamageOnRead) {
  Create(kA);
  Append(kA, "abc");
  ASSERT_TRUE(core_->Checkpoint().ok());
  Reopen();  // no chunk file is open
  fs_.FailOpens(layout::DataPath(kDirectory, kA));
  EXPECT_FALSE(core_->Read(kA, 0, 3, /*committed_only=*/false).ok());
  EXPECT_TRUE(State(kA).damaged);
  EXPECT_EQ(core_->TakeDamageFound().size(), 1);
  EXPECT_TRUE(core_->failure().ok());
}

TEST_F(StoreDamageTest, ChunkFileThatCannotBeRemoved_StaysAndDoesNotFailTheDisk) {
  for (uint64_t i = 1; i <= 6; ++i) {
    Create(ChunkHandle(i));
    Append(ChunkHandle(i), "abc");
  }
  ASSERT_TRUE(core_->Checkpoint().ok());
  const auto remove = [&](uint64_t handle, bool fails) {
    const std::string path = layout::DataPath(kDirectory, ChunkHandle(handle));
    if (fails) fs_.FailOpens(path);
    EXPECT_TRUE(Do(DeleteReplica{ChunkHandle(handle)}).status.ok());
    absl::Status status = core_->RemoveDeleted();
    status.Update(core_->Checkpoint());
    EXPECT_EQ(*fs_.Exists(path), fails);
    return status;
  };
  EXPECT_TRUE(remove(1, /*fails=*/true).ok());
  EXPECT_TRUE(remove(2, /*fails=*/false).ok());
  CrashAndOpen();
  EXPECT_FALSE(core_->Holds(ChunkHandle(1)));
  EXPECT_TRUE(core_->HasRemovals()) << "a start tries again";
  EXPECT_TRUE(core_->RemoveDeleted().ok());
  EXPECT_TRUE(remove(3, /*fails=*/false).ok());
  EXPECT_TRUE(remove(4, /*fails=*/true).ok());
  EXPECT_TRUE(remove(5, /*fails=*/true).ok());
  EXPECT_TRUE(core_->failure().ok());
  EXPECT_FALSE(remove(6, /*fails=*/true).ok()) << "the third in a row is the disk's fault";
  EXPECT_FALSE(core_->failure().ok());
}

TEST_F(StoreDamageTest, ChunkFileThatCannotBeReplaced_FailsOnlyTheImport) {
  Create(kA);
  Append(kA, "abc");
  ASSERT_TRUE(core_->Checkpoint().ok());
  fs_.FailOpens(layout::DataPath(kDirectory, kA));
  core_->ReportDamage(kA, "cannot be read");
  EXPECT_THAT(std::string(Import(kA, "abc").message()),
              HasSubstr(layout::DataPath(kDirectory, kA)));
  EXPECT_TRUE(State(kA).damaged);
  EXPECT_TRUE(core_->failure().ok()) << core_->failure();
}

TEST_F(StoreDamageTest, Journal_FlippedBitInAnEarlierGroup_DamagesEveryOpenReplica) {
  Create(kA);
  Create(kB);
  Append(kB, "sealed");
  Seal(kB);
  Append(kA, "lost");
  Append(kA, "last");
  FlipInJournal("lost", -20);  // in its record
  for (int i = 0; i < 3; ++i) {
    Reopen();
    EXPECT_TRUE(State(kA).damaged);
    EXPECT_THAT(State(kA).damage, HasSubstr("journal group"));
    EXPECT_EQ(Fetch(kB), "sealed");
    // The damage must stay recorded after the journal has been released.
    if (i == 1) {
      ASSERT_TRUE(core_->Checkpoint().ok());
    }
  }
}

TEST_F(StoreDamageTest, Journal_AppendOfNoBytes_DamagesThatReplicaOnly) {
  for (const ChunkHandle handle : {kA, kB, kC}) Create(handle);
  Append(kC, "payload of c");
  MakeSegments();
  core_ = nullptr;
  {
    const uint64_t id =
        DecodeIdentity(*ReadWholeFile(fs_, layout::IdentityPath(kDirectory)), "")->journal_id;
    const auto journal = Journal::Open(fs_, layout::JournalDirectory(kDirectory), id, {}).value();
    const uint64_t last = journal->Scan(1).highest_sequence;
    journal->StartAt(last + 1, last);
    GroupWriter group;
    for (const JournalRecord& record : {JournalRecord(AppendRecord{{.handle = kA}}),
                                        JournalRecord(InPlaceRecord{{.handle = kB}})}) {
      EncodeRecord(record, group.records());
      group.CountRecord();
    }
    ASSERT_GE(journal->AvailableBytes(), group.aligned_bytes());
    ASSERT_TRUE(journal->Write(group).ok());
  }
  Open();
  EXPECT_THAT(State(kA).damage, HasSubstr("an append of no bytes"));
  EXPECT_THAT(State(kB).damage, HasSubstr("an append of no bytes"));
  EXPECT_EQ(Fetch(kC), "payload of c");
}

// The seek table has no checksum, and one flipped bit can make the length of a frame zero.
TEST_F(StoreDamageTest, SeekTable_FrameLengthZeroed_OtherFramesStayWithinTheirBuffers) {
  const std::string plain[] = {"zeroed", std::string(500, 'b'), "short"};
  FrameCompressor compressor(1);
  FrameTable table;
  std::string file;
  for (const std::string& bytes : plain) {
    const std::string frame = *compressor.Compress(bytes);
    table.Add(file.empty() ? 0 : bytes.size(), frame.size());
    file += frame;
  }
  ASSERT_TRUE(ReplaceFile(fs_, "/s/chunk.zst", file + table.Encode()).ok());
  const std::unique_ptr<FrameReader> reader = FrameReader::Open(fs_, "/s/chunk.zst");
  ASSERT_NE(reader, nullptr);
  ASSERT_EQ(reader->frames().size(), 2u);
  for (size_t i = 0; i < 2; ++i) {
    std::string buffer(1000, '-');
    EXPECT_TRUE(reader->Read(i, buffer.data()).ok());
    EXPECT_EQ(buffer, plain[i + 1] + std::string(1000 - reader->frames()[i].length, '-'));
  }
}

TEST_F(StoreDamageTest, Journal_HeaderGone_IsDetectedByTheNextGroup) {
  Create(kA);
  Append(kA, "lost");
  Append(kA, "last");
  FlipInJournal("lost", -static_cast<int64_t>(AppendRecordBytes({})) - 60);
  Reopen();
  EXPECT_TRUE(State(kA).damaged);
  EXPECT_THAT(State(kA).damage, HasSubstr("missing"));
}

TEST_F(StoreDamageTest, Journal_LastGroupBad_IsATornTail) {
  Create(kA);
  Append(kA, "kept");
  Append(kA, "torn");
  FlipInJournal("torn");
  Reopen();
  EXPECT_FALSE(State(kA).damaged);
  EXPECT_EQ(Fetch(kA), "kept");
  Append(kA, "new");
  Reopen();
  EXPECT_EQ(Fetch(kA), "keptnew");
}

TEST_F(StoreDamageTest, Journal_LastGroupBadButMarkedDurable_IsDamage) {
  Create(kA);
  Append(kA, "kept");
  Append(kA, "rotten");
  ASSERT_TRUE(core_->MarkIdle().ok());
  FlipInJournal("rotten");
  Reopen();
  EXPECT_TRUE(State(kA).damaged);
}

TEST_F(StoreDamageTest, Journal_LastGroupBadButMarked_IsDamageAfterAPowerFailureToo) {
  Create(kA);
  Append(kA, "kept");
  Append(kA, "rotten");
  EXPECT_TRUE(core_->WantsMark());
  ASSERT_TRUE(core_->MarkIdle().ok());
  EXPECT_FALSE(core_->WantsMark());
  FlipInJournal("rotten");
  CrashAndOpen();
  EXPECT_TRUE(State(kA).damaged);
}

TEST_F(StoreDamageTest, Journal_LastGroupFillsItsSegment_IsMarkedInTheNext) {
  Create(kA);
  MakeSegments();
  const uint64_t segment = options_.segment_bytes;
  // The segment holds the create's group, followed by a group that fills it exactly.
  const uint64_t room = segment - AlignGroup(1) - GroupHeader::kBytes - AppendRecordBytes({});
  Append(kA, std::string(room, 'x'));
  MakeSegments();
  ASSERT_TRUE(core_->MarkIdle().ok());
  EXPECT_FALSE(core_->WantsMark());
  FlipInJournal("xxxx");
  CrashAndOpen();
  EXPECT_TRUE(State(kA).damaged);
}

TEST_F(StoreDamageTest, Journal_LastGroupBadButInASidecar_IsDamageOfTheOthersOnly) {
  Create(kA);
  Create(kB);
  Append(kB, "b");
  Append(kA, "rotten");
  // Power fails right before the checkpoint file would be replaced.
  const uint64_t before = fs_.operations();
  ASSERT_TRUE(core_->Checkpoint().ok());
  const uint64_t operations = fs_.operations() - before;
  Append(kA, "more");
  Append(kB, "last");
  fs_.FailPowerAfter(operations - 5);
  EXPECT_FALSE(core_->Checkpoint().ok());
  CrashAndOpen();
  EXPECT_EQ(Fetch(kA), "rottenmore");
  EXPECT_EQ(Fetch(kB), "blast");
}

TEST_F(StoreDamageTest, Journal_SegmentRemoved_DamagesWhatNeededIt) {
  Create(kA);
  for (int i = 0; i < 10; ++i) Append(kA, RandomBytes(i, 10000));
  const std::string first = layout::JournalDirectory(kDirectory) + "/0001.seg";
  core_ = nullptr;
  ASSERT_TRUE(fs_.Remove(first).ok());
  Open();
  EXPECT_TRUE(State(kA).damaged);
}

TEST_F(StoreDamageTest, Sidecar_FlippedBit_DamagesWithReason) {
  Create(kA);
  Append(kA, "abc");
  Create(kB);
  Append(kB, "def");
  ASSERT_TRUE(core_->Checkpoint().ok());
  ASSERT_TRUE(fs_.FlipBit(layout::SidecarPath(kDirectory, kA), 30, 1).ok());
  Reopen();
  EXPECT_TRUE(State(kA).damaged);
  EXPECT_THAT(State(kA).damage, HasSubstr(layout::SidecarPath(kDirectory, kA)));
  EXPECT_THAT(State(kA).damage, HasSubstr("checksum"));
  EXPECT_EQ(Fetch(kB), "def");
  EXPECT_TRUE(HasReason(Do(MakeAppend(kA, 3, "x")).status, v1::REPLICA_DAMAGED));
  EXPECT_TRUE(HasReason(Do(FenceReplica{kA, Epoch(9)}).status, v1::REPLICA_DAMAGED));
  EXPECT_TRUE(HasReason(core_->Read(kA, 0, 1, true).status(), v1::REPLICA_DAMAGED));
  EXPECT_TRUE(Do(DeleteReplica{kA}).status.ok());
  EXPECT_FALSE(core_->State(kA).ok());
}

TEST_F(StoreDamageTest, Sidecar_OfAnotherCluster_IsDamage) {
  ASSERT_TRUE(core_->SetIdentity({"cluster-1", ServerId(1)}).ok());
  Create(kA);
  Append(kA, "abc");
  ASSERT_TRUE(core_->Checkpoint().ok());
  core_ = nullptr;
  const std::string path = layout::IdentityPath(kDirectory);
  IdentityFile identity = *DecodeIdentity(*ReadWholeFile(fs_, path), path);
  identity.identity.cluster_uuid = "cluster-2";
  ASSERT_TRUE(ReplaceFile(fs_, path, EncodeIdentity(identity)).ok());
  Open();
  EXPECT_TRUE(State(kA).damaged);
  EXPECT_THAT(State(kA).damage, HasSubstr("cluster-1"));
}

TEST_F(StoreDamageTest, ChunkFile_MissingOrShort_IsDamageWithReason) {
  for (ChunkHandle handle : {kA, kB}) {
    Create(handle);
    Append(handle, "abcdef");
  }
  ASSERT_TRUE(core_->Checkpoint().ok());
  core_ = nullptr;
  ASSERT_TRUE(fs_.Remove(layout::DataPath(kDirectory, kA)).ok());
  auto file = fs_.Open(layout::DataPath(kDirectory, kB), FileSystem::OpenMode::kReadWrite);
  ASSERT_TRUE((*file)->Truncate(5).ok());
  Open();
  EXPECT_TRUE(State(kA).damaged);
  EXPECT_THAT(State(kA).damage, HasSubstr("0000000000000001.data"));
  EXPECT_TRUE(State(kB).damaged);
  EXPECT_THAT(State(kB).damage, HasSubstr("has 5 bytes, should have 6"));
}

TEST_F(StoreDamageTest, ChunkFile_FlippedBit_FoundByReadAndRemembered) {
  Create(kA);
  const std::string bytes = RandomBytes(1, 40000) + RandomBytes(2, 40000);
  Append(kA, bytes.substr(0, 40000));
  Append(kA, bytes.substr(40000));
  ASSERT_TRUE(core_->Checkpoint().ok());
  ASSERT_TRUE(fs_.FlipBit(layout::DataPath(kDirectory, kA), 70000, 5).ok());
  // The other block is still good.
  EXPECT_EQ(core_->Read(kA, 100, 1000, false)->payload.view(), bytes.substr(100, 1000));
  auto read = core_->Read(kA, 65536, 10, false);
  EXPECT_TRUE(HasReason(read.status(), v1::CHECKSUM_MISMATCH));
  auto found = core_->TakeDamageFound();
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].handle, kA);
  EXPECT_TRUE(HasReason(core_->Read(kA, 0, 10, false).status(), v1::REPLICA_DAMAGED));
  Create(kB);  // the next group includes the damage record
  CrashAndOpen();
  EXPECT_TRUE(State(kA).damaged);
  ASSERT_TRUE(core_->Checkpoint().ok());
  CrashAndOpen();
  EXPECT_TRUE(State(kA).damaged);
}

TEST_F(StoreDamageTest, CheckpointFile_Lost_DamagesOpenReplicasKeepsSealedOnes) {
  for (ChunkHandle handle : {kA, kB}) {
    Create(handle);
    Append(handle, "abcdef");
  }
  Seal(kB);
  ASSERT_TRUE(core_->Checkpoint().ok());
  Append(kA, "more");
  core_ = nullptr;
  ASSERT_TRUE(fs_.FlipBit(layout::CheckpointPath(kDirectory), 12, 0).ok());
  Open();
  EXPECT_TRUE(State(kA).damaged);
  EXPECT_EQ(Fetch(kB), "abcdef");
  EXPECT_FALSE(Do(MakeCreate(ChunkHandle(1))).status.ok());
  Create(kC);
  Append(kC, "new");
  CrashAndOpen();
  EXPECT_TRUE(State(kA).damaged);
  EXPECT_EQ(Fetch(kB), "abcdef");
  EXPECT_EQ(Fetch(kC), "new");
}

}  // namespace
}  // namespace appendfs
