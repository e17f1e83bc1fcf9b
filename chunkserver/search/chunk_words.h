#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "chunkserver/search/word_bits.h"
#include "chunkserver/store/chunk_store.h"

namespace appendfs {

// The n-grams in the first `length` bytes of a chunk. The checksum is computed from the same data
// as the bits, so they are right for any replica that begins with that length and checksum.
struct ChunkWords {
  struct Frame {
    uint64_t begin = 0;  // the start of a line
    std::shared_ptr<const WordBits> bits;
  };

  ChunkHandle handle;
  uint64_t length = 0;
  uint32_t crc32c = 0;
  // All have the same number of rows. Empty if `length` is 0, or if the bytes cannot be excluded
  // from a search because they are not whole lines of text.
  std::vector<Frame> frames = {};
};

// Returns true only if a client would neither decode a file that starts with these bytes nor call
// it binary. They are at most the first kTextSampleBytes.
inline constexpr uint32_t kTextSampleBytes = 256;
bool BeginsLikeText(std::string_view bytes);

// Passes the whole lines from `begin` up to `end` of a replica to `visit`, some at a time, until it
// returns false. Returns the offset after the last lines for which it has returned true. That is
// less than `end` also after an error, and before a line that is incomplete or longer than 1 MiB.
uint64_t VisitLines(ChunkStore& store, ChunkHandle handle, uint64_t begin, uint64_t end,
                    absl::FunctionRef<bool(std::string_view)> visit);

// Adds the lines up to `end` of a replica that may still grow.
void ExtendWords(ChunkStore& store, uint64_t end, ChunkWords& words);
// Returns the words of a whole replica. Those of a compressed one come from its word table.
ChunkWords ReadWords(ChunkStore& store, ChunkHandle handle, uint64_t length);

}  // namespace appendfs
