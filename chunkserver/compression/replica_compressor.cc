#include "chunkserver/compression/replica_compressor.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "absl/synchronization/notification.h"
#include "chunkserver/compression/frame_boundary.h"
#include "chunkserver/search/word_table.h"
#include "chunkserver/store/compressed/zstd_frames.h"
#include "common/str_cat.h"
#include "common/util/low_priority_executor.h"

namespace appendfs {
namespace {

constexpr uint64_t kReadBytes = 1 << 20;
constexpr uint64_t kSamples = 4, kSampleBytes = 64 << 10;

}  // namespace

ReplicaCompressor::ReplicaCompressor(ChunkStore& store, const Clock& clock,
                                     PauseCallback pause_callback)
    : store_(store),
      clock_(clock),
      pause_(std::move(pause_callback)),
      // Do not use the lowest thread priority: on a server that is always busy, compression would
      // make no progress and the disks would fill up.
      background_(MakeLowPriorityExecutor("packer", Niceness::kLow)) {}

ReplicaCompressor::~ReplicaCompressor() = default;

absl::Status ReplicaCompressor::RunInBackground(absl::AnyInvocable<absl::Status()> work) {
  absl::Status status;
  absl::Notification done;
  const Duration begin = clock_.Monotonic();
  background_->Post([&] {
    status = work();
    done.Notify();
  });
  done.WaitForNotification();
  APPENDFS_RETURN_IF_ERROR(status);
  pause_(clock_.Monotonic() - begin);
  return CheckNotStopped();
}

absl::Status ReplicaCompressor::CheckNotStopped() const {
  return stopping_ ? MakeError(v1::SHUTTING_DOWN, "compression is stopping") : absl::OkStatus();
}

absl::StatusOr<Buffer> ReplicaCompressor::Fetch(ChunkHandle handle, uint64_t offset,
                                                uint64_t length) {
  ++own_uses_;
  APPENDFS_ASSIGN_OR_RETURN(ReadResult read,
                            store_.Fetch(handle, offset, static_cast<uint32_t>(length)));
  if (read.payload.empty())
    return MakeError(v1::NOT_READY, StrCat("chunk=", handle, " was truncated during the read"));
  return std::move(read.payload);
}

absl::StatusOr<ReplicaCompressor::Outcome> ReplicaCompressor::Compress(ChunkHandle handle,
                                                                       int level) {
  APPENDFS_ASSIGN_OR_RETURN(const ReplicaState state, store_.State(handle));
  FrameCompressor compressor(std::clamp(level, 1, kHighestLevel));
  APPENDFS_ASSIGN_OR_RETURN(const bool is_worthwhile,
                            IsWorthCompressing(handle, state.durable_length, compressor));
  if (!is_worthwhile) return Outcome::kNotWorthIt;
  APPENDFS_ASSIGN_OR_RETURN(const auto compression, store_.BeginCompression(handle));
  WordTableBuilder words;
  APPENDFS_RETURN_IF_ERROR(
      WriteFrames(handle, state.durable_length, compressor, words, *compression));
  APPENDFS_RETURN_IF_ERROR(RunInBackground([&] { return compression->Verify(words.Encode()); }));
  APPENDFS_RETURN_IF_ERROR(compression->Finish());
  return Outcome::kCompressed;
}

absl::StatusOr<bool> ReplicaCompressor::IsWorthCompressing(ChunkHandle handle, uint64_t length,
                                                           FrameCompressor& compressor) {
  uint64_t plain = 0, compressed = 0;
  for (uint64_t i = 0; i < kSamples; ++i) {
    const uint64_t offset = length / kSamples * i / kSampleBytes * kSampleBytes;
    if (i > 0 && offset < kSampleBytes * i) break;  // the samples cover the whole replica
    APPENDFS_ASSIGN_OR_RETURN(const Buffer sample, Fetch(handle, offset, kSampleBytes));
    plain += sample.size();
    APPENDFS_RETURN_IF_ERROR(RunInBackground([&] {
      const absl::StatusOr<std::string> frame = compressor.Compress(sample.view());
      if (frame.ok()) compressed += frame->size();
      return frame.status();
    }));
  }
  return compressed * 5 <= plain * 4;
}

absl::Status ReplicaCompressor::WriteFrames(ChunkHandle handle, uint64_t length,
                                            FrameCompressor& compressor, WordTableBuilder& words,
                                            ChunkStore::Compression& compression) {
  std::string text;  // data read but not yet compressed
  for (uint64_t at = 0; at < length || !text.empty();) {
    if (at < length) {
      APPENDFS_ASSIGN_OR_RETURN(const Buffer part,
                                Fetch(handle, at, std::min(kReadBytes, length - at)));
      at += part.size();
      text += part.view();
    }
    size_t done = 0;
    APPENDFS_RETURN_IF_ERROR(RunInBackground([&]() -> absl::Status {
      // Leave an incomplete frame in `text` until more data has been read.
      while (done < text.size() &&
             (at == length || text.size() - done >= kFrameBytes + kLongLine)) {
        const std::string_view plain = FirstFrame(std::string_view(text).substr(done));
        words.Add(plain);
        CompressedFrame frame{.plain_bytes = plain.size()};
        APPENDFS_ASSIGN_OR_RETURN(frame.bytes, compressor.Compress(plain));
        APPENDFS_RETURN_IF_ERROR(compression.Write(std::move(frame)));
        done += plain.size();
        APPENDFS_RETURN_IF_ERROR(CheckNotStopped());
      }
      return absl::OkStatus();
    }));
    text.erase(0, done);
  }
  return absl::OkStatus();
}

}  // namespace appendfs
