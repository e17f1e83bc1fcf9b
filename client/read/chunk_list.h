#pragma once

#include <cstdint>
#include <vector>

#include "common/status.h"
#include "proto/master.pb.h"

namespace appendfs {

// A byte range within one chunk, to be read from one of its replicas.
struct Piece {
  v1::Chunk chunk;
  uint64_t offset = 0;  // byte offset within the chunk
  uint32_t length = 0;
  uint64_t known_length = 0;  // committed length confirmed by the primary; 0 if unknown
};

// The known parts of a file's chunk list: its last chunk, and the pages that were received from the
// master. Maps file offsets to chunks and replicas. Not thread-safe.
class ChunkList {
 public:
  // Once the list has this many chunks, it discards them when it receives another page.
  static constexpr size_t kMaxChunks = 4096;

  // Stores the chunks in `plan`, in place of the known chunks with the same bytes, and takes the
  // end of the file from it. A plan without chunks empties the list.
  void Merge(const v1::FilePlan& plan);
  // Records that the primary of the chunk's epoch has confirmed `length` bytes as committed.
  void Confirm(const v1::Chunk& chunk, uint64_t length);

  // Returns the file's last chunk, or null if the file has no chunks.
  const v1::Chunk* last() const { return chunks_.empty() ? nullptr : &chunks_.back(); }
  // Returns the first offset in [offset, end) that lies before the last chunk but in no known
  // chunk, or `end` if there is none.
  uint64_t FirstMissing(uint64_t offset, uint64_t end) const;
  size_t size() const { return chunks_.size(); }

  // Splits the range [offset, offset + length) into pieces that do not cross a chunk boundary or a
  // multiple of `piece_bytes`. The file is known to be committed up to `known_size`. Returns
  // STALE_EPOCH if the list does not cover the whole range.
  absl::StatusOr<std::vector<Piece>> Cut(uint64_t offset, uint64_t length, uint64_t known_size,
                                         uint64_t piece_bytes) const;

 private:
  // Returns how much of an unsealed chunk a replica may serve even if the replica does not know it
  // to be committed. The file size cannot be used for this, because the file may have grown in a
  // later chunk.
  uint64_t KnownLength(const v1::Chunk& chunk) const;

  // Returns the last chunk that starts at or before `offset`, or else the first chunk.
  std::vector<v1::Chunk>::const_iterator ChunkAtOrBefore(uint64_t offset) const;
  // Replaces the chunks that overlap the bytes of the consecutive chunks [first, last).
  template <class Iterator>
  void Replace(Iterator first, Iterator last, bool ends_file);

  // Sorted by base offset, without overlaps, but possibly with gaps. All but the last are sealed.
  std::vector<v1::Chunk> chunks_;
  struct Confirmed {
    uint64_t handle = 0, epoch = 0, length = 0;
  };
  Confirmed confirmed_;  // the chunk length that a primary confirmed last
};

}  // namespace appendfs
