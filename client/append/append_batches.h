#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/append/append_completion.h"
#include "client/append/flush_callback.h"
#include "client/append/stamper.h"
#include "client/append_types.h"
#include "client/restart/queue_journal.h"
#include "common/buffer.h"
#include "common/clock.h"
#include "common/os/aligned_memory.h"
#include "common/status.h"

namespace appendfs {

// One file's queued records, grouped into batches, with their callbacks. Batches loaded from the
// spool come first, then the others, each group oldest first. Only the last batch may be open for
// more records. This class tracks which batches are in flight and assigns their predecessors. The
// AppenderCore that owns it decides when to send them and how they complete.
class AppendBatches {
 public:
  using Appended = AppendCompletion::Appended;

  struct Batch {
    Sequence sequence, predecessor;  // assigned when the batch is first sent
    std::optional<FileOffset> expected;
    std::shared_ptr<BlockString> bytes;
    Buffer spooled_bytes;  // replaces `bytes` for a batch loaded from the spool
    uint32_t crc32c = 0;
    std::vector<AppendCompletion::Record> records;
    std::vector<FlushCallback> flushes, spool_flushes;
    Duration opened_at{};     // when this process created the batch
    Duration first_queued{};  // the time of the first record, unless the batch is from the spool
    WriteTime written;
    std::string stamps;  // set when the batch is first sent or spilled, or loaded from the spool
    Duration spool_by = Duration::max();  // deadline for spilling, set by FlushToSpool
    bool spooled = false;                 // the batch was loaded from the spool
    bool closed = false;
    bool in_flight = false;    // the batch was sent to the current tail and has no outcome yet
    int unanswered_sends = 0;  // copies of the batch that the current tail has not answered
    bool lost_copy = false;    // the batch was sent to an earlier tail, which may have stored it
    // The primary rejected the batch because the chunk was full or the grant invalid, and the batch
    // has not been resent since. It is certainly not in the file.
    bool refused = false;
    bool unproven = false;  // see Shipped::unproven
    std::optional<absl::StatusOr<FileOffset>> outcome;
    QueueJournal::Entries entries;  // the batch's records in the journal, if there is one

    bool sent() const { return bool(sequence); }
    bool in_doubt() const { return sent() && !refused && !outcome; }
    uint64_t size() const { return bytes == nullptr ? spooled_bytes.size() : bytes->size(); }
    Buffer payload() const { return bytes == nullptr ? spooled_bytes : Buffer(bytes, *bytes); }
  };
  // The outcome of a batch from the spool: its file offset, or why it can never be appended.
  // SEQUENCE_FORGOTTEN means that it is in the file, but the primary no longer knows its offset.
  struct Shipped {
    Sequence sequence;
    uint64_t bytes = 0;
    absl::StatusOr<FileOffset> outcome;
    // With SEQUENCE_FORGOTTEN: this client has not seen a later batch of its own accepted, so the
    // batches that displaced this one may be another writer's, and it may not be in the file.
    bool unproven = false;
  };
  struct Flusher {
    FlushCallback done;
    bool to_spool = false;  // the flush also completes once the records are durable in the spool
  };
  // A batch that is being moved to the spool, with the callbacks that wait for it.
  struct Spilled {
    SpooledBatch batch;
    std::vector<AppendCompletion::Record> records;
    std::vector<FlushCallback> flushes, spool_flushes;
    Duration opened_at{};
  };

  AppendBatches(uint64_t batch_bytes, SequenceSource& sequences)
      : batch_bytes_(batch_bytes), sequences_(sequences) {}

  // From now on, mirrors the queue in `journal`. `client` is the id that batches are sent under.
  void UseJournal(QueueJournal& journal, InodeId inode, ClientId client);
  void UseClock(std::function<Stamper::Origin()> origin) { stamper_.UseClock(std::move(origin)); }
  // Queues what an earlier process left in the journal for this file, and returns its size. If
  // `abandons` is set, batches that were sent under another client id end in doubt.
  uint64_t Restore(Duration now, bool abandons);

  // --- queueing --------------------------------------------------------------
  // Returns true if there is an open batch and this record can be added to it.
  bool FitsOpenBatch(size_t bytes, std::optional<FileOffset> expected) const;
  // Closes the open batch and opens a new one for a record of `bytes`.
  void Open(size_t bytes, std::optional<FileOffset> expected, Duration now);
  // Adds a record to the open batch.
  void Add(std::string_view record, Appended done, const WriteContext& context = {},
           Duration now = {});
  // Queues a record that is never sent. It completes with `status` after the records before it.
  void AddFailed(const absl::Status& status, Appended done);
  // Sets when the call that waits for the last record times out.
  void SetCallDeadline(Duration deadline);
  // Runs `done` when all queued records have completed.
  void Flush(FlushCallback done);
  // Like Flush, but `done` also runs once the records are durable in the spool, to which they move
  // at `spool_by`. The queue must not be empty.
  void FlushToSpool(FlushCallback done, Duration spool_by);
  // Queues the next batch loaded from the spool.
  void Load(SpooledBatch batch);

  // --- sending ---------------------------------------------------------------
  // Returns the next batch to send, or null if all have been sent.
  const Batch* Next();
  // Closes the next batch and assigns its sequence number, unless it has one.
  const Batch& NumberNext();
  // Like NumberNext, and also marks the batch as in flight.
  const Batch& SendNext();
  // Returns the stamps to send with a batch that SendNext has returned.
  std::string StampsOf(const Batch& batch) const {
    return batch.spooled ? stamper_.FromSpool(batch.stamps, batch.size(), batch.written)
                         : batch.stamps;
  }
  // Resets a batch that is certainly not in the file, so that it gets a new sequence number.
  void ClearSequence(Batch& batch);
  // Schedules the batches from index `from` on to be resent unchanged.
  void Resend(size_t from);
  // Records that the chunk rejected all batches from index `from` on, and schedules a resend.
  void RefusedFrom(size_t from);
  // Records that no more outcomes will arrive from the current tail.
  void OnTailLost();
  // Restarts sending under a new client id. Batches sent under the old id must have completed.
  void OnNewClient(ClientId client);
  void OnAccepted(Sequence sequence) { last_accepted_ = std::max(last_accepted_, sequence); }
  bool HasAcceptedAfter(Sequence sequence) const { return last_accepted_ > sequence; }
  // Called when acknowledged batches were lost, so that later batches do not name them as
  // predecessors.
  void ForgetAccepted();
  // Returns true if the batch's predecessor was acknowledged, so the chunk should know it.
  bool FollowsAccepted(const Batch& batch) const { return batch.predecessor <= last_accepted_; }
  // Recomputes the predecessors from index `from` on, after earlier batches have completed.
  void RelinkPredecessors(size_t from);

  // --- completing ------------------------------------------------------------
  void Complete(Batch& batch, absl::StatusOr<FileOffset> outcome);
  // Removes the batches that are ready to complete, in record order. `flushes` receives the flushes
  // that must still wait for batches in the spool.
  void TakeCompletions(std::vector<AppendCompletion>& answers, std::vector<Shipped>& shipped,
                       std::vector<Flusher>& flushes);
  // Completes an interrupted record early; see AppenderCore::Interrupt.
  std::optional<AppendCompletion> Interrupt(uint64_t record, const absl::Status& why);
  // Completes the calls that have timed out. Their records are treated as in Interrupt, and all
  // others stay queued. `cause` is the last failure, if any.
  void ExpireCalls(Duration now, const absl::Status& cause, std::vector<AppendCompletion>& answers);
  // No call times out before this time.
  Duration next_call_deadline() const { return next_call_deadline_; }
  // Removes all batches that have neither completed nor come from the spool, so that they can be
  // spooled. Their boundaries and sequence numbers become final.
  std::vector<Spilled> Spill();

  bool empty() const { return batches_.empty(); }
  bool idle() const { return batches_.empty() && flushes_.empty(); }
  size_t size() const { return batches_.size(); }
  Batch& operator[](size_t index) { return batches_[index]; }
  const Batch& front() const { return batches_.front(); }
  const Batch& back() const { return batches_.back(); }
  auto begin() { return batches_.begin(); }
  auto end() { return batches_.end(); }
  auto begin() const { return batches_.begin(); }
  auto end() const { return batches_.end(); }
  // Returns the index of the batch, or nullopt if it was never sent or is no longer queued.
  std::optional<size_t> Find(Sequence sequence) const;
  // Returns the first batch that has neither completed nor come from the spool, or null.
  const Batch* FirstQueued() const;

  uint64_t last_record() const { return records_; }  // id of the last queued record
  uint64_t bytes() const { return bytes_; }
  int in_flight() const { return in_flight_; }
  uint64_t in_flight_bytes() const { return in_flight_bytes_; }
  bool awaited() const { return flushes_waiting_ > 0; }
  bool all_sent() const { return next_ == batches_.size(); }
  absl::Status CheckInvariants() const;

 private:
  bool CanWithdraw(const Batch& batch, uint64_t record) const {
    return !batch.sent() && record == records_;
  }
  Sequence PredecessorOf(size_t index) const;
  uint64_t AddToJournal(std::string_view record, const WriteContext& context, Duration now);
  void Append(std::string_view record, Appended done, uint64_t entry, Duration queued_at);
  void AssignSequence(Batch& batch);
  void ClearInFlight(Batch& batch);
  // Stops counting the batch's flushes, because they are about to run or to move elsewhere.
  void ReleaseFlushes(const Batch& batch);

  const uint64_t batch_bytes_;
  SequenceSource& sequences_;
  QueueJournal* journal_ = nullptr;
  InodeId inode_;    // used only with a journal
  ClientId client_;  // used only with a journal

  Stamper stamper_;
  std::deque<Batch> batches_;
  size_t next_ = 0;    // batches before this index were sent to the current tail
  int in_flight_ = 0;  // sent batches without an outcome
  uint64_t in_flight_bytes_ = 0;
  uint64_t bytes_ = 0;
  uint64_t records_ = 0;                // number of records ever queued; the last record's id
  int flushes_waiting_ = 0;             // flushes attached to batches
  std::vector<FlushCallback> flushes_;  // flushes of an empty queue, due immediately
  Duration next_call_deadline_ = Duration::max();
  uint64_t last_batch_bytes_ = 4096;
  Sequence last_accepted_;  // highest sequence known to be accepted under the current client id
};

}  // namespace appendfs
