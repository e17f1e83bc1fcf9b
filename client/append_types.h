#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>

#include "common/buffer.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// The chunk that appends currently go to, as described by the master. An appender counts all
// offsets from the start of the log, so that a rotation is an ordinary rollover for it.
struct AppendTail {
  ChunkHandle handle;
  Epoch epoch;
  ServerId primary;
  std::string address;  // host:port of the primary
  // The size that the file has when this chunk is full.
  uint64_t file_bytes = std::numeric_limits<uint64_t>::max();
  uint64_t begins_at = 0;   // file offset of the chunk's first byte
  std::string grant;        // capability token (v1::Chunk); empty unless the client is a guest
  uint64_t log_offset = 0;  // offset of the file's first byte, from which the primary counts

  bool Same(const AppendTail& other) const {
    return handle == other.handle && epoch == other.epoch;
  }
};

// Parameters of an OpenTail request to the master. If they name a failed tail, the master replaces
// it. With GRANT_OUTDATED the tail is healthy and only needs a grant that its primary accepts.
struct OpenTailParams {
  ChunkHandle failed_handle;  // if unset, the master just returns the current tail
  Epoch failed_epoch;
  Reason failed_reason = v1::REASON_UNSPECIFIED;
};

// One batch to be sent to a primary. Its bytes, checksum, sequence and predecessor are the same on
// every retry; only the grant may be newer.
struct OutgoingBatch {
  ChunkHandle handle;
  Epoch epoch;
  Sequence sequence;
  Sequence predecessor;
  std::optional<FileOffset> expected;
  Buffer payload;
  uint32_t crc32c = 0;
  Duration queued_at{};  // monotonic time when the batch's first record was queued
  bool closes = false;   // last batch of this chunk; later ones go to the next chunk
  std::string grant;     // capability token, copied from AppendTail::grant
  std::string stamps{};  // encoded (common/stamps.h); may be empty
};

// When a program wrote the last record of a batch.
struct WriteTime {
  static constexpr Duration kUnknown = Duration::min();

  uint64_t wall_ns = 0;           // set by the spool
  Duration monotonic = kUnknown;  // unknown if an earlier process has spooled the batch
  uint32_t span_ms = 0;           // the first record is less than this much older; 0 if unknown
  bool is_by_own_clock = false;   // the stamps were made before the cluster's time was known
};

// A batch as stored in a spool. Its boundaries and sequence number are final, however often and by
// whichever process it is sent.
struct SpooledBatch {
  Sequence sequence;
  std::optional<FileOffset> expected;
  Buffer bytes;
  uint32_t crc32c = 0;
  uint32_t records = 0;
  WriteTime written{};
  std::string stamps{};  // encoded (common/stamps.h)
};

// Maps a spool's batches to the client ids that they are sent under. A batch keeps the id under
// which it was numbered, because primaries deduplicate by (client id, sequence). Thread-safe.
class BatchSenders {
 public:
  virtual ~BatchSenders() = default;
  // Returns false as long as all batches use the current id. Once true, it stays true.
  virtual bool has_several_ids() const = 0;
  // Returns the client id for the batch; an empty `sequence` means a batch that has no number yet.
  // Returns no id if the batch must not be sent, because another copy of the spool has delivered
  // everything and closed its session.
  virtual ClientId SenderOf(Sequence sequence) const = 0;
};

// Issues the sequence numbers of one client's batches, across all its files. Numbers increase and
// are never reused, so a file that is closed and reopened continues above its earlier batches.
class SequenceSource {
 public:
  explicit SequenceSource(Sequence first = Sequence(1)) : next_(first.value()) {}
  Sequence Next() { return Sequence(next_.fetch_add(1, std::memory_order_acquire)); }
  // Issues `count` consecutive numbers, and returns the number before the first of them.
  Sequence Reserve(uint64_t count) { return Sequence(next_.fetch_add(count) - 1); }
  // Advances the next sequence number to `first`, unless it is already higher.
  void SkipTo(Sequence first) {
    uint64_t next = next_.load();
    while (next < first.value() && !next_.compare_exchange_weak(next, first.value())) {
    }
  }

 private:
  std::atomic<uint64_t> next_;
};

// Younger records also pass through the spool of a healthy cluster, above all of a distant one, and
// are no reason for a warning.
inline constexpr std::chrono::milliseconds kBacklogAge{1000};

// A size that one file of a log is known to have.
struct StoredEnd {
  uint64_t file_begin = 0;  // the offset of that file in the log
  uint64_t size = 0;
  auto operator<=>(const StoredEnd&) const = default;
};

// The records of one log that this client has queued or spooled.
struct PendingBytes {
  uint64_t bytes = 0;
  uint64_t in_doubt = 0;    // those among them that may be in the file already
  StoredEnd follows;        // an end that includes none of them
  bool is_timely = false;   // none is late, and no quota is about to stop them
  bool is_blocked = false;  // a quota or a full cluster has stopped them, perhaps for good
};

}  // namespace appendfs
