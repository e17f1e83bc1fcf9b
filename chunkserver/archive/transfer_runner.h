#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/archive/access_client.h"
#include "chunkserver/archive/archived_chunk.h"
#include "chunkserver/engine/chunk_fetcher.h"
#include "chunkserver/engine/chunk_reader.h"
#include "chunkserver/engine/command_handler.h"
#include "chunkserver/engine/membership.h"
#include "common/util/worker_pool.h"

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

// Executes the leader's uploads, verifications and recalls (proto/archive_data.proto) on threads of
// low priority, within a bandwidth limit. Owned by the process. Thread-safe.
class TransferRunner {
 public:
  static constexpr uint64_t kDefaultBytesPerSecond = 64 << 20;

  // All must outlive the call of Stop.
  struct Dependencies {
    ArchiveAccessClient& leader;
    PresignedClient& bucket;
    Membership& membership;
    ChunkStore& store;
    ChunkReader& reader;
    CommandHandler& commands;  // must copy through `fetcher`
    RecallFetcher& fetcher;
    const Clock& clock;
  };
  explicit TransferRunner(const Dependencies& dependencies) : dependencies_(dependencies) {}
  // Makes the transfers fail, and waits for them.
  void Stop();
  void SetRate(uint64_t bytes_per_second) { bytes_per_second_ = bytes_per_second; }

  using Answer = absl::AnyInvocable<void(absl::StatusOr<v1::TransferResponse>) &&>;
  void Start(v1::TransferRequest request, Answer answer);

 private:
  absl::StatusOr<v1::TransferResponse> Run(const v1::TransferRequest& request);
  absl::StatusOr<v1::TransferResponse> Upload(const v1::TransferRequest::Upload& upload);
  // Returns a committed length that includes every acknowledged append.
  absl::StatusOr<uint64_t> ConfirmLength(const v1::Chunk& chunk);
  absl::StatusOr<Buffer> ReadCommitted(const v1::Chunk& chunk, uint64_t known_length,
                                       uint64_t offset, uint32_t length);
  // Downloads the chunk, and verifies it.
  absl::StatusOr<std::shared_ptr<ArchivedChunk>> Download(uint64_t handle, ObjectMemory& memory);
  absl::Status Recall(const v1::TransferRequest& request);
  // Waits until the bandwidth limit allows the next transfer, and charges it with `bytes`.
  absl::Status Throttle(uint64_t bytes);
  absl::Status CheckNotStopped();

  const Dependencies dependencies_;
  std::atomic<uint64_t> bytes_per_second_ = kDefaultBytesPerSecond;
  absl::Mutex mutex_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  Duration next_transfer_ ABSL_GUARDED_BY(mutex_){};
  WorkerPool pool_{"archive", 0};  // declared last, because its work uses the other members
};

}  // namespace appendfs
