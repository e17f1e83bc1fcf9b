#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "chunkserver/engine/chunk_searcher.h"
#include "chunkserver/search/search_pool.h"
#include "chunkserver/search/word_table.h"
#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"
#include "common/search/line_finder.h"

namespace appendfs {

// Executes one SearchRequest: reads the replica piece by piece and builds the response. In a
// compressed replica, it skips the frames that cannot match according to the word table. Used once,
// by one thread at a time.
class ReplicaSearch {
 public:
  // Reads committed bytes. Returns fewer than `length` only at the committed end.
  using Read = absl::FunctionRef<absl::StatusOr<ReadResult>(uint64_t offset, uint32_t length)>;
  // Matches the lines of one piece, which is the work that a pattern can make expensive.
  using Match = absl::FunctionRef<void(ShouldYield)>;
  // Calls `match` in the search's turn, on any thread, and waits for it.
  using Schedule = absl::FunctionRef<absl::Status(Match match)>;
  struct Bounds {
    uint64_t piece_bytes = 1 << 20;  // Size of one read. A longer line is returned in pieces.
    // Limit on the bytes of matching lines per response. The rest is left for the next request.
    uint64_t answer_bytes = 1 << 20;
    int answer_positions = 100'000;  // limit on the line positions per response
  };
  // The search returns a partial result at the deadline `until`, but always makes some progress
  // first. It returns earlier if it has found lines that the user is waiting for.
  ReplicaSearch(const v1::SearchRequest& request, const LineFinder& finder, Read read,
                const Clock& clock, Duration until, const Bounds& bounds);
  // Runs the search. `frames` gives access to the replica's frames, or is null if the replica is
  // not compressed.
  absl::StatusOr<FoundLines> Run(std::unique_ptr<StoredFrames> frames, Schedule schedule);

 private:
  // A frame of the replica. It is either read completely or skipped.
  struct Part {
    uint64_t begin = 0, end = 0;  // the frame's byte range within the chunk
    uint64_t stored_bytes = 0;
    uint32_t crc32c = 0;
    uint64_t line_ends = 0;
    bool is_skipped = false;
  };
  void Plan();
  void Skip(const Part& part);
  std::vector<bool> FramesThatMayMatch(WordTable& words) const;
  // Returns the data at `at_`: the rest of the current frame, or else up to `piece_bytes`. The view
  // is valid until the next call.
  absl::StatusOr<std::string_view> ReadPiece();
  bool ReadFrame(const Part& part);
  // Searches the next piece. Returns true if the search should continue.
  absl::StatusOr<bool> SearchPiece(Schedule schedule);
  void SearchInSteps(std::string_view lines, ShouldYield should_yield);
  bool Search(std::string_view lines);
  bool LimitReached() const;
  FoundLines Answer();

  const v1::SearchRequest& request_;
  const LineFinder& finder_;
  const Read read_;
  const Clock& clock_;
  Duration until_;
  const Bounds bounds_;

  std::unique_ptr<StoredFrames> frames_;
  std::vector<Part> parts_;  // the replica's frames; empty if it has no usable word table
  WordTable::Edges edges_;
  uint64_t longest_part_ = 0;
  size_t part_ = 0;
  std::shared_ptr<char[]> frame_;  // uncompressed data of one frame
  size_t frame_part_ = 0;          // index in `parts_` of the frame in `frame_`
  Buffer piece_;
  uint64_t at_;  // current offset; at the start of a line once `head_` is set
  uint64_t end_;
  bool has_begun_ = false;  // the first line has been consumed
  std::string head_, tail_, lines_;
  v1::SearchResponse response_;
};

}  // namespace appendfs
