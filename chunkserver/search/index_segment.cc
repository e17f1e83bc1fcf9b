#include "chunkserver/search/index_segment.h"

#include <algorithm>
#include <string_view>

#include "common/planted.h"
#include "common/util/byte_codec.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr std::string_view kSegmentMagic = "AFSINDX1";
constexpr uint64_t kSegmentCountEnd = 12, kSegmentChunkBytes = 28, kSegmentCrcBytes = 4;
constexpr uint32_t kLetterStripes = 1 << 7, kAllStripes = kLetterStripes + (1 << 10);
// These are far above what an indexer writes, and keep the numbers of all bits within 32 bits.
constexpr uint32_t kMaxSegmentFrames = 1 << 20, kMaxFrameRows = 1 << 20;

// Returns how many low bits of a position vary within a stripe.
int StripeShift(bool is_letters) { return is_letters ? 32 - 7 : 32 - 10; }

uint32_t StripeOf(Ngram ngram) {
  return (ngram.is_letters ? 0 : kLetterStripes) +
         (ngram.position >> StripeShift(ngram.is_letters));
}

// Returns the n-gram with the lowest position of a stripe.
Ngram StartOfStripe(uint32_t number) {
  const bool is_letters = number < kLetterStripes;
  return {(is_letters ? number : number - kLetterStripes) << StripeShift(is_letters), is_letters};
}

// Returns how many rows of a frame each stripe has. Neighbouring stripes may share one.
uint32_t RowsInStripe(bool is_letters, uint32_t rows) {
  return ((Ngram::RowCount(is_letters, rows) - 1) >> (32 - StripeShift(is_letters))) + 2;
}

absl::Status DamagedSegment() {
  return MakeError(v1::CHECKSUM_MISMATCH, "the segment of the word index is damaged");
}

// Returns the bytes at `offset`, which their checksum follows.
absl::StatusOr<std::string> ReadChecked(const File& file, uint64_t offset, uint64_t length,
                                        uint32_t seed) {
  std::string bytes(length + kSegmentCrcBytes, '\0');
  APPENDFS_ASSIGN_OR_RETURN(const size_t read, file.Read(offset, bytes.data(), bytes.size()));
  const auto crc32c = LoadLittleEndian<uint32_t>(bytes.data() + length);
  if (read != bytes.size()) return DamagedSegment();
  bytes.resize(length);
  if (ExtendCrc32c(seed, bytes) != crc32c && !PLANTED(kTrustDamagedSegment))
    return DamagedSegment();
  return bytes;
}

}  // namespace

void IndexSegment::Add(Chunk chunk, uint32_t rows) {
  chunk.first_frame = static_cast<uint32_t>(frames_.size());
  chunks_.push_back(chunk);
  for (uint32_t i = 0; i < chunk.frames; ++i) {
    frames_.push_back({rows, stripe_bits_});
    for (const bool is_letters : {false, true})
      stripe_bits_[is_letters] += RowsInStripe(is_letters, rows);
    rows_ += rows;
  }
}

uint64_t IndexSegment::OffsetOfStripe(uint32_t number) const {
  const uint32_t for_letters = std::min(number, kLetterStripes);
  return kSegmentCountEnd + chunks_.size() * kSegmentChunkBytes + kSegmentCrcBytes * (number + 1) +
         for_letters * StripeBytes(true) + (number - for_letters) * StripeBytes(false);
}

std::string IndexSegment::Encode(std::span<const ChunkWords> chunks) {
  IndexSegment segment;
  std::vector<const WordBits*> frames;
  std::string file;
  ByteWriter writer(file);
  writer.Bytes(kSegmentMagic);
  writer.U32(static_cast<uint32_t>(chunks.size()));
  for (const ChunkWords& chunk : chunks) {
    const auto count = static_cast<uint32_t>(chunk.frames.size());
    const auto rows = static_cast<uint32_t>(count == 0 ? 0 : chunk.frames.front().bits->size());
    writer.U64(chunk.handle.value());
    writer.U64(chunk.length);
    for (const uint32_t number : {chunk.crc32c, count, rows}) writer.U32(number);
    segment.Add({.frames = count}, rows);
    for (const ChunkWords::Frame& frame : chunk.frames) frames.push_back(frame.bits.get());
  }
  const uint32_t head_crc32c = Crc32c(file);
  writer.U32(head_crc32c);
  for (uint32_t number = 0; number < kAllStripes; ++number) {
    const Ngram start = StartOfStripe(number);
    std::string stripe(segment.StripeBytes(start.is_letters), '\0');
    for (size_t i = 0; i < frames.size(); ++i) {
      const auto& [rows, first_bit] = segment.frames_[i];
      const uint32_t first = start.Row(rows);
      const uint32_t end = std::min(rows, first + RowsInStripe(start.is_letters, rows));
      for (uint32_t row = first, at = first_bit[start.is_letters]; row < end; ++row, ++at)
        stripe[at / 8] = static_cast<char>(stripe[at / 8] | int{(*frames[i])[row]} << at % 8);
    }
    writer.Bytes(stripe);
    writer.U32(ExtendCrc32c(head_crc32c + number, stripe));
  }
  return file;
}

absl::StatusOr<IndexSegment> IndexSegment::Open(const File& file) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, file.Size());
  std::string start(kSegmentCountEnd, '\0');
  APPENDFS_RETURN_IF_ERROR(file.Read(0, start.data(), start.size()).status());
  const uint64_t count = LoadLittleEndian<uint32_t>(start.data() + kSegmentMagic.size());
  const uint64_t head_bytes = kSegmentCountEnd + count * kSegmentChunkBytes;
  if (!start.starts_with(kSegmentMagic) || head_bytes > size) return DamagedSegment();
  APPENDFS_ASSIGN_OR_RETURN(const std::string head, ReadChecked(file, 0, head_bytes, 0));
  IndexSegment segment;
  segment.head_crc32c_ = Crc32c(head);
  for (ByteReader reader(std::string_view(head).substr(kSegmentCountEnd)); reader.left() > 0;) {
    const Chunk chunk{ChunkHandle(reader.U64()), reader.U64(), reader.U32(), 0, reader.U32()};
    const uint32_t rows = reader.U32();
    if (chunk.frames > kMaxSegmentFrames - segment.frames_.size() ||
        (chunk.frames > 0 && (rows < kMinWordRows || rows > kMaxFrameRows)))
      return DamagedSegment();
    segment.Add(chunk, rows);
  }
  if (segment.OffsetOfStripe(kAllStripes) != size) return DamagedSegment();
  return segment;
}

absl::Status IndexSegment::KeepWith(const File& file, Ngram ngram,
                                    std::vector<uint32_t>& frames) const {
  const uint32_t number = StripeOf(ngram);
  APPENDFS_ASSIGN_OR_RETURN(const std::string stripe,
                            ReadChecked(file, OffsetOfStripe(number), StripeBytes(ngram.is_letters),
                                        head_crc32c_ + number));
  const Ngram start = StartOfStripe(number);
  std::erase_if(frames, [&](uint32_t frame) {
    const auto& [rows, first_bit] = frames_[frame];
    const uint32_t at = first_bit[ngram.is_letters] + ngram.Row(rows) - start.Row(rows);
    return (stripe[at / 8] >> at % 8 & 1) == 0;
  });
  return absl::OkStatus();
}

}  // namespace appendfs
