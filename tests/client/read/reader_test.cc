#include "tests/client/read/reader_fixture.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST_F(ReaderTest, SealedAndOpenChunks_ReadAsOneFile) {
  AddChunk(v1::SEALED, Pattern(3 << 20, 1));
  AddChunk(v1::SEALED, Pattern(100, 2));
  AddChunk(v1::OPEN, Pattern(5000, 3));
  EXPECT_TRUE(Read(0, 10 << 20) == all_) << last_;
  EXPECT_EQ(Read((3 << 20) - 10, 200), all_.substr((3 << 20) - 10, 200));
  EXPECT_EQ(Read(all_.size(), 10), "");
  EXPECT_EQ(Read(all_.size() - 5, 10), all_.substr(all_.size() - 5));
}

// Appends by other clients are reported as file offsets, so the length cache needs the chunk's base
// offset.
TEST_F(ReaderTest, LengthRequest_CarriesTheChunksBaseOffset) {
  AddChunk(v1::SEALED, Pattern(1000, 1));
  AddChunk(v1::OPEN, Pattern(10, 2));
  EXPECT_EQ(reader_->Size(clock_.Monotonic() + seconds(20)).value(), 1010u);
  EXPECT_EQ(chunks_.last_requested_tail.base_offset, 1000u);
}

TEST_F(ReaderTest, EmptyFile_IsEmpty) {
  EXPECT_EQ(Read(0, 100), "");
  EXPECT_TRUE(last_.ok());
}

TEST_F(ReaderTest, SequentialReads_AreServedFromReadahead) {
  AddChunk(v1::SEALED, Pattern(10 << 20, 1));
  std::string got;
  while (true) {
    std::string part = Read(got.size(), 128 << 10);
    if (part.empty()) break;
    got += part;
  }
  EXPECT_EQ(got, all_);
  EXPECT_LE(Asked(), 11) << "in blocks of 1 MiB";
  reader_->DropIdleBlocks(clock_.Monotonic() + seconds(1));
  EXPECT_EQ(budget_.used(), 0u);
}

TEST_F(ReaderTest, ReadBefore_IsServedFromTheCache_AlsoForRandomReads) {
  AddChunk(v1::SEALED, Pattern(5'000'000, 1));
  AddChunk(v1::PARKED, Pattern(5'000'000, 2));
  EXPECT_GE(ReadThrough(), 10);
  EXPECT_EQ(ReadThrough(), 0);
  const int before = Asked();
  for (uint64_t at : {9'000'000, 3, 4'999'990, (1 << 20) - 5})
    EXPECT_EQ(Read(at, 1000), all_.substr(at, 1000)) << at;
  EXPECT_EQ(Asked(), before);
}

TEST_F(ReaderTest, ChunkUnderAnotherEpoch_IsNotReadFromTheCache) {
  AddChunk(v1::SEALED, Pattern(3 << 20, 1));
  v1::Chunk& last = AddChunk(v1::PARKED, Pattern(3 << 20, 2));
  ReadThrough();
  // All replicas of the chunk were lost, and an operator continued with the data that was found.
  last.set_epoch(3);
  const std::string other = Pattern(3 << 20, 7);
  chunks_.content[last.handle()] = other;
  all_.replace(3 << 20, 3 << 20, other);
  EXPECT_EQ(ReadThrough(), 3);
}

TEST_F(ReaderTest, GrowingChunk_IsReadFromTheCache_WhileItsEpochLasts) {
  v1::Chunk& tail = AddChunk(v1::OPEN, Pattern(3 << 20, 1));
  EXPECT_GE(ReadThrough(), 3);
  ReadThrough();  // the first block came with the length request, uncached
  EXPECT_LE(ReadThrough(), 1) << "only whether there is more";
  const std::string more = Pattern(1 << 20, 2);
  chunks_.content[tail.handle()] += more;
  all_ += more;
  EXPECT_LE(ReadThrough(), 3) << "what was read before is there";
  // All replicas of the chunk were lost, and an operator continued with the data that was found.
  tail.set_epoch(2);
  chunks_.content[tail.handle()] = all_ = Pattern(4 << 20, 7);
  EXPECT_TRUE(Read(0, 1 << 20) == all_.substr(0, 1 << 20)) << "also for a reader opened earlier";
  EXPECT_GE(ReadThrough(), 4);
}

// The chunk was parked when the file was opened, then grew, and was force-sealed at its old length.
TEST_F(ReaderTest, BytesBeyondTheParkedLength_AreNotServedFromTheCache) {
  v1::Chunk& tail = AddChunk(v1::PARKED, Pattern(3 << 20, 1));
  tail.set_length(1 << 20);
  known_->Raise(3 << 20);
  ReadThrough();
  chunks_.content[tail.handle()] = all_ = Pattern(3 << 20, 7);
  tail.set_state(v1::OPEN);
  tail.set_epoch(2);
  tail.clear_length();
  tail.set_primary_id(1);
  EXPECT_TRUE(Read(1 << 20, 1 << 20) == all_.substr(1 << 20, 1 << 20));
}

TEST_F(ReaderTest, CorruptReplica_AnotherOneIsReadAndItIsReported) {
  AddChunk(v1::SEALED, Pattern(20 << 20, 1));
  chunks_.servers["s2"].corrupt = true;
  near_ = "s2";
  EXPECT_TRUE(Read(0, 20 << 20) == all_) << last_;
  EXPECT_TRUE(Reported(2, v1::CHECKSUM_MISMATCH));
  EXPECT_EQ(reported_.size(), 1u);
}

TEST_F(ReaderTest, LostReplica_AnotherOneIsReadAndItIsReported) {
  AddChunk(v1::SEALED, Pattern(20 << 20, 1));
  chunks_.servers["s1"].error = MakeError(v1::UNKNOWN_CHUNK, "no such chunk");
  chunks_.servers["s3"].error = MakeError(v1::UNREACHABLE, "down");
  EXPECT_TRUE(Read(0, 20 << 20) == all_) << last_;
  EXPECT_TRUE(Reported(1, v1::UNKNOWN_CHUNK));
  EXPECT_TRUE(Reported(3, v1::UNREACHABLE));
  int tried = chunks_.servers["s3"].reads;
  EXPECT_EQ(Read(4 << 20, 1 << 20), all_.substr(4 << 20, 1 << 20));
  EXPECT_EQ(chunks_.servers["s3"].reads, tried) << "a silent server is tried last for a while";
}

TEST_F(ReaderTest, HungReplica_ReadIsHedgedAndReplicaAvoided) {
  AddChunk(v1::SEALED, Pattern(1000, 1));
  near_ = "s2";
  chunks_.servers["s2"].hung = true;
  timers_->Enable();
  EXPECT_EQ(Read(0, 1000), all_);
  EXPECT_EQ(chunks_.servers["s2"].reads, 1);
  EXPECT_EQ(Read(0, 1000), all_);
  EXPECT_EQ(chunks_.servers["s2"].reads, 1);
  // A late response is harmless.
  for (ChunkClient::ReadDone& done : chunks_.withheld)
    std::move(done)(MakeError(v1::TIMED_OUT, "silent"));
  EXPECT_EQ(Read(0, 1000), all_);
}

TEST_F(ReaderTest, HungPrimary_OthersBehind_ItsLateAnswerIsTaken) {
  AddChunk(v1::OPEN, Pattern(1000, 1));
  known_->Raise(1000);
  chunks_.servers["s1"].hung = true;
  timers_->Enable();
  chunks_.servers["s2"].behind = chunks_.servers["s3"].behind = 10;
  std::thread waker([this] {
    while (true) {
      std::vector<ChunkClient::ReadDone> late;
      {
        std::lock_guard lock(chunks_.mutex);
        if (chunks_.servers["s2"].reads > 0 && chunks_.servers["s3"].reads > 0)
          late.swap(chunks_.withheld);
      }
      if (late.empty()) {
        std::this_thread::yield();
        continue;
      }
      for (auto& done : late) std::move(done)(ReadReply{1000, Crc32c(all_), Buffer::From(all_)});
      return;
    }
  });
  EXPECT_EQ(Read(0, 1000), all_);
  waker.join();
}

TEST_F(ReaderTest, GrantKeyRotated_ServersWithoutItAreSkippedAndNotReported) {
  v1::Chunk& chunk = AddChunk(v1::SEALED, Pattern(1000, 1));
  v1::Chunk& tail = AddChunk(v1::OPEN, Pattern(1000, 2));
  for (v1::Chunk* one : {&chunk, &tail}) one->set_grant("old");
  for (const char* server : {"s1", "s2", "s3"}) chunks_.servers[server].grant = "old";
  EXPECT_EQ(Read(0, 3000), all_);
  for (v1::Chunk* one : {&chunk, &tail}) one->set_grant("new");
  for (const char* server : {"s1", "s2"}) chunks_.servers[server].grant = "new";
  EXPECT_EQ(Read(0, 3000), all_);
  EXPECT_EQ(reader_->Size(clock_.Monotonic() + seconds(20)).value(), all_.size());
  chunks_.servers["s3"].grant = "new";
  EXPECT_EQ(Read(0, 1000), all_.substr(0, 1000));
  EXPECT_TRUE(reported_.empty());
}

TEST_F(ReaderTest, ShortReplica_NeverMakesAShortRead) {
  AddChunk(v1::SEALED, Pattern(20 << 20, 1));
  chunks_.servers["s1"].behind = 15 << 20;
  EXPECT_TRUE(Read(0, 20 << 20) == all_) << last_;
}

TEST_F(ReaderTest, AllReplicasBad_FailsByTheDeadline) {
  AddChunk(v1::SEALED, Pattern(100, 1));
  for (const char* server : {"s1", "s2", "s3"}) chunks_.servers[server].corrupt = true;
  EXPECT_EQ(Read(0, 100, milliseconds(50)), "(error)");
  EXPECT_TRUE(HasReason(last_, v1::CHECKSUM_MISMATCH)) << last_;
}

TEST_F(ReaderTest, LostChunk_ReadStopsThere_AndTheNextReportsItsOffset) {
  AddChunk(v1::SEALED, Pattern(1000, 1));
  chunks_.lost = AddChunk(v1::SEALED, Pattern(1000, 2)).handle();
  AddChunk(v1::SEALED, Pattern(1000, 3));
  EXPECT_EQ(Read(0, 3000, milliseconds(50)), all_.substr(0, 1000));
  EXPECT_EQ(Read(1000, 2000, seconds(600)), "(error)");  // fails immediately
  EXPECT_NE(last_.message().find(StrCat("from offset 1000 on (chunk=", chunks_.lost)),
            absl::string_view::npos)
      << last_;
  EXPECT_EQ(Read(2000, 1000), all_.substr(2000));
}

TEST_F(ReaderTest, VanishedFile_IsNoEntryAtOnce) {
  plans_.error = MakeError(v1::NO_ENTRY, "inode=5 is gone");
  EXPECT_EQ(Read(0, 10), "(error)");
  EXPECT_TRUE(HasReason(last_, v1::NO_ENTRY));
}

}  // namespace
}  // namespace appendfs
