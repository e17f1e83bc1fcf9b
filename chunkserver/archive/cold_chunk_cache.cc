#include "chunkserver/archive/cold_chunk_cache.h"

#include <utility>

#include "common/s3/signer.h"

namespace appendfs {

absl::StatusOr<std::shared_ptr<ArchivedChunk>> ColdChunkCache::Get(ChunkHandle handle,
                                                                   ServerId self) {
  const Duration now = clock_.Monotonic();
  {
    absl::MutexLock lock(&mutex_);
    if (const Entry* entry = entries_.Find(handle); entry && now < entry->expires)
      return entry->chunk;
  }
  v1::LocateChunkRequest request;
  request.set_handle(handle.value());
  request.set_reader_id(self.value());
  APPENDFS_ASSIGN_OR_RETURN(v1::LocateChunkResponse location, leader_.LocateChunk(request));
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<ArchivedChunk> chunk,
                            ArchivedChunk::Open(std::move(location), bucket_, memory_));
  absl::MutexLock lock(&mutex_);
  Entry& entry = entries_[handle];
  // The rest of the URLs' lifetime allows for the difference of the leader's and the bucket's
  // clocks.
  if (!entry.chunk || now >= entry.expires)
    entry = {std::move(chunk), now + kPresignedUrlLifetime * 2 / 3};
  return entry.chunk;
}

void ColdChunkCache::Erase(ChunkHandle handle) {
  absl::MutexLock lock(&mutex_);
  entries_.Erase(handle);
}

void ColdChunkCache::Trim() {
  // One reader needs its chunk and two that are read ahead. Evicting those would fetch them again
  // and again.
  constexpr size_t kMinChunks = 3;
  absl::MutexLock lock(&mutex_);
  while (memory_.cached_bytes > capacity_ && entries_.size() > kMinChunks) entries_.TakeOldest();
}

}  // namespace appendfs
