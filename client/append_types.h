#pragma once

#include <atomic>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>

#include "common/buffer.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// The chunk appends go to now, as the master gave it.
struct AppendTail {
  ChunkHandle handle;
  Epoch epoch;
  ServerId primary;
  std::string address;  // of the primary, host:port
  // Where the chunk is full: the largest size of the file with it as the last.
  uint64_t file_bytes = std::numeric_limits<uint64_t>::max();
  uint64_t begins_at = 0;  // file offset of its first byte
  std::string grant;       // a guest's (v1::Chunk); of others empty

  bool Same(const AppendTail& other) const {
    return handle == other.handle && epoch == other.epoch;
  }
};

// What the master is asked for a tail with; a failed one is replaced. GRANT_OUTDATED: nothing is
// wrong with it, but its primary does not believe the grant.
struct TailQuestion {
  ChunkHandle failed_handle;  // none: just the present tail
  Epoch failed_epoch;
  Reason failed_reason = v1::REASON_UNSPECIFIED;
};

// One batch on its way to a primary. The bytes, checksum, sequence and
// predecessor of a batch are the same however often it is sent, its grant may be a newer one.
struct OutgoingBatch {
  ChunkHandle handle;
  Epoch epoch;
  Sequence sequence;
  Sequence predecessor;
  std::optional<FileOffset> expected;
  Buffer payload;
  uint32_t crc32c = 0;
  Duration queued_at{};  // its first record, monotonic
  bool closes = false;   // the chunk: what follows is for the next one
  std::string grant;     // the tail's
};

// A batch as a spool keeps it: cut and numbered for good, however often and by whomever it is sent.
struct SpooledBatch {
  Sequence sequence;
  std::optional<FileOffset> expected;
  Buffer bytes;
  uint32_t crc32c = 0;
  uint32_t records = 0;
};

// Maps a spool's batches to the client ids that they are sent under. A batch keeps the id under
// which it was numbered, because primaries deduplicate by (client id, sequence). Thread-safe.
class BatchSenders {
 public:
  virtual ~BatchSenders() = default;
  // False as long as all batches use the current id. Never turns false again.
  virtual bool has_several() const = 0;
  // An empty `sequence` stands for a batch that has no number yet. Returns no id if the batch must
  // not be sent, because another copy of the spool has emptied and closed its session.
  virtual ClientId SenderOf(Sequence sequence) const = 0;
};

// Numbers the batches of one client, over all its files: rising, never reused,
// so that a file closed and opened again goes on above what it sent before.
class SequenceSource {
 public:
  explicit SequenceSource(Sequence first = Sequence(1)) : next_(first.value()) {}
  Sequence Next() { return Sequence(next_.fetch_add(1, std::memory_order_acquire)); }
  // Continues at `first` unless the numbers have passed it already.
  void SkipTo(Sequence first) {
    uint64_t next = next_.load();
    while (next < first.value() && !next_.compare_exchange_weak(next, first.value())) {
    }
  }

 private:
  std::atomic<uint64_t> next_;
};

}  // namespace appendfs
