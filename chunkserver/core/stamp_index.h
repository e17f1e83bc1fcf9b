#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/stamps.h"
#include "proto/chunkserver.pb.h"

namespace appendfs {

// Maps the bytes of one chunk to their stamps. A chunk can have a million, so all but the recent
// ones are in blocks, which can stay on disk and which a lookup can skip by their times. Copies
// share the blocks. Not thread-safe.
class StampIndex {
 public:
  static constexpr size_t kBlockStamps = 4096;

  struct Stamp {
    uint64_t begin = 0, end = 0;  // offsets within the chunk
    uint64_t ms = kNoStamp;
  };
  // Returns the encoded stamps of a block, or nullopt if they are damaged.
  using Source = std::function<std::optional<std::string>()>;
  struct Block {
    uint64_t end = 0;  // it begins where the previous one ends
    TimeSpread times;  // `earliest` is kNoStamp or kLostStamp if some bytes have no time
    // Null if the block is in the file of the replica that owns this index. Those come first.
    std::shared_ptr<const Source> source;
    uint32_t stored_bytes = 0, crc32c = 0;  // of the block in a file
  };

  // Stamps the bytes from `begin` to `end`. Any between length() and `begin` have no stamp.
  void Add(uint64_t begin, uint64_t end, uint64_t ms);
  // Adds the stamps of a chunk that continues this one at `offset`.
  void Append(const StampIndex& other, uint64_t offset);
  void TruncateTo(uint64_t length);

  // Return the block with the byte at `offset`, without its source, and its stamps. The recent
  // stamps count as one block, and so do all bytes after them.
  Block BlockAt(uint64_t offset) const;
  std::vector<Stamp> StampsAt(uint64_t offset) const;

  uint64_t length() const { return length_; }
  size_t count() const { return blocks_.size() * kBlockStamps + recent_count_; }  // an upper bound
  std::span<Block> blocks() { return blocks_; }
  std::span<const Block> blocks() const { return blocks_; }

  // These leave out the contents of the blocks. Decode returns nullopt for malformed input.
  v1::StoredStamps Encode() const;
  static std::optional<StampIndex> Decode(const v1::StoredStamps& stored);

 private:
  void Push(uint64_t end, uint64_t ms);
  void EndBlock();
  uint64_t recent_begin() const { return blocks_.empty() ? 0 : blocks_.back().end; }

  std::vector<Block> blocks_;
  StampWriter recent_;
  TimeSpread recent_times_;
  size_t recent_count_ = 0;
  uint64_t length_ = 0;
};

}  // namespace appendfs
