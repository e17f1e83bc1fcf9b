#include "chunkserver/search/chunk_words.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "chunkserver/search/word_table.h"
#include "common/planted.h"
#include "common/utf8.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr uint32_t kWordFrameBytes = 256 << 10, kMaxVisitedLineBytes = 1 << 20;
// With fewer rows, the words of even a short log set most of those for letters.
constexpr uint32_t kMinPlainRows = 8192;

void AddLines(ChunkStore& store, uint64_t end, uint32_t rows, ChunkWords& words) {
  VisitLines(store, words.handle, words.length, end, [&](std::string_view lines) {
    if (words.length == 0 && !BeginsLikeText(lines.substr(0, kTextSampleBytes))) return false;
    if (words.length == 0 ||
        words.length + lines.size() / 2 - words.frames.back().begin > kWordFrameBytes)
      words.frames.push_back({words.length, std::make_shared<const WordBits>(rows)});
    WordBits bits = *words.frames.back().bits;  // searches may be reading the old ones
    AddWords(lines, bits);
    words.frames.back().bits = std::make_shared<const WordBits>(std::move(bits));
    words.length += lines.size();
    words.crc32c = ExtendCrc32c(words.crc32c, lines);
    return true;
  });
}

// Returns nullopt if the replica has no usable table with a first line that shows its format.
std::optional<ChunkWords> WordsFromTable(StoredFrames& stored, ChunkHandle handle) {
  constexpr size_t kMinSampleBytes = 16;
  const std::unique_ptr<WordTable> table = WordTable::Open(
      [&](uint64_t offset, uint64_t length) { return stored.ReadWordTable(offset, length); });
  if (!table || table->frames().size() != stored.frames().size()) return std::nullopt;
  std::string sample = table->edges().first_line.value_or("");
  if (sample.size() < kMinSampleBytes) {
    sample.resize(stored.frames().front().length);
    if (!stored.Read(0, sample.data()).ok()) return std::nullopt;
  }
  bool is_text = BeginsLikeText(std::string_view(sample).substr(0, kTextSampleBytes));
  ChunkWords words{handle};
  for (size_t i = 0; WordBits & bits : table->ReadBits()) {
    const WordTable::Frame& frame = table->frames()[i];
    const uint64_t length = stored.frames()[i++].length;
    is_text &= frame.ends_line || PLANTED(kExcludeCutLine);
    words.frames.push_back({words.length, std::make_shared<const WordBits>(std::move(bits))});
    words.length += length;
    words.crc32c = CombineCrc32c(words.crc32c, frame.crc32c, length);
  }
  if (!is_text) words.frames.clear();
  return words;
}

}  // namespace

bool BeginsLikeText(std::string_view bytes) {
  // The last character may be cut off.
  for (int i = 0; i < 4 && bytes.size() > 4 && (bytes.back() & 0x80) != 0 && !IsUtf8(bytes); ++i)
    bytes.remove_suffix(1);
  return IsUtf8(bytes) && std::ranges::none_of(bytes, [](unsigned char c) {
           return c < ' ' && (c < '\a' || c > '\r') && c != '\x1b';
         });
}

uint64_t VisitLines(ChunkStore& store, ChunkHandle handle, uint64_t begin, uint64_t end,
                    absl::FunctionRef<bool(std::string_view)> visit) {
  for (uint32_t step = kWordFrameBytes; begin < end && step <= kMaxVisitedLineBytes;) {
    const absl::StatusOr<ReadResult> read =
        store.Read(handle, begin, static_cast<uint32_t>(std::min<uint64_t>(step, end - begin)));
    if (!read.ok()) break;
    const std::string_view bytes = read->payload.view();
    const size_t whole = bytes.rfind('\n') + 1;
    if (whole == 0 ? bytes.size() < step : !visit(bytes.substr(0, whole))) break;
    step = whole == 0 ? 4 * step : kWordFrameBytes;
    begin += whole;
  }
  return begin;
}

void ExtendWords(ChunkStore& store, uint64_t end, ChunkWords& words) {
  AddLines(store, end, kWordFrameBytes / kTextBytesPerRow, words);
}

ChunkWords ReadWords(ChunkStore& store, ChunkHandle handle, uint64_t length) {
  if (const std::unique_ptr<StoredFrames> stored = store.OpenFrames(handle))
    if (std::optional<ChunkWords> words = WordsFromTable(*stored, handle)) return *std::move(words);
  ChunkWords words{handle};
  const auto frame_bytes = static_cast<uint32_t>(std::min<uint64_t>(length, kWordFrameBytes));
  AddLines(store, length, std::max(frame_bytes / kTextBytesPerRow, kMinPlainRows), words);
  return words.length == length ? std::move(words) : ChunkWords{handle, length};
}

}  // namespace appendfs
