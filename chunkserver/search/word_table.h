#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "chunkserver/search/word_bits.h"
#include "common/status.h"

namespace appendfs {

// A filter that identifies the frames of a compressed chunk that certainly do not contain a string,
// so that a search for a rare string skips almost all data. It takes one bit per eight uncompressed
// bytes (1.6 %).
//
// Each row stands for one or more hashed n-grams (word_bits.h) and has one bit per frame. A
// search reads only the rows for the n-grams of its pattern, not the whole table:
//
//   "AFSWORD3" | u32 frames | u32 rows | u16 length of first line | u16 length of last line |
//   the chunk's first line, with its newline | the bytes after the last newline |
//   per frame: u32 crc32c of uncompressed data | u32 newlines | u8 1 if it ends with a newline |
//   per 4096 bytes of rows: u32 crc32c | u32 crc32c of everything before |
//   rows, without padding: bit `row * frames + frame`, least significant bit first
//
// The first and last lines may continue in adjacent chunks, so every search needs them. Without
// these copies, two frames per chunk would have to be decompressed, which is a third of the time to
// find a rare id in 4 GiB. Long lines are omitted. A table with the magic "AFSWORD2" has neither
// the lines nor their lengths.
//
// A table that is damaged or has an unknown format excludes no frames.
class WordTable {
 public:
  // Reads a range of the encoded table. Returns fewer than `length` bytes only at its end.
  using Read = absl::AnyInvocable<absl::StatusOr<std::string>(uint64_t offset, uint64_t length)>;
  // Returns null if the table is missing, damaged or has an unknown format.
  static std::unique_ptr<WordTable> Open(Read read);

  struct Frame {
    uint32_t crc32c = 0;  // checksum of the frame's uncompressed data
    uint32_t line_ends = 0;
    bool ends_line = false;  // the frame's last byte is a newline
  };
  const std::vector<Frame>& frames() const { return frames_; }
  // The first and last lines of the chunk. Each is nullopt if the chunk has no newline or the table
  // does not store the line.
  struct Edges {
    std::optional<std::string> first_line, last_line;
  };
  const Edges& edges() const { return edges_; }

  // Returns for each frame whether it may contain the given string, ignoring case.
  std::vector<bool> FramesWith(std::string_view part);
  // Returns the bits of each frame. Those in damaged parts of the table are set.
  std::vector<WordBits> ReadBits();

 private:
  WordTable() = default;
  bool HasBit(uint64_t position);

  Read read_;
  std::vector<Frame> frames_;
  Edges edges_;
  uint32_t rows_ = 0;
  uint64_t rows_offset_ = 0;  // offset of the rows in the table
  std::vector<uint32_t> checksums_;
  uint64_t block_ = ~uint64_t{0};  // index of the cached block of rows
  std::string block_bytes_;        // the cached block of rows; empty if it is damaged
};

// Builds a WordTable from the frames of a chunk. Not thread-safe.
class WordTableBuilder {
 public:
  // Maximum length of a stored first or last line. With this limit, opening a table usually takes a
  // single read.
  static constexpr size_t kMaxEdgeBytes = 1000;
  explicit WordTableBuilder(size_t max_edge_bytes = kMaxEdgeBytes)
      : max_edge_bytes_(max_edge_bytes) {}

  // Adds the uncompressed data of the next frame.
  void Add(std::string_view text);
  std::string Encode() const;

 private:
  void AddToEdge(std::string& line, std::string_view text) const;
  bool IsStored(const std::string& edge) const {
    return has_line_end_ && edge.size() <= max_edge_bytes_;
  }

  const size_t max_edge_bytes_;
  bool has_line_end_ = false;
  // The chunk's first and last lines. Each is truncated to `max_edge_bytes_` + 1 bytes, which marks
  // a line as too long.
  std::string first_line_, last_line_;
  uint32_t rows_ = 0;
  std::vector<WordTable::Frame> frames_;
  std::vector<WordBits> rows_of_;  // for each frame
};

}  // namespace appendfs
