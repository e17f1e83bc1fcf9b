#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "absl/synchronization/mutex.h"
#include "chunkserver/archive/access_client.h"
#include "chunkserver/archive/archived_chunk.h"
#include "chunkserver/engine/membership.h"
#include "chunkserver/search/line_searcher.h"
#include "common/executor.h"
#include "common/util/lru_map.h"
#include "common/util/worker_pool.h"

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
  // Returns ArchivedChunk::received_bytes, or 0 if the chunk is not cached.
  uint64_t ReceivedBytes(ChunkHandle handle);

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

// Serves the reads, searches and time lookups of clients for chunks that are only in the bucket. It
// has its own threads, so reads from the disks never wait for the bucket. Owned by the process.
// Thread-safe.
class ColdReader {
 public:
  // All must outlive the call of Stop.
  struct Dependencies {
    ArchiveAccessClient& leader;
    PresignedClient& bucket;
    const Membership& membership;
    LineSearcher& searcher;
    Executor& timers;
    const Clock& clock;
  };
  explicit ColdReader(const Dependencies& dependencies);
  // Waits for the running requests. Later ones fail.
  void Stop();

  // False until the leader reports that the cluster has file data in a bucket.
  bool enabled() const { return enabled_; }
  void SetEnabled(bool enabled) { enabled_ = enabled; }
  void SetCacheBytes(uint64_t bytes) { cache_.SetCapacity(bytes); }

  struct Request {
    ChunkHandle handle;
    v1::DataCall call;                  // a read, a search or a time lookup
    std::optional<InodeId> guest_file;  // for a guest, the only file that it may read
    absl::Status local_error;  // the response if the chunk is not read from the bucket here
    SearchId search;           // set if `call` is a search
  };
  struct Reply {
    v1::DataAnswer header;
    Buffer payload;
  };
  using Answer = absl::AnyInvocable<void(absl::StatusOr<Reply>) &&>;
  // Calls `answer` before the client would give the server up. If the bucket is slower, the answer
  // is NOT_READY, and the fetch goes on, so that the client's retry finds the bytes in the cache.
  // It has the detail FETCHING if bytes have arrived meanwhile.
  void Serve(Request request, Answer answer);

 private:
  absl::StatusOr<Reply> Run(const Request& request, ShouldYield should_yield);
  void ReportFailedRead(ChunkHandle handle);
  absl::StatusOr<Reply> RunCall(const v1::DataCall& call,
                                const std::shared_ptr<ArchivedChunk>& chunk);
  // Sets `turn` to the error if the search has failed only because this server is busy.
  absl::StatusOr<Reply> RunSearch(const Request& request, ArchivedChunk& chunk,
                                  ShouldYield should_yield, absl::Status& turn);
  void ReadAhead(const std::shared_ptr<ArchivedChunk>& chunk, uint64_t offset);

  const Dependencies dependencies_;
  std::atomic<bool> enabled_ = false, stopping_ = false;
  ColdChunkCache cache_;
  // The pools are declared last, because their work uses the other members. Searches have their
  // own, because they hold a thread while they wait for their turn on a CPU.
  SearchPool searches_;
  WorkerPool pool_{"cold-reads", 0};
};

}  // namespace appendfs
