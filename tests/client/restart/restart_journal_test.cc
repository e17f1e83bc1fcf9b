#include "client/restart/restart_journal.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "client/append/append_batches.h"
#include "client/append/appender_core.h"
#include "client/rpc/mutation_ids.h"
#include "common/str_cat.h"
#include "tests/client/restart/killable_memory.h"

namespace appendfs {
namespace {

constexpr InodeId kLog{7};
constexpr ClientId kClient{3};
constexpr uint64_t kHandle = 9;

// One process with one append queue. It takes over whatever the memory holds.
struct Process {
  explicit Process(KillableMemory& memory, const std::set<uint64_t>& waiting = {},
                   ClientId client = kClient)
      : records(memory.Open()) {
    for (const uint64_t request : waiting) journal.requests.Begin(request);
    journal.requests.AdoptNotes();
    journal.queue.Recover();
    queue.UseJournal(journal.queue, kLog, client);
    queue.Restore(std::chrono::seconds(9), /*abandons=*/true);
    mutations.Restart(client);
  }

  void Write(uint64_t request, std::string_view record) {
    journal.requests.Begin(request);
    if (!queue.FitsOpenBatch(record.size(), std::nullopt))
      queue.Open(record.size(), std::nullopt, Duration::zero());
    queue.Add(record, [](const auto&) {}, {request, kHandle});
  }

  v1::MutationId Mutate(uint64_t request) {
    journal.requests.Begin(request);
    const RequestJournal::Scope scope(request);
    v1::MutationId id = mutations.Begin();
    mutations.End(id);
    return id;
  }

  // Returns the batches without an outcome, as "sequence:bytes ".
  std::string Queued() const {
    std::string text;
    for (const AppendBatches::Batch& batch : queue)
      if (!batch.outcome) text += StrCat(batch.sequence, ":", batch.payload().view(), " ");
    return text;
  }

  const std::unique_ptr<SharedRecords> records;
  RestartJournal journal{*records};
  SequenceSource sequences{Sequence(journal.first_unused_number())};
  AppendBatches queue{100, sequences};
  MutationIds mutations{&journal};
};

class RestartJournalTest : public testing::Test {
 protected:
  std::vector<KillableMemory> DeathsDuring(const std::function<void()>& work) {
    return memory_.DeathsDuring(*first_.records, work);
  }

  KillableMemory memory_;
  Process first_{memory_};
};

TEST_F(RestartJournalTest, InheritedRecords_CountAsReturnedAtAQuota) {
  first_.Write(2, "line");
  const std::unique_ptr<SharedRecords> records = memory_.Open();
  RestartJournal journal(*records);
  journal.requests.AdoptNotes();
  journal.queue.Recover();
  SequenceSource sequences{Sequence(journal.first_unused_number())};
  const AppenderOptions options;
  AppenderCore core(options, kClient, sequences);
  core.UseJournal(journal.queue, kLog);
  EXPECT_EQ(core.Restore(Duration::zero()), 4u);
  EXPECT_EQ(core.ReturnedBytes(), 4u);
}

TEST_F(RestartJournalTest, DeathDuringWrite_WriteIsKnownExactlyIfItsRecordIsQueued) {
  first_.Write(2, "a");
  std::set<std::string> seen;
  for (KillableMemory& left : DeathsDuring([&] { first_.Write(4, "b"); })) {
    const Process next(left, {4});
    EXPECT_EQ(next.Queued(), next.journal.queue.FindWrite(4) ? "0:ab " : "0:a ");
    seen.insert(next.Queued());
  }
  EXPECT_EQ(seen.size(), 2u);
}

TEST_F(RestartJournalTest, SentBatches_KeepTheirBoundariesNumbersAndOrder) {
  first_.Write(2, "a");
  first_.Write(4, "b");
  const uint32_t crc32c = first_.queue.SendNext().crc32c;
  first_.Write(6, "c");
  first_.queue.SendNext();
  first_.Write(8, "d");

  Process next(memory_);
  EXPECT_EQ(next.Queued(), "1:ab 2:c 0:d ");
  EXPECT_EQ(next.queue.SendNext().crc32c, crc32c);
  EXPECT_EQ(next.queue.SendNext().predecessor, Sequence(1));
  EXPECT_GT(next.queue.SendNext().sequence, Sequence(2));
}

TEST_F(RestartJournalTest, DeathDuringSuccess_LeavesTheWholeBatchOrNothing) {
  first_.Write(2, "a");
  first_.Write(4, "b");
  first_.queue.SendNext();
  for (KillableMemory& left :
       DeathsDuring([&] { first_.queue.Complete(first_.queue[0], FileOffset(0)); })) {
    // The next process may die too, at any store of its takeover.
    const auto records = left.Open();
    std::vector<KillableMemory> again = left.DeathsDuring(*records, [&] {
      RestartJournal journal(*records);
      journal.requests.Begin(4);
      journal.requests.AdoptNotes();
      journal.queue.Recover();
    });
    for (KillableMemory& left_again : again) {
      const Process next(left_again, {4});
      EXPECT_TRUE(next.Queued().empty() || next.Queued() == "1:ab ") << next.Queued();
      EXPECT_EQ(next.journal.queue.FindWrite(4), absl::OkStatus());
    }
  }
}

TEST_F(RestartJournalTest, DeathDuringFailure_BatchIsEitherResentOrReportedAsFailed) {
  first_.Write(2, "a");
  first_.queue.SendNext();
  const absl::Status full = MakeError(v1::NO_SPACE, "full");
  for (KillableMemory& left : DeathsDuring([&] { first_.queue.Complete(first_.queue[0], full); })) {
    const Process next(left, {2});
    const absl::Status expected = next.Queued() == "1:a " ? absl::OkStatus() : full;
    EXPECT_EQ(next.journal.queue.FindWrite(2), expected);
    EXPECT_EQ(next.journal.queue.GetWriteError(kHandle), expected);
  }
}

TEST_F(RestartJournalTest, BatchOfAnExpiredSession_IsNotSentUnderTheNewOne) {
  first_.Write(2, "a");
  first_.queue.SendNext();
  first_.Write(4, "b");
  const Process next(memory_, {}, kClient.Next());
  EXPECT_EQ(next.Queued(), "0:b ");
  EXPECT_TRUE(HasReason(next.journal.queue.GetWriteError(kHandle), v1::IN_DOUBT));
}

TEST_F(RestartJournalTest, DeathWhileNumbersAreCleared_NoNumberedBatchFollowsAnUnnumberedOne) {
  for (const char* record : {"a", "b"}) {
    first_.Write(2, record);
    first_.queue.SendNext();
  }
  first_.queue.ClearSequence(first_.queue[0]);
  EXPECT_EQ(Process(memory_).Queued(), "0:ab ");
}

TEST_F(RestartJournalTest, InterruptedRecord_IsNotRestored) {
  first_.Write(2, "a");
  first_.Write(4, "b");
  first_.queue.Interrupt(first_.queue.last_record(), MakeError(v1::INTERRUPTED, "signal"));
  first_.Write(6, "c");
  first_.queue.SendNext();
  EXPECT_EQ(Process(memory_).Queued(), "1:ac ");
}

TEST_F(RestartJournalTest, SpilledBatches_StayUntilTheSpoolHasThem) {
  for (const char* record : {"a", "b"}) {
    first_.Write(2, record);
    first_.queue.Spill();
  }
  first_.journal.queue.OnSpooled(kLog, Sequence(1));
  EXPECT_EQ(Process(memory_).Queued(), "2:b ");
}

TEST_F(RestartJournalTest, Mutation_KeepsItsIdAndItsResponseUntilTheRequestIsAnswered) {
  const uint64_t sequence = first_.Mutate(2).sequence();
  const uint64_t answered = first_.Mutate(4).sequence();
  first_.journal.requests.End(4);

  Process next(memory_, {2});
  const v1::MutationId other = next.Mutate(6);
  EXPECT_GT(other.sequence(), answered);
  EXPECT_EQ(other.answered_below(), sequence);
  EXPECT_EQ(next.Mutate(2).sequence(), sequence);
  EXPECT_GT(next.Mutate(2).sequence(), other.sequence());  // a second attempt is a new mutation
  next.journal.requests.End(2);
  next.journal.requests.End(6);
  const v1::MutationId last = next.Mutate(8);
  EXPECT_EQ(last.answered_below(), last.sequence());
}

TEST_F(RestartJournalTest, Locks_ComeBackWithTheirUsersAndLosses) {
  LockJournal& locks = first_.journal.locks;
  locks.Save({.owner = {.inode = kLog, .owner = 5, .pid = 77},
              .client = kClient,
              .ranges = {{{0, 9}, LockMode::kShared}, {{20, 29}, LockMode::kExclusive}},
              .users = {locks.UserOf(kHandle)}});
  locks.OnLost({locks.UserOf(kHandle + 1)});

  Process next(memory_);
  const std::vector<LockJournal::Held> held = next.journal.locks.LoadHeld();
  ASSERT_EQ(held.size(), 1u);
  EXPECT_EQ(held[0].owner.pid, 77);
  ASSERT_EQ(held[0].ranges.size(), 2u);
  EXPECT_EQ(held[0].ranges[1].span.last, 29u);
  EXPECT_EQ(held[0].ranges[1].mode, LockMode::kExclusive);
  EXPECT_EQ(held[0].users, LockJournal::Users{next.journal.locks.UserOf(kHandle)});
  EXPECT_FALSE(next.journal.locks.UserOf(kHandle)->lost);
  EXPECT_TRUE(next.journal.locks.UserOf(kHandle + 1)->lost);
}

TEST_F(RestartJournalTest, DeathDuringRelease_ProvisionalBatchNumberIsNotReused) {
  QueueJournal& queue = first_.journal.queue;
  const InodeId provisional(uint64_t{1} << 62);
  const uint64_t entry = queue.Add(provisional, std::nullopt, "a", {}, Duration::zero());
  queue.SetSequence(provisional, {entry, entry}, Sequence(4), kClient);
  const auto release = [&] {
    queue.SaveLastBatch(provisional, Sequence(4));
    queue.OnSpooled(provisional, Sequence(4));
    queue.SaveLastBatch(provisional, Sequence());
  };
  for (KillableMemory& memory : DeathsDuring(release))
    EXPECT_EQ(Process(memory).journal.queue.LastBatch(provisional), Sequence(4));
}

TEST(RestoredQueueTest, Records_KeepTheirWriteTimes) {
  KillableMemory memory;
  {
    Process first(memory);
    first.queue.Open(1, std::nullopt, Duration::zero());
    for (const int second : {2, 3})
      first.queue.Add(
          "x", [](const auto&) {}, {}, std::chrono::seconds(second));
  }
  const WriteTime written = Process(memory).queue.Spill().at(0).batch.written;
  EXPECT_EQ(written.monotonic, std::chrono::seconds(3));
  EXPECT_EQ(written.span_ms, 1001u);
}

TEST(RestoredQueueTest, InheritedRecords_CountAsReturnedAtAQuota) {
  KillableMemory memory;
  Process(memory).Write(1, "line");
  const std::unique_ptr<SharedRecords> records = memory.Open();
  RestartJournal journal(*records);
  journal.requests.AdoptNotes();
  journal.queue.Recover();
  SequenceSource sequences{Sequence(journal.first_unused_number())};
  const AppenderOptions options;
  AppenderCore core(options, kClient, sequences);
  core.UseJournal(journal.queue, kLog);
  EXPECT_EQ(core.Restore(Duration::zero()), 4u);
  EXPECT_EQ(core.ReturnedBytes(), 4u);
}

}  // namespace
}  // namespace appendfs
