#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "common/ids.h"
#include "proto/types.pb.h"

namespace appendfs {

// A chunk's deduplication table: the outcomes of the last 64 batches of each client, so that a
// retried batch gets its original result and is not appended twice. The sequencer limits how many
// clients a chunk can add, and the master drops clients after their sessions have ended. Not
// thread-safe; owned by one sequencer or replica.
class DedupTable {
 public:
  static constexpr size_t kOutcomesPerClient = 64;

  struct Outcome {
    Sequence sequence;
    FileOffset offset;
    uint32_t length = 0;
    // The checksum of the batch; absent if an older release recorded the outcome.
    std::optional<uint32_t> crc32c = std::nullopt;
    // Set if the batch is in an earlier file of the log. `offset` and `length` are then 0.
    std::optional<uint64_t> log_offset = std::nullopt;
    friend bool operator==(const Outcome&, const Outcome&) = default;
  };

  DedupTable() = default;
  explicit DedupTable(const v1::DedupMemory& from);
  v1::DedupMemory ToProto() const;  // clients are sorted by id

  // Returns the client's highest sequence number, or a null Sequence for an unknown client.
  Sequence Last(ClientId client) const;
  // Returns the outcome of a batch, or null if it is not in the table.
  const Outcome* Find(ClientId client, Sequence sequence) const;
  // Records an outcome, and evicts the client's oldest one if necessary. `outcome.sequence` must be
  // greater than Last(client).
  void Add(ClientId client, const Outcome& outcome);

  // Returns the number of clients for which all recorded outcomes are at or after `offset`.
  size_t ClientsSince(FileOffset offset) const;

 private:
  absl::flat_hash_map<ClientId, std::deque<Outcome>> clients_;
};

// A DedupTable that is kept serialized while its chunk is at rest. That takes about 16 bytes per
// outcome, instead of 48 plus 700 per client. Not thread-safe.
class PackedDedupTable {
 public:
  PackedDedupTable() = default;
  explicit PackedDedupTable(const v1::DedupMemory& from) : packed_(from.SerializeAsString()) {}

  // Replaces the content, and leaves it unpacked.
  void Reset(const v1::DedupMemory& from);
  // Returns the table, which stays unpacked until the next call of Pack.
  DedupTable& Unpack();
  void Pack();
  v1::DedupMemory ToProto() const;

 private:
  std::string packed_;  // empty while `unpacked_` is set
  std::unique_ptr<DedupTable> unpacked_;
};

}  // namespace appendfs
