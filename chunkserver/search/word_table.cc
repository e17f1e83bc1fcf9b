#include "chunkserver/search/word_table.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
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
constexpr uint64_t kInitialReadBytes = 4096;

uint64_t RowsBlocks(uint64_t frames, uint64_t rows) {
  return (frames * rows + 8 * kRowsBlockBytes - 1) / (8 * kRowsBlockBytes);
}

}  // namespace

std::unique_ptr<WordTable> WordTable::Open(Read read) {
  absl::StatusOr<std::string> header = read(0, kInitialReadBytes);
  if (!header.ok()) return nullptr;
  const bool has_edges = header->starts_with(kWordsMagic);
  if (!has_edges && !header->starts_with(kWithoutEdges)) return nullptr;
  ByteReader counts(std::string_view(*header).substr(kWordsMagic.size()));
  const uint64_t frames = counts.U32(), rows = counts.U32();
  const uint16_t first = has_edges ? counts.U16() : kNoEdge,
                 last = has_edges ? counts.U16() : kNoEdge;
  if (!counts.ok() || frames == 0 || rows < kMinWordRows) return nullptr;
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
  for (const Ngram& ngram : NgramsOf(part)) {
    const uint64_t row = uint64_t{ngram.Row(rows_)} * may.size();
    for (size_t i = 0; i < may.size(); ++i) may[i] = may[i] && HasBit(row + i);
  }
  return may;
}

std::vector<WordBits> WordTable::ReadBits() {
  std::vector<WordBits> all(frames_.size(), WordBits(rows_));
  uint64_t position = 0;
  for (uint32_t row = 0; row < rows_; ++row)
    for (WordBits& bits : all) bits[row] = HasBit(position++);
  return all;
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
    rows_ = std::max(kMinWordRows, static_cast<uint32_t>(text.size() / kTextBytesPerRow));
  frames_.push_back({.crc32c = Crc32c(text),
                     .line_ends = static_cast<uint32_t>(std::count(text.begin(), text.end(), '\n')),
                     .ends_line = text.ends_with('\n')});
  AddWords(text, rows_of_.emplace_back(rows_));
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
