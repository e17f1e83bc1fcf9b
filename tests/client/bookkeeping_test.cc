// Tests of the client's small helper classes: mutation ids, the queue budget, known sizes, chunk
// lists and file status.
#include <gtest/gtest.h>

#include <thread>

#include "client/append/queue_budget.h"
#include "client/known_size.h"
#include "client/meta/file_status.h"
#include "client/read/chunk_list.h"
#include "client/rpc/mutation_ids.h"
#include "common/interruption.h"

namespace appendfs {
namespace {

TEST(MutationIds, AnswersOutOfOrder_AnsweredBelowIsTheOldestStillRunning) {
  MutationIds ids;
  ids.Restart(ClientId(5));
  v1::MutationId first = ids.Begin();
  v1::MutationId second = ids.Begin();
  EXPECT_EQ(first.sequence(), 1u);
  EXPECT_EQ(first.answered_below(), 1u);
  EXPECT_EQ(second.answered_below(), 1u);
  ids.End(second);
  EXPECT_EQ(ids.Begin().answered_below(), 1u);
  ids.End(first);
  EXPECT_EQ(ids.Begin().answered_below(), 3u);
}

TEST(MutationIds, NewSession_RestartsAtOneAndIgnoresOldIds) {
  MutationIds ids;
  ids.Restart(ClientId(5));
  v1::MutationId old = ids.Begin();
  ids.Restart(ClientId(6));
  v1::MutationId id = ids.Begin();
  EXPECT_EQ(id.client_id(), 6u);
  EXPECT_EQ(id.sequence(), 1u);
  ids.End(old);
  EXPECT_EQ(ids.Begin().answered_below(), 1u)
      << "ending a mutation of the old session has no effect";
}

TEST(QueueBudget, FullQueue_WaitsForSpaceOrTimesOut) {
  QueueBudget budget(100);
  EXPECT_TRUE(budget.Acquire(80, Duration::zero()));
  EXPECT_FALSE(budget.Acquire(30, std::chrono::milliseconds(1)));
  std::thread waiter([&budget] { EXPECT_TRUE(budget.Acquire(30, std::chrono::seconds(30))); });
  budget.Release(80);
  waiter.join();
  EXPECT_EQ(budget.used(), 30u);
}

TEST(QueueBudget, ManyWaiters_NothingIsTakenTwice) {
  QueueBudget budget(100);
  std::vector<std::thread> threads;
  for (int t = 0; t < 6; ++t)
    threads.emplace_back([&budget] {
      for (int i = 0; i < 2000; ++i) {
        ASSERT_TRUE(budget.Acquire(40, std::chrono::seconds(30)));
        std::this_thread::yield();
        budget.Release(40);
      }
    });
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(budget.used(), 0u);
}

TEST(QueueBudget, SpaceTakenByAnotherThread_WaitContinues) {
  QueueBudget budget(100);
  std::atomic<int> refused = 0;
  std::vector<std::thread> writers;
  for (int writer = 0; writer < 4; ++writer)
    writers.emplace_back([&] {
      Interruption never;
      InterruptionScope scope(&never);
      for (int i = 0; i < 3000; ++i) {
        if (!budget.AwaitSpace(60, std::chrono::seconds(60), QueueBudget::kNothingHeld) ||
            !budget.Acquire(60, std::chrono::seconds(60))) {
          ++refused;
          continue;
        }
        std::this_thread::yield();
        budget.Release(60);
      }
    });
  for (std::thread& writer : writers) writer.join();
  EXPECT_EQ(refused, 0) << "there was room again long before the minute was over";
  EXPECT_EQ(budget.used(), 0u);
}

TEST(QueueBudget, SeveralStorms_LeaveSpaceForAQuietLog) {
  QueueBudget budget(1 << 20);
  for (int storm = 0; storm < 100; ++storm) {
    QueueBudget::Held held = 0;
    while (budget.Acquire(4096, Duration::zero(), held)) held += 4096;
    EXPECT_EQ(held > 800u << 10, storm == 0);
  }
  EXPECT_TRUE(budget.Acquire(200, Duration::zero()));
}

TEST(QueueBudget, RecordLargerThanTheQueue_IsAdmittedAlone) {
  QueueBudget budget(10);
  EXPECT_TRUE(budget.Acquire(50, Duration::zero()));
  EXPECT_FALSE(budget.Acquire(1, Duration::zero()));
  budget.Release(50);
  EXPECT_TRUE(budget.Acquire(1, Duration::zero()));
}

TEST(KnownSize, SmallerAnswer_DoesNotShrinkIt) {
  KnownSize known;
  EXPECT_EQ(known.Raise(10), 10u);
  EXPECT_EQ(known.Raise(4), 10u);
}

v1::Chunk MakeChunk(uint32_t index, uint64_t base, v1::ChunkState state, uint64_t length) {
  v1::Chunk chunk;
  chunk.set_handle(100 + index);
  chunk.set_index(index);
  chunk.set_base_offset(base);
  chunk.set_state(state);
  chunk.set_length(length);
  chunk.set_capacity(1000);
  return chunk;
}

class ChunkListTest : public testing::Test {
 protected:
  ChunkListTest() {
    *plan_.add_chunks() = MakeChunk(0, 0, v1::SEALED, 30);
    *plan_.add_chunks() = MakeChunk(1, 30, v1::SEALED, 50);
    *plan_.add_chunks() = MakeChunk(2, 80, v1::OPEN, 0);
    list_.Merge(plan_);
  }
  v1::FilePlan plan_;
  ChunkList list_;
};

TEST_F(ChunkListTest, RangeOverChunks_IsCutAtTheirEdgesAndAtPieceMultiples) {
  auto pieces = list_.Cut(20, 80, 100, 40);
  ASSERT_TRUE(pieces.ok()) << pieces.status();
  std::vector<std::tuple<uint64_t, uint64_t, uint32_t>> cut;
  for (const Piece& piece : *pieces)
    cut.emplace_back(piece.chunk.handle(), piece.offset, piece.length);
  EXPECT_EQ(cut, (std::vector<std::tuple<uint64_t, uint64_t, uint32_t>>{
                     {100, 20, 10}, {101, 0, 10}, {101, 10, 40}, {102, 0, 20}}));
}

// The file may have grown in a chunk that the list does not have yet.
TEST_F(ChunkListTest, LengthOfAGrowingChunk_IsKnownFromItsPrimaryOnly) {
  const auto known_length = [this] { return list_.Cut(80, 20, 100, 40)->back().known_length; };
  EXPECT_EQ(known_length(), 0u);
  v1::Chunk tail = plan_.chunks(2);
  list_.Confirm(tail, 15);
  list_.Confirm(tail, 10);  // an older response that arrives late
  EXPECT_EQ(known_length(), 15u);
  tail.set_epoch(tail.epoch() + 1);
  v1::FilePlan reopened;
  *reopened.add_chunks() = tail;
  list_.Merge(reopened);
  EXPECT_EQ(known_length(), 0u);
  tail.set_state(v1::PARKED);
  tail.set_length(12);
  *reopened.mutable_chunks(0) = tail;
  list_.Merge(reopened);
  EXPECT_EQ(known_length(), 12u);
}

TEST_F(ChunkListTest, RangeBeyondWhatIsKnown_IsStale) {
  EXPECT_TRUE(HasReason(list_.Cut(90, 20, 100, 40).status(), v1::STALE_EPOCH));
  v1::FilePlan sealed;
  *sealed.add_chunks() = MakeChunk(2, 80, v1::SEALED, 5);
  list_.Merge(sealed);
  EXPECT_TRUE(HasReason(list_.Cut(80, 20, 100, 40).status(), v1::STALE_EPOCH));
  EXPECT_EQ(list_.last()->length(), 5u);
}

TEST_F(ChunkListTest, EmptyTailDropped_SealedOnesStay) {
  v1::FilePlan plan;
  *plan.add_chunks() = plan_.chunks(1);
  list_.Merge(plan);
  EXPECT_EQ(list_.size(), 2u);
  ASSERT_NE(list_.last(), nullptr);
  EXPECT_EQ(list_.last()->index(), 1u);
}

TEST_F(ChunkListTest, MergedChunksAfterTheLastKnown_ReplaceTheirParts) {
  v1::FilePlan plan;
  *plan.add_chunks() = MakeChunk(2, 30, v1::SEALED, 70);  // merged from the second and third chunks
  *plan.add_chunks() = MakeChunk(3, 100, v1::OPEN, 0);
  list_.Merge(plan);
  auto pieces = list_.Cut(20, 90, 110, 1000);
  ASSERT_TRUE(pieces.ok()) << pieces.status();
  std::vector<uint64_t> handles;
  for (const Piece& piece : *pieces) handles.push_back(piece.chunk.handle());
  EXPECT_EQ(handles, (std::vector<uint64_t>{100, 102, 103}));
}

TEST_F(ChunkListTest, FileGrewByManyChunks_OldTailLeavesAGap) {
  v1::FilePlan plan;
  *plan.add_chunks() = MakeChunk(9, 500, v1::OPEN, 0);
  list_.Merge(plan);
  EXPECT_EQ(list_.FirstMissing(0, 600), 80u);
  EXPECT_EQ(list_.FirstMissing(90, 600), 90u);
  EXPECT_EQ(list_.FirstMissing(10, 70), 70u);
  EXPECT_EQ(list_.FirstMissing(500, 9000), 9000u);
  EXPECT_TRUE(HasReason(list_.Cut(70, 440, 510, 1000).status(), v1::STALE_EPOCH));
}

TEST_F(ChunkListTest, ManyPages_ListStaysBounded) {
  v1::FilePlan plan;
  *plan.mutable_last_chunk() = MakeChunk(99'999, 999'990, v1::OPEN, 0);
  for (uint32_t index = 0; index < 3 * ChunkList::kMaxChunks;) {
    plan.clear_chunks();
    for (int i = 0; i < 128; ++i, ++index)
      *plan.add_chunks() = MakeChunk(index, index * 10, v1::SEALED, 10);
    list_.Merge(plan);
    ASSERT_LE(list_.size(), ChunkList::kMaxChunks + 128);
    ASSERT_EQ(list_.last()->index(), 99'999u);
  }
}

TEST(FileStatus, TailLength_ComesOnTopOfSealedBytes) {
  v1::Entry entry;
  entry.mutable_attributes()->set_type(v1::REGULAR);
  entry.mutable_attributes()->set_sealed_bytes(80);
  entry.mutable_attributes()->set_mtime_ns(10);
  *entry.mutable_tail() = MakeChunk(2, 80, v1::OPEN, 0);
  FileStatus status = ToFileStatus(entry, TailLength{20, 15});
  EXPECT_EQ(status.size, 100u);
  EXPECT_EQ(status.mtime_ns, 15u);
  EXPECT_TRUE(status.growing);
}

TEST(FileStatus, ExplicitTime_AppliesUntilTheNextAppend) {
  v1::Entry entry;
  entry.mutable_attributes()->set_mtime_ns(5);       // an old time, as set by touch -d
  entry.mutable_attributes()->set_mtime_set_ns(50);  // when it was set
  *entry.mutable_tail() = MakeChunk(0, 0, v1::OPEN, 0);
  EXPECT_EQ(ToFileStatus(entry, TailLength{20, 40}).mtime_ns, 5u);
  EXPECT_EQ(ToFileStatus(entry, TailLength{20, 60}).mtime_ns, 60u);
}

}  // namespace
}  // namespace appendfs
