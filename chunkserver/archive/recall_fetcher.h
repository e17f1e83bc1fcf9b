#pragma once

#include <memory>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/archive/archived_chunk.h"
#include "chunkserver/engine/chunk_fetcher.h"

namespace appendfs {

// A ChunkFetcher for which the bucket is one more source. So a recall is an ordinary copy, with the
// same checks. Owned by the process. Thread-safe.
class RecallFetcher final : public ChunkFetcher {
 public:
  static constexpr char kAddress[] = "the archive";

  // `servers` gets the requests for all other addresses, and must outlive this object.
  explicit RecallFetcher(ChunkFetcher& servers) : servers_(servers) {}

  // Between these calls, kAddress has the chunk. Begin returns false if it already has.
  bool Begin(ChunkHandle handle, std::shared_ptr<ArchivedChunk> chunk);
  void End(ChunkHandle handle);

  absl::StatusOr<FetchedBytes> Fetch(const std::string& address, ChunkHandle handle, Epoch epoch,
                                     uint64_t offset, uint32_t length) override;
  absl::StatusOr<FetchedBytes> Salvage(const std::string& address, ChunkHandle handle,
                                       uint64_t offset, uint32_t length) override {
    return servers_.Salvage(address, handle, offset, length);
  }
  absl::StatusOr<v1::TimeIndexResponse> FetchTimes(const std::string& address,
                                                   const v1::TimeIndexRequest& request) override;

 private:
  absl::StatusOr<std::shared_ptr<ArchivedChunk>> Find(ChunkHandle handle);

  ChunkFetcher& servers_;
  absl::Mutex mutex_;
  absl::flat_hash_map<ChunkHandle, std::shared_ptr<ArchivedChunk>> chunks_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
