// Fuzzes the frame filter (word table), with which a search skips frames of a compressed chunk.

#include <glog/logging.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "chunkserver/search/index_segment.h"
#include "chunkserver/search/word_table.h"
#include "common/str_cat.h"
#include "common/util/byte_codec.h"
#include "common/util/crc32c.h"
#include "tests/fuzz/fuzz_target.h"
#include "tests/master/storage/memory_file.h"

namespace appendfs {
namespace {

constexpr char kSeedLog[] =
    "10.0.0.7 GET /index.html 200\nerror: Disk full id=7f3a9c01\n\xe2\x84\xaa"
    "elvin@host la\xc5\xbft";

std::unique_ptr<WordTable> OpenWordTable(std::string_view table) {
  return WordTable::Open([table](uint64_t offset, uint64_t length) -> absl::StatusOr<std::string> {
    CHECK_LE(length, (16u << 20) + 4) << "unbounded read";
    return std::string(table.substr(std::min<uint64_t>(offset, table.size()), length));
  });
}

bool FuzzWordTable(std::string_view bytes) {
  const std::unique_ptr<WordTable> table = OpenWordTable(bytes);
  if (!table) return false;
  CHECK(!table->frames().empty());
  CHECK_LE(table->frames().size(), bytes.size());
  for (const std::string_view part : {"error", "id=7f3a9c01", "10.0.0.7 GET"})
    CHECK_EQ(table->FramesWith(part).size(), table->frames().size());
  return true;
}

// chunkserver/search/word_table.h describes the format.
void RepairWordTable(std::string& table) {
  constexpr uint64_t kBlock = 4096, kFrameEntry = 9, kNoEdge = 0xffff;
  const uint64_t frames = LoadU32(table, 8), rows = LoadU32(table, 12);
  uint64_t sums_at = 16 + frames * kFrameEntry;
  if (table.starts_with("AFSWORD3")) {
    const uint32_t edges = LoadU32(table, 16);
    sums_at += 4;
    for (const uint32_t edge : {edges & 0xffff, edges >> 16}) sums_at += edge == kNoEdge ? 0 : edge;
  }
  const uint64_t blocks = (frames * rows + 8 * kBlock - 1) / (8 * kBlock);
  const uint64_t summed = sums_at + 4 * blocks;
  if (summed > table.size()) return;
  for (uint64_t i = 0; i < blocks; ++i)
    StoreU32(table, sums_at + 4 * i, Crc32cOfRange(table, summed + 4 + i * kBlock, kBlock));
  StoreU32(table, summed, Crc32cOfRange(table, 0, summed));
}

std::string WordTableOf(const std::vector<std::string_view>& frames, size_t longest_edge) {
  WordTableBuilder maker(longest_edge);
  for (const std::string_view frame : frames) maker.Add(frame);
  return maker.Encode();
}

std::vector<std::string> WordTableSeeds() {
  const std::string long_frame(90'000, ' ');  // three such frames need two blocks of rows
  return {WordTableOf({kSeedLog}, 100), WordTableOf({"no line end", kSeedLog}, 4),
          WordTableOf({long_frame, kSeedLog, kSeedLog}, 100)};
}

// A search must never skip a frame that has the string, even if the table is damaged. The input is
// a text, preceded by where to cut it into frames, what to look for and which byte to damage.
bool FuzzIndexedText(std::string_view bytes) {
  ByteReader reader(bytes);
  const size_t cut = reader.U8(), part_at = reader.U8(), part_bytes = reader.U8();
  const size_t damage_at = reader.U16();
  const uint8_t damage = reader.U8();
  const std::string_view text = reader.Bytes(reader.left());
  if (cut == 0 || cut >= text.size()) return false;
  const std::vector<std::string_view> frames = {text.substr(0, cut), text.substr(cut)};
  std::string encoded = WordTableOf(frames, 40);
  encoded[damage_at % encoded.size()] ^= static_cast<char>(damage);
  const std::unique_ptr<WordTable> table = OpenWordTable(encoded);
  CHECK(table != nullptr || damage != 0);
  if (!table) return false;
  CHECK_EQ(table->frames().size(), frames.size());
  for (size_t i = 0; i < frames.size(); ++i) {
    CHECK_EQ(table->frames()[i].crc32c, Crc32c(frames[i]));
    const std::string_view part = frames[i].substr(part_at % frames[i].size(), part_bytes);
    CHECK(table->FramesWith(part)[i]);
    CHECK(table->FramesWith(absl::AsciiStrToUpper(ToAbsl(part)))[i]);
  }
  const WordTable::Edges& edges = table->edges();
  if (edges.first_line) CHECK(*edges.first_line == text.substr(0, text.find('\n') + 1));
  if (edges.last_line) CHECK(*edges.last_line == text.substr(text.rfind('\n') + 1));
  return true;
}

std::vector<std::string> IndexedTextSeeds() {
  return {std::string{29, 2, 12, 0, 0, 0} + kSeedLog, std::string{5, 0, 90, 60, 0, 0} + kSeedLog};
}

// No file makes a lookup leave its stripes, or add a frame.
bool FuzzSegment(std::string_view bytes) {
  FileBytes content{std::string(bytes)};
  const MemoryFile file(content);
  const absl::StatusOr<IndexSegment> segment = IndexSegment::Open(file);
  if (!segment.ok()) return false;
  std::vector<uint32_t> all;
  for (const IndexSegment::Chunk& chunk : segment->chunks())
    for (uint32_t i = 0; i < chunk.frames; ++i) all.push_back(chunk.first_frame + i);
  for (const Ngram& ngram : NgramsOf(kSeedLog)) {
    std::vector<uint32_t> kept = all;
    CHECK(segment->KeepWith(file, ngram, kept).ok() ? std::ranges::includes(all, kept)
                                                    : kept == all);
  }
  return true;
}

// chunkserver/search/index_segment.h describes the format.
void RepairSegment(std::string& segment) {
  const uint64_t summed = 12 + uint64_t{28} * LoadU32(segment, 8);
  if (summed <= segment.size()) StoreU32(segment, summed, Crc32cOfRange(segment, 0, summed));
}

std::vector<std::string> SegmentSeeds() {
  WordBits bits(kMinWordRows);
  AddWords(kSeedLog, bits);
  const ChunkWords chunks[] = {
      {ChunkHandle(1), sizeof kSeedLog, 7, {{0, std::make_shared<const WordBits>(bits)}}},
      {ChunkHandle(2), 10}};
  return {IndexSegment::Encode(chunks)};
}

}  // namespace

FuzzTarget WordTableTarget() {
  return {"word_table",
          {{"table", WordTableSeeds, FuzzWordTable, RepairWordTable},
           {"text", IndexedTextSeeds, FuzzIndexedText},
           {"segment", SegmentSeeds, FuzzSegment, RepairSegment}}};
}

}  // namespace appendfs
