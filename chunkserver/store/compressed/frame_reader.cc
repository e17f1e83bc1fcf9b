#include "chunkserver/store/compressed/frame_reader.h"

#include <algorithm>
#include <utility>

#include "chunkserver/store/compressed/zstd_frames.h"
#include "common/util/byte_codec.h"

namespace appendfs {
namespace {

constexpr uint32_t kWordTableFrameMagic = 0x184D2A50;  // first magic number for skippable frames
constexpr uint64_t kWordsHeader = 8;

// Reads `length` bytes into `into`, or fewer at the end of the file.
absl::Status ReadPart(const File& file, uint64_t offset, uint64_t length, std::string& into) {
  into.resize(length);
  APPENDFS_ASSIGN_OR_RETURN(const size_t read, file.Read(offset, into.data(), length));
  into.resize(read);
  return absl::OkStatus();
}

}  // namespace

FrameReader::FrameReader(std::unique_ptr<File> file, FrameTable table)
    : file_(std::move(file)), table_(std::move(table)) {
  for (const FrameTable::Frame& frame : table_.frames())
    if (frame.length > 0)
      frames_.push_back({frame.offset, frame.length, frame.stored_bytes});
    else
      words_ = frame;
}

std::unique_ptr<FrameReader> FrameReader::Open(FileSystem& fs, const std::string& path) {
  auto file = fs.Open(path, FileSystem::OpenMode::kRead);
  if (!file.ok()) return nullptr;
  absl::StatusOr<FrameTable> table = FrameTable::Read(**file);
  if (!table.ok()) return nullptr;
  return std::unique_ptr<FrameReader>(new FrameReader(*std::move(file), *std::move(table)));
}

std::string FrameReader::EncodeWordTable(std::string_view words) {
  std::string frame;
  ByteWriter writer(frame);
  writer.U32(kWordTableFrameMagic);
  writer.String(words);
  return frame;
}

absl::Status FrameReader::Read(size_t frame, char* into) {
  // `frame` counts only data frames, and a damaged seek table can have empty frames at any index,
  // so look the frame up by offset.
  const FrameTable::Frame& wanted = table_.frames()[table_.Find(frames_[frame].offset)];
  APPENDFS_RETURN_IF_ERROR(ReadPart(*file_, wanted.stored_offset, wanted.stored_bytes, stored_));
  return DecompressFrame(stored_, into, wanted.length);
}

absl::StatusOr<std::string> FrameReader::ReadWordTable(uint64_t offset, uint64_t length) {
  const uint64_t bytes = words_.stored_bytes - std::min(words_.stored_bytes, kWordsHeader);
  std::string words;
  if (offset >= bytes) return words;
  APPENDFS_RETURN_IF_ERROR(ReadPart(*file_, words_.stored_offset + kWordsHeader + offset,
                                    std::min(length, bytes - offset), words));
  return words;
}

}  // namespace appendfs
