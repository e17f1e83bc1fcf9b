#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "absl/container/flat_hash_map.h"
#include "common/ids.h"
#include "proto/types.pb.h"

namespace appendfs {

// What a chunk remembers of its clients' batches, so that a batch sent again
// is answered and not appended again: the last 64 outcomes of each client. The
// sequencer bounds how many clients a chunk adds to it, the master drops those
// whose sessions have ended. Not thread-safe; owned by one sequencer or replica.
class DedupMemory {
 public:
  static constexpr size_t kOutcomesPerClient = 64;

  struct Outcome {
    Sequence sequence;
    FileOffset offset;
    uint32_t length = 0;
    std::optional<uint32_t> crc32c = std::nullopt;  // absent if an older release recorded it
    friend bool operator==(const Outcome&, const Outcome&) = default;
  };

  DedupMemory() = default;
  explicit DedupMemory(const v1::DedupMemory& from);
  v1::DedupMemory ToProto() const;  // clients rising by id

  // The newest sequence of this client; none if it is not known.
  Sequence Last(ClientId client) const;
  // Null: not remembered.
  const Outcome* Find(ClientId client, Sequence sequence) const;
  // `outcome.sequence` is above Last(client); the oldest outcome may be forgotten.
  void Add(ClientId client, const Outcome& outcome);

  // How many clients have no outcome below `offset`, as far as is remembered.
  size_t ClientsSince(FileOffset offset) const;

 private:
  absl::flat_hash_map<ClientId, std::deque<Outcome>> clients_;
};

}  // namespace appendfs
