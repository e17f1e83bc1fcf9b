#include "chunkserver/search/word_table.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include "common/util/byte_codec.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr std::string_view kWordsMagic = "AFSWORD3", kWithoutEdges = "AFSWORD2";
constexpr uint64_t kFrameEntryBytes = 9, kRowsBlockBytes = 4096;
constexpr uint16_t kNoEdge = 0xffff;
constexpr uint32_t kMinRows = 128;
constexpr size_t kTextBytesPerRow = 8;
constexpr uint64_t kInitialReadBytes = 4096;

// Splits words into the n-grams that a WordTable indexes. The n-grams of a string are always a
// subset of the n-grams of any text that contains the string. They are:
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

uint64_t RowsBlocks(uint64_t frames, uint64_t rows) {
  return (frames * rows + 8 * kRowsBlockBytes - 1) / (8 * kRowsBlockBytes);
}

}  // namespace

// The first eighth of the rows is reserved for all-letter n-grams, because there are few of them
// and a short word has no other n-grams.
uint32_t WordTable::RowOf(uint64_t part, bool is_letters, uint32_t rows) {
  const uint32_t of_letters = rows / 8;
  const uint64_t position = part >> 32;
  return is_letters ? static_cast<uint32_t>(position * of_letters >> 32)
                    : of_letters + static_cast<uint32_t>(position * (rows - of_letters) >> 32);
}

std::unique_ptr<WordTable> WordTable::Open(Read read) {
  absl::StatusOr<std::string> header = read(0, kInitialReadBytes);
  if (!header.ok()) return nullptr;
  const bool has_edges = header->starts_with(kWordsMagic);
  if (!has_edges && !header->starts_with(kWithoutEdges)) return nullptr;
  ByteReader counts(std::string_view(*header).substr(kWordsMagic.size()));
  const uint64_t frames = counts.U32(), rows = counts.U32();
  const uint16_t first = has_edges ? counts.U16() : kNoEdge,
                 last = has_edges ? counts.U16() : kNoEdge;
  if (!counts.ok() || frames == 0 || rows < kMinRows) return nullptr;
  const uint64_t counts_end = kWordsMagic.size() + (has_edges ? 12 : 8);
  const uint64_t edge_bytes = (first == kNoEdge ? 0 : first) + (last == kNoEdge ? 0 : last);
  const uint64_t blocks = RowsBlocks(frames, rows);
  const uint64_t checksummed_bytes =
      counts_end + edge_bytes + frames * kFrameEntryBytes + blocks * 4;
  constexpr uint64_t kMaxHeaderBytes = 16 << 20;
  if (checksummed_bytes > kMaxHeaderBytes) return nullptr;
  if (checksummed_bytes + 4 > header->size()) header = read(0, checksummed_bytes + 4);
  if (!header.ok() || header->size() < checksummed_bytes + 4) return nullptr;
  const std::string_view bytes = *header;
  if (ByteReader(bytes.substr(checksummed_bytes)).U32() !=
      Crc32c(bytes.substr(0, checksummed_bytes)))
    return nullptr;

  std::unique_ptr<WordTable> table(new WordTable);
  ByteReader reader(bytes.substr(counts_end));
  if (first != kNoEdge) table->edges_.first_line = reader.Bytes(first);
  if (last != kNoEdge) table->edges_.last_line = reader.Bytes(last);
  for (uint64_t i = 0; i < frames; ++i) {
    Frame& frame = table->frames_.emplace_back();
    frame.crc32c = reader.U32();
    frame.line_ends = reader.U32();
    frame.ends_line = reader.U8() != 0;
  }
  for (uint64_t i = 0; i < blocks; ++i) table->checksums_.push_back(reader.U32());
  table->rows_ = static_cast<uint32_t>(rows);
  table->rows_offset_ = checksummed_bytes + 4;
  table->read_ = std::move(read);
  return table;
}

std::vector<bool> WordTable::FramesWith(std::string_view part) {
  std::vector<bool> may(frames_.size(), true);
  size_t left = may.size();
  NgramSplitter::ForEachWord(part, [&](std::string_view word) {
    NgramSplitter::ForEachNgram(word, [&](uint64_t hash, bool is_letters) {
      if (left == 0) return;
      const uint64_t row = uint64_t{RowOf(hash, is_letters, rows_)} * may.size();
      for (size_t i = 0; i < may.size(); ++i) {
        if (!may[i] || HasBit(row + i)) continue;
        may[i] = false;
        --left;
      }
    });
  });
  return may;
}

bool WordTable::HasBit(uint64_t position) {
  const uint64_t byte = position / 8, block = byte / kRowsBlockBytes;
  if (block != block_) {
    block_ = block;
    absl::StatusOr<std::string> bytes =
        read_(rows_offset_ + block * kRowsBlockBytes, kRowsBlockBytes);
    const bool is_good = bytes.ok() && Crc32c(*bytes) == checksums_[block];
    block_bytes_ = is_good ? *std::move(bytes) : std::string();
  }
  const uint64_t at = byte % kRowsBlockBytes;
  return at >= block_bytes_.size() || (block_bytes_[at] >> position % 8 & 1) != 0;
}

void WordTableBuilder::AddToEdge(std::string& line, std::string_view text) const {
  line.append(text.substr(0, max_edge_bytes_ + 1 - line.size()));
}

void WordTableBuilder::Add(std::string_view text) {
  const size_t first_line_end = text.find('\n') + 1, last_line_begin = text.rfind('\n') + 1;
  if (!has_line_end_)
    AddToEdge(first_line_, text.substr(0, first_line_end == 0 ? text.size() : first_line_end));
  if (last_line_begin > 0) {
    has_line_end_ = true;
    last_line_.clear();
  }
  AddToEdge(last_line_, text.substr(last_line_begin));
  // Size the table from the first frame. All frames except the last have about the same length.
  if (frames_.empty())
    rows_ = std::max(kMinRows, static_cast<uint32_t>(text.size() / kTextBytesPerRow));
  frames_.push_back({.crc32c = Crc32c(text),
                     .line_ends = static_cast<uint32_t>(std::count(text.begin(), text.end(), '\n')),
                     .ends_line = text.ends_with('\n')});
  std::vector<bool>& rows = rows_of_.emplace_back(rows_);
  // Most words also occur in recent lines, so remember them to avoid splitting them again.
  std::vector<uint64_t> recent(16384);
  NgramSplitter::ForEachWord(text, [&](std::string_view word) {
    const uint64_t hash = NgramSplitter::Hash(word);
    if (std::exchange(recent[hash % recent.size()], hash) == hash) return;
    NgramSplitter::ForEachNgram(word, [&](uint64_t part, bool is_letters) {
      rows[WordTable::RowOf(part, is_letters, rows_)] = true;
    });
  });
}

std::string WordTableBuilder::Encode() const {
  std::string rows((frames_.size() * rows_ + 7) / 8, '\0');
  for (size_t frame = 0; frame < frames_.size(); ++frame)
    for (size_t row = 0; row < rows_; ++row) {
      if (!rows_of_[frame][row]) continue;
      const size_t position = row * frames_.size() + frame;
      rows[position / 8] = static_cast<char>(rows[position / 8] | 1 << position % 8);
    }
  std::string table;
  ByteWriter writer(table);
  writer.Bytes(kWordsMagic);
  writer.U32(static_cast<uint32_t>(frames_.size()));
  writer.U32(rows_);
  for (const std::string* edge : {&first_line_, &last_line_})
    writer.U16(IsStored(*edge) ? static_cast<uint16_t>(edge->size()) : kNoEdge);
  for (const std::string* edge : {&first_line_, &last_line_})
    if (IsStored(*edge)) writer.Bytes(*edge);
  for (const WordTable::Frame& frame : frames_) {
    writer.U32(frame.crc32c);
    writer.U32(frame.line_ends);
    writer.U8(frame.ends_line ? 1 : 0);
  }
  for (size_t at = 0; at < rows.size(); at += kRowsBlockBytes)
    writer.U32(Crc32c(std::string_view(rows).substr(at, kRowsBlockBytes)));
  writer.U32(Crc32c(table));
  return table + rows;
}

}  // namespace appendfs
