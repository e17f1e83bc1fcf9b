#pragma once

#include <atomic>
#include <memory>

#include "absl/synchronization/mutex.h"
#include "chunkserver/archive/access_client.h"
#include "chunkserver/archive/archived_chunk.h"
#include "common/util/lru_map.h"

namespace appendfs {

// The chunks that clients have recently read from the bucket, with the ranges that were fetched for
// them. Owned by the ColdReader. Thread-safe.
class ColdChunkCache {
 public:
  static constexpr uint64_t kDefaultBytes = 256 << 20;

  ColdChunkCache(ArchiveAccessClient& leader, PresignedClient& bucket, const Clock& clock)
      : leader_(leader), bucket_(bucket), clock_(clock) {}

  // Returns the chunk, and asks the leader for it if it is not cached. `self` is this server.
  absl::StatusOr<std::shared_ptr<ArchivedChunk>> Get(ChunkHandle handle, ServerId self);
  void Erase(ChunkHandle handle);

  void SetCapacity(uint64_t bytes) { capacity_ = bytes; }
  // Evicts the least recently used chunks while the cache is above its capacity.
  void Trim();

 private:
  static constexpr size_t kMaxChunks = 4096;
  struct Entry {
    std::shared_ptr<ArchivedChunk> chunk;
    Duration expires{};
  };

  ArchiveAccessClient& leader_;
  PresignedClient& bucket_;
  const Clock& clock_;
  std::atomic<uint64_t> capacity_ = kDefaultBytes;
  ObjectMemory memory_;

  absl::Mutex mutex_;
  LruMap<ChunkHandle, Entry> entries_ ABSL_GUARDED_BY(mutex_){kMaxChunks};
};

}  // namespace appendfs
