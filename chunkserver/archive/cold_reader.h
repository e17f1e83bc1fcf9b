#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "chunkserver/archive/cold_chunk_cache.h"
#include "chunkserver/engine/membership.h"
#include "chunkserver/engine/worker_pool.h"
#include "chunkserver/search/line_searcher.h"
#include "common/executor.h"

namespace appendfs {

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
  };
  struct Reply {
    v1::DataAnswer header;
    Buffer payload;
  };
  using Answer = absl::AnyInvocable<void(absl::StatusOr<Reply>) &&>;
  // Calls `answer` before the client would give the server up. If the bucket is slower, the answer
  // is NOT_READY, and the fetch goes on, so that the client's retry finds the bytes in the cache.
  void Serve(Request request, Answer answer);

 private:
  absl::StatusOr<Reply> Run(const Request& request);
  absl::StatusOr<Reply> RunCall(const v1::DataCall& call,
                                const std::shared_ptr<ArchivedChunk>& chunk);
  void ReadAhead(const std::shared_ptr<ArchivedChunk>& chunk, uint64_t offset);

  const Dependencies dependencies_;
  std::atomic<bool> enabled_ = false, stopping_ = false;
  ColdChunkCache cache_;
  WorkerPool pool_{"cold-reads", 0};  // declared last, because its work uses the other members
};

}  // namespace appendfs
