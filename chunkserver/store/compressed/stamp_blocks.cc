#include "chunkserver/store/compressed/stamp_blocks.h"

#include <array>
#include <memory>
#include <string_view>
#include <utility>

#include "chunkserver/store/compressed/zstd_frames.h"
#include "common/util/byte_codec.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr int kStampZstdLevel = 1;  // stamps hardly repeat, so only the entropy coding counts
constexpr size_t kMaxBlockBytes = 32 * StampIndex::kBlockStamps;

bool EndsVarint(char byte) { return (byte & 0x80) == 0; }

// Lengths and steps have different distributions, so each column gets a frame of its own.
absl::StatusOr<std::string> PackBlock(FrameCompressor& compressor, std::string_view stamps) {
  std::array<std::string, 2> columns;
  size_t column = 0;
  for (const char byte : stamps) {
    columns[column] += byte;
    if (EndsVarint(byte)) column = 1 - column;
  }
  std::string packed;
  for (const std::string& one : columns) ByteWriter(packed).U32(static_cast<uint32_t>(one.size()));
  for (const std::string& one : columns) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string frame, compressor.Compress(one));
    packed += frame;
  }
  return packed;
}

std::optional<std::string> UnpackBlock(std::string_view packed) {
  ByteReader reader(packed);
  const size_t lengths = reader.U32(), size = lengths + reader.U32();
  if (!reader.ok() || size > kMaxBlockBytes) return std::nullopt;
  std::string plain(size, '\0');
  if (!DecompressFrame(reader.Bytes(reader.left()), plain.data(), size).ok()) return std::nullopt;
  std::array columns{std::string_view(plain).substr(0, lengths),
                     std::string_view(plain).substr(lengths)};
  std::string stamps;
  stamps.reserve(size);
  for (size_t column = 0; !columns[column].empty();) {
    stamps += columns[column].front();
    columns[column].remove_prefix(1);
    if (EndsVarint(stamps.back())) column = 1 - column;
  }
  return stamps;
}

}  // namespace

absl::StatusOr<PackedStamps> PackStampBlocks(StampIndex& stamps) {
  PackedStamps packed;
  std::optional<FrameCompressor> compressor;
  for (StampIndex::Block& block : stamps.blocks()) {
    if (!block.source) {
      packed.position += block.stored_bytes;
      continue;
    }
    if (!compressor) compressor.emplace(kStampZstdLevel);
    // A block that is lost stays so, because it has too few stamps.
    APPENDFS_ASSIGN_OR_RETURN(const std::string bytes,
                              PackBlock(*compressor, (*block.source)().value_or("")));
    block.stored_bytes = static_cast<uint32_t>(bytes.size());
    block.crc32c = Crc32c(bytes);
    packed.bytes += bytes;
  }
  return packed;
}

void AttachStampFile(StampIndex& stamps, ReadStampFile read) {
  const auto file = std::make_shared<ReadStampFile>(std::move(read));
  uint64_t position = 0;
  for (StampIndex::Block& block : stamps.blocks()) {
    if (block.source) break;
    block.source = std::make_shared<const StampIndex::Source>(
        [file, position, bytes = block.stored_bytes, crc32c = block.crc32c] {
          const auto packed = bytes <= kMaxBlockBytes ? (*file)(position, bytes) : std::nullopt;
          return packed && Crc32c(*packed) == crc32c ? UnpackBlock(*packed) : std::nullopt;
        });
    position += block.stored_bytes;
  }
}

}  // namespace appendfs
