#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "chunkserver/store/block_checksums.h"
#include "chunkserver/store/chunk_store.h"
#include "common/buffer.h"
#include "common/status.h"

namespace appendfs {

// The journal's record types: the store's changes, plus the extra information that replay needs.

struct AppendRecord {
  AppendBatch batch;
  uint64_t committed_length = 0;  // the replica's committed length when the record was written
};
// An append that is durable in the chunk file before this record is written. The journal stores
// only its checksums, so `batch` has no payload during replay.
struct InPlaceRecord {
  AppendBatch batch;
  uint32_t length = 0;  // length of the append, in bytes
  PartChecksums parts;
  uint64_t committed_length = 0;
};
struct ConformRecord {
  ConformReplica change;
  // Checksum of the remaining part of the block that `length` falls into. After a truncation the
  // block may be overwritten before the next sidecar is written, and could then no longer be
  // verified against the old sidecar.
  uint32_t last_block_crc32c = 0;
};
struct DamageRecord {
  ChunkHandle handle;
  std::string why;
};
using JournalRecord = std::variant<CreateReplica, AppendRecord, InPlaceRecord, FenceReplica,
                                   ConformRecord, DeleteReplica, DamageRecord>;

ChunkHandle HandleOf(const JournalRecord& record);
// Returns the batch of a journaled or in-place append, or null for any other record.
const AppendBatch* BatchOf(const JournalRecord& record);

// Appends the record, without an append's payload, to `out`.
void EncodeRecord(const JournalRecord& record, std::string& out);
// Return the number of bytes that EncodeRecord adds for an append.
inline uint64_t AppendRecordBytes(const AppendBatch& batch) {
  return 16 + 7 * 8 + (batch.stamps.empty() ? 0 : sizeof(uint32_t) + batch.stamps.size());
}
inline uint64_t InPlaceRecordBytes(const AppendBatch& batch, uint64_t length) {
  return AppendRecordBytes(batch) + CountParts(batch.offset, length) * sizeof(uint32_t);
}

// Returns the size of the record and its payload in a group. It is exact for appends and an upper
// bound for other records.
uint64_t GroupBytes(const JournalRecord& record);

// Decodes the records of one group. Append payloads are sliced from `payload` without verifying
// their checksums. `section` has already passed its checksum, so an error means an unknown format.
absl::StatusOr<std::vector<JournalRecord>> DecodeRecords(std::string_view section, uint32_t count,
                                                         const Buffer& payload);

}  // namespace appendfs
