#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include "absl/synchronization/mutex.h"
#include "chunkserver/archive/access_client.h"
#include "chunkserver/archive/recall_fetcher.h"
#include "chunkserver/engine/chunk_reader.h"
#include "chunkserver/engine/command_handler.h"
#include "chunkserver/engine/membership.h"
#include "chunkserver/engine/worker_pool.h"

namespace appendfs {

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
