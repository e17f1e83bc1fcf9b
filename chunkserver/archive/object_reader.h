#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "chunkserver/archive/remote_file.h"
#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/compressed/frame_cache.h"
#include "proto/archive_object.pb.h"

namespace appendfs {

// The memory that ObjectReaders share. It must outlive them.
struct ObjectMemory {
  FrameCache frames;
  std::atomic<uint64_t> cached_bytes = 0;  // of compressed ranges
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

  // Fetches the start of the object, which is usually all of it, with one request.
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
