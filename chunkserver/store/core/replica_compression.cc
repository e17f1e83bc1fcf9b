#include "chunkserver/store/core/replica_compression.h"

#include <algorithm>
#include <utility>

#include "chunkserver/store/compressed/compressed_file.h"
#include "chunkserver/store/compressed/frame_reader.h"
#include "chunkserver/store/layout.h"
#include "common/os/uncached_reader.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {

ReplicaCompression::ReplicaCompression(StoreCore& core, ChunkHandle handle,
                                       CompressedFileInstaller::Compressible found,
                                       RunInBackground background)
    : core_(core),
      handle_(handle),
      found_(std::move(found)),
      background_(std::move(background)),
      path_(StrCat(layout::CompressedPath(core.directory(), handle), ".tmp")) {}

absl::StatusOr<std::unique_ptr<ChunkStore::Compression>> ReplicaCompression::Begin(
    StoreCore& core, ChunkHandle handle, RunInBackground background) {
  APPENDFS_ASSIGN_OR_RETURN(CompressedFileInstaller::Compressible found,
                            core.BeginCompression(handle));
  // The new sidecar would hide damage of the old one, which may have the only time index here.
  APPENDFS_RETURN_IF_ERROR(core.VerifySidecar(handle));
  auto compression = std::unique_ptr<ReplicaCompression>(
      new ReplicaCompression(core, handle, std::move(found), std::move(background)));
  APPENDFS_ASSIGN_OR_RETURN(
      compression->file_, core.fs().Open(compression->path_, FileSystem::OpenMode::kCreateOrOpen));
  APPENDFS_RETURN_IF_ERROR(compression->file_->Truncate(0));
  return compression;
}

ReplicaCompression::~ReplicaCompression() {
  // If the temporary file cannot be removed now, the next start removes it.
  core_.fs().Remove(path_).IgnoreError();
}

absl::Status ReplicaCompression::Write(CompressedFrame frame) {
  constexpr size_t kFlushBytes = 1 << 20;
  if (frame.plain_bytes == 0 || frame.plain_bytes > layout::kMaxFrameBytes)
    return MakeError(v1::INVALID, StrCat("a frame of ", frame.plain_bytes, " bytes"));
  table_.Add(frame.plain_bytes, frame.bytes.size());
  buffer_ += frame.bytes;
  return buffer_.size() >= kFlushBytes ? Flush() : absl::OkStatus();
}

absl::Status ReplicaCompression::Flush() {
  const std::string_view bytes = buffer_;
  APPENDFS_RETURN_IF_ERROR(core_.FailUnlessFull(file_->WriteUncached(written_, {&bytes, 1})));
  written_ += buffer_.size();
  buffer_.clear();
  return absl::OkStatus();
}

absl::Status ReplicaCompression::Verify(std::string_view words) {
  const std::string frame = FrameReader::EncodeWordTable(words);
  table_.Add(0, frame.size());
  buffer_ += frame + table_.Encode();
  APPENDFS_RETURN_IF_ERROR(Flush());
  APPENDFS_RETURN_IF_ERROR(core_.FailUnlessFull(file_->Sync()));
  APPENDFS_RETURN_IF_ERROR(ReadBack());
  core_.OnWholeRead();
  verified_ = true;
  return absl::OkStatus();
}

// Verifies that the file on disk decompresses to data that matches the replica's block checksums.
absl::Status ReplicaCompression::ReadBack() const {
  constexpr uint64_t kPartBytes = 16 * layout::kBlockBytes;
  const BlockChecksums& checksums = found_.checksums;
  const auto differs = [this](uint64_t at) {
    return MakeError(v1::CHECKSUM_MISMATCH,
                     StrCat("chunk=", handle_, ": the compressed file differs at offset ", at,
                            ", so the replica stays uncompressed"));
  };
  APPENDFS_ASSIGN_OR_RETURN(auto stored, OpenUncached(core_.fs(), path_));
  FrameCache cache(2);
  const CompressedFile file(std::move(stored), &cache);
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t length, file.Size());
  if (length != checksums.length()) return differs(std::min(length, checksums.length()));
  const auto part = std::make_unique_for_overwrite<char[]>(kPartBytes);
  for (uint64_t at = 0; at < length; at += kPartBytes) {
    APPENDFS_ASSIGN_OR_RETURN(const size_t read, file.Read(at, part.get(), kPartBytes));
    for (uint64_t done = 0; done < read; done += layout::kBlockBytes) {
      const std::string_view block(part.get() + done, std::min(layout::kBlockBytes, read - done));
      if (Crc32c(block) != checksums.checksums()[(at + done) / layout::kBlockBytes])
        return differs(at + done);
    }
  }
  return absl::OkStatus();
}

absl::Status ReplicaCompression::Finish() {
  if (!verified_)
    return MakeError(v1::INVALID,
                     StrCat("chunk=", handle_, ": the compressed file has not been verified"));
  return background_([this] { return core_.FinishCompression(found_, handle_, path_, written_); });
}

}  // namespace appendfs
