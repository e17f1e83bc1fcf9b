#include "client/append/append_batches.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/append_errors.h"
#include "common/invariants.h"
#include "common/planted.h"
#include "common/util/crc32c.h"

namespace appendfs {

void AppendBatches::UseJournal(QueueJournal& journal, InodeId inode, ClientId client) {
  journal_ = &journal;
  inode_ = inode;
  client_ = client;
}

uint64_t AppendBatches::Restore(Duration now, bool abandons) {
  const uint64_t bytes_before = bytes_;
  for (const QueueJournal::SavedBatch& saved : journal_->Load(inode_)) {
    const QueueJournal::SavedRecord& first = saved.records.front();
    if (saved.sequence || !FitsOpenBatch(first.bytes.size(), first.expected))
      Open(first.bytes.size(), first.expected, now);
    for (const QueueJournal::SavedRecord& record : saved.records) {
      auto done = [journal = journal_,
                   handle = record.handle](const absl::StatusOr<FileOffset>& outcome) {
        if (handle != 0 && !outcome.ok() && !HasReason(outcome.status(), v1::SPOOLED))
          journal->OnLoadedRecordFailed(handle, outcome.status());
      };
      Append(record.bytes, done, record.entry, std::min(now, record.queued_at));
    }
    if (!saved.sequence || PLANTED(kRenumberRestored)) continue;
    Batch& batch = batches_.back();
    batch.closed = batch.lost_copy = true;
    batch.predecessor = PredecessorOf(batches_.size() - 1);
    batch.sequence = saved.sequence;
    if (abandons && saved.client != client_)
      Complete(batch, InDoubtError("the session at the master expired", absl::OkStatus()));
  }
  return bytes_ - bytes_before;
}

bool AppendBatches::FitsOpenBatch(size_t bytes, std::optional<FileOffset> expected) const {
  if (batches_.empty()) return false;
  const Batch& last = batches_.back();
  if (last.closed || last.size() + bytes > batch_bytes_) return false;
  if (last.expected.has_value() != expected.has_value()) return false;
  return !expected || *last.expected + last.size() == *expected;
}

void AppendBatches::Open(size_t bytes, std::optional<FileOffset> expected, Duration now) {
  if (!batches_.empty()) batches_.back().closed = true;
  Batch& batch = batches_.emplace_back();
  batch.expected = expected;
  batch.opened_at = now;
  batch.bytes = std::make_shared<BlockString>();
  batch.bytes->reserve(std::clamp<uint64_t>(last_batch_bytes_, bytes, batch_bytes_));
}

void AppendBatches::Add(std::string_view record, Appended done, const WriteContext& context,
                        Duration now) {
  Append(record, std::move(done), journal_ == nullptr ? 0 : AddToJournal(record, context, now),
         now);
  if (context.on_kept) batches_.back().records.back().on_kept = context.on_kept;
  batches_.back().records.back().parts = context.parts;
}

uint64_t AppendBatches::AddToJournal(std::string_view record, const WriteContext& context,
                                     Duration now) {
  const Batch& batch = batches_.back();
  if (!batch.expected) return journal_->Add(inode_, std::nullopt, record, context, now);
  return journal_->Add(inode_, *batch.expected + batch.size(), record, context, now);
}

void AppendBatches::Append(std::string_view record, Appended done, uint64_t entry,
                           Duration queued_at) {
  Batch& batch = batches_.back();
  batch.first_queued = batch.records.empty() ? queued_at : std::min(batch.first_queued, queued_at);
  batch.written.monotonic = std::max(batch.written.monotonic, queued_at);
  if (batch.entries.first == 0) batch.entries.first = entry;
  batch.entries.last = entry;
  batch.records.push_back(
      {static_cast<uint32_t>(batch.bytes->size()), std::move(done), ++records_});
  batch.records.back().queued_at = queued_at;
  batch.bytes->append(record);
  batch.crc32c = ExtendCrc32c(batch.crc32c, record);
  bytes_ += record.size();
}

void AppendBatches::AddFailed(const absl::Status& status, Appended done) {
  if (!batches_.empty()) batches_.back().closed = true;
  Batch& batch = batches_.emplace_back();
  batch.closed = true;
  batch.records.push_back({0, std::move(done), ++records_});
  batch.outcome = status;
}

void AppendBatches::SetCallDeadline(Duration deadline) {
  batches_.back().records.back().call_deadline = deadline;
  next_call_deadline_ = std::min(next_call_deadline_, deadline);
}

void AppendBatches::Flush(FlushCallback done) {
  if (batches_.empty()) {
    flushes_.push_back(std::move(done));
    return;
  }
  next_call_deadline_ = std::min(next_call_deadline_, done.deadline());
  batches_.back().flushes.push_back(std::move(done));
  ++flushes_waiting_;
}

void AppendBatches::FlushToSpool(FlushCallback done, Duration spool_by) {
  Batch& last = batches_.back();
  last.spool_flushes.push_back(std::move(done));
  last.spool_by = std::min(last.spool_by, spool_by);
  ++flushes_waiting_;
}

void AppendBatches::Load(SpooledBatch batch) {
  size_t at = 0;
  while (at < batches_.size() && batches_[at].spooled) ++at;
  Batch& loaded = *batches_.emplace(batches_.begin() + static_cast<std::ptrdiff_t>(at));
  loaded.sequence = batch.sequence;
  loaded.expected = batch.expected;
  loaded.spooled_bytes = std::move(batch.bytes);
  loaded.crc32c = batch.crc32c;
  loaded.written = batch.written;
  loaded.stamps = std::move(batch.stamps);
  loaded.spooled = loaded.closed = true;
  loaded.predecessor = PredecessorOf(at);
  next_ = std::min(next_, at);
  bytes_ += loaded.size();
}

const AppendBatches::Batch* AppendBatches::Next() {
  while (next_ < batches_.size() && batches_[next_].outcome) ++next_;
  return next_ < batches_.size() ? &batches_[next_] : nullptr;
}

const AppendBatches::Batch& AppendBatches::NumberNext() {
  Batch& batch = batches_[next_];
  batch.closed = true;
  if (!batch.sent()) {
    batch.predecessor = PredecessorOf(next_);
    AssignSequence(batch);
    last_batch_bytes_ = batch.size();
  }
  return batch;
}

void AppendBatches::AssignSequence(Batch& batch) {
  batch.sequence = sequences_.Next();
  if (batch.entries.first != 0)
    journal_->SetSequence(inode_, batch.entries, batch.sequence, client_);
}

void AppendBatches::ClearSequence(Batch& batch) {
  batch.sequence = batch.predecessor = Sequence();
  if (batch.entries.first != 0) journal_->ClearSequence(inode_, batch.entries);
}

const AppendBatches::Batch& AppendBatches::SendNext() {
  NumberNext();
  Batch& batch = batches_[next_];
  if (batch.stamps.empty() && !batch.spooled)
    batch.stamps = stamper_.ForSending(batch.records, batch.size());
  batch.in_flight = true;
  batch.refused = false;
  ++batch.unanswered_sends;
  ++in_flight_;
  in_flight_bytes_ += batch.size();
  ++next_;
  return batch;
}

void AppendBatches::Resend(size_t from) {
  for (size_t i = from; i < next_; ++i) ClearInFlight(batches_[i]);
  if (PLANTED(kResendRecut) && from < next_) batches_.back().closed = false;
  next_ = std::min(next_, from);
}

void AppendBatches::RefusedFrom(size_t from) {
  for (size_t i = from; i < next_; ++i) {
    batches_[i].refused = true;
    batches_[i].lost_copy = false;
    batches_[i].unanswered_sends = 0;
  }
  Resend(from);
}

void AppendBatches::OnTailLost() {
  Resend(0);
  for (Batch& batch : batches_) batch.lost_copy |= std::exchange(batch.unanswered_sends, 0) > 0;
}

void AppendBatches::ForgetAccepted() {
  last_accepted_ = Sequence();
  RelinkPredecessors(0);
}

void AppendBatches::OnNewClient(ClientId client) {
  client_ = client;
  Resend(0);
  ForgetAccepted();
  for (Batch& batch : batches_) batch.unanswered_sends = 0;
}

void AppendBatches::RelinkPredecessors(size_t from) {
  for (size_t i = from; i < batches_.size(); ++i)
    if (batches_[i].sent()) batches_[i].predecessor = PredecessorOf(i);
}

Sequence AppendBatches::PredecessorOf(size_t index) const {
  while (index-- > 0) {
    const Batch& before = batches_[index];
    if (before.outcome && !before.outcome->ok()) continue;
    if (before.sent()) return std::max(last_accepted_, before.sequence);
    break;
  }
  return last_accepted_;
}

void AppendBatches::ClearInFlight(Batch& batch) {
  if (!batch.in_flight) return;
  batch.in_flight = false;
  --in_flight_;
  in_flight_bytes_ -= batch.size();
}

void AppendBatches::ReleaseFlushes(const Batch& batch) {
  flushes_waiting_ -= static_cast<int>(batch.flushes.size() + batch.spool_flushes.size());
}

void AppendBatches::Complete(Batch& batch, absl::StatusOr<FileOffset> outcome) {
  ClearInFlight(batch);
  batch.closed = true;
  if (batch.entries.first != 0)
    journal_->Complete(inode_, std::exchange(batch.entries, {}), outcome.status());
  batch.outcome = std::move(outcome);
}

void AppendBatches::TakeCompletions(std::vector<AppendCompletion>& answers,
                                    std::vector<Shipped>& shipped, std::vector<Flusher>& flushes) {
  // Completed batches that follow batches from the spool need not wait for them.
  for (size_t at = 0; at < batches_.size();) {
    Batch& batch = batches_[at];
    if (!batch.outcome && !batch.spooled) break;
    if (!batch.outcome || (batch.spooled && at > 0)) {
      ++at;
      continue;
    }
    bytes_ -= batch.size();
    if (batch.spooled) {
      shipped.push_back({batch.sequence, batch.size(), *std::move(batch.outcome), batch.unproven});
    } else {
      ReleaseFlushes(batch);
      // A success proves that the spooled batches before it were stored too. A failure does not, so
      // its flushes keep waiting for the spool.
      if (at > 0 && !batch.outcome->ok()) {
        for (FlushCallback& done : std::exchange(batch.flushes, {}))
          flushes.push_back({std::move(done)});
        for (FlushCallback& done : std::exchange(batch.spool_flushes, {}))
          flushes.push_back({std::move(done), /*to_spool=*/true});
      }
      std::ranges::move(batch.spool_flushes, std::back_inserter(batch.flushes));
      answers.push_back({*std::move(batch.outcome), std::move(batch.records),
                         std::move(batch.flushes), batch.size()});
    }
    batches_.erase(batches_.begin() + static_cast<std::ptrdiff_t>(at));
    if (next_ > at) --next_;
  }
  if (batches_.empty() && !flushes_.empty()) {
    AppendCompletion due;
    due.flushes = std::exchange(flushes_, {});
    answers.push_back(std::move(due));
  }
}

std::optional<AppendCompletion> AppendBatches::Interrupt(uint64_t record, const absl::Status& why) {
  for (Batch& batch : batches_) {
    if (batch.outcome || batch.records.empty() || batch.records.back().id < record) continue;
    auto found = std::ranges::find(batch.records, record, &AppendCompletion::Record::id);
    if (found == batch.records.end()) return std::nullopt;
    if (!CanWithdraw(batch, record)) return CompleteInDoubt(*found, why);
    AppendCompletion answer;
    answer.outcome = why;
    answer.bytes = batch.size() - found->start;
    answer.records.push_back(std::move(*found));
    batch.records.pop_back();
    if (batch.entries.first != 0) journal_->Withdraw(inode_, batch.entries.last);
    batch.bytes->resize(answer.records.back().start);
    batch.crc32c = ExtendCrc32c(0, *batch.bytes);
    batch.stamps.clear();
    bytes_ -= answer.bytes;
    // The empty batch was never sent. It only stays to carry its flush callbacks.
    if (batch.records.empty()) Complete(batch, why);
    return answer;
  }
  return std::nullopt;
}

void AppendBatches::ExpireCalls(Duration now, const absl::Status& cause,
                                std::vector<AppendCompletion>& answers) {
  next_call_deadline_ = Duration::max();
  const auto is_late = [&](Duration deadline) {
    if (deadline > now) next_call_deadline_ = std::min(next_call_deadline_, deadline);
    return deadline <= now;
  };
  for (Batch& batch : batches_) {
    for (size_t i = 0; i < batch.records.size(); ++i) {
      AppendCompletion::Record& record = batch.records[i];
      if (!is_late(record.call_deadline)) continue;
      if (batch.outcome) {  // only the order of the callbacks has delayed it
        answers.push_back({*batch.outcome});
        answers.back().records.push_back(std::move(record));
        batch.records.erase(batch.records.begin() + static_cast<std::ptrdiff_t>(i--));
      } else if (record.on_kept && !CanWithdraw(batch, record.id)) {
        record.call_deadline = Duration::max();
        answers.emplace_back().flushes.emplace_back(std::exchange(record.on_kept, nullptr));
      } else if (std::optional<AppendCompletion> answer =
                     Interrupt(record.id, NotSentError(cause))) {
        if (HasReason(answer->outcome.status(), v1::IN_DOUBT))
          answer->outcome = StillQueuedError(cause);
        answers.push_back(*std::move(answer));
      }
    }
    for (FlushCallback& flush : std::exchange(batch.flushes, {})) {
      if (!is_late(flush.deadline())) {
        batch.flushes.push_back(std::move(flush));
        continue;
      }
      flush.Fail(StillQueuedError(cause));
      answers.emplace_back().flushes.push_back(std::move(flush));
      --flushes_waiting_;
    }
  }
}

std::vector<AppendBatches::Spilled> AppendBatches::Spill() {
  std::vector<Spilled> spilled;
  std::deque<Batch> rest;
  size_t sent = 0;  // batches in `rest` that were sent to the current tail
  for (size_t i = 0; i < batches_.size(); ++i) {
    Batch& batch = batches_[i];
    const bool answered = batch.outcome.has_value();
    if (batch.spooled || answered) {
      if (answered && !spilled.empty()) {  // this batch's flushes also cover the spilled ones
        ReleaseFlushes(batch);
        std::ranges::move(std::exchange(batch.flushes, {}),
                          std::back_inserter(spilled.back().flushes));
        std::ranges::move(std::exchange(batch.spool_flushes, {}),
                          std::back_inserter(spilled.back().spool_flushes));
      }
      if (i < next_) ++sent;
      rest.push_back(std::move(batch));
      continue;
    }
    ClearInFlight(batch);
    ReleaseFlushes(batch);
    bytes_ -= batch.size();
    if (!batch.sent()) AssignSequence(batch);
    const auto records = static_cast<uint32_t>(batch.records.size());
    const Duration span = batch.written.monotonic - batch.first_queued;
    batch.written.span_ms = static_cast<uint32_t>(span / std::chrono::milliseconds(1) + 1);
    if (batch.stamps.empty())
      batch.stamps = stamper_.ForSpool(batch.records, batch.size(), batch.written);
    spilled.push_back({{batch.sequence, batch.expected, batch.payload(), batch.crc32c, records,
                        batch.written, std::move(batch.stamps)},
                       std::move(batch.records),
                       std::move(batch.flushes),
                       std::move(batch.spool_flushes),
                       batch.opened_at});
  }
  batches_ = std::move(rest);
  next_ = sent;
  return spilled;
}

std::optional<size_t> AppendBatches::Find(Sequence sequence) const {
  for (size_t i = 0; i < batches_.size(); ++i)
    if (batches_[i].sent() && batches_[i].sequence == sequence) return i;
  return std::nullopt;
}

const AppendBatches::Batch* AppendBatches::FirstQueued() const {
  for (const Batch& batch : batches_)
    if (!batch.spooled && !batch.outcome) return &batch;
  return nullptr;
}

absl::Status AppendBatches::CheckInvariants() const {
  APPENDFS_INVARIANT(next_ <= batches_.size());
  uint64_t bytes = 0, in_flight_bytes = 0;
  int in_flight = 0;
  size_t flushes = 0;
  for (size_t i = 0; i < batches_.size(); ++i) {
    const Batch& batch = batches_[i];
    APPENDFS_INVARIANT(!batch.spooled || i == 0 || batches_[i - 1].spooled);
    // A retry must have the same bytes, so only the last, unsent batch takes records.
    APPENDFS_INVARIANT(batch.closed || (i + 1 == batches_.size() && !batch.sent()));
    APPENDFS_INVARIANT(!batch.in_flight || (batch.in_doubt() && i < next_));
    bytes += batch.size();
    in_flight += batch.in_flight ? 1 : 0;
    in_flight_bytes += batch.in_flight ? batch.size() : 0;
    flushes += batch.flushes.size() + batch.spool_flushes.size();
  }
  APPENDFS_INVARIANT(bytes == bytes_ && std::cmp_equal(flushes, flushes_waiting_));
  APPENDFS_INVARIANT(in_flight == in_flight_ && in_flight_bytes == in_flight_bytes_);
  return absl::OkStatus();
}

}  // namespace appendfs
