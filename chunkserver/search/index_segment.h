#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "chunkserver/search/chunk_words.h"
#include "common/os/file_system.h"

namespace appendfs {

// A file with the word bits of many chunks, in which one read answers an n-gram for all of them:
//
//   "AFSINDX1" | u32 chunks |
//   per chunk: u64 handle | u64 length | u32 crc32c | u32 frames | u32 rows of each frame |
//   u32 crc32c of everything before | 128 stripes for letters | 1,024 for the other n-grams
//
// A stripe has the rows of all frames for one range of Ngram::position, and then a u32 crc32c. That
// starts from the head's checksum plus the stripe's number, so a stripe is valid only in its place.
//
// This object holds the head. Thread-safe.
class IndexSegment {
 public:
  struct Chunk {
    ChunkHandle handle;
    uint64_t length = 0;
    uint32_t crc32c = 0;
    uint32_t first_frame = 0, frames = 0;  // as in ChunkWords, it may have none
  };

  static std::string Encode(std::span<const ChunkWords> chunks);
  // Returns CHECKSUM_MISMATCH for any file that Encode has not written.
  static absl::StatusOr<IndexSegment> Open(const File& file);

  const std::vector<Chunk>& chunks() const { return chunks_; }
  uint64_t rows() const { return rows_; }  // of all frames

  // Removes the numbers of the frames that do not have the n-gram. After an error it removes none.
  absl::Status KeepWith(const File& file, Ngram ngram, std::vector<uint32_t>& frames) const;

 private:
  struct Frame {
    uint32_t rows = 0;
    std::array<uint32_t, 2> first_bit{};  // of its part of a stripe, by Ngram::is_letters
  };

  void Add(Chunk chunk, uint32_t rows);
  uint64_t StripeBytes(bool is_letters) const { return (stripe_bits_[is_letters] + 7) / 8; }
  // The stripes are numbered in file order. The number after the last one gives the file's size.
  uint64_t OffsetOfStripe(uint32_t number) const;

  std::vector<Chunk> chunks_;
  std::vector<Frame> frames_;
  std::array<uint32_t, 2> stripe_bits_{};
  uint64_t rows_ = 0;
  uint32_t head_crc32c_ = 0;
};

}  // namespace appendfs
