// Tests of how batches fill a chunk and move on to the next one.

#include "client/append/appender_core.h"

#include <string>

#include "client/append_errors.h"
#include "tests/client/append/appender_core_rig.h"

namespace appendfs {
namespace {

using std::chrono::seconds;

TEST_F(AppenderCoreTest, RefusedByAFullChunkAndThenByTheMaster_IsNotInDoubt) {
  Tail(kFirst);
  Append("a");
  core_.Flush([] {});
  Append("b");
  Append("c");
  Refuse(kFirst, 2, v1::CHUNK_FULL);
  EXPECT_FALSE(tail_request_) << "what the chunk took before is still to be answered";
  EXPECT_TRUE(core_.in_doubt());
  Outcome(kFirst, 1, FileOffset(0));
  EXPECT_FALSE(core_.in_doubt());
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_reason, v1::CHUNK_FULL);
  core_.OnTailError(MakeError(v1::QUOTA_EXCEEDED, "used up"), now_);
  Poll();
  EXPECT_TRUE(answers_[0]->ok());
  EXPECT_EQ(ReasonOfAnswer(1), v1::QUOTA_EXCEEDED);
  EXPECT_EQ(ReasonOfAnswer(2), v1::QUOTA_EXCEEDED);
}

TEST_F(AppenderCoreTest, ReplyLostAndQuotaUsedUp_EachRecordIsInTheFileOrRefused) {
  Tail(kFirst);
  Append("a");
  core_.Flush([] {});
  Append("b");
  core_.Flush([] {});
  Poll();
  core_.OnBroken(kFirst.handle, kFirst.epoch, MakeError(v1::UNREACHABLE, "gone"), now_);
  v1::ClientMemory accepted;
  accepted.set_client_id(core_.client().value());
  accepted.add_outcomes()->set_sequence(1);
  accepted.mutable_outcomes(0)->set_offset(3);
  core_.OnTailError(WithAcceptedBatches(MakeError(v1::QUOTA_EXCEEDED, "used up"), accepted), now_);
  Poll();
  EXPECT_EQ(**answers_[0], FileOffset(3));
  EXPECT_EQ(ReasonOfAnswer(1), v1::QUOTA_EXCEEDED);
}

TEST_F(AppenderCoreTest, RefusedByAFullChunkThatStopsResponding_OnlyEarlierBatchesAreInDoubt) {
  Tail(kFirst);
  Append("a");
  core_.Flush([] {});
  Append("b");
  Refuse(kFirst, 2, v1::CHUNK_FULL);
  now_ += options_.fail_tail_after;
  Poll();
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_reason, v1::CHUNK_FULL);
  core_.OnSession(ClientId(8));
  Tail(kSecond);
  EXPECT_EQ(ReasonOfAnswer(0), v1::IN_DOUBT);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].payload.view(), "b");
  EXPECT_EQ(sent_[0].sequence, Sequence(3)) << "a new one, which follows no other";
  EXPECT_EQ(sent_[0].predecessor, Sequence(0));
}

TEST_F(AppenderCoreTest, RoomInChunk_CountsWhatIsQueuedAndEndsWithTheChunk) {
  AppendTail tail = kFirst;
  tail.file_bytes = 110;
  EXPECT_GT(core_.RoomInChunk(0), 1u << 30) << "not known";
  Tail(tail);
  EXPECT_EQ(core_.RoomInChunk(100), 10u);
  Append("four");
  EXPECT_EQ(core_.RoomInChunk(100), 6u);
  Outcome(tail, 1, FileOffset(102));  // another client has appended too
  EXPECT_EQ(core_.RoomInChunk(100), 4u);
  Append("fives");
  EXPECT_EQ(core_.RoomInChunk(100), 0u);
  Refuse(tail, 2, v1::CHUNK_FULL);
  EXPECT_EQ(core_.RoomInChunk(100), 0u) << "whether there is another chunk is not known";
  Tail(kSecond);
  EXPECT_GT(core_.RoomInChunk(100), 1u << 30);
}

TEST_F(AppenderCoreTest, RoomInChunk_PrimaryUnreachable_CountsOnceAnotherFileHasRecovered) {
  AppendTail tail = kFirst;
  tail.file_bytes = 110;
  Tail(tail);
  const Duration lost = now_;
  core_.OnBroken(tail.handle, tail.epoch, MakeError(v1::UNREACHABLE, "gone"), lost);
  EXPECT_EQ(core_.RoomInChunk(100), 0u);
  EXPECT_EQ(core_.RoomInChunk(100, /*last_recovery=*/lost - Duration(1)), 0u);
  EXPECT_EQ(core_.RoomInChunk(100, /*last_recovery=*/lost + Duration(1)), 10u);
  core_.OnTailError(MakeError(v1::QUORUM_LOST, "too few servers"), now_);
  EXPECT_EQ(core_.RoomInChunk(100, /*last_recovery=*/lost + Duration(1)), 0u) << "this one cannot";
}

TEST_F(AppenderCoreTest, WritesSplitByTheKernel_BatchesReturnToPageBoundaries) {
  constexpr size_t kMiB = 1 << 20;
  Tail(kFirst);
  std::vector<size_t> sizes;
  for (int i = 0; i < 8; ++i) {
    Append(std::string(i % 2 == 0 ? kMiB - 16 : 16, 'x'));
    for (const OutgoingBatch& batch : sent_) sizes.push_back(batch.payload.size());
  }
  size_t offset = 0, unaligned = 0;
  for (const size_t size : sizes) {
    if (offset % 4096 != 0 && size > 16) ++unaligned;
    offset += size;
  }
  EXPECT_GE(offset, 4 * kMiB - 16);
  EXPECT_EQ(unaligned, 0u);
}

// A stream of records of 10 bytes into chunks of 640, with one batch in flight.
class ReservationTest : public testing::Test {
 protected:
  ReservationTest() { core_.OnTail(kClient, Chunk(0), now_); }

  static AppendTail Chunk(uint64_t index) {
    return {ChunkHandle(100 + index), Epoch(1), ServerId(1), "a:1", 640 * (index + 1), 640 * index};
  }
  void Poll() {
    AppenderCore::Output output = core_.Poll(now_);
    requests_ += output.reserve ? 1 : 0;
    for (const OutgoingBatch& batch : output.send) sent_ = batch.sequence;
  }
  void Queue(int records) {
    for (int i = 0; i < records; ++i) {
      core_.Queue(
          "0123456789", std::nullopt, [](const absl::StatusOr<FileOffset>&) {}, now_);
      Poll();
    }
  }
  void Commit(int records) {
    for (int i = 0; i < records; ++i, end_ += 10) {
      core_.OnOutcome(Chunk(0).handle, Epoch(1), sent_, FileOffset(end_), now_);
      Poll();
    }
  }
  uint64_t Room() const { return core_.RoomWithReservation(0, now_); }

  Duration now_ = seconds(100);
  SequenceSource sequences_;
  AppenderCore core_{{.batch_bytes = 10,
                      .small_batch_bytes = 10,
                      .window_batches = 1,
                      .check_tail_after = seconds(20),
                      .fail_tail_after = seconds(20),
                      .chunk_bytes = 640},
                     kClient,
                     sequences_};
  int requests_ = 0;
  Sequence sent_;
  uint64_t end_ = 0;
};

TEST_F(ReservationTest, StreamNearsTheEnd_RequestedOnceAndThenRenewed) {
  Queue(7);
  EXPECT_EQ(requests_, 0);
  Queue(40);
  EXPECT_EQ(requests_, 1);
  EXPECT_EQ(Room(), 0u) << "no response yet";
  now_ += seconds(2);
  Poll();
  EXPECT_EQ(requests_, 2);
}

TEST_F(ReservationTest, Granted_CoversTheQueueAcrossTheRollover) {
  Queue(70);
  core_.OnReserved(Chunk(0).handle, 640, now_);
  EXPECT_EQ(core_.RoomInChunk(0), 0u);
  EXPECT_EQ(Room(), 640u - 60 - 20) << "the end of the first chunk may stay unused";
  Commit(64);
  ASSERT_FALSE(core_.tail());
  EXPECT_EQ(Room(), 640u - 60);
  core_.OnTail(kClient, Chunk(1), now_);
  EXPECT_EQ(Room(), 0u) << "the reservation has been used";
  core_.OnReserved(Chunk(0).handle, 640, now_);
  EXPECT_EQ(Room(), 0u) << "a late response";
}

TEST_F(ReservationTest, RefusedExpiredOrAfterAFailure_DoesNotCount) {
  Queue(70);
  core_.OnReserved(Chunk(0).handle, 640, now_ - seconds(5));
  EXPECT_EQ(Room(), 0u);
  core_.OnReserved(Chunk(0).handle, 640, now_);
  core_.OnReserved(Chunk(0).handle, 0, now_);
  EXPECT_EQ(Room(), 0u);
  core_.OnReserved(Chunk(0).handle, 640, now_);
  Commit(64);
  core_.OnTailError(MakeError(v1::UNREACHABLE, "no master"), now_);
  EXPECT_EQ(Room(), 0u);
}

TEST_F(AppenderCoreTest, RecordThatNeedsAnotherChunk_IsInABatchWithNoneThatFits) {
  AppendTail tail = kFirst;
  tail.file_bytes = 6;
  Tail(tail);
  Append("a");
  for (const char* record : {"bb", "ccc", "dd"}) Append(record);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].payload.view(), "bbccc");
  Append("e");
  EXPECT_TRUE(sent_.empty());
  Outcome(tail, 1, FileOffset(0));
  EXPECT_FALSE(tail_request_) << "what the chunk took is still to be answered";
  Outcome(tail, 2, FileOffset(1));
  EXPECT_TRUE(sent_.empty()) << "it would be refused";
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_reason, v1::CHUNK_FULL);
  Tail(kSecond);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].payload.view(), "dde");
}

TEST_F(AppenderCoreTest, StreamThatFillsAChunk_SendsNoByteTwice) {
  AppendTail tail = kFirst;
  tail.file_bytes = 5 << 20;
  Tail(tail);
  size_t sent = 0;
  for (int i = 0; i < 8; ++i) {
    Append(std::string(1 << 20, 'x'));
    for (const OutgoingBatch& batch : sent_) EXPECT_EQ(batch.closes, ++sent == 5);
  }
  EXPECT_EQ(sent, 5u);
  for (uint64_t i = 0; i < 5; ++i) Outcome(tail, i + 1, FileOffset(i << 20));
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_reason, v1::CHUNK_FULL);
  AppendTail next = kSecond;
  next.begins_at = 5 << 20;
  next.file_bytes = 10 << 20;
  Tail(next);
  EXPECT_EQ(sent_.size(), 3u);
}

TEST_F(AppenderCoreTest, ChunkThatShouldEnd_IsClosedByTheNextBatch) {
  Tail(kFirst);
  Append("a");
  EXPECT_FALSE(sent_[0].closes);
  core_.OnEnding(kFirst.handle, kFirst.epoch);
  Outcome(kFirst, 1, FileOffset(0));
  EXPECT_FALSE(tail_request_);
  Append("b");
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_TRUE(sent_[0].closes);
  Outcome(kFirst, 2, FileOffset(1));
  EXPECT_GT(core_.RoomInChunk(2), 0u) << "it was not full, and there are servers for the next";
  Tail(kSecond);
  Append("c");
  EXPECT_FALSE(sent_[0].closes);
}

TEST_F(AppenderCoreTest, ChunkThatIsSmallerThanABatch_IsOfferedItAllTheSame) {
  AppendTail tail = kFirst;
  tail.begins_at = 100;
  tail.file_bytes = 102;
  Tail(tail);
  Append("four");
  ASSERT_EQ(sent_.size(), 1u) << "its primary knows better";
}

TEST_F(AppenderCoreTest, FileThatOthersAppendTo_OneBatchUntilItsEndIsKnown) {
  core_.BeginAt(std::nullopt);
  Tail(kFirst);
  size_t sent = 0;
  for (int i = 0; i < 3; ++i) {
    Append(std::string(1 << 20, 'x'));
    sent += sent_.size();
  }
  EXPECT_EQ(sent, 1u);
  Outcome(kFirst, 1, FileOffset(50));
  EXPECT_EQ(sent_.size(), 2u);
}

TEST(AppenderCoreRoomTest, RecordThatNearlyFillsTheChunk_ClosesIt) {
  SequenceSource sequences;
  AppenderCore core({.chunk_bytes = 6400}, kClient, sequences);
  AppendTail tail = kFirst;
  tail.begins_at = 1000;
  tail.file_bytes = 7400;
  core.BeginAt(7000);
  core.OnTail(kClient, tail, seconds(1));
  auto append = [&](uint64_t at, size_t bytes) {
    core.Queue(
        std::string(bytes, 'x'), std::nullopt, [](const auto&) {}, seconds(1));
    core.Flush([] {});
    const AppenderCore::Output output = core.Poll(seconds(1));
    EXPECT_EQ(output.send.size(), 1u);
    const OutgoingBatch& batch = output.send.front();
    core.OnOutcome(tail.handle, tail.epoch, batch.sequence, FileOffset(at), seconds(1));
    return batch.closes;
  };
  EXPECT_FALSE(append(7000, 300)) << "a hundred are free, a 64th of it";
  EXPECT_TRUE(append(7300, 1));
  EXPECT_FALSE(core.Poll(seconds(1)).tail_request) << "perhaps nothing more is appended";
  core.Queue(
      "x", std::nullopt, [](const auto&) {}, seconds(1));
  const AppenderCore::Output output = core.Poll(seconds(1));
  EXPECT_TRUE(output.send.empty());
  ASSERT_TRUE(output.tail_request);
  EXPECT_EQ(output.tail_request->failed_reason, v1::CHUNK_FULL);
}

}  // namespace
}  // namespace appendfs
