#include "client/append/appender_core.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <utility>

#include "client/append/append_batches.h"
#include "client/append_errors.h"
#include "common/planted.h"
#include "common/status.h"
#include "common/str_cat.h"
#include "proto/types.pb.h"

namespace appendfs {
namespace {

// Returns the outcome of a pending batch after its file was sealed. `accepted` lists the client's
// last batches in the file; a batch that is newer or different is not in it and fails with
// `sealed`.
absl::StatusOr<FileOffset> OutcomeInSealedFile(const AppendBatches::Batch& batch,
                                               const v1::ClientMemory& accepted,
                                               const absl::Status& sealed) {
  if (!batch.sent() || accepted.outcomes().empty()) return sealed;
  if (batch.spooled && batch.sequence.value() < accepted.outcomes(0).sequence())
    return MakeError(v1::SEQUENCE_FORGOTTEN, "later batches are already in the file");
  // A missing length or checksum cannot contradict the sequence number.
  for (const v1::ClientMemory::Outcome& one : accepted.outcomes())
    if (one.sequence() == batch.sequence.value() &&
        (one.length() == 0 || one.length() == batch.size()) &&
        (!one.has_crc32c() || one.crc32c() == batch.crc32c))
      return FileOffset(one.offset());
  return sealed;
}

// Converts an expected offset for the tail's primary. One in an earlier file can never match.
std::optional<FileOffset> InFileOf(const AppendTail& tail, std::optional<FileOffset> expected) {
  if (!expected) return std::nullopt;
  return FileOffset(expected->bytes() < tail.log_offset ? UINT64_MAX
                                                        : expected->bytes() - tail.log_offset);
}

// Returns the delay before the next OpenTail request, which grows exponentially with `failures`.
Duration RetryDelay(int failures) {
  return std::chrono::milliseconds(failures <= 1 ? 0 : std::min(10 << std::min(failures, 8), 1000));
}
constexpr Duration kMaxGrantBackoff = std::chrono::milliseconds(200);
constexpr int kMaxDenials = 3;  // after this many denials in a row, a new grant will not help
// How long FlushToSpool waits for the cluster before it moves the queue to the spool. This is less
// than its caller may be kept waiting.
constexpr Duration kSpoolFlushDelay = std::chrono::milliseconds(50);
// The next chunk is reserved once the current one has room for only this many more queues. So the
// longer a writer would have to wait for its queue, the earlier it gets the reservation.
constexpr uint64_t kReserveQueuesAhead = 8;
// A reservation is also the evidence that there is a master to allocate the chunk, so the client
// relies on it only briefly.
constexpr Duration kReservationValidity = std::chrono::seconds(5);
constexpr Duration kReservationRenewal = std::chrono::seconds(2);

// Returns true if the open batch should end here, because the next one then starts on a page
// boundary of the chunk. A chunkserver must copy a large batch that does not, to write it with
// direct I/O. The kernel splits a 1 MiB write from an unaligned buffer in two, and if the second
// part of one write joined the first of the next, all batches of the stream would be unaligned.
bool RegainsAlignment(const ChunkSpaceEstimate& space, const AppendBatches& queue) {
  constexpr uint64_t kChunkPageBytes = 4096;
  const uint64_t end =
      space.capacity() - space.FreeAfter(queue.bytes()) + space.Excess(queue.bytes(), 0);
  return end % kChunkPageBytes == 0 && queue.back().size() % kChunkPageBytes != 0;
}

}  // namespace

bool SendPolicy::MaySend(const Batch& batch, const AppendBatches& queue, bool end_known,
                         Duration now) const {
  const int in_flight = queue.in_flight();
  if (in_flight == 0)
    // A single record is sent immediately. A stream of records is batched first, because each batch
    // costs the whole cluster a round of messages and syncs.
    return batch.closed || queue.awaited() || now >= next_small_ ||
           batch.size() >= options_.small_batch_bytes;
  const uint64_t window = end_known ? options_.window_bytes : options_.batch_bytes;
  if (in_flight >= options_.window_batches || queue.in_flight_bytes() + batch.size() > window)
    return false;
  if (batch.closed) return true;
  if (queue.awaited() && in_flight < options_.eager_batches) return true;
  // The more batches are in flight, the larger the next one must be.
  uint64_t full =
      std::min(options_.small_batch_bytes << std::min(in_flight - 1, 4), options_.batch_bytes);
  return batch.size() >= full;
}

bool SendPolicy::IsAwaited(const Batch& batch, const AppendBatches& queue) const {
  // A writer that flushed the previous batch is probably about to flush this one.
  return queue.awaited() || next_small_ == Duration::zero() ||
         batch.size() >= options_.small_batch_bytes;
}

// Returns true if this is the first record that needs a new chunk. A chunk accepts a batch either
// whole or not at all, so this record must not share a batch with records that still fit.
bool AppenderCore::LeavesChunk(size_t bytes) const {
  return tail_ && space_.EndsBefore(bytes, queue_.bytes());
}

// If the chunk's free space is unknown, send one batch and let the primary decide.
bool AppenderCore::FitsAfterInFlight(const Batch& batch) const {
  return batch.size() <= space_.FreeAfter(queue_.in_flight_bytes()) ||
         (queue_.in_flight() == 0 && space_.unknown());
}

// Returns true if the batch that was just sent is the last one for this tail.
bool AppenderCore::ClosesChunk() {
  const uint64_t free_bytes = space_.FreeAfter(queue_.in_flight_bytes());
  if (ending_ || free_bytes == 0) return true;
  const uint64_t capacity = space_.capacity();
  if (options_.chunk_bytes > 0 && capacity >= options_.chunk_bytes && free_bytes < capacity / 64)
    return true;
  const Batch* next = queue_.Next();
  return next != nullptr && next->size() > free_bytes;
}

void AppenderCore::Refuse(const absl::Status& status, Appended done, Duration deadline) {
  queue_.AddFailed(status, std::move(done));
  queue_.SetCallDeadline(deadline);
}

bool AppenderCore::Queue(std::string_view record, std::optional<FileOffset> expected, Appended done,
                         Duration now, const WriteContext& context) {
  const Duration deadline = context.is_awaited ? now + options_.timeout : Duration::max();
  if (record.empty() || record.size() > options_.batch_bytes) {
    Refuse(record.empty() ? MakeError(v1::INVALID, "a record must have at least one byte")
                          : MakeError(v1::TOO_LARGE, StrCat("a record of ", record.size(),
                                                            " bytes exceeds the limit of ",
                                                            options_.batch_bytes, " bytes")),
           std::move(done), deadline);
    return true;
  }
  const bool fits = !LeavesChunk(record.size()) && queue_.FitsOpenBatch(record.size(), expected) &&
                    (queue_.back().size() + record.size() < options_.small_batch_bytes ||
                     !RegainsAlignment(space_, queue_));
  if (!fits) queue_.Open(record.size(), expected, now);
  queue_.Add(record, std::move(done), context, now);
  queue_.SetCallDeadline(deadline);
  if (context.relies_on_room) last_returned_ = queue_.last_record();
  if (!fits && spill_policy_.possible()) return true;  // Poll must set the timer for spooling
  // The first record needs a Poll even during the backoff before the next OpenTail request, because
  // an idle file has no timer running.
  if (!tail_) return !requesting_tail_ && (now >= next_request_at_ || queue_.size() == 1);
  return !fits || send_policy_.MaySend(queue_.back(), queue_, space_.end_known(), now);
}

void AppenderCore::Flush(FlushCallback done) {
  send_policy_.OnFlush();
  queue_.Flush(std::move(done));
}

void AppenderCore::FlushToSpool(FlushCallback done, Duration now, bool is_disk_faster) {
  if (queue_.empty() || !spill_policy_.possible()) return Flush(std::move(done));
  send_policy_.OnFlush();
  // Without a tail or with a condition, a refusal is likely enough that the caller should see it.
  const bool spills = is_disk_faster && tail_ && !queue_.back().expected;
  queue_.FlushToSpool(std::move(done), spills ? now : now + kSpoolFlushDelay);
}

bool AppenderCore::in_doubt() const {
  return std::any_of(queue_.begin(), queue_.end(),
                     [](const Batch& batch) { return batch.in_doubt(); });
}

PendingBytes AppenderCore::FindPendingBytes(uint64_t spooled_bytes) const {
  PendingBytes pending{.bytes = spooled_bytes};
  for (const Batch& batch : queue_) {
    if (!batch.spooled) pending.bytes += batch.size();
    if (batch.sent() && !batch.refused) pending.in_doubt += batch.size();
  }
  pending.in_doubt = std::min(pending.in_doubt, pending.bytes);
  return pending;
}

uint64_t AppenderCore::ReturnedBytes() const {
  if (spill_policy_.possible()) return 0;
  uint64_t bytes = 0;
  for (const Batch& batch : queue_)
    if (!batch.outcome && !batch.records.empty() && batch.records.front().id <= last_returned_)
      bytes += batch.size();
  return bytes;
}

uint64_t AppenderCore::RoomInChunk(uint64_t file_bytes, Duration last_recovery) const {
  if (!full_.ok() || needs_grant_) return 0;
  // The master ends a chunk early only if it has servers for the next one.
  const bool has_ended = ending_ && failures_ == 0;
  if (tail_ || has_ended || (is_cut_off() && last_recovery > lost_at_))
    return space_.FreeAfter(queue_.bytes(), file_bytes);
  return failed_tail_.failed_handle ? 0 : std::numeric_limits<uint64_t>::max();
}

uint64_t AppenderCore::RoomWithReservation(uint64_t file_bytes, Duration now) const {
  if (now >= reservation_.until || failures_ > 0 || needs_grant_) return 0;
  // A chunk ends where the next batch does not fit, or with less than 1/64 of it free.
  const uint64_t unusable = options_.batch_bytes + space_.capacity() / 64;
  // Other writers may have filled a chunk before the estimate says so.
  const bool has_ended = !tail_ || !full_.ok();
  const uint64_t for_next =
      has_ended ? queue_.bytes() : space_.Excess(queue_.bytes() + unusable, file_bytes);
  return reservation_.bytes - std::min(reservation_.bytes, for_next);
}

AppendQueueReport AppenderCore::Report(Duration now) const {
  AppendQueueReport report;
  for (const Batch& batch : queue_) report.records += batch.records.size();
  report.bytes = queue_.bytes();
  report.sent_batches = static_cast<uint64_t>(queue_.in_flight());
  if (const Batch* first = queue_.FirstQueued())
    report.waiting = std::chrono::duration_cast<std::chrono::milliseconds>(now - first->opened_at);
  if (tail_) {
    report.chunk = tail_->handle;
    report.epoch = tail_->epoch;
    report.primary = tail_->address;
  } else {
    report.chunk = failed_tail_.failed_handle;
    report.epoch = failed_tail_.failed_epoch;
  }
  report.failures = failures_;
  if (failures_ > 0 && !last_failure_.ok()) report.reason = std::string(last_failure_.message());
  if (report.reason.empty() && queue_.in_flight() > 0 &&
      now - last_progress_ >= options_.check_tail_after)
    report.reason = StrCat("chunkserver ", tail_ ? tail_->address : "", " is not responding");
  return report;
}

Duration AppenderCore::SpillTime() const {
  const Batch* first = spill_policy_.possible() ? queue_.FirstQueued() : nullptr;
  if (first == nullptr) return Duration::max();
  SpillPolicy::Queued queued{
      .since = first->first_queued, .whole = first->closed, .awaited = queue_.awaited()};
  for (const Batch& batch : queue_)
    if (!batch.outcome) queued.by = std::min(queued.by, batch.spool_by);
  return spill_policy_.Due(queued);
}

void AppenderCore::Complete(Batch& batch, absl::StatusOr<FileOffset> outcome) {
  batch.unproven = !outcome.ok() && !queue_.HasAcceptedAfter(batch.sequence);
  queue_.Complete(batch, std::move(outcome));
  if (batch.spooled) spill_policy_.OnAnswered();
}

void AppenderCore::FailFrom(size_t index, const absl::Status& status) {
  for (size_t i = index; i < queue_.size(); ++i)
    if (!queue_[i].outcome && (!queue_[i].spooled || IsPermanent(ReasonOf(status))))
      Complete(queue_[i], status);
}

// Fails one batch. The later batches are resent without it.
void AppenderCore::FailOne(size_t index, const absl::Status& status) {
  Complete(queue_[index], status);
  queue_.RelinkPredecessors(index + 1);
  queue_.Resend(index + 1);
}

// Fails a batch and all later ones that expect an offset. Unconditional appends do not depend on
// where the file ends, so they continue.
void AppenderCore::FailConditional(size_t index, const absl::Status& status) {
  for (size_t i = index + 1; i < queue_.size(); ++i)
    if (!queue_[i].outcome && queue_[i].expected && !queue_[i].spooled) Complete(queue_[i], status);
  FailOne(index, status);
}

// Handles an error that prevents sending any queued batch now.
void AppenderCore::OnRefusal(const absl::Status& status, Duration now) {
  if (spill_policy_.possible() && !IsPermanent(ReasonOf(status))) return RequestSpill(now);
  // The next request is for other batches. A backoff would drain the spool at a window per second.
  if (!queue_.empty() && queue_.front().spooled) next_request_at_ = now;
  Fail(status);
}

void AppenderCore::AbandonSent(const char* why) {
  for (Batch& batch : queue_) {
    if (batch.outcome) continue;
    if (!batch.in_doubt()) {
      // Reset the batch to unsent, so that it does not name an abandoned batch as its predecessor.
      if (!batch.spooled) queue_.ClearSequence(batch);
      continue;
    }
    if (!batch.spooled)
      Complete(batch, InDoubtError(StrCat(why, ": sequence=", batch.sequence, " client=", client_),
                                   last_failure_));
    in_doubt_tail_ = tail_ ? OpenTailParams{tail_->handle, tail_->epoch} : failed_tail_;
  }
}

// The primary rejected the batch before processing it, so the batches after it lack their
// predecessor and must be resent too.
void AppenderCore::OnGrantRefused(size_t index, const absl::Status& why, Duration now) {
  Batch& batch = queue_[index];
  if (--batch.unanswered_sends > 0) return;  // a retry with a newer grant is in flight
  batch.refused = !batch.lost_copy;
  if (!batch.in_flight) return;  // a resend is already scheduled
  queue_.Resend(index);
  for (size_t i = index; PLANTED(kRenumberRefused) && i < queue_.size(); ++i)
    queue_[i].sequence = Sequence();
  full_ = absl::OkStatus();  // the closing batch may be among those to resend
  needs_grant_ = true;
  ++failures_;
  last_failure_ = why;
  next_request_at_ = now + std::min(RetryDelay(failures_), kMaxGrantBackoff);
  if (HasReason(why, v1::ACCESS_DENIED) && failures_ > kMaxDenials) OnRefusal(why, now);
}

void AppenderCore::LoseTail(Reason reason, const absl::Status& why, Duration now) {
  // The master recovers a failed chunk, and allocates a new one only after a full chunk.
  if (!std::exchange(full_, absl::OkStatus()).ok()) reason = v1::CHUNK_FULL;
  failed_tail_ = {tail_->handle, tail_->epoch, reason};
  last_failure_ = why;
  queue_.OnTailLost();
  timed_ = Sequence();
  tail_.reset();
  lost_at_ = now;
  needs_grant_ = false;
  if (reason != v1::CHUNK_FULL && reason != v1::CHUNK_SEALED) ++failures_;
  next_request_at_ = now + RetryDelay(failures_);
}

void AppenderCore::OnTail(ClientId requested_as, const AppendTail& tail, Duration now) {
  requesting_tail_ = false;
  if (requested_as != client_) return;
  if (tail_ && tail_->Same(tail)) {  // the tail is still current
    tail_->grant = tail.grant;
    needs_grant_ = false;
    return;
  }
  bool failed_before =
      tail.handle == failed_tail_.failed_handle && tail.epoch == failed_tail_.failed_epoch;
  if (failed_before) {
    ++failures_;
    next_request_at_ = now + RetryDelay(failures_ + 1);
    return;
  }
  // The master has replaced the current tail.
  if (tail_) LoseTail(v1::STALE_EPOCH, absl::OkStatus(), now);
  if (tail.handle != space_.chunk()) reservation_ = {};
  space_.OnTail(tail);
  tail_ = tail;
  primary_silent_since_ = Duration::max();
  ending_ = false;
  in_doubt_tail_ = {};  // the new epoch fences late copies of batches in doubt
}

void AppenderCore::OnReserved(ChunkHandle after, uint64_t bytes, Duration requested_at) {
  if (after != space_.chunk()) return;
  reservation_.bytes = bytes;
  reservation_.until = requested_at + kReservationValidity;
}

void AppenderCore::OnTailError(const absl::Status& status, Duration now) {
  requesting_tail_ = false;
  if (const std::optional<v1::ClientMemory> accepted = AcceptedBeforeRefusal(status);
      accepted && ClientId(accepted->client_id()) == client_) {
    if (HasReason(status, v1::NOT_PERMITTED)) return OnSealed(*accepted, status);
    if (!tail_) ResolveDoubts(*accepted, status);
  }
  if (tail_ && !needs_grant_) {  // the request only checked whether the tail is current
    next_request_at_ = now + options_.check_tail_after / 2;
    return;
  }
  last_failure_ = status;
  ++failures_;
  next_request_at_ = now + std::max<Duration>(RetryDelay(failures_), std::chrono::milliseconds(20));
  if (!MayRetryTailRequest(status)) OnRefusal(status, now);
}

// Completes the pending batches after the file was sealed. No batch stays in doubt: one that the
// master does not list is not in the file, and a sealed file accepts nothing more.
void AppenderCore::OnSealed(const v1::ClientMemory& accepted, const absl::Status& why) {
  for (Batch& batch : queue_)
    if (!batch.outcome && SenderOf(batch) == client_)
      Complete(batch, OutcomeInSealedFile(batch, accepted, why));
}

// The file's last chunk is sealed, so a batch that the master does not list is not in the file, and
// no copy of it that is still in flight can be appended.
void AppenderCore::ResolveDoubts(const v1::ClientMemory& accepted, const absl::Status& refusal) {
  for (Batch& batch : queue_) {
    if (batch.outcome || !batch.in_doubt() || SenderOf(batch) != client_) continue;
    const absl::StatusOr<FileOffset> outcome = OutcomeInSealedFile(batch, accepted, refusal);
    if (outcome.ok()) queue_.OnAccepted(batch.sequence);
    // With a spool, a refused batch waits there for free space.
    if (outcome.ok() || (!batch.spooled && !spill_policy_.possible())) Complete(batch, outcome);
  }
}

void AppenderCore::Fail(const absl::Status& status) {
  AbandonSent("the append was not answered");
  FailFrom(0, status);
}

void AppenderCore::OnOutcome(ChunkHandle handle, Epoch epoch, Sequence sequence,
                             const absl::StatusOr<FileOffset>& outcome, Duration now) {
  if (timed_ && sequence >= timed_ && std::exchange(timed_, {}) == sequence && outcome.ok())
    commit_time_ = now - timed_since_;
  const std::optional<size_t> found = queue_.Find(sequence);
  if (!found || queue_[*found].outcome) return;  // the batch was abandoned or already completed
  const size_t index = *found;
  Batch& batch = queue_[index];
  if (outcome.ok()) {
    // A success is valid even from an older tail, because committed data stays.
    queue_.OnAccepted(sequence);
    space_.OnAppended(outcome->bytes() + batch.size());
    failures_ = 0;
    last_progress_ = now;
    primary_silent_since_ = Duration::max();
    Complete(batch, outcome);
    return;
  }
  if (!tail_ || tail_->handle != handle || tail_->epoch != epoch || batch.unanswered_sends == 0)
    return;  // ignore an error from an older tail
  Reason reason = ReasonOf(outcome.status());
  if (batch.spooled && IsPermanent(reason)) {
    last_progress_ = now;
    FailOne(index, outcome.status());
  } else if (batch.spooled && reason == v1::SEQUENCE_FORGOTTEN) {
    queue_.OnAccepted(sequence);
    last_progress_ = now;
    Complete(batch, outcome.status());
  } else if (spill_policy_.possible() &&
             (reason == v1::INVALID || reason == v1::SEQUENCE_FORGOTTEN)) {
    RequestSpill(now);  // Another writer may be using this client id. The spool keeps the bytes.
  } else if (!batch.spooled && reason == v1::EOF_MISMATCH) {
    last_progress_ = now;
    FailConditional(index, outcome.status());
  } else if (!batch.spooled && IsDefinite(reason)) {
    last_progress_ = now;
    FailFrom(index, outcome.status());
  } else if (reason == v1::SEQUENCE_FORGOTTEN) {
    Complete(batch, InDoubtError(StrCat("the primary no longer has the outcome of sequence=",
                                        sequence, " client=", client_),
                                 absl::OkStatus()));
  } else if (reason == v1::CHUNK_FULL) {
    full_ = outcome.status();
    queue_.RefusedFrom(index);
  } else if (IsGrantError(reason)) {
    OnGrantRefused(index, outcome.status(), now);
  } else if (reason == v1::CHECKSUM_MISMATCH && failures_ < 3) {
    ++failures_;
    --batch.unanswered_sends;
    queue_.Resend(index);
  } else if (reason == v1::PREDECESSOR_MISSING &&
             (batch.unanswered_sends > 1 || !batch.in_flight)) {
    // This copy followed a batch that was corrupted or had its grant rejected. A retry follows.
    --batch.unanswered_sends;
  } else {
    // An operator has force-sealed an earlier chunk and discarded acknowledged bytes. Late copies
    // cannot enter the next epoch, so the first batch there needs no predecessor.
    if (reason == v1::PREDECESSOR_MISSING && queue_.FollowsAccepted(batch)) queue_.ForgetAccepted();
    LoseTail(reason, outcome.status(), now);
  }
}

void AppenderCore::OnEnding(ChunkHandle handle, Epoch epoch) {
  if (tail_ && tail_->handle == handle && tail_->epoch == epoch) ending_ = true;
}

void AppenderCore::OnBroken(ChunkHandle handle, Epoch epoch, const absl::Status& why,
                            Duration now) {
  if (!tail_ || tail_->handle != handle || tail_->epoch != epoch) return;
  LoseTail(v1::UNREACHABLE, why, now);
}

void AppenderCore::OnSession(ClientId client) {
  if (client != client_ && !has_several_senders()) SwitchClient(client, /*has_expired=*/true);
}

void AppenderCore::SwitchClient(ClientId client, bool has_expired) {
  if (has_expired) {
    AbandonSent("the session at the master expired");
    // Sequence numbers of the new client id cannot fence late copies of the old id's batches. A new
    // epoch can: they enter the chunk either before it begins or never.
    failed_tail_ = in_doubt_tail_;
    if (failed_tail_.failed_handle) failed_tail_.failed_reason = v1::SESSION_EXPIRED;
  }
  client_ = client;
  newest_sent_ = timed_ = Sequence();
  tail_.reset();  // the master must confirm that the chunk still deduplicates for this id
  needs_grant_ = false;
  full_ = absl::OkStatus();
  queue_.OnNewClient(client);
  failures_ = 0;
  next_request_at_ = Duration::zero();
}

void AppenderCore::SkipDelivered() {
  bool has_skipped = false;
  for (Batch& batch : queue_) {
    if (batch.outcome || SenderOf(batch)) continue;
    Complete(batch, MakeError(v1::SEQUENCE_FORGOTTEN, "a copy of the spool has delivered it"));
    has_skipped = true;
  }
  // The primary would refuse a later batch that names a skipped one as its predecessor.
  if (has_skipped) queue_.RelinkPredecessors(0);
}

// A batch that was already sent changes its sender only if that session has expired.
void AppenderCore::FollowSender() {
  if (queue_.empty() || (spill_policy_.spooling() && !queue_.front().spooled)) return;
  const Batch& first = queue_.front();
  if (const ClientId sender = SenderOf(first); sender && sender != client_)
    SwitchClient(sender, first.sent() && first.sequence <= newest_sent_);
}

void AppenderCore::CheckTimeout(Duration now) {
  if (!tail_ || queue_.in_flight() == 0 || now - last_progress_ < options_.fail_tail_after) return;
  LoseTail(v1::UNREACHABLE,
           MakeError(v1::TIMED_OUT, StrCat("chunkserver ", tail_->address, " is not responding")),
           now);
}

void AppenderCore::SendBatches(Output& output, Duration now) {
  while (const Batch* next = queue_.Next()) {
    if (spill_policy_.spooling() && !next->spooled) return;
    if (!send_policy_.MaySend(*next, queue_, space_.end_known(), now)) return;
    if (!FitsAfterInFlight(*next)) {
      full_ = MakeError(v1::CHUNK_FULL,
                        StrCat("chunk=", tail_->handle, " is too full for the next batch"));
      return;
    }
    const bool is_awaited = send_policy_.IsAwaited(*next, queue_);
    // A backlog, or the batches behind a closed one, would be limited to a window per interval.
    const bool is_prompt = is_awaited || next->spooled || next->closed ||
                           options_.message_interval == Duration::zero();
    if (SenderOf(queue_.NumberNext()) != client_) return;
    output.awaited |= is_awaited;
    output.is_prompt |= is_prompt;
    if (queue_.in_flight() == 0) last_progress_ = now;
    send_policy_.OnSent(now);
    const Batch& batch = queue_.SendNext();
    // The interval is not the cluster's latency, and would make syncs prefer the spool.
    if (spill_policy_.possible() && is_prompt && !timed_ && batch.sequence > newest_sent_ &&
        batch.size() < options_.small_batch_bytes) {
      timed_ = batch.sequence;
      timed_since_ = now;
    }
    newest_sent_ = std::max(newest_sent_, batch.sequence);
    const bool closes = ClosesChunk();
    output.send.push_back({tail_->handle, tail_->epoch, batch.sequence, batch.predecessor,
                           InFileOf(*tail_, batch.expected), batch.payload(), batch.crc32c,
                           batch.spooled ? now : batch.opened_at, closes, tail_->grant,
                           queue_.StampsOf(batch)});
    if (!closes) continue;
    full_ = MakeError(v1::CHUNK_FULL, StrCat("chunk=", tail_->handle, " is nearly full"));
    return;
  }
}

void AppenderCore::MaybeRequestTail(Output& output, Duration now) {
  if (requesting_tail_ || now < next_request_at_ || queue_.empty()) return;
  if (!tail_) {
    output.tail_request = failed_tail_;
  } else if (needs_grant_) {
    output.tail_request = OpenTailParams{tail_->handle, tail_->epoch, v1::GRANT_OUTDATED};
  } else if (queue_.in_flight() > 0 && now >= TailCheckTime()) {
    output.tail_request = OpenTailParams{tail_->handle, tail_->epoch, v1::TIMED_OUT};
    next_request_at_ = now + options_.check_tail_after / 2;
  } else {
    return;
  }
  requesting_tail_ = true;
}

// With a spool, no write depends on the cluster's space. A small chunk means that a quota is almost
// used up.
void AppenderCore::MaybeReserve(Output& output, Duration now) {
  if (now < reservation_.next_request_at || spill_policy_.possible() || options_.chunk_bytes == 0 ||
      space_.capacity() < options_.chunk_bytes || queue_.bytes() < options_.small_batch_bytes ||
      space_.FreeAfter(queue_.bytes()) / kReserveQueuesAhead > queue_.bytes())
    return;
  reservation_.next_request_at = now + kReservationRenewal;
  output.reserve = true;
}

void AppenderCore::RequestSpill(Duration now) {
  if (queue_.FirstQueued() != nullptr) spill_policy_.SpillNow(now);
}

std::vector<AppenderCore::Spilled> AppenderCore::Spill() {
  std::vector<Spilled> spilled = queue_.Spill();
  for (const Spilled& one : spilled) {
    const WriteTime& written = one.batch.written;
    spill_policy_.OnSpilled(one.batch.sequence,
                            written.monotonic - std::chrono::milliseconds(written.span_ms));
  }
  return spilled;
}

void AppenderCore::OnLoaded(SpooledBatch batch) {
  spill_policy_.OnLoaded(batch.sequence);
  queue_.Load(std::move(batch));
}

void AppenderCore::AbandonSpooled(const absl::Status& why) {
  for (Batch& batch : queue_)
    if (batch.spooled && !batch.outcome) Complete(batch, why);
  spill_policy_.OnLoaded(spill_policy_.spooled());
  spill_policy_.OnShipped(spill_policy_.spooled());
  spill_policy_.OnAnswered();
}

std::optional<OpenTailParams> AppenderCore::ProbeTail(Duration now) {
  if (tail_ || requesting_tail_ || now < next_request_at_ || !queue_.empty()) return std::nullopt;
  if (const ClientId sender = SenderOf(Batch()); sender && sender != client_)
    SwitchClient(sender, /*has_expired=*/false);
  requesting_tail_ = true;
  return failed_tail_;
}

AppenderCore::Output AppenderCore::Poll(Duration now) {
  Output output;
  CheckTimeout(now);
  if (has_several_senders()) SkipDelivered();
  queue_.TakeCompletions(output.answers, output.shipped, output.flushes);
  if (now >= NextCallDeadline()) {
    queue_.ExpireCalls(now, retry_cause(), output.answers);
    // A withdrawn record may leave an empty batch.
    queue_.TakeCompletions(output.answers, output.shipped, output.flushes);
  }
  if (!output.shipped.empty()) spill_policy_.OnShipped(output.shipped.back().sequence);
  output.commit_time = std::exchange(commit_time_, std::nullopt);
  FollowSender();
  if (SpillTime() <= now) {
    output.spill = true;
    return output;
  }
  if (tail_ && full_.ok() && !needs_grant_) SendBatches(output, now);
  if (tail_ && full_.ok()) MaybeReserve(output, now);
  if (tail_ && !full_.ok() && queue_.in_flight() == 0)
    LoseTail(v1::CHUNK_FULL, absl::Status(full_), now);
  MaybeRequestTail(output, now);
  return output;
}

Duration AppenderCore::NextWake(Duration now) const {
  Duration wake = std::min({now + options_.timeout, NextCallDeadline(), SpillTime()});
  if (!requesting_tail_ && (!tail_ || needs_grant_))
    wake = std::min(wake, std::max(next_request_at_, now));
  if (tail_ && queue_.in_flight() > 0)
    wake = std::min(wake, std::max(TailCheckTime(), next_request_at_));
  if (tail_ && !needs_grant_ && queue_.in_flight() == 0 && !queue_.all_sent())
    wake = std::min(wake, send_policy_.next_small_batch_at());
  return std::max(wake, now + std::chrono::microseconds(200));
}

}  // namespace appendfs
