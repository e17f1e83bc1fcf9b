#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/compressed/frame_cache.h"
#include "common/buffer.h"
#include "common/os/file_system.h"
#include "proto/archive_object.pb.h"

namespace appendfs {

// The state that ObjectReaders share. It must outlive them.
struct ObjectMemory {
  FrameCache frames;
  std::atomic<uint64_t> cached_bytes = 0;  // of compressed ranges
  // How much one request reads ahead. It follows the speed of the link, because no byte can be used
  // before the request has ended.
  std::atomic<uint64_t> read_ahead_bytes = 4 << 20;
};

// A read-only File whose bytes come from ranged requests, and are then cached. One request runs at
// a time, so concurrent readers of a range fetch it once. Thread-safe.
class RemoteFile final : public LocalFile {
 public:
  // Returns exactly the range.
  using Fetch = std::function<absl::StatusOr<std::string>(uint64_t offset, uint64_t length)>;
  RemoteFile(Fetch fetch, uint64_t size, ObjectMemory& memory)
      : fetch_(std::move(fetch)), size_(size), memory_(memory) {}
  ~RemoteFile() override { memory_.cached_bytes -= own_bytes_; }

  // Returns the range, clamped to the file. If it has to be fetched and `read_ahead` is set, the
  // same request fetches ObjectMemory::read_ahead_bytes.
  absl::StatusOr<Buffer> ReadRange(uint64_t offset, uint64_t length, bool read_ahead = false) const;

  absl::StatusOr<size_t> Read(uint64_t offset, char* into, size_t length) const override;
  absl::StatusOr<uint64_t> Size() const override { return size_; }
  using LocalFile::Write;
  absl::Status Write(uint64_t, std::span<const std::string_view>) override { return SyncOnce(); }
  absl::Status Truncate(uint64_t) override { return SyncOnce(); }

 private:
  absl::Status SyncOnce() override { return MakeError(v1::READ_ONLY, "an object is read-only"); }
  std::optional<Buffer> FindCached(uint64_t offset, uint64_t length) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Fetch fetch_;
  const uint64_t size_;
  ObjectMemory& memory_;

  mutable absl::Mutex mutex_;
  mutable bool is_idle_ ABSL_GUARDED_BY(mutex_) = true;
  mutable absl::Status last_fetch_ ABSL_GUARDED_BY(mutex_);
  mutable std::vector<std::pair<uint64_t, Buffer>> ranges_ ABSL_GUARDED_BY(mutex_);
  mutable uint64_t own_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

// Reads one object (object_format.h), and fetches only the parts that it needs. Every byte that it
// returns is verified against the checksum in `object`; damage gives CHECKSUM_MISMATCH. Offsets
// count from the object's first byte. Calls block. Thread-safe.
class ObjectReader {
 public:
  ObjectReader(v1::ArchiveObject object, RemoteFile::Fetch fetch, ObjectMemory& memory);

  const v1::ArchiveObject& object() const { return object_; }

  // Returns the bytes from `offset`, which must be within the object, to the end of their frame.
  absl::StatusOr<Buffer> ReadToFrameEnd(uint64_t offset);
  absl::StatusOr<TimeIndex> ReadTimes();
  // Returns the frames for a search. They must not outlive this object.
  absl::StatusOr<std::unique_ptr<StoredFrames>> OpenFrames();

  // Fetches the start of the object, on a fast link usually all of it, with one request.
  absl::Status Prefetch() const { return file_.ReadRange(0, 1, /*read_ahead=*/true).status(); }
  // Returns true once three adjacent frames, or all frames, have been read.
  bool is_sequential() const { return is_sequential_; }

 private:
  struct Index;
  class Frames;
  absl::StatusOr<std::shared_ptr<Index>> LoadIndex();
  absl::StatusOr<std::string> ReadWords(const Index& index, uint64_t offset, uint64_t length) const;
  absl::Status ReadFrame(Index& index, size_t number, char* into);

  const v1::ArchiveObject object_;
  const RemoteFile file_;
  FrameCache& frame_cache_;
  const uint64_t cache_id_;
  std::atomic<bool> is_sequential_ = false;

  absl::Mutex mutex_;
  std::shared_ptr<Index> index_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
