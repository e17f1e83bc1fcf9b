#include "client/search/string_set_matcher.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <deque>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/search/unicode.h"

namespace appendfs {
namespace {

constexpr size_t kMinWindowBytes = 4, kMaxWindowBytes = sizeof(uint64_t);
constexpr size_t kMaxStride = 4;       // a larger one makes the bitmap outgrow the CPU cache
constexpr size_t kBitsPerWindow = 64;  // at most one lookup in this many is a false positive

uint64_t LoadWindow(const char* bytes, size_t length = kMaxWindowBytes) {
  uint64_t window = 0;
  std::memcpy(&window, bytes, length);
  return window;
}

}  // namespace

PrefixFilter::PrefixFilter(const std::vector<std::string>& strings, bool ignore_case)
    : case_bits_(ignore_case ? 0x2020202020202020 : 0) {
  size_t shortest = kMaxWindowBytes + kMaxStride - 1;
  for (const std::string& string : strings) shortest = std::min(shortest, string.size());
  if (strings.empty() || shortest < kMinWindowBytes) return;
  const size_t window_bytes = std::min(shortest, kMaxWindowBytes);
  window_mask_ = LoadWindow("\xff\xff\xff\xff\xff\xff\xff\xff", window_bytes);
  stride_ = shortest - window_bytes + 1;
  const size_t bits = std::bit_ceil(strings.size() * stride_ * kBitsPerWindow);
  hash_shift_ = 64 - std::countr_zero(bits);
  bitmap_.resize(bits / 64);
  for (const std::string& string : strings) {
    for (size_t offset = 0; offset < stride_; ++offset) {
      const size_t bit = BitOf(LoadWindow(string.data() + offset, window_bytes));
      bitmap_[bit / 64] |= uint64_t{1} << bit % 64;
    }
  }
}

inline size_t PrefixFilter::BitOf(uint64_t window) const {
  return ((window | case_bits_) & window_mask_) * 0x9e3779b97f4a7c15 >> hash_shift_;
}

size_t PrefixFilter::Skip(std::string_view text, size_t from) const {
  if (bitmap_.empty()) return from;
  // Any string that starts in the next `stride_` bytes has a window at the last of them.
  for (; from + stride_ - 1 + kMaxWindowBytes <= text.size(); from += stride_) {
    const size_t bit = BitOf(LoadWindow(text.data() + from + stride_ - 1));
    if ((bitmap_[bit / 64] >> bit % 64 & 1) != 0) break;
  }
  return from;
}

StringSetMatcher::StringSetMatcher(std::vector<std::string> strings, const PatternOptions& options,
                                   size_t max_table_entries)
    : options_(options), prefixes_(strings, options.ignore_case) {
  uint8_t last_symbol = 0;  // cannot overflow, because the newline needs no symbol
  for (std::string& string : strings) {
    if (options.ignore_case) absl::AsciiStrToLower(&string);
    for (char& c : string) {
      uint8_t& symbol = symbol_of_[static_cast<uint8_t>(c)];
      if (symbol == 0) symbol = ++last_symbol;
      c = static_cast<char>(symbol);
    }
  }
  if (options.ignore_case) std::copy_n(&symbol_of_['a'], 26, &symbol_of_['A']);
  row_shift_ = std::bit_width(last_symbol);
  std::sort(strings.begin(), strings.end());
  BuildTrie(strings);
  table_states_ =
      static_cast<State>(std::clamp<size_t>(max_table_entries >> row_shift_, 1, nodes_.size()));
  LinkStates();
}

void StringSetMatcher::BuildTrie(const std::vector<std::string>& sorted) {
  // For each node that has not been expanded yet, the range of strings that start with its text.
  std::deque<std::pair<size_t, size_t>> ranges = {{0, sorted.size()}};
  nodes_.emplace_back();
  for (State state = 0; state < nodes_.size(); ++state, ranges.pop_front()) {
    auto [begin, end] = ranges.front();
    const uint32_t length = nodes_[state].length;
    nodes_[state].first_child = static_cast<State>(nodes_.size());
    for (; begin < end && sorted[begin].size() == length; ++begin) nodes_[state].match = state;
    while (begin < end) {
      const size_t first = begin;
      const char symbol = sorted[first][length];
      while (begin < end && sorted[begin][length] == symbol) ++begin;
      ranges.emplace_back(first, begin);
      nodes_.push_back({.length = length + 1, .symbol = static_cast<uint8_t>(symbol)});
      ++nodes_[state].children;
    }
  }
}

// A state's fallback is shorter than the state, so breadth-first order has already completed it.
void StringSetMatcher::LinkStates() {
  table_.resize(size_t{table_states_} << row_shift_);
  const auto row = [&](State state) { return table_.data() + (size_t{state} << row_shift_); };
  for (State state = 0; state < nodes_.size(); ++state) {
    Node& node = nodes_[state];
    if (node.match == 0) node.match = nodes_[node.fallback].match;
    has_match_.push_back(node.match != 0 ? 1 : 0);
    if (state > 0 && state < table_states_)
      std::copy_n(row(node.fallback), size_t{1} << row_shift_, row(state));
    for (State child = node.first_child; child < node.first_child + node.children; ++child) {
      if (state > 0) nodes_[child].fallback = Step(node.fallback, nodes_[child].symbol);
      if (state < table_states_) row(state)[nodes_[child].symbol] = child;
    }
  }
}

inline StringSetMatcher::State StringSetMatcher::Step(State state, uint8_t symbol) const {
  while (state >= table_states_) {
    const Node& node = nodes_[state];
    for (State child = node.first_child; child < node.first_child + node.children; ++child)
      if (nodes_[child].symbol == symbol) return child;
    state = node.fallback;
  }
  return table_[(size_t{state} << row_shift_) + symbol];
}

bool StringSetMatcher::Advance(std::string_view text, size_t& at, State& state) const {
  State current = state;
  const bool skips = prefixes_.is_useful();
  for (size_t i = at; i < text.size(); ++i) {
    if (skips && current == 0) i = prefixes_.Skip(text, i);
    current = Step(current, symbol_of_[static_cast<uint8_t>(text[i])]);
    if (has_match_[current] == 0) continue;
    at = i + 1;
    state = current;
    return true;
  }
  return false;
}

void StringSetMatcher::FindOccurrences(std::string_view text, Found found) const {
  State state = 0;
  for (size_t end = 0; Advance(text, end, state);) {
    for (State match = nodes_[state].match; match != 0;
         match = nodes_[nodes_[match].fallback].match) {
      const size_t begin = end - nodes_[match].length;
      if (HasRequiredBorders(text.substr(0, begin), text.substr(end)) &&
          !found(text.substr(begin, end - begin)))
        return;
    }
  }
}

bool StringSetMatcher::HasRequiredBorders(std::string_view before, std::string_view after) const {
  if (options_.whole_line)
    return (before.empty() || before.back() == '\n') && (after.empty() || after.front() == '\n');
  if (!options_.whole_word) return true;
  const bool bytes = options_.bytes;
  return (before.empty() || !IsWordChar(DecodeLastChar(before, bytes).value, bytes)) &&
         (after.empty() || !IsWordChar(DecodeChar(after, bytes).value, bytes));
}

bool StringSetMatcher::Matches(std::string_view line) const {
  bool matches = false;
  FindOccurrences(line, [&](std::string_view) {
    matches = true;
    return false;
  });
  return matches;
}

void StringSetMatcher::FindLines(std::string_view text, Found found) const {
  while (true) {
    size_t position = std::string_view::npos;
    FindOccurrences(text, [&](std::string_view match) {
      position = static_cast<size_t>(match.data() - text.data());
      return false;
    });
    if (position == std::string_view::npos) return;
    text.remove_prefix(text.rfind('\n', position) + 1);
    const std::string_view line = FirstLine(text);
    if (!found(line)) return;
    text.remove_prefix(line.size());
  }
}

std::vector<std::string_view> StringSetMatcher::FindMatches(std::string_view line) const {
  std::vector<std::string_view> all, matches;
  FindOccurrences(line, [&](std::string_view match) {
    all.push_back(match);
    return true;
  });
  std::sort(all.begin(), all.end(), [](std::string_view a, std::string_view b) {
    return a.data() != b.data() ? a.data() < b.data() : a.size() > b.size();
  });
  for (const std::string_view match : all)
    if (matches.empty() || match.data() >= matches.back().data() + matches.back().size())
      matches.push_back(match);
  return matches;
}

}  // namespace appendfs
