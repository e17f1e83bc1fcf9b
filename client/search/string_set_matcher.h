#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/search/line_matcher.h"
#include "client/search/pattern_options.h"

namespace appendfs {

// Skips text in which none of a set of strings can start. It looks up up to eight bytes at a time
// in a bitmap of hashes, which is several times faster than an automaton, because no lookup waits
// for the previous one. Thread-safe.
class PrefixFilter {
 public:
  PrefixFilter(const std::vector<std::string>& strings, bool ignore_case);

  // Returns a position in the text such that no string starts between `from` and that position.
  // `from` must be in the text.
  size_t Skip(std::string_view text, size_t from) const;
  // Returns false if some string is too short for the filter, which then skips nothing.
  bool is_useful() const { return !bitmap_.empty(); }

 private:
  size_t BitOf(uint64_t window) const;

  const uint64_t case_bits_;  // set in each window, so that both cases have the same hash
  uint64_t window_mask_ = 0;
  // The bitmap has the windows at this many offsets of each string, so a search needs to look only
  // at one position in this many.
  size_t stride_ = 1;
  int hash_shift_ = 0;
  std::vector<uint64_t> bitmap_;
};

// Finds any of many fixed strings in one pass (Aho, Corasick: Efficient String Matching, CACM
// 1975). RE2 builds a similar automaton on demand, but its cache overflows with a few thousand
// strings.
//
// The states are the nodes of a trie in breadth-first order. A search spends nearly all its time in
// the first of them, so only these have a full row of transitions, and memory stays proportional to
// the length of the strings.
class StringSetMatcher final : public LineMatcher {
 public:
  static constexpr size_t kMaxTableEntries = 1 << 20;  // 4 MiB

  // The strings must not be empty or contain a newline. `ignore_case` applies only to ASCII.
  StringSetMatcher(std::vector<std::string> strings, const PatternOptions& options,
                   size_t max_table_entries = kMaxTableEntries);

  bool Matches(std::string_view line) const override;
  void FindLines(std::string_view text, Found found) const override;
  std::vector<std::string_view> FindMatches(std::string_view line) const override;

 private:
  using State = uint32_t;  // index in `nodes_`; 0 is the root
  struct Node {
    State first_child = 0;
    State fallback = 0;  // the longest proper suffix that is in the trie
    State match = 0;     // the longest suffix that is one of the strings; 0 if there is none
    uint32_t length = 0;
    uint16_t children = 0;
    uint8_t symbol = 0;  // the label of the edge from the parent
  };

  void BuildTrie(const std::vector<std::string>& sorted);
  void LinkStates();
  State Step(State state, uint8_t symbol) const;
  // Advances `at` and `state` to the next position at which a string ends. Returns false at the end
  // of the text.
  bool Advance(std::string_view text, size_t& at, State& state) const;
  // Calls `found` with each occurrence that satisfies -w and -x, until it returns false.
  void FindOccurrences(std::string_view text, Found found) const;
  bool HasRequiredBorders(std::string_view before, std::string_view after) const;

  const PatternOptions options_;
  const PrefixFilter prefixes_;
  // Maps bytes to symbols, to keep rows short. Bytes that are in no string share the symbol 0.
  std::array<uint8_t, 256> symbol_of_{};
  int row_shift_ = 0;  // a row has 2^row_shift_ entries
  std::vector<Node> nodes_;
  std::vector<uint8_t> has_match_;  // Node::match != 0, compact enough for the CPU cache
  State table_states_ = 0;          // the states below this have a row in `table_`
  std::vector<State> table_;
};

}  // namespace appendfs
