#include "chunkserver/store/compressed/frame_table.h"

#include <algorithm>

#include "chunkserver/store/layout.h"
#include "common/str_cat.h"
#include "common/util/byte_codec.h"

namespace appendfs {
namespace {

// https://github.com/facebook/zstd/blob/dev/contrib/seekable_format/zstd_seekable_compression_format.md
constexpr uint32_t kSkippedFrame = 0x184D2A5E, kSeekable = 0x8F92EAB1;
constexpr uint64_t kHeaderBytes = 8, kEntryBytes = 8, kFooterBytes = 9;

// Reads from `offset` to the end of the file.
absl::StatusOr<std::string> ReadEnd(const File& file, uint64_t offset, uint64_t size) {
  std::string bytes(size - offset, '\0');
  APPENDFS_ASSIGN_OR_RETURN(const size_t read, file.Read(offset, bytes.data(), bytes.size()));
  bytes.resize(read);
  return bytes;
}

}  // namespace

void FrameTable::Add(uint64_t length, uint64_t stored_bytes) {
  frames_.push_back({this->length(), length, this->stored_bytes(), stored_bytes});
}

size_t FrameTable::Find(uint64_t offset) const {
  const auto next = std::ranges::upper_bound(frames_, offset, {}, &Frame::offset);
  return static_cast<size_t>(next - frames_.begin()) - 1;
}

std::string FrameTable::Encode() const {
  std::string out;
  ByteWriter writer(out);
  writer.U32(kSkippedFrame);
  writer.U32(static_cast<uint32_t>(frames_.size() * kEntryBytes + kFooterBytes));
  for (const Frame& frame : frames_) {
    writer.U32(static_cast<uint32_t>(frame.stored_bytes));
    writer.U32(static_cast<uint32_t>(frame.length));
  }
  writer.U32(static_cast<uint32_t>(frames_.size()));
  writer.U8(0);  // seek table descriptor: the entries have no checksums
  writer.U32(kSeekable);
  return out;
}

absl::StatusOr<FrameTable> FrameTable::Read(const File& file) {
  constexpr uint64_t kInitialReadBytes = 4096;
  const auto bad = [](std::string_view why) {
    return MakeError(v1::CHECKSUM_MISMATCH,
                     StrCat("the seek table of the compressed chunk file ", why));
  };
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, file.Size());
  if (size < kHeaderBytes + kFooterBytes) return bad("is missing");
  APPENDFS_ASSIGN_OR_RETURN(std::string end,
                            ReadEnd(file, size - std::min(size, kInitialReadBytes), size));
  if (end.size() < kFooterBytes) return bad("is cut short");
  ByteReader footer(std::string_view(end).substr(end.size() - kFooterBytes));
  const uint64_t count = footer.U32();
  const uint8_t descriptor = footer.U8();
  if (footer.U32() != kSeekable || descriptor != 0) return bad("is missing");
  const uint64_t bytes = kHeaderBytes + count * kEntryBytes + kFooterBytes;
  if (bytes > size) return bad("is larger than the file");
  if (bytes > end.size()) {
    APPENDFS_ASSIGN_OR_RETURN(end, ReadEnd(file, size - bytes, size));
    if (end.size() < bytes) return bad("is cut short");
  }
  ByteReader reader(std::string_view(end).substr(end.size() - bytes));
  if (reader.U32() != kSkippedFrame || reader.U32() != bytes - kHeaderBytes)
    return bad("has an invalid header");
  FrameTable table;
  table.frames_.reserve(count);
  for (uint64_t i = 0; i < count; ++i) {
    const uint32_t stored_bytes = reader.U32(), length = reader.U32();
    if (length > layout::kMaxFrameBytes) return bad("has an oversized frame");
    table.Add(length, stored_bytes);
  }
  if (table.stored_bytes() != size - bytes) return bad("does not match the file size");
  return table;
}

}  // namespace appendfs
