#include "chunkserver/archive/object_format.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "chunkserver/compression/frame_boundary.h"
#include "chunkserver/search/word_table.h"
#include "chunkserver/store/compressed/frame_reader.h"
#include "chunkserver/store/compressed/stamp_blocks.h"
#include "chunkserver/store/compressed/zstd_frames.h"
#include "common/util/byte_codec.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr uint32_t kTimeFrameMagic = 0x184D2A51, kStampFrameMagic = 0x184D2A52;
// Lower than the level for chunk files, because an upload cannot wait for an idle CPU.
constexpr int kObjectZstdLevel = 3;

absl::StatusOr<std::string> EncodeTimeFrame(uint64_t begin, uint64_t end, const TimeIndex& times) {
  TimeIndex own;
  TimeCursor cursor(times);
  for (uint64_t at = begin; at < std::min(end, times.length()); at = begin + own.length()) {
    const TimeIndex::Span span = cursor.At(at);
    own.Extend(std::min(span.end, end) - begin, span.second, span.exact, span.written_ms);
  }
  own.ExtendInexact(end - begin, /*mtime_ns=*/0);
  const std::string index = own.Encode();
  std::string frame;
  ByteWriter writer(frame);
  writer.U32(kTimeFrameMagic);
  writer.U32(static_cast<uint32_t>(sizeof(uint32_t) + index.size()));
  writer.U32(Crc32c(index));
  writer.Bytes(index);
  if (own.stamps().length() == 0) return frame;
  APPENDFS_ASSIGN_OR_RETURN(const PackedStamps blocks, PackStampBlocks(own.stamps()));
  const std::string stamps = own.EncodeStamps().SerializeAsString();
  writer.U32(kStampFrameMagic);
  writer.U32(static_cast<uint32_t>(2 * sizeof(uint32_t) + stamps.size() + blocks.bytes.size()));
  writer.U32(Crc32c(stamps));
  writer.String(stamps);
  writer.Bytes(blocks.bytes);
  return frame;
}

void DecodeStampFrame(ByteReader& reader, TimeIndex& index) {
  const uint32_t magic = reader.U32();
  ByteReader body(reader.String());
  const uint32_t crc32c = body.U32();
  const std::string encoded(body.String());
  v1::StoredStamps stamps;
  if (magic != kStampFrameMagic || !body.ok() || Crc32c(encoded) != crc32c ||
      !stamps.ParseFromString(encoded)) {
    stamps.Clear();
    stamps.add_blocks()->set_length(index.length());  // one block, which cannot be read
    stamps.set_delay_seconds(kUnknownDelay);
  }
  index.SetStamps(stamps);
  AttachStampFile(index.stamps(),
                  [file = std::string(body.Bytes(body.left()))](uint64_t position, size_t bytes) {
                    return file.substr(std::min<uint64_t>(position, file.size()), bytes);
                  });
}

}  // namespace

absl::StatusOr<EncodedObject> EncodeObject(uint64_t begin, uint64_t end, const TimeIndex& times,
                                           ReadChunkBytes read) {
  EncodedObject object;
  FrameTable table;
  const auto add_frame = [&](uint64_t plain_bytes, const std::string& frame) {
    table.Add(plain_bytes, frame.size());
    object.bytes += frame;
  };
  FrameCompressor compressor(kObjectZstdLevel);
  WordTableBuilder words;
  std::string text;  // read, but not yet compressed
  for (uint64_t at = begin; at < end || !text.empty();) {
    while (at < end && text.size() < kFrameBytes + kLongLine) {
      APPENDFS_ASSIGN_OR_RETURN(
          const Buffer part,
          read(at, static_cast<uint32_t>(std::min<uint64_t>(kFrameBytes, end - at))));
      at += part.size();
      text += part.view();
    }
    const std::string_view plain = FirstFrame(text);
    APPENDFS_ASSIGN_OR_RETURN(const std::string frame, compressor.Compress(plain));
    add_frame(plain.size(), frame);
    words.Add(plain);
    object.crc32c = ExtendCrc32c(object.crc32c, plain);
    text.erase(0, plain.size());
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::string time_frame, EncodeTimeFrame(begin, end, times));
  add_frame(0, time_frame);
  add_frame(0, FrameReader::EncodeWordTable(words.Encode()));
  object.bytes += table.Encode();
  return object;
}

absl::StatusOr<TimeIndex> DecodeTimeFrame(std::string_view frame, uint64_t length) {
  ByteReader reader(frame);
  const uint32_t magic = reader.U32();
  ByteReader body(reader.String());
  const uint32_t crc32c = body.U32();
  const std::string_view encoded = body.Bytes(body.left());
  std::optional<TimeIndex> index;
  if (magic == kTimeFrameMagic && reader.ok() && body.ok() && Crc32c(encoded) == crc32c)
    index = TimeIndex::Decode(encoded);
  if (!index || index->length() != length)
    return MakeError(v1::CHECKSUM_MISMATCH, "the object's time index is damaged");
  if (!reader.AtEnd()) DecodeStampFrame(reader, *index);
  return *std::move(index);
}

}  // namespace appendfs
