#pragma once

#include <cstdint>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "chunkserver/search/word_bits.h"
#include "common/search/line_finder.h"

namespace appendfs {

// Decides from n-grams which frames of text may have a line that a LineFinder selects. The finder
// must outlive it. Not thread-safe.
class WordQuery {
 public:
  explicit WordQuery(const LineFinder& finder);

  // Removes the numbers of the frames that do not have the n-gram.
  using KeepWith = absl::FunctionRef<void(Ngram, std::vector<uint32_t>& frames)>;
  // Removes the numbers of the frames that cannot match.
  void Narrow(std::vector<uint32_t>& frames, KeepWith keep_with);
  bool MayMatch(const WordBits& bits);

 private:
  struct Pattern {
    // `present` has the indexes of the atoms that a frame may have.
    bool MayMatch(const std::vector<int>& present);

    const LinePattern& compiled;
    std::vector<std::vector<Ngram>> atoms = {};
    absl::flat_hash_map<std::vector<int>, bool> verdicts = {};  // RE2 takes microseconds for one
  };

  std::vector<Pattern> patterns_;  // a line must match each
};

}  // namespace appendfs
