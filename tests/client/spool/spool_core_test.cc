#include "client/spool/spool_core.h"

#include <gmock/gmock.h>

#include <random>
#include <set>

#include "client/spool/provisional_inode.h"
#include "client/spool/spool_side_files.h"
#include "client/spool/unfinished_lines.h"
#include "tests/client/spool/spool_rig.h"

namespace appendfs {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

TEST_F(SpoolCoreTest, BatchesOfAFile_ComeBackInOrderAndGoWhenTheyAreDone) {
  Put(5, 1, "one");
  Put(5, 3, "three");
  Put(6, 2, "two");
  const SpoolCore::Output output = Work();
  EXPECT_EQ(output.durable_bytes, 11u);
  EXPECT_THAT(loaded_[5], ElementsAre("1:one", "3:three"));
  EXPECT_THAT(loaded_[6], ElementsAre("2:two"));
  EXPECT_EQ(core_->GetContents().bytes, 11u);
  Done(5, 3);
  Done(6, 2);
  EXPECT_THAT(Work().empty, ElementsAre(InodeId(5), InodeId(6)));
  EXPECT_EQ(core_->GetContents().batches, 0u);
  EXPECT_EQ(core_->disk_bytes(), 0u);  // no segment is left
}

TEST_F(SpoolCoreTest, PowerFails_DurableBatchesAreSentByTheNextClient) {
  Put(5, 1, "one");
  Put(5, 2, "two");
  EXPECT_THAT(Work().durable, ElementsAre(std::pair(InodeId(5), Sequence(2))));
  Put(5, 3, "three");  // not yet written
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], ElementsAre("1:one", "2:two"));
}

TEST_F(SpoolCoreTest, KilledBeforeASync_WhatTheNextClientFindsIsDurable) {
  Put(5, 1, "one");
  Work();
  Put(5, 2, "two");
  disk_.FailPowerAfter(2);  // after the write
  Work();
  Restart(/*power=*/false);
  ASSERT_THAT(loaded_[5], ElementsAre("1:one", "2:two"));
  const auto durable = disk_.DurableCopy();
  EXPECT_EQ(SpoolCore::Open(*durable, "/spool", {}).value()->GetContents().batches, 2u);
}

TEST_F(SpoolCoreTest, KilledBeforeASync_ASideFileThatWasReadIsDurable) {
  SpoolSideFiles files("/spool", disk_);
  ASSERT_TRUE(files.Write("pending", "one").ok());
  disk_.FailPowerAfter(2);  // after the write
  ASSERT_FALSE(files.WriteTail("pending", 3, "two").ok());
  Restart(/*power=*/false);
  ASSERT_EQ(files.Read("pending").value(), "onetwo");
  EXPECT_EQ(ReadWholeFile(*disk_.DurableCopy(), "/spool/pending").value(), "onetwo");
}

TEST_F(SpoolCoreTest, PowerFails_UnfinishedLineFollowsTheEarlierBatchesOnce) {
  Put(5, 1, "one");
  Work();
  ASSERT_TRUE(UnfinishedLines(disk_, "/spool", {}).Save(InodeId(5), {Sequence(2), "tw"}).ok());
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], ElementsAre("1:one", "2:tw"));
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], ElementsAre("1:one", "2:tw"));
  EXPECT_THAT(UnfinishedLines::Read(disk_, "/spool").value(), IsEmpty());
}

TEST_F(SpoolCoreTest, PowerFails_UnfinishedLineGivesWayToItsCompleteLine) {
  ASSERT_TRUE(UnfinishedLines(disk_, "/spool", {}).Save(InodeId(5), {Sequence(2), "tw"}).ok());
  Put(5, 3, "two");
  Work();
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], ElementsAre("3:two"));
}

TEST_F(SpoolCoreTest, LineIsSyncedDuringAWriteback_ItIsNotErased) {
  UnfinishedLines lines(disk_, "/spool", {});
  ASSERT_TRUE(lines.Apply({{InodeId(5), Sequence(), {Sequence(1), "o"}}}).ok());
  EXPECT_FALSE(UnfinishedLines::Read(disk_, "/spool")->at(InodeId(5)).is_synced);
  ASSERT_TRUE(lines.Save(InodeId(5), {Sequence(3), "tw", 0, /*is_synced=*/true}).ok());
  ASSERT_TRUE(lines.Apply({{InodeId(5), Sequence(1), {}}}).ok());
  EXPECT_TRUE(UnfinishedLines::Read(disk_, "/spool")->at(InodeId(5)).is_synced);
  ASSERT_TRUE(lines.Apply({{InodeId(5), Sequence(3), {}}}).ok());
  EXPECT_THAT(UnfinishedLines::Read(disk_, "/spool").value(), IsEmpty());
}

TEST_F(SpoolCoreTest, UnfinishedLinesAreDamaged_LossIsNoted) {
  ASSERT_TRUE(ReplaceFile(disk_, "/spool/unfinished", "rubbish").ok());
  Restart(/*power=*/true);
  EXPECT_THAT(ReadWholeFile(disk_, "/spool/refused/lost").value(),
              testing::HasSubstr("unfinished"));
}

TEST_F(SpoolCoreTest, ShippedAndMarked_IsNotSentAgain) {
  for (uint64_t i = 1; i <= 3; ++i) Put(5, i, "x");
  Work();
  Done(5, 2);
  Work();
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], ElementsAre("3:x"));
}

TEST_F(SpoolCoreTest, Window_BoundsWhatIsSentAndNotMarked) {
  for (uint64_t i = 1; i <= 20; ++i) Put(5, i, "x");
  Work();
  EXPECT_EQ(loaded_[5].size(), 6u);
  Done(5, 1);
  core_->Work(now_);  // too soon for a write, so the unmarked batch still counts
  EXPECT_EQ(loaded_[5].size(), 6u);
  Work();
  EXPECT_EQ(loaded_[5].size(), 7u);
}

TEST_F(SpoolCoreTest, RefusedBatch_IsKeptAsAPlainFileAndTheNextGoesOn) {
  Put(5, 1, "no file takes this\n");
  Put(5, 2, "two");
  Work();
  core_->Refuse(InodeId(5), Sequence(1), MakeError(v1::NO_ENTRY, "it is gone"));
  Done(5, 1);
  Work();
  EXPECT_EQ(*ReadWholeFile(disk_, "/spool/refused/inode-5"), "no file takes this\n");
  EXPECT_EQ(core_->GetContents().refused_records, 1u);
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], ElementsAre("2:two"));
}

TEST_F(SpoolCoreTest, DiskThatFails_KeepsItInMemoryAndIsTriedAgain) {
  disk_.FailSyncAfter(1);
  Put(5, 1, "one");
  EXPECT_EQ(Work().durable_bytes, 0u);
  EXPECT_FALSE(core_->GetContents().error.ok());
  EXPECT_THAT(loaded_[5], ElementsAre("1:one"));  // it is loaded anyway
  EXPECT_EQ(Work().durable_bytes, 3u);
  EXPECT_TRUE(core_->GetContents().error.ok());
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], ElementsAre("1:one"));
}

TEST_F(SpoolCoreTest, DiskThatCanOnlyBeRead_AllIsShipped) {
  for (uint64_t i = 1; i <= 20; ++i) Put(5, i, "x");
  Work();
  for (uint64_t done = 0; done < loaded_[5].size();) {
    disk_.FailWriteAfter(1);
    Done(5, ++done);
    Work();
  }
  EXPECT_EQ(loaded_[5].size(), 20u);
}

TEST_F(SpoolCoreTest, FullDisk_AllIsShippedAndItGetsFree) {
  options_.segment_bytes = 1 << 20;
  Open();
  for (uint64_t i = 1; i <= 100; ++i) Put(5, i, "x");
  Work();
  disk_.SetCapacity(0);  // another program has filled the disk
  for (uint64_t done = 0; done < loaded_[5].size();) {
    Done(5, ++done);
    now_ -= std::chrono::milliseconds(1990);  // much faster than the disk retry interval
    Work();
  }
  EXPECT_EQ(loaded_[5].size(), 100u);
  Work();
  EXPECT_EQ(core_->GetContents().batches, 0u);
  EXPECT_EQ(core_->disk_bytes(), 0u);
}

TEST_F(SpoolCoreTest, FullDiskAndARefusedRecord_AllIsShippedAndItGetsFree) {
  DeadLetterFiles(disk_, "/spool").ReserveSpace();
  Put(5, 1, "no file takes this\n");
  for (uint64_t i = 1; i <= 20; ++i) {
    Put(6, i, std::string(400, 'x'));
    Work();
    Done(6, i);
  }
  const FileSystem::Space space = *disk_.GetSpace("/");
  // Another program has filled the disk.
  disk_.SetCapacity(space.total_bytes - space.available_bytes);
  core_->Refuse(InodeId(5), Sequence(1), MakeError(v1::NO_ENTRY, "it is gone"));
  Done(5, 1);
  Work();
  Work();
  EXPECT_EQ(*ReadWholeFile(disk_, "/spool/refused/inode-5"), "no file takes this\n");
  EXPECT_EQ(core_->disk_bytes(), 0u);
}

TEST_F(SpoolCoreTest, FullDiskAndAProvisionalInode_ReserveIsFreedOnlyForTheMove) {
  const InodeId provisional = FirstProvisionalInode(1);
  disk_.SetCapacity(64 << 20);
  core_->KeepReserve();
  Put(provisional.value(), 1, "one");
  Work();
  const FileSystem::Space space = *disk_.GetSpace("/");
  disk_.SetCapacity(space.total_bytes - space.available_bytes);
  Put(provisional.value(), 2, std::string(5000, 'x'));
  Work();
  Work();
  EXPECT_TRUE(HasReason(core_->GetContents().error, v1::NO_SPACE));

  core_->SetResolving(true);
  Work();
  EXPECT_EQ(core_->GetContents().unwritten_bytes, 0u);
  EXPECT_TRUE(core_->GetContents().is_draining);
  core_->Move(provisional, InodeId(5), Sequence(10));
  Work();
  EXPECT_THAT(loaded_[5], ElementsAre("11:one", "12:" + std::string(5000, 'x')));
  EXPECT_FALSE(core_->GetContents().is_draining);
}

TEST_F(SpoolCoreTest, BatchesUnderALock_KeepItsSessionAcrossAPowerFailure) {
  core_->SetLockSession(InodeId(5), ClientId(17));
  Put(5, 1, "locked");
  Put(6, 2, "free");
  Work();
  disk_.Crash(1);
  const auto recovered = SpoolCore::Open(disk_, "/spool", options_).value()->GetRecovered();
  ASSERT_EQ(recovered.size(), 2u);
  EXPECT_EQ(recovered[0].lock_session, ClientId(17));
  EXPECT_FALSE(recovered[1].lock_session);
}

TEST_F(SpoolCoreTest, DiskThatTakesHeadersOnly_AttemptsLeaveNoSegments) {
  Put(5, 1, "one");
  Work();
  Put(5, 2, "two");
  for (int attempt = 0; attempt < 100; ++attempt) {
    disk_.FailWriteAfter(attempt == 0 ? 1 : 2);  // each retry first writes a segment header
    Work();
    ASSERT_FALSE(core_->GetContents().error.ok());
  }
  EXPECT_LE(disk_.List("/spool")->size(), 2u);
  Work();
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], ElementsAre("1:one", "2:two"));
}

TEST_F(SpoolCoreTest, FullDiskAndPowerFails_OnlyWhatWasNotShippedIsSentAgain) {
  options_.window_batches = 100;
  for (uint64_t size = 1; size < 600; size += 7) {  // so that headers lie anywhere in a sector
    SCOPED_TRACE(size);
    disk_.SetCapacity(1 << 20);
    Open();
    Put(6, 1, "blocked for a while");
    for (uint64_t i = 1; i <= 9; ++i) {
      Put(5, i, std::string(size, 'x'));
      if (i % 3 == 0) Work();
    }
    disk_.SetCapacity(0);
    Done(5, 8);
    Work();
    Restart(/*power=*/true);
    EXPECT_THAT(loaded_[5], ElementsAre("9:" + std::string(size, 'x')));
    EXPECT_THAT(loaded_[6], ElementsAre("1:blocked for a while"));
    Done(5, 9);
    Done(6, 1);
    Work();
    EXPECT_EQ(core_->disk_bytes(), 0u);
  }
}

TEST_F(SpoolCoreTest, BlockedFile_DoesNotPinLaterSegments) {
  Put(5, 1, "blocked for a while");
  Work();
  for (uint64_t i = 2; i < 200; ++i) {
    Put(6, i, std::string(400, 'x'));
    Work();
    Done(6, i);
  }
  Work();
  EXPECT_LT(core_->disk_bytes(), 8 * options_.segment_bytes);
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], ElementsAre("1:blocked for a while"));
  EXPECT_THAT(loaded_[6], IsEmpty());
}

// A blocked file occupies `stuck` percent of the spool, while another file's batches pass through.
TEST_F(SpoolCoreTest, BlockedFile_LeavesFreeSpaceToOthers) {
  options_.limit_bytes = 64'000;  // less than four segments of the default size
  options_.segment_bytes = SpoolOptions().segment_bytes;
  for (const uint64_t stuck : {1, 30, 75}) {  // percent
    SCOPED_TRACE(stuck);
    Open();
    uint64_t last = 0;
    while (core_->disk_bytes() < options_.limit_bytes * stuck / 100) {
      Put(5, ++last, std::string(400, 'x'));
      Work();
    }
    for (uint64_t i = 1; i < 1000; ++i) {
      Put(6, last + i, std::string(400, 'y'));
      Work();
      Done(6, last + i);
      ASSERT_LT(core_->disk_bytes(), options_.limit_bytes) << i;
    }
    Work();
    Restart(/*power=*/true);
    EXPECT_EQ(core_->GetContents().batches, last);
    Done(5, last);
    Work();
    EXPECT_EQ(core_->disk_bytes(), 0u);
  }
}

TEST_F(SpoolCoreTest, ManySmallBatches_AreNotWrittenAgainAndAgain) {
  for (uint64_t i = 1; i < 1000; ++i) Put(5, i, "a line with its date\n");
  for (int segment = 0; segment < 3; ++segment) {
    Put(5, 1000 + segment, std::string(2000, 'x'));
    Work();
  }
  const uint64_t before = disk_.operations();
  Work();
  EXPECT_EQ(disk_.operations(), before);
}

TEST_F(SpoolCoreTest, DamagedBatch_IsReportedAndTheOthersContinue) {
  options_.window_batches = 1;
  Open();
  Put(5, 1, "one");
  Put(5, 2, "damaged");
  Put(5, 3, "three");
  Work();
  ASSERT_TRUE(disk_.FlipBit(kFirstSegment, OffsetOf("damaged", kFirstSegment) + 66, 1).ok());
  Done(5, 1);
  SpoolCore::Output output = Work();
  ASSERT_EQ(output.lost.size(), 1u);
  EXPECT_EQ(output.lost[0].sequence, Sequence(2));
  EXPECT_THAT(loaded_[5], ElementsAre("1:one", "3:three"));
  EXPECT_THAT(ReadWholeFile(disk_, "/spool/refused/lost").value_or(""),
              testing::StartsWith("7 bytes for inode 5"));
}

TEST_F(SpoolCoreTest, DamagedRecord_OnlyItsBatchIsLost) {
  options_.segment_bytes = 2200;
  options_.window_batches = 100;
  struct Damage {
    uint64_t batch;  // 0 for the segment header
    uint64_t at;     // offset within the record
  };
  for (const auto& [damaged, at] : {Damage{0, 9}, Damage{1, 9}, Damage{3, 9}, Damage{3, 70},
                                    Damage{7, 9}, Damage{9, 9}, Damage{9, 70}}) {
    SCOPED_TRACE(damaged);
    SCOPED_TRACE(at);
    Open();
    for (uint64_t i = 1; i <= 12; ++i) {
      Put(5, i, BytesOf(i, 300));
      Work();  // so that there are two segments
    }
    const std::string path = SegmentWith(BytesOf(std::max<uint64_t>(damaged, 1), 300));
    const uint64_t begin = damaged == 0 ? 0 : OffsetOf(BytesOf(damaged, 300), path);
    ASSERT_TRUE(disk_.FlipBit(path, begin + at, 3).ok());
    for (int restart = 0; restart < 2; ++restart) {  // the second restart must find the same
      Restart(/*power=*/true);
      EXPECT_EQ(loaded_[5], AllBut(damaged, 12, 300));
    }
    EXPECT_EQ(disk_.Remove("/spool/refused/lost").ok(), damaged != 0);
    core_->Recount();
    Done(5, 12);
    Work();
    EXPECT_EQ(core_->disk_bytes(), 0u);
  }
}

TEST_F(SpoolCoreTest, SyncedRecordsAreMissing_TheLossIsNotedOnce) {
  for (const std::string_view damage : {"flipped", "truncated", "last segment", "first segment"}) {
    SCOPED_TRACE(damage);
    for (uint64_t i = 1; i <= 8; ++i) {
      Put(5, i, BytesOf(i, 300));
      Work();
    }
    const std::string batch = BytesOf(damage == "first segment" ? 1 : 8, 300);
    const std::string path = SegmentWith(batch);
    const uint64_t offset = OffsetOf(batch, path);
    if (damage == "flipped") {
      ASSERT_TRUE(disk_.FlipBit(path, offset + 70, 3).ok());
    } else if (damage == "truncated") {
      ASSERT_TRUE(
          disk_.Open(path, FileSystem::OpenMode::kReadWrite).value()->Truncate(offset).ok());
    } else {
      ASSERT_TRUE(disk_.Remove(path).ok());
    }
    Restart(/*power=*/false);
    EXPECT_TRUE(disk_.Remove("/spool/refused/lost").ok());
    Restart(/*power=*/false);
    EXPECT_EQ(core_->GetContents().refused_bytes, 0u);
    Done(5, 8);
    Work();
  }
}

// A batch's payload is itself a journal of another spool.
TEST_F(SpoolCoreTest, CopiedJournalInADamagedBatch_IsNotTakenForRecords) {
  ASSERT_TRUE(disk_.MakeDirectory("/other").ok());
  const auto other = *SpoolCore::Open(disk_, "/other", options_);
  other->Put(InodeId(9), Batch(7, "forged"));
  other->Work(now_);
  const std::string copy = *ReadWholeFile(disk_, "/other/journal-0000000000000001");
  for (const bool is_last : {true, false}) {
    SCOPED_TRACE(is_last);
    Put(5, 1, "one");
    Work();
    Put(5, 2, copy);
    Work();
    for (uint64_t i = 3; i < 6 && !is_last; ++i) {
      Put(5, i, std::string(1000, 'x'));
      Work();
    }
    const std::string path = SegmentWith(copy);
    ASSERT_TRUE(disk_.FlipBit(path, OffsetOf(copy, path) + 9, 3).ok());
    Restart(/*power=*/true);
    EXPECT_EQ(loaded_[5].size(), is_last ? 1u : 4u);
    EXPECT_THAT(loaded_[9], IsEmpty());
    Done(5, 5);
    Work();
  }
}

TEST_F(SpoolCoreTest, UnreadableSector_CostsTheNextClientOneBatch) {
  options_.segment_bytes = 25'000;
  options_.window_batches = 100;
  for (const uint64_t damaged : {3, 8}) {  // in a finished segment, and in the last
    SCOPED_TRACE(damaged);
    Open();
    for (uint64_t i = 1; i <= 10; ++i) {
      Put(5, i, BytesOf(i, 5000));
      Work();
    }
    const std::string path = SegmentWith(BytesOf(damaged, 5000));
    const uint64_t begin = OffsetOf(BytesOf(damaged, 5000), path);
    disk_.FailReads(path, begin, begin + 1);
    Restart(/*power=*/true);
    EXPECT_EQ(loaded_[5], AllBut(damaged, 10, 5000));
    Done(5, 10);
    Work();
    EXPECT_EQ(core_->disk_bytes(), 0u);
    disk_.FailReads(path, 0, 0);
  }
}

TEST_F(SpoolCoreTest, UnreadableBatch_IsReportedAndTheOthersContinue) {
  options_.window_batches = 1;
  Open();
  Put(5, 1, "one");
  Put(5, 2, "unreadable");
  Put(5, 3, "three");
  Work();
  const uint64_t begin = OffsetOf("unreadable", kFirstSegment);
  disk_.FailReads(kFirstSegment, begin, begin + 1);
  Done(5, 1);
  SpoolCore::Output output = Work();
  ASSERT_EQ(output.lost.size(), 1u);
  EXPECT_EQ(output.lost[0].sequence, Sequence(2));
  EXPECT_THAT(loaded_[5], ElementsAre("1:one", "3:three"));
  EXPECT_TRUE(core_->GetContents().error.ok());
}

TEST_F(SpoolCoreTest, TemporaryDiskOutage_LosesNothing) {
  options_.window_batches = 1;
  Open();
  for (uint64_t i = 1; i <= 3; ++i) Put(5, i, "x");
  Work();
  disk_.FailPowerAfter(1);
  Done(5, 1);
  EXPECT_THAT(Work().lost, IsEmpty());
  core_.reset();
  disk_.Crash(++seed_);
  disk_.FailReads(kFirstSegment);
  EXPECT_TRUE(HasReason(SpoolCore::Open(disk_, "/spool", options_).status(), v1::INPUT_OUTPUT));
  disk_.FailReads(kFirstSegment, 0, 0);
  Restart(/*power=*/true);
  EXPECT_GE(core_->GetContents().batches, 2u);  // the first may be marked
}

TEST_F(SpoolCoreTest, DamageInABlockedFile_PinsNoSegments) {
  options_.window_batches = 1;
  Open();
  Put(5, 1, "blocked for a while");
  Put(5, 2, "damaged");
  Work();
  ASSERT_TRUE(disk_.FlipBit(kFirstSegment, OffsetOf("damaged", kFirstSegment) + 70, 1).ok());
  for (uint64_t i = 3; i < 200; ++i) {
    Put(6, i, std::string(400, 'x'));
    Work();
    Done(6, i);
  }
  Work();
  EXPECT_LT(core_->disk_bytes(), 8 * options_.segment_bytes);
  Restart(/*power=*/true);
  Done(5, 1);
  const SpoolCore::Output output = Work();
  ASSERT_EQ(output.lost.size(), 1u);
  EXPECT_EQ(output.lost[0].sequence, Sequence(2));
}

TEST_F(SpoolCoreTest, DamageWhereTheOnlySegmentBegins_LosesNothing) {
  Put(5, 1, "one");
  Work();
  ASSERT_TRUE(disk_.FlipBit(kFirstSegment, 9, 3).ok());
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], ElementsAre("1:one"));
}

TEST_F(SpoolCoreTest, LaterFormat_IsRefused) {
  Put(5, 1, "one");
  Work();
  core_.reset();
  std::string bytes = *ReadWholeFile(disk_, kFirstSegment);
  bytes[8] = spool_format::kVersion + 1;
  const uint32_t crc = Crc32c(std::string_view(bytes).substr(0, 12));
  bytes.replace(12, 4, reinterpret_cast<const char*>(&crc), 4);
  ASSERT_TRUE(ReplaceFile(disk_, kFirstSegment, bytes).ok());
  const auto core = SpoolCore::Open(disk_, "/spool", options_);
  EXPECT_TRUE(HasReason(core.status(), v1::VERSION_MISMATCH));
}

// Under random puts, deliveries and crashes, every durable batch that is not done is recovered, in
// order.
TEST_F(SpoolCoreTest, AnyCrashes_NothingDurableIsLostAndOrderIsKept) {
  for (unsigned seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    seed_ = seed * 1000;
    std::map<uint64_t, std::set<uint64_t>> waits;  // durable, not done
    std::map<uint64_t, uint64_t> done;
    uint64_t next = 1;
    for (int step = 0; step < 150; ++step) {
      const uint64_t inode = 5 + random() % 3;
      if (random() % 3 == 0 && !loaded_[inode].empty()) {
        done[inode] = std::stoull(loaded_[inode].front());
        loaded_[inode].erase(loaded_[inode].begin());
        Done(inode, done[inode]);
        waits[inode].erase(done[inode]);
      } else if (random() % 25 == 0) {
        if (random() % 2 == 0)
          disk_.FailPowerAfter(1 + random() % 4), Put(inode, next++, "late"), Work();
        Restart(/*power=*/true);
        ASSERT_EQ(core_->GetContents().refused_bytes, 0u) << "a torn write is not a loss";
        for (auto& [file, sequences] : waits) {
          auto at = sequences.begin();
          for (const std::string& one : loaded_[file]) {
            const uint64_t sequence = std::stoull(one);
            if (at != sequences.end() && sequence == *at) ++at;
          }
          const bool all = at == sequences.end() || loaded_[file].size() >= options_.window_batches;
          ASSERT_TRUE(all) << "file " << file << " lacks " << *at;
          ASSERT_TRUE(std::is_sorted(
              loaded_[file].begin(), loaded_[file].end(),
              [](const auto& a, const auto& b) { return std::stoull(a) < std::stoull(b); }));
        }
      } else {
        const uint64_t sequence = next++;
        Put(inode, sequence, std::string(1 + random() % 300, 'x'));
        for (const auto& [file, newest] : Work().durable)
          if (file == InodeId(inode) && newest == Sequence(sequence)) waits[inode].insert(sequence);
      }
    }
    for (auto& [inode, sequence] : done) Done(inode, next);
    for (uint64_t inode = 5; inode < 8; ++inode) Done(inode, next);
    Work();
    Work();
    loaded_.clear();
    EXPECT_EQ(core_->GetContents().batches, 0u);
  }
}

TEST_F(SpoolCoreTest, MoveAfterARefusedPrefix_KeepsTheTargetsOlderBatches) {
  const InodeId provisional = FirstProvisionalInode(1);
  Put(5, 1, "older");
  for (uint64_t i = 1; i <= 3; ++i) Put(provisional.value(), i, std::to_string(i));
  Work();
  core_->RefuseAll(provisional, MakeError(v1::NOT_PERMITTED, "claimed"), Sequence(2));
  EXPECT_EQ(Work().refused.size(), 2u);
  EXPECT_EQ(core_->Oldest(provisional), Sequence(3));
  core_->Move(provisional, InodeId(5), Sequence(10));
  Work();
  Restart(/*power=*/true);
  EXPECT_THAT(loaded_[5], ElementsAre("1:older", "13:3"));
  EXPECT_EQ(core_->Oldest(provisional), std::nullopt);
}

// A keeper's next daemon drops its copies of all batches up to the newest one in the journal.
TEST_F(SpoolCoreTest, TornWriteWithAMove_KeepsAPrefixOfTheTargetsQueue) {
  const InodeId provisional = FirstProvisionalInode(1);
  Put(provisional.value(), 1, "moved");
  Work();
  Put(5, 1, "older");
  core_->Move(provisional, InodeId(5), Sequence(10));
  Work();
  core_.reset();
  const auto segment = disk_.Open(kFirstSegment, FileSystem::OpenMode::kReadWrite);
  ASSERT_TRUE((*segment)->Truncate(OffsetOf("older", kFirstSegment)).ok());
  Restart(/*power=*/false);
  EXPECT_THAT(loaded_[5], IsEmpty());
  EXPECT_EQ(core_->Oldest(provisional), Sequence(1));
}

}  // namespace
}  // namespace appendfs
