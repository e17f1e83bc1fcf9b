#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/chunk_fetcher.h"
#include "chunkserver/engine/engine.h"
#include "chunkserver/store/chunk_store.h"

namespace appendfs {

// A sealed or agreed range of a chunk, and the addresses of the replicas that have it.
struct CopySource {
  ChunkHandle handle;
  Epoch epoch;
  uint64_t length = 0;
  std::vector<std::string> addresses;
  std::string sha256;  // SHA-256 of the first `length` bytes; empty if unknown
  // The replicas may be damaged. An empty address then stands for this server's own.
  bool salvage = false;
};

// The desired state of a replica.
struct ConformCommand {
  ReplicaIdentity identity;  // the reconciler sets the capacity
  Epoch epoch;
  uint64_t length = 0;
  std::vector<std::string> sources;  // addresses of replicas that have the bytes
  v1::DedupMemory dedup_table;
  uint64_t mtime_ns = 0;
  bool seal = false;
  bool check_crc = false;
  uint32_t crc32c = 0;
  std::string sha256;             // SHA-256 of the whole replica; empty if unknown
  std::vector<CopySource> parts;  // for a merge, the source chunks; otherwise empty
  // The next three fields are as in ConformRequest.Item.
  bool rescues = false;
  ChunkHandle rescue_handle;
  bool salvage = false;

  CopySource Source() const { return {identity.handle, epoch, length, sources, sha256, salvage}; }
};

// Makes a replica hold exactly the bytes that recovery has agreed on. It truncates the replica,
// fetches missing bytes, or builds the replica from scratch, either as a copy or by merging other
// chunks. Blocking and thread-safe. CommandHandler runs it on dedicated threads.
class ReplicaReconciler {
 public:
  ReplicaReconciler(Engine& engine, ChunkStore& store, ChunkFetcher& fetcher);

  // Executes the command. Returns the checksum of the whole replica once its bytes are durable and
  // verified, or NOT_READY if an earlier command for the chunk is still running.
  absl::StatusOr<uint32_t> Conform(ConformCommand command);
  // Returns the number of running commands that are blocked on an unresponsive disk.
  size_t CountStalled() const;

 private:
  class ChunkTryLock;

  absl::StatusOr<uint32_t> ConformLocked(const ConformCommand& command);
  absl::StatusOr<uint32_t> ConformPresent(const ConformCommand& command, const ReplicaState& state);
  absl::StatusOr<uint32_t> Replace(const ConformCommand& command);
  absl::StatusOr<uint32_t> Rebuild(const ConformCommand& command);
  absl::StatusOr<uint32_t> Salvage(ConformCommand command);
  // Saves the bytes of an unsealed replica from `from` on, if the command requires that.
  absl::Status Rescue(const ConformCommand& command, uint64_t from);
  // Copies the whole replica. Starts with the address at index `first` of each source.
  absl::StatusOr<uint32_t> Import(const ConformCommand& command, size_t first);
  // Returns OK if one of the source's addresses has bytes with the expected SHA-256.
  absl::Status FindSha256(const CopySource& source);
  // Returns true if the local replica has the command's SHA-256, or if the command specifies none.
  absl::StatusOr<bool> HasSha256(const ConformCommand& command);
  // `times` is the index of the source with the index `first`.
  absl::Status AppendMissing(const ConformCommand& command, uint64_t held, TimeIndex times,
                             size_t first);
  // Appends catch-up bytes as one batch per span of `times`, so that the replica builds the same
  // time index as its source.
  absl::Status AppendSpans(const ConformCommand& command, const TimeIndex& times, uint64_t offset,
                           const Buffer& bytes);

  // Fetches the source's time index. It is empty if the source runs a release without time indexes.
  // The stamps before the offset `stamps_from` may be left out. `first` is the index of the address
  // to start with, and is set to that of the address that responded.
  absl::StatusOr<TimeIndex> FetchTimes(const CopySource& source, uint64_t stamps_from,
                                       size_t& first);
  // FetchAll passes the verified bytes [from, length) to a consumer, piece by piece, from any
  // source that has them.
  using Consumer = std::function<absl::Status(uint64_t offset, const FetchedBytes& bytes)>;
  absl::Status FetchAll(const CopySource& source, uint64_t from, size_t first,
                        const Consumer& consume);
  absl::StatusOr<FetchedBytes> FetchOnce(const CopySource& source, const std::string& address,
                                         uint64_t offset, uint32_t length);
  // Applies the changes in order, and returns the first error.
  absl::Status ApplyAndWait(std::vector<StoreChange> changes);

  Engine& engine_;
  ChunkStore& store_;
  ChunkFetcher& fetcher_;

  mutable absl::Mutex mutex_;
  absl::flat_hash_set<ChunkHandle> busy_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
