#pragma once

#include <memory>
#include <optional>

#include "absl/synchronization/mutex.h"
#include "client/known_size.h"
#include "client/read/block_cache.h"
#include "client/read/chunk_list.h"
#include "client/read/readahead.h"
#include "client/read/replica_reader.h"
#include "client/rpc/chunk_client.h"
#include "common/buffer.h"
#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// Supplies a file's chunk list to a Reader. In production it queries the master.
class PlanSource {
 public:
  virtual ~PlanSource() = default;
  // Returns a page of the file's chunks.
  virtual absl::StatusOr<v1::FilePlan> GetPlan(InodeId inode, const v1::ChunkPage& page,
                                               Duration deadline) = 0;
  // Returns the file's current size if it is known without a request and `last` is still the file's
  // last chunk. `last` is null for a file without chunks.
  virtual std::optional<uint64_t> SizeNow(InodeId, const v1::Chunk* /*last*/) {
    return std::nullopt;
  }
  // Returns true if this unsealed chunk is known to still be the file's last, in the same epoch.
  virtual bool IsTail(InodeId, const v1::Chunk& /*chunk*/) { return false; }
};

// Reads one file. Sealed bytes come from any replica. When a read may reach the end of the file,
// the size is requested from the tail's primary, or from the master if there is no primary.
// Thread-safe; calls block until their deadline (Clock::Monotonic) at the latest.
class Reader : public std::enable_shared_from_this<Reader> {
 public:
  // State shared by all readers of a client. Outlives them.
  struct Shared {
    const Clock& clock;
    PlanSource& plans;
    ChunkClient& chunks;
    ReplicaReader& replicas;
    ReadaheadBudget& budget;
    BlockCache& cache;
    uint64_t readahead_bytes;
  };

  Reader(InodeId inode, Shared& shared, std::shared_ptr<KnownSize> known)
      : inode_(inode),
        shared_(shared),
        known_(std::move(known)),
        readahead_(shared.readahead_bytes, shared.budget) {}

  // Sets the end of the chunk list, as returned by the master when the file was opened. Earlier
  // chunks are requested in pages when they are read.
  void SetPlan(const v1::FilePlan& plan);
  // Prefetches all of a small, single-chunk file while it is being opened.
  void Begin(const v1::Chunk& chunk, uint64_t size);

  absl::StatusOr<Buffer> Read(uint64_t offset, uint64_t length, Duration deadline);
  // Returns the committed size, as of the time of the call or later.
  absl::StatusOr<uint64_t> Size(Duration deadline);
  // Returns a lower bound of the size, from the replicas of the last chunk that respond within a
  // second.
  uint64_t SizeAtLeast();
  // Returns the last known chunk if it is open, otherwise nullopt.
  std::optional<v1::Chunk> Tail() const;
  // Returns the chunk with the committed byte at `offset`, or STALE_EPOCH if the chunk list ends
  // before it. With `refresh`, gets the chunk from the master even if it is known.
  absl::StatusOr<Piece> Locate(uint64_t offset, bool refresh, Duration deadline);
  uint64_t known_size() const { return known_->get(); }
  Shared& shared() const { return shared_; }

  // Frees the read-ahead blocks if the file has not been read since `idle_since`.
  void DropIdleBlocks(Duration idle_since);

 private:
  // Updates the known size from the caches, without a request. Returns true if it is then current.
  bool KnowsSize();
  // Applies a length from the tail's primary. `before` is the known size when the request was sent.
  // Returns the file size.
  uint64_t Confirm(const v1::Chunk& tail, uint64_t length, uint64_t before);
  // Applies a confirmed file size; see KnownSize::ApplyConfirmed. Returns the new known size.
  uint64_t ApplyConfirmedSize(uint64_t before, uint64_t size);
  // Requests the file size from the tail's primary, without retries.
  absl::StatusOr<uint64_t> QuerySize(const v1::Chunk& tail, Duration deadline);
  // Gets up to `limit` chunks from `offset` on, and the file's last chunk, from the master. Returns
  // the last chunk according to this response, if the file has any. Do not take it from `chunks_`
  // afterwards, which an older but slower response may have overwritten.
  absl::StatusOr<std::optional<v1::Chunk>> Refresh(uint64_t offset, uint32_t limit,
                                                   Duration deadline);
  // Like Refresh, from the last known chunk on.
  absl::StatusOr<std::optional<v1::Chunk>> RefreshEnd(Duration deadline);
  // Gets a page from the master if the range lacks a chunk before the file's last one.
  absl::Status LoadMissingPage(uint64_t offset, uint64_t length, uint32_t limit, Duration deadline);
  absl::StatusOr<Buffer> ReadKnown(uint64_t offset, uint64_t length, Duration deadline);
  // While cold data is arriving from the bucket, moves `deadline` to `timeout` from now.
  absl::StatusOr<Buffer> ReadDirect(uint64_t offset, uint64_t length, Duration timeout,
                                    Duration& deadline);
  struct Fetched {
    uint64_t handle = 0;  // handle of the first chunk in the range
    absl::StatusOr<Buffer> bytes;
  };
  // Reads from the replicas. The result ends early where the chunk list has a gap.
  Fetched Fetch(uint64_t offset, uint64_t length, Duration deadline);
  // Determines the file size from its last chunk, after the known size `before` proved too large.
  uint64_t FindEnd(const std::optional<v1::Chunk>& last, uint64_t before, Duration deadline);
  // A read that fails midway returns the bytes that it has. The error is stored, so that the
  // following read at `offset` fails immediately.
  void DeferError(uint64_t offset, const absl::Status& error);
  absl::Status TakeDeferredError(uint64_t offset);
  std::optional<Buffer> ReadAtTail(uint64_t offset, uint64_t length, Duration deadline);
  void StartBlock(std::shared_ptr<ReadaheadBlock> block);
  // Waits for the part's read-ahead block. Returns nullopt if there is none or it failed.
  std::optional<Buffer> FetchedAhead(const Readahead::Part& part, Duration timeout,
                                     Duration& deadline);
  // Returns a range within one block from the read cache, if all of it is cached and valid.
  std::optional<Buffer> Cached(uint64_t offset, uint64_t length);

  const InodeId inode_;
  Shared& shared_;
  const std::shared_ptr<KnownSize> known_;

  mutable absl::Mutex mutex_;
  ChunkList chunks_ ABSL_GUARDED_BY(mutex_);
  Readahead readahead_ ABSL_GUARDED_BY(mutex_);
  Duration last_read_ ABSL_GUARDED_BY(mutex_){};
  struct DeferredError {
    uint64_t offset = 0;
    absl::Status error;
    Duration until{};
  };
  DeferredError deferred_error_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
