#include "chunkserver/search/word_query.h"

#include <algorithm>
#include <string>

namespace appendfs {

WordQuery::WordQuery(const LineFinder& finder) {
  if (finder.invert()) return;
  patterns_.push_back({finder.pattern()});
  for (const auto& pattern : finder.also()) patterns_.push_back({*pattern});
  for (Pattern& pattern : patterns_)
    for (const std::string& atom : pattern.compiled.atoms())
      pattern.atoms.push_back(NgramsOf(atom));
}

bool WordQuery::Pattern::MayMatch(const std::vector<int>& present) {
  const auto [verdict, is_new] = verdicts.try_emplace(present);
  if (is_new) verdict->second = compiled.MayMatchWith(present);
  return verdict->second;
}

void WordQuery::Narrow(std::vector<uint32_t>& frames, KeepWith keep_with) {
  for (Pattern& pattern : patterns_) {
    absl::flat_hash_map<uint32_t, std::vector<int>> present;
    for (size_t atom = 0; atom < pattern.atoms.size(); ++atom) {
      std::vector<uint32_t> with_atom = frames;
      for (const Ngram& ngram : pattern.atoms[atom])
        if (!with_atom.empty()) keep_with(ngram, with_atom);
      for (const uint32_t frame : with_atom) present[frame].push_back(static_cast<int>(atom));
    }
    const bool needs_atom = !pattern.MayMatch({});
    std::erase_if(frames, [&](uint32_t frame) {
      const auto found = present.find(frame);
      return found == present.end() ? needs_atom : !pattern.MayMatch(found->second);
    });
  }
}

bool WordQuery::MayMatch(const WordBits& bits) {
  const auto has = [&bits](Ngram ngram) {
    return bits[ngram.Row(static_cast<uint32_t>(bits.size()))];
  };
  return std::ranges::all_of(patterns_, [&](Pattern& pattern) {
    std::vector<int> present;
    for (size_t atom = 0; atom < pattern.atoms.size(); ++atom)
      if (std::ranges::all_of(pattern.atoms[atom], has)) present.push_back(static_cast<int>(atom));
    return pattern.MayMatch(present);
  });
}

}  // namespace appendfs
