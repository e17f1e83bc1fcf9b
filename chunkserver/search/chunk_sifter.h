#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "chunkserver/search/word_index.h"
#include "chunkserver/search/word_indexer.h"
#include "chunkserver/search/word_query.h"
#include "proto/search.pb.h"

namespace appendfs {

// Answers one Sift: it excludes the chunks that certainly have nothing for a search, from the word
// index and from the few bytes that the index does not cover. Whatever is in doubt remains. Used
// once. The constructor's arguments must outlive it.
class ChunkSifter {
 public:
  struct Result {
    std::string verdicts;
    uint64_t excluded = 0;
    uint64_t unindexed = 0;  // chunks for which the index was behind
    WordIndexer::Misses misses = {};
  };

  // `chunks` are those of the request, with the confirmed length of each open one. The lists of
  // both must have the same size.
  ChunkSifter(ChunkStore& store, WordIndex& index, const LineFinder& finder,
              const v1::ScanRequest& request, const v1::SiftedChunks& chunks)
      : store_(store),
        index_(index),
        finder_(finder),
        query_(finder),
        request_(request),
        chunks_(chunks),
        result_{request.sift().verdicts()} {}

  // Decides at least one chunk, and further ones until `is_over` returns true.
  Result Run(absl::FunctionRef<bool()> is_over);

 private:
  using Indexed = std::vector<std::pair<int, const IndexSegment::Chunk*>>;

  void SiftSegment(WordIndex::Segment& segment, const Indexed& indexed);
  bool IsUnindexedClear(int item);
  // Returns true if the chunk has no match from `begin`, which starts a line, up to `length`.
  // `words` show what is known of its start.
  bool IsRestClear(int item, const ChunkWords& words, uint64_t begin, uint64_t length) const;
  void Decide(int item, bool is_clear);

  ChunkStore& store_;
  WordIndex& index_;
  const LineFinder& finder_;
  WordQuery query_;
  const v1::ScanRequest& request_;
  const v1::SiftedChunks& chunks_;
  Result result_;
};

}  // namespace appendfs
