#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "client/append/appender_core.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// The callbacks that wait for one file's batches in the spool: those of records, until they are
// delivered or time out, and those of flushes. Owned by an Appender, which serialises the calls.
// Methods append the completions that are ready to `due`.
class SpoolWaiters {
 public:
  using Completion = AppenderCore::Completion;
  using Completions = std::vector<Completion>;

  explicit SpoolWaiters(Duration timeout) : timeout_(timeout) {}

  // Takes over the callbacks of a batch that moves to the spool.
  void Add(AppenderCore::Spilled& spilled, Duration now, Completions& due);
  // Flush waits until all batches up to `newest` are delivered, and FlushToSpool until they are
  // durable in the spool. Both are bounded by the timeout.
  void Flush(Sequence newest, AppenderCore::FlushCallback done, Duration now);
  void FlushToSpool(Sequence newest, AppenderCore::FlushCallback done, Duration now,
                    Completions& due);

  void OnDurable(Sequence newest, Completions& due);
  void OnShipped(const AppenderCore::Shipped& shipped, Completions& due);
  // Fails the callbacks that wait for a batch that the spool's disk has lost. Those that wait only
  // for earlier batches keep waiting.
  void OnLost(Sequence sequence, const absl::Status& why, Completions& due);
  // Ends all waits, because the batches up to `newest` will not be delivered. Flushes fail with
  // `why`. Records complete as SPOOLED, so that a later write does not fail because of them.
  void OnAbandoned(Sequence newest, const absl::Status& why, Completions& due);
  void Expire(Duration now, Completions& due);
  // Completes all callbacks now, as if they had timed out.
  void EndAll(Completions& due) { Expire(Duration::max(), due); }
  // Completes an interrupted record with IN_DOUBT; see AppenderCore::Interrupt.
  std::optional<Completion> Interrupt(uint64_t record, const absl::Status& why);

  bool empty() const { return records_.empty() && flushes_.empty() && spool_flushes_.empty(); }
  // Returns when Expire should be called next. Requires !empty().
  Duration NextWake() const;

 private:
  // If more records of a file are waiting, the oldest durable ones complete before their timeout.
  static constexpr uint64_t kMaxRecords = 50'000;

  struct Records {
    Sequence sequence;
    Duration deadline{};
    std::vector<Completion::Record> records;
  };
  struct Flusher {
    Sequence newest;
    Duration deadline{};
    AppenderCore::FlushCallback done;
  };
  void CompleteUndelivered(Records records, Completions& due);

  const Duration timeout_;
  Sequence durable_;  // batches up to this sequence number are durable in the spool
  // The waiting records and flushes. Each queue is sorted by batch sequence number.
  std::deque<Records> records_;
  std::deque<Flusher> flushes_, spool_flushes_;
  uint64_t waiting_records_ = 0;
};

}  // namespace appendfs
