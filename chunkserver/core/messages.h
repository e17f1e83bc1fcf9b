#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/buffer.h"
#include "common/ids.h"
#include "common/status.h"
#include "proto/types.pb.h"

namespace appendfs {

// The messages that the state machines of the append protocol exchange with each other, with
// clients and with the master. proto/chunkserver.proto defines their wire format. Lengths and
// offsets are in bytes within the chunk, unless their type is FileOffset.

// Identifies a client's append stream on this server, for the lifetime of the stream.
using StreamId = StrongId<struct StreamTag>;

// A batch as a client sends it.
struct ClientBatch {
  ChunkHandle handle;
  Epoch epoch;
  ClientId client;
  Sequence sequence;
  Sequence predecessor;  // null for the client's first batch to this inode
  bool conditional = false;
  uint32_t waited_us = 0;  // microseconds that the batch spent in the client's queue
  FileOffset expected_offset;
  Buffer payload;
  uint32_t crc32c = 0;
  bool intact = true;    // the payload matches its checksum (verified outside the locks)
  StreamId stream;       // the stream that receives the response
  bool closes = false;   // the chunk accepts no batch after this one
  std::string stamps{};  // as the client has sent them (common/stamps.h)
};

// The response to one batch.
struct ClientOutcome {
  ChunkHandle handle;
  Epoch epoch;
  Sequence sequence;
  FileOffset offset;            // file offset of the batch, if `status` is OK
  uint64_t mtime_ns = 0;        // modification time of the append, if `status` is OK
  absl::Status status;          // OK means that the batch is durable on a quorum
  uint64_t released_bytes = 0;  // bytes returned to the stream's memory budget
  uint32_t bytes = 0;           // length of the batch, if `status` is OK
  bool ending = false;          // asks the client to close the chunk with a later batch
  bool repeated = false;        // the batch was a retry of one that had already been committed
  std::optional<uint64_t> log_offset = std::nullopt;  // see v1::AppendOutcome
};

// READY: a batch with the offset that the primary assigned to it.
struct Ready {
  ChunkHandle handle;
  Epoch epoch;
  uint64_t offset = 0;
  Buffer payload;
  uint32_t crc32c = 0;
  ClientId client;
  Sequence sequence;
  uint64_t mtime_ns = 0;
  bool intact = true;
  ServerId forward_to;     // if set, the receiver forwards the batch to this member
  ServerId forwarded_for;  // set in a forwarded batch: the primary, which receives the votes
  std::string stamps{};    // empty, or valid for the whole payload
};

struct Commit {
  ChunkHandle handle;
  Epoch epoch;
  uint64_t length = 0;
};

// A replica's vote in `epoch` that `durable_length` bytes are durable, or an error.
struct Vote {
  ChunkHandle handle;
  Epoch epoch;
  uint64_t durable_length = 0;
  absl::Status status;
};

// Asks a replica to confirm that the primary's epoch is still current.
struct Confirm {
  ChunkHandle handle;
  Epoch epoch;
  uint64_t round = 0;
};
struct ConfirmAnswer {
  ChunkHandle handle;
  uint64_t round = 0;
  Epoch promised;
  absl::Status status;  // if not OK, the epoch is not confirmed
};

// The committed length of a chunk, confirmed to be current after the query arrived.
struct ConfirmedLength {
  uint64_t length = 0;
  uint64_t mtime_ns = 0;  // time of the last committed append; 0 if there was none
  bool sealed = false;
};

// The final state of a chunk that accepts no more batches.
struct ChunkEnd {
  uint64_t length = 0;  // chunk length in bytes, including all accepted batches
  uint64_t mtime_ns = 0;
  v1::DedupMemory dedup_table;
  // The servers on which the whole chunk is durable: a quorum that includes this server. Empty
  // until there is such a quorum.
  std::vector<ServerId> holders;
};

// An event that a chunkserver reports to the master.
struct ChunkEvent {
  enum class Kind {
    kReplicaLagging,
    kChunkFull,
    kReplicaBad,
    kReplicaGone,
    kChunkIdle,
    kReplicaMustMove,
  };
  Kind kind = Kind::kReplicaLagging;
  ChunkHandle handle;
  Epoch epoch;
  ServerId about;
  std::shared_ptr<const ChunkEnd> end = nullptr;  // for kChunkFull, the final state if known
  friend bool operator==(const ChunkEvent&, const ChunkEvent&) = default;
};

}  // namespace appendfs
