#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace appendfs {

// A hashed piece of a word. The n-grams of a string are always a subset of those of any text that
// contains the string, ignoring case.
struct Ngram {
  uint32_t position = 0;    // uniformly distributed
  bool is_letters = false;  // it has only letters

  // The first eighth of a table's rows is reserved for all-letter n-grams, because there are few of
  // them and a short word has no other n-grams.
  static uint32_t FirstRow(bool is_letters, uint32_t rows) { return is_letters ? 0 : rows / 8; }
  static uint32_t RowCount(bool is_letters, uint32_t rows) {
    return is_letters ? rows / 8 : rows - rows / 8;
  }
  // Returns its row in a table of that size. Rows are in the order of the positions.
  uint32_t Row(uint32_t rows) const {
    return FirstRow(is_letters, rows) +
           static_cast<uint32_t>(uint64_t{position} * RowCount(is_letters, rows) >> 32);
  }
};

std::vector<Ngram> NgramsOf(std::string_view text);

// A Bloom filter of the n-grams of some text, with one bit for each row.
using WordBits = std::vector<bool>;
inline constexpr uint32_t kMinWordRows = 128, kTextBytesPerRow = 8;

// A word must not continue in the text of another call.
void AddWords(std::string_view text, WordBits& bits);

}  // namespace appendfs
