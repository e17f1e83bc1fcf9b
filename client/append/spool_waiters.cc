#include "client/append/spool_waiters.h"

#include <algorithm>
#include <utility>

#include "client/append_errors.h"

namespace appendfs {
namespace {

// Minimum time that the spool's disk gets to store a batch. After a process was paused, its queued
// records arrive here with their deadlines already expired.
constexpr Duration kMinDiskTimeout = std::chrono::seconds(1);

void Run(AppenderCore::FlushCallback flushed, SpoolWaiters::Completions& due) {
  due.emplace_back().flushes.push_back(std::move(flushed));
}

}  // namespace

void SpoolWaiters::Add(AppenderCore::Spilled& spilled, Duration now, Completions& due) {
  const Sequence sequence = spilled.batch.sequence;
  if (!spilled.records.empty()) {
    waiting_records_ += spilled.records.size();
    const Duration deadline = std::max(spilled.opened_at + timeout_, now + kMinDiskTimeout);
    records_.push_back({sequence, deadline, std::move(spilled.records)});
  }
  for (auto& flushed : spilled.flushes) Flush(sequence, std::move(flushed), now);
  for (auto& flushed : spilled.spool_flushes) FlushToSpool(sequence, std::move(flushed), now, due);
  while (waiting_records_ > kMaxRecords && records_.front().sequence <= durable_) {
    Records oldest = std::move(records_.front());
    records_.pop_front();
    CompleteUndelivered(std::move(oldest), due);
  }
}

void SpoolWaiters::Flush(Sequence newest, AppenderCore::FlushCallback done, Duration now) {
  flushes_.push_back({newest, now + timeout_, std::move(done)});
}

void SpoolWaiters::FlushToSpool(Sequence newest, AppenderCore::FlushCallback done, Duration now,
                                Completions& due) {
  if (newest <= durable_) return Run(std::move(done), due);
  spool_flushes_.push_back({newest, now + timeout_, std::move(done)});
}

void SpoolWaiters::OnDurable(Sequence newest, Completions& due) {
  durable_ = std::max(durable_, newest);
  while (!spool_flushes_.empty() && spool_flushes_.front().newest <= durable_) {
    Run(std::move(spool_flushes_.front().done), due);
    spool_flushes_.pop_front();
  }
}

void SpoolWaiters::OnShipped(const AppenderCore::Shipped& shipped, Completions& due) {
  while (!records_.empty() && records_.front().sequence <= shipped.sequence) {
    Completion& answer = due.emplace_back();
    answer.outcome = shipped.outcome;
    if (HasReason(shipped.outcome.status(), v1::SEQUENCE_FORGOTTEN))
      answer.outcome = InDoubtError("the append was accepted, but its offset is no longer known",
                                    absl::Status());
    answer.records = std::move(records_.front().records);
    waiting_records_ -= answer.records.size();
    records_.pop_front();
  }
  while (!flushes_.empty() && flushes_.front().newest <= shipped.sequence) {
    Run(std::move(flushes_.front().done), due);
    flushes_.pop_front();
  }
  OnDurable(shipped.sequence, due);
}

void SpoolWaiters::OnLost(Sequence sequence, const absl::Status& why, Completions& due) {
  const auto lost = std::ranges::find(records_, sequence, &Records::sequence);
  if (lost != records_.end()) {
    Completion& answer = due.emplace_back();
    answer.outcome = why;
    answer.records = std::move(lost->records);
    waiting_records_ -= answer.records.size();
    records_.erase(lost);
  }
  for (std::deque<Flusher>* flushers : {&flushes_, &spool_flushes_})
    while (!flushers->empty() && flushers->back().newest >= sequence) {
      flushers->back().done.Fail(why);
      Run(std::move(flushers->back().done), due);
      flushers->pop_back();
    }
}

void SpoolWaiters::OnAbandoned(Sequence newest, const absl::Status& why, Completions& due) {
  durable_ = std::max(durable_, newest);
  for (Records& records : std::exchange(records_, {})) CompleteUndelivered(std::move(records), due);
  for (std::deque<Flusher>* flushers : {&flushes_, &spool_flushes_})
    for (Flusher& flusher : std::exchange(*flushers, {})) {
      flusher.done.Fail(why);
      Run(std::move(flusher.done), due);
    }
}

void SpoolWaiters::CompleteUndelivered(Records records, Completions& due) {
  waiting_records_ -= records.records.size();
  Completion& answer = due.emplace_back();
  answer.records = std::move(records.records);
  answer.outcome =
      records.sequence <= durable_
          ? MakeError(
                v1::SPOOLED,
                "not on two servers in time; the record is in the spool and will be appended later")
          : InDoubtError("neither the cluster nor the spool's disk stored the append in time",
                         absl::Status());
}

void SpoolWaiters::Expire(Duration now, Completions& due) {
  while (!records_.empty() && records_.front().deadline <= now) {
    Records oldest = std::move(records_.front());
    records_.pop_front();
    CompleteUndelivered(std::move(oldest), due);
  }
  for (std::deque<Flusher>* flushers : {&flushes_, &spool_flushes_})
    while (!flushers->empty() && flushers->front().deadline <= now) {
      flushers->front().done.Fail(
          MakeError(v1::SPOOLED, "not on two servers yet; the spool has it"));
      Run(std::move(flushers->front().done), due);
      flushers->pop_front();
    }
}

std::optional<SpoolWaiters::Completion> SpoolWaiters::Interrupt(uint64_t record,
                                                                const absl::Status& why) {
  for (Records& waiting : records_) {
    if (waiting.records.back().id < record) continue;
    auto found = std::find_if(waiting.records.begin(), waiting.records.end(),
                              [record](const auto& one) { return one.id == record; });
    if (found == waiting.records.end()) return std::nullopt;
    return CompleteInDoubt(*found, why);
  }
  return std::nullopt;
}

Duration SpoolWaiters::NextWake() const {
  Duration wake = Duration::max();
  if (!records_.empty()) wake = records_.front().deadline;
  if (!flushes_.empty()) wake = std::min(wake, flushes_.front().deadline);
  if (!spool_flushes_.empty()) wake = std::min(wake, spool_flushes_.front().deadline);
  return wake;
}

}  // namespace appendfs
