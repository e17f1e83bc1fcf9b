#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "client/append/append_batches.h"
#include "client/append/append_completion.h"
#include "client/append/appender_options.h"
#include "client/append/flush_callback.h"
#include "client/append_queue.h"
#include "client/append_types.h"
#include "client/spool/spill_policy.h"
#include "common/clock.h"
#include "common/invariants.h"
#include "common/status.h"

namespace appendfs {

// Decides when an AppenderCore sends its next batch. It limits the batches and bytes in flight (the
// send window), and delays small batches so that they can grow, as Nagle's algorithm does. Not
// thread-safe.
class SendPolicy {
 public:
  using Batch = AppendBatches::Batch;

  explicit SendPolicy(const AppenderOptions& options) : options_(options) {}

  // Returns true if `batch`, which is in `queue`, may be sent now. `end_known` is
  // ChunkSpaceEstimate::end_known(); while it is false, the window is the size of one batch.
  bool MaySend(const Batch& batch, const AppendBatches& queue, bool end_known, Duration now) const;
  // Returns true if a writer is probably waiting for `batch`. Call it before OnSent().
  bool IsAwaited(const Batch& batch, const AppendBatches& queue) const;

  void OnSent(Duration now) { next_small_ = now + options_.small_batch_interval; }
  // A writer that flushes is not streaming, so its next batch is not delayed.
  void OnFlush() { next_small_ = Duration::zero(); }

  // Returns the earliest time for the next small batch that no caller awaits.
  Duration next_small_batch_at() const { return next_small_; }

 private:
  const AppenderOptions options_;
  Duration next_small_{};
};

// Estimates the size of a file from the outcomes of this client's appends, and from that the free
// space in its last chunk. Other clients may append too, so only the primary knows for certain.
// Owned by an AppenderCore.
class ChunkSpaceEstimate {
 public:
  // Sets the initial file size. nullopt means that the last chunk is open for appends, and the
  // first outcome will show the size.
  void BeginAt(std::optional<uint64_t> end) {
    end_ = end.value_or(0);
    end_known_ = end.has_value();
  }
  void OnTail(const AppendTail& tail) {
    // A new chunk starts at the true end of the file, which is lower than our estimate if an
    // operator has discarded data.
    const bool later = chunk_ && chunk_ != tail.handle;
    end_ = later ? tail.begins_at : std::max(end_, tail.begins_at);
    chunk_ = tail.handle;
    begins_at_ = tail.begins_at;
    full_at_ = tail.file_bytes;
  }
  void OnAppended(uint64_t end) {
    end_ = std::max(end_, end);
    end_known_ = true;
  }

  // Returns true if the estimated file size is accurate to about one batch.
  bool end_known() const { return end_known_; }
  ChunkHandle chunk() const { return chunk_; }
  uint64_t capacity() const { return full_at_ - begins_at_; }
  // Returns true if no data is known to be in the chunk.
  bool unknown() const { return end_ <= begins_at_; }
  // Returns the space that remains after `bytes` more, for a file known to have `file_bytes`.
  uint64_t FreeAfter(uint64_t bytes, uint64_t file_bytes = 0) const {
    return full_at_ - std::min(full_at_, std::max(end_, file_bytes) + bytes);
  }
  // Returns how many of `bytes` more do not fit into the chunk.
  uint64_t Excess(uint64_t bytes, uint64_t file_bytes) const {
    return bytes - std::min(bytes, FreeAfter(0, file_bytes));
  }
  // Returns true if the `queued` bytes fit into the chunk, but a further record does not.
  bool EndsBefore(uint64_t record_bytes, uint64_t queued) const {
    return end_ + queued <= full_at_ && record_bytes > FreeAfter(queued);
  }

 private:
  uint64_t end_ = 0;  // estimated file size
  bool end_known_ = true;
  ChunkHandle chunk_;  // the current tail, or the last one
  uint64_t begins_at_ = 0, full_at_ = 0;
};

// The append state machine of one file, which implements the exactly-once rules. It turns records
// into batches, and outcomes into completions. It has no threads, I/O or clock: an adapter
// (Appender) serialises the calls, calls Poll after each one that may have created work, and
// carries out the output.
//
// Records collect in an open batch. A batch is closed when it is sent or full, and its boundaries
// never change after that; it keeps its sequence, predecessor and checksum on every retry. A record
// has no deadline, and can fail in two ways:
// - It is refused, and so are all later records (after EOF_MISMATCH, only those that expect an
//   offset).
// - It ends IN_DOUBT, because it was sent and its outcome did not arrive before the end of the
//   session, or before a refusal.
//
// Only calls time out: a flush with a deadline, and the wait for an awaited record.
//
// A batch in doubt is abandoned. The next batch names the last accepted one as its predecessor, so
// the primary rejects a late copy of the abandoned one. Under a new session the next batch waits
// for a new epoch instead, so a late copy lands either before it or not at all. A batch that a full
// chunk has rejected is no longer in doubt, because that chunk accepts nothing more in its epoch.
//
// A guest's batches carry the grant of their tail. If the primary does not accept that grant (any
// more, or yet), the master issues another for the same tail, and the batches are resent there.
//
// The core sends a chunk no more than its estimated free space. The estimate comes from the
// outcomes, and other clients may be appending too. The last batch that fits closes the chunk.
// While a stream approaches that end, the core has the master reserve the next chunk.
//
// With a spool (client/spool/spool.h), queued batches move to the spool while the cluster is slow
// or unreachable, and are later loaded back in order. Batches from the spool are never abandoned,
// and are sent before other queued batches. They may belong to an earlier client id (BatchSenders);
// the core then sends one id's batches at a time, and client() follows the first incomplete batch.
class AppenderCore {
 public:
  using Appended = AppendCompletion::Appended;
  using FlushCallback = appendfs::FlushCallback;
  using Completion = AppendCompletion;
  using Shipped = AppendBatches::Shipped;
  using Spilled = AppendBatches::Spilled;

  struct Output {
    std::vector<Completion> answers;  // completions to run, in record order
    std::vector<OutgoingBatch> send;  // batches to send to tail(), in this order
    bool awaited = false;             // a caller waits for `send`, or a batch is large
    bool is_prompt = false;           // `send` must not wait for the message interval
    // An OpenTail request to send to the master; report its result with OnTail or OnTailError.
    std::optional<OpenTailParams> tail_request;
    bool reserve = false;          // request the next chunk's reservation; then call OnReserved
    std::vector<Shipped> shipped;  // outcomes of spooled batches, in batch order
    bool spill = false;            // the adapter must call Spill, then Poll again
    // Flushes that followed failed records, and must still wait for the file's batches in the
    // spool.
    std::vector<AppendBatches::Flusher> flushes;
    std::optional<Duration> commit_time;  // of a small batch that has just been acknowledged
  };

  AppenderCore(const AppenderOptions& options, ClientId client, SequenceSource& sequences,
               const BatchSenders* senders = nullptr)
      : options_(options),
        senders_(senders),
        client_(client),
        spill_policy_(options.spool_after),
        queue_(options.batch_bytes, sequences) {}

  // Sets the initial size of a non-empty file; call it first. nullopt means that the last chunk is
  // open for appends, and the first outcome will show the size.
  void BeginAt(std::optional<uint64_t> end) { space_.BeginAt(end); }

  // Stamps the batches by this clock; call it before the first record.
  void UseClock(std::function<Stamper::Origin()> origin) { queue_.UseClock(std::move(origin)); }

  // Mirrors the queue in `journal`; call it before the first record.
  void UseJournal(QueueJournal& journal, InodeId inode) {
    queue_.UseJournal(journal, inode, client_);
  }
  // Queues the records that an earlier process left in the journal, and returns their size.
  uint64_t Restore(Duration now) {
    space_.BeginAt(std::nullopt);
    // With a spool, a batch's sequence number determines its client id.
    const uint64_t bytes = queue_.Restore(now, /*abandons=*/senders_ == nullptr);
    last_returned_ = queue_.last_record();  // the previous daemon may have acknowledged them all
    return bytes;
  }

  // Queues a record. Returns true if Poll has work to do now.
  bool Queue(std::string_view record, std::optional<FileOffset> expected, Appended done,
             Duration now, const WriteContext& context = {});
  // Fails a record with `status` without sending it, after the records before it have completed or
  // at `deadline`.
  void Refuse(const absl::Status& status, Appended done, Duration deadline);
  // Returns the id of the last queued record.
  uint64_t last_record() const { return queue_.last_record(); }
  // Handles the interruption of the caller that waits for `record`. If the record was never sent
  // and is the last one, it is removed from the queue and fails with `why`. Otherwise it completes
  // with IN_DOUBT and stays queued. Returns the completion, to be run now, or nullopt if the record
  // has already completed.
  std::optional<Completion> Interrupt(uint64_t record, const absl::Status& why) {
    return queue_.Interrupt(record, why);
  }
  // Runs `done` after all records queued so far have completed. Requires !ends_spooled().
  void Flush(FlushCallback done);
  // Like Flush, for a caller that is satisfied with the spool. Records that the cluster does not
  // acknowledge soon are moved there, or at once if that disk is faster.
  void FlushToSpool(FlushCallback done, Duration now, bool is_disk_faster = false);

  // --- incoming events; call Poll afterwards -------------------------------
  void OnTail(ClientId requested_as, const AppendTail& tail, Duration now);
  void OnTailError(const absl::Status& status, Duration now);
  // The master has reserved a chunk of `bytes` to follow the chunk `after`; 0 is a refusal. This
  // event needs no Poll.
  void OnReserved(ChunkHandle after, uint64_t bytes, Duration requested_at);
  // `outcome` is the file offset of the batch's first byte, or the primary's error.
  void OnOutcome(ChunkHandle handle, Epoch epoch, Sequence sequence,
                 const absl::StatusOr<FileOffset>& outcome, Duration now);
  // The primary asks writers to move on to a new chunk. The next batch closes this one.
  void OnEnding(ChunkHandle handle, Epoch epoch);
  // The tail's primary has not replied to this client, for any file, since this time. The tail is
  // then checked sooner. Otherwise a program that writes to several files in turn would wait for a
  // full timeout in each of them.
  void OnPrimarySilentSince(Duration since) { primary_silent_since_ = since; }
  // The connection to this tail has failed, and no more outcomes will arrive on it.
  void OnBroken(ChunkHandle handle, Epoch epoch, const absl::Status& why, Duration now);
  // Sends nothing more until the master has confirmed the current tail.
  void ConfirmTail() { needs_grant_ = tail_.has_value(); }
  // The old session has expired. Batches sent under it cannot be retried.
  void OnSession(ClientId client);
  // Fails everything that is not in the spool: sent batches with IN_DOUBT, the others with
  // `status`.
  void Fail(const absl::Status& status);

  // --- with a spool ----------------------------------------------------------
  SpillPolicy& spill_policy() { return spill_policy_; }
  // Makes the next Poll request that the queue be moved to the spool.
  void RequestSpill(Duration now);
  // Returns true if Spill would return any batch.
  bool has_queued() const { return queue_.FirstQueued() != nullptr; }
  // Removes and returns the queued batches, with final boundaries and sequence numbers.
  std::vector<Spilled> Spill();
  // Queues the next batch loaded from the spool.
  void OnLoaded(SpooledBatch batch);
  // Gives up all batches in the spool, and fails the loaded ones with `why`. As with any batch in
  // doubt, one that was sent lands before the next batch or not at all.
  void AbandonSpooled(const absl::Status& why);
  // Returns an OpenTail request for an empty queue, if one is due. It shows whether the cluster
  // would take a record for which the spool has no space.
  std::optional<OpenTailParams> ProbeTail(Duration now);
  // Returns why the file has no tail, or OK if it has one or the reason may be out of date.
  absl::Status tail_failure() const {
    const bool is_current = !queue_.empty() || !requesting_tail_;
    return !tail_ && failures_ > 0 && is_current ? last_failure_ : absl::OkStatus();
  }
  // Returns true if the last queued record is in the spool or was loaded from it.
  bool ends_spooled() const {
    return queue_.empty() ? spill_policy_.spooling() : queue_.back().spooled;
  }

  // Checks deadlines and timeouts, and returns all work that is due. Never runs callbacks.
  Output Poll(Duration now);

  const std::optional<AppendTail>& tail() const { return tail_; }
  ClientId client() const { return client_; }
  bool idle() const { return queue_.idle(); }
  uint64_t queued_bytes() const { return queue_.bytes(); }
  // Sets only the two counts.
  PendingBytes FindPendingBytes(uint64_t spooled_bytes) const;
  // Returns the value for OpenTailRequest.returned_bytes. With a spool, no record is at risk.
  uint64_t ReturnedBytes() const;
  // Returns how many bytes certainly fit into the current chunk after the queue, for a file known
  // to have `file_bytes`. Returns 0 if the chunk is full or has failed, and the maximum if no chunk
  // has been requested yet. A chunk that failed because its primary was unreachable counts again if
  // another file has recovered from the same kind of failure since (at `last_recovery`). Otherwise
  // a program with a thousand files would wait for their recoveries one after the other.
  uint64_t RoomInChunk(uint64_t file_bytes, Duration last_recovery = Duration::min()) const;
  // Returns how many bytes fit into the current and the reserved chunk after the queue. Returns 0
  // without a recent reservation, and after any failure.
  uint64_t RoomWithReservation(uint64_t file_bytes, Duration now) const;
  // Returns true if there is no tail because the last one's primary became unreachable, and nothing
  // else has failed.
  bool is_cut_off() const {
    return !tail_ && failures_ == 1 && failed_tail_.failed_reason == v1::UNREACHABLE;
  }
  // Returns true if the tail has been given work, or has acknowledged some, after this time.
  bool IsProgressing(Duration since) const { return tail_ && last_progress_ > since; }
  // Returns true if a queued batch has been sent, and so may be in the file.
  bool in_doubt() const;
  AppendQueueReport Report(Duration now) const;
  // Returns the failure that the queued batches are being retried after, or OK.
  absl::Status retry_cause() const {
    return failures_ > 0 && !queue_.empty() ? last_failure_ : absl::OkStatus();
  }
  // Returns when Poll should be called again if no event arrives. Requires !idle().
  Duration NextWake(Duration now) const;
  absl::Status CheckInvariants() const {
    APPENDFS_INVARIANT(tail_ || queue_.in_flight() == 0);
    APPENDFS_INVARIANT(last_returned_ <= queue_.last_record());
    return queue_.CheckInvariants();
  }

 private:
  using Batch = AppendBatches::Batch;

  bool has_several_senders() const { return senders_ != nullptr && senders_->has_several_ids(); }
  ClientId SenderOf(const Batch& batch) const {
    return has_several_senders() ? senders_->SenderOf(batch.sequence) : client_;
  }
  void SkipDelivered();
  void FollowSender();
  void SwitchClient(ClientId client, bool has_expired);
  bool LeavesChunk(size_t bytes) const;
  bool FitsAfterInFlight(const Batch& batch) const;
  bool ClosesChunk();
  Duration SpillTime() const;
  Duration TailCheckTime() const {
    return std::min(last_progress_, primary_silent_since_) + options_.check_tail_after;
  }
  void Complete(Batch& batch, absl::StatusOr<FileOffset> outcome);
  void FailFrom(size_t index, const absl::Status& status);
  void FailConditional(size_t index, const absl::Status& status);
  void FailOne(size_t index, const absl::Status& status);
  void OnRefusal(const absl::Status& status, Duration now);
  void OnSealed(const v1::ClientMemory& accepted, const absl::Status& why);
  void ResolveDoubts(const v1::ClientMemory& accepted, const absl::Status& refusal);
  void OnGrantRefused(size_t index, const absl::Status& why, Duration now);
  void LoseTail(Reason reason, const absl::Status& why, Duration now);
  void AbandonSent(const char* why);
  // With a spool, the queue moves there before a call times out, and SpoolWaiters ends the call.
  Duration NextCallDeadline() const {
    return spill_policy_.possible() ? Duration::max() : queue_.next_call_deadline();
  }
  void CheckTimeout(Duration now);
  void SendBatches(Output& output, Duration now);
  void MaybeRequestTail(Output& output, Duration now);
  void MaybeReserve(Output& output, Duration now);

  const AppenderOptions options_;
  const BatchSenders* const senders_;  // client ids of spooled batches; null without a spool
  ClientId client_;
  Sequence newest_sent_;  // highest sequence number sent under client_
  SendPolicy send_policy_{options_};
  SpillPolicy spill_policy_;
  AppendBatches queue_;
  uint64_t last_returned_ = 0;  // the last record whose write returned before its outcome

  std::optional<AppendTail> tail_;
  ChunkSpaceEstimate space_;      // estimated free space in the tail chunk
  bool ending_ = false;           // the next batch closes tail_
  absl::Status full_;             // an error if tail_ is full; drop tail_ once nothing is in flight
  bool needs_grant_ = false;      // sending to tail_ is paused until a new grant arrives
  OpenTailParams failed_tail_;    // the tail that failed last
  OpenTailParams in_doubt_tail_;  // the tail that batches in doubt may still reach
  bool requesting_tail_ = false;
  Duration lost_at_{};          // when the last tail failed
  Duration next_request_at_{};  // earliest time for the next OpenTail request
  int failures_ = 0;            // consecutive failures of tails or tail requests
  absl::Status last_failure_;
  Duration last_progress_{};  // time of the last outcome, or of a send with nothing in flight
  Duration primary_silent_since_ = Duration::max();
  Sequence timed_;  // the batch whose commit time is being measured, if any
  Duration timed_since_{};
  std::optional<Duration> commit_time_;

  // The reservation of the chunk that follows `space_.chunk()`.
  struct Reservation {
    uint64_t bytes = 0;
    Duration until{};
    Duration next_request_at{};
  };
  Reservation reservation_;
};

}  // namespace appendfs
