#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "common/buffer.h"

namespace appendfs {

// The durable data of a replica that is not yet in its chunk file. Small payloads are copied into
// shared extents, so that their network buffers can be freed; large ones are referenced. A returned
// Piece stays valid and unchanged for as long as it is held, whatever happens to the tail.
//
// Not thread-safe; guarded by the store's lock.
class UnappliedTail {
 public:
  struct Piece {
    uint64_t offset = 0;  // byte offset of the piece within the chunk
    Buffer bytes;
    uint64_t end() const { return offset + bytes.size(); }
  };

  void Append(uint64_t offset, const Buffer& payload);
  // Drops the data at or above `length`.
  void TruncateTo(uint64_t length);
  // Drops the extents that lie entirely below `offset`.
  void DropBelow(uint64_t offset);

  // Returns the data in [from, to), in order and clipped to that range.
  std::vector<Piece> Pieces(uint64_t from, uint64_t to) const;
  bool empty() const { return extents_.empty(); }

 private:
  // Either a buffer owned by the tail, or a reference to a large payload.
  struct Extent {
    uint64_t offset = 0;
    uint64_t length = 0;
    std::shared_ptr<char[]> owned;  // the tail's own buffer; null if `payload` is used
    uint64_t capacity = 0;          // usable size of `owned`, in bytes
    Buffer payload;

    uint64_t end() const { return offset + length; }
    Buffer Slice(uint64_t from, uint64_t to) const;
  };

  // Most replicas have no tail, and an empty std::deque would take 600 bytes.
  std::vector<Extent> extents_;
};

}  // namespace appendfs
