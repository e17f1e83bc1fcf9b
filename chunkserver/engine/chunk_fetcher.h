#pragma once

#include <cstdint>
#include <string>

#include "common/buffer.h"
#include "common/ids.h"
#include "common/status.h"
#include "proto/chunkserver.pb.h"

namespace appendfs {

struct FetchedBytes {
  Buffer payload;
  uint32_t crc32c = 0;          // checksum of the payload; not yet verified
  uint64_t durable_length = 0;  // durable bytes in the remote replica
};

// Reads durable bytes from another server's replica. Calls block, with a timeout.
class ChunkFetcher {
 public:
  // The maximum size of a fetch, which is the largest block size that is pooled
  // (common/os/aligned_memory.h). With 4 MiB, page faults on new memory are most of the cost of a
  // copy. With this size, 2 GB of a lost server are re-replicated at 373-399 MB/s instead of
  // 125-139, and a concurrent writer keeps 23 % of its rate of synced lines instead of 10 % (./dev
  // bench healing, without a rate limit).
  static constexpr uint32_t kMaxBytes = 1u << 20;
  virtual ~ChunkFetcher() = default;
  virtual absl::StatusOr<FetchedBytes> Fetch(const std::string& address, ChunkHandle handle,
                                             Epoch epoch, uint64_t offset, uint32_t length) = 0;
  // Like Fetch, from a replica that may be damaged; see ChunkStore::Salvage.
  virtual absl::StatusOr<FetchedBytes> Salvage(const std::string& /*address*/, ChunkHandle,
                                               uint64_t /*offset*/, uint32_t /*length*/) {
    return MakeError(v1::NOT_SUPPORTED, "this fetcher cannot read damaged replicas");
  }
  virtual absl::StatusOr<v1::TimeIndexResponse> FetchTimes(const std::string& /*address*/,
                                                           const v1::TimeIndexRequest&) {
    return MakeError(v1::NOT_SUPPORTED, "this fetcher does not support time indexes");
  }
};

}  // namespace appendfs
