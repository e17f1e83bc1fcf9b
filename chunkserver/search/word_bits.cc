#include "chunkserver/search/word_bits.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstring>
#include <string>
#include <utility>

namespace appendfs {
namespace {

// Splits words into n-grams. They are:
//  - every run of four letters;
//  - of the six-byte runs that are not all letters, the one with the lower hash in each adjacent
//    pair (Schleimer, Wilkerson, Aiken: Winnowing, SIGMOD 2003). Such a pair is also adjacent in
//    any text that contains the string.
// Words are delimited by spaces, quotes and similar characters, so that the ids, addresses and
// UUIDs in logs stay whole.
class NgramSplitter {
 public:
  // Calls `visit` with each word of `text`, in order and in lower case. Each word is followed by
  // enough readable memory for the 8-byte loads of ForEachNgram and Hash.
  template <class Visitor>
  static void ForEachWord(std::string_view text, Visitor visit) {
    std::string words(text.size() + kPadding, '\0');
    size_t begin = 0, end = 0;  // bounds of the current word in `words`
    const auto end_word = [&] {
      if (end - begin >= kLetters) visit(std::string_view(words.data() + begin, end - begin));
      begin = end;
    };
    for (size_t i = 0; i < text.size(); ++i) {
      char byte = kInWord[static_cast<uint8_t>(text[i])];
      if (byte == 0 && (text[i] & 0x80) != 0) byte = Folded(text, i);
      if (byte != 0)
        words[end++] = byte;
      else
        end_word();
    }
    end_word();
  }

  // Calls `visit` with the hash of each n-gram of `word`, and with whether the n-gram consists only
  // of letters. An n-gram may be reported more than once.
  template <class Visitor>
  static void ForEachNgram(std::string_view word, Visitor visit) {
    size_t letters = 0;  // length of the run of letters ending at `end`
    // Hashes of the previous n-gram and the last reported one.
    uint64_t before = 0, seen = kHighest;
    for (size_t end = 1; end <= word.size(); ++end) {
      letters = word[end - 1] >= 'a' ? letters + 1 : 0;
      if (letters >= kLetters) visit(Mixed(Load(word, end - kLetters) << 32), true);
      if (end < kMixed) continue;
      // All-letter runs are covered by the four-letter n-grams, so they get the highest hash and
      // are never selected.
      const uint64_t hash =
          letters >= kMixed ? kHighest : (Load(word, end - kMixed) << 16) * 0x9e3779b97f4a7c15 >> 1;
      const uint64_t lower = hash < before ? hash : before;
      if (end > kMixed && lower != kHighest && lower != seen) visit(Mixed(lower), false);
      if (end > kMixed) seen = lower;
      before = hash;
    }
  }

  // Returns the hash of a whole word.
  static uint64_t Hash(std::string_view word) {
    uint64_t hash = word.size();
    size_t i = 0;
    for (; i + 8 <= word.size(); i += 8) hash = Mixed(hash ^ Load(word, i));
    return Mixed(hash ^ (Load(word, i) & ((uint64_t{1} << 8 * (word.size() - i)) - 1)));
  }

 private:
  static constexpr size_t kLetters = 4, kMixed = 6, kPadding = 8;
  static constexpr uint64_t kHighest = ~uint64_t{0};

  // Maps each word character to its lower-case form, and every other byte to 0.
  static constexpr std::array<char, 256> kInWord = [] {
    std::array<char, 256> bytes{};
    for (char c = '0'; c <= '9'; ++c) bytes[c] = c;
    for (char c = 'a'; c <= 'z'; ++c) bytes[c] = bytes[c - 'a' + 'A'] = c;
    for (const char c : {'-', '.', ':', '_', '@'}) bytes[c] = c;
    return bytes;
  }();
  // Folds the two non-ASCII characters that match ASCII letters when case is ignored: the Kelvin
  // sign (k) and the long s (s). Returns 0 for any other character.
  static char Folded(std::string_view text, size_t& i) {
    if (text.substr(i, 3) == "\xe2\x84\xaa") {
      i += 2;
      return 'k';
    }
    if (text.substr(i, 2) == "\xc5\xbf") {
      i += 1;
      return 's';
    }
    return 0;
  }

  // Loads eight bytes in little-endian order.
  static uint64_t Load(std::string_view word, size_t at) {
    uint64_t bytes;
    std::memcpy(&bytes, word.data() + at, sizeof bytes);
    return bytes;
  }
  static uint64_t Mixed(uint64_t value) {
    value = (value ^ value >> 32) * 0xd6e8feb86659fd93;
    return value ^ value >> 32;
  }
};

Ngram ToNgram(uint64_t hash, bool is_letters) {
  return {static_cast<uint32_t>(hash >> 32), is_letters};
}

}  // namespace

std::vector<Ngram> NgramsOf(std::string_view text) {
  std::vector<Ngram> ngrams;
  NgramSplitter::ForEachWord(text, [&](std::string_view word) {
    NgramSplitter::ForEachNgram(
        word, [&](uint64_t hash, bool is_letters) { ngrams.push_back(ToNgram(hash, is_letters)); });
  });
  return ngrams;
}

void AddWords(std::string_view text, WordBits& bits) {
  const auto rows = static_cast<uint32_t>(bits.size());
  // Most words also occur in recent lines, so remember them to avoid splitting them again.
  std::vector<uint64_t> recent(std::bit_floor(std::min<size_t>(text.size() / 8 + 1, 16384)));
  NgramSplitter::ForEachWord(text, [&](std::string_view word) {
    const uint64_t hash = NgramSplitter::Hash(word);
    if (std::exchange(recent[hash & (recent.size() - 1)], hash) == hash) return;
    NgramSplitter::ForEachNgram(word, [&](uint64_t part, bool is_letters) {
      bits[ToNgram(part, is_letters).Row(rows)] = true;
    });
  });
}

}  // namespace appendfs
