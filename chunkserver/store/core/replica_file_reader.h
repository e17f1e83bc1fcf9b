#pragma once

#include <cstdint>
#include <memory>

#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/core/store_state.h"

namespace appendfs {

// Reads replicas from their chunk files and from memory, and verifies them for the scrubber. Owned
// by StoreCore. Thread-safe.
class ReplicaFileReader {
 public:
  explicit ReplicaFileReader(StoreState& store) : store_(store) {}

  absl::StatusOr<ReadResult> Read(ChunkHandle handle, uint64_t offset, uint32_t length,
                                  bool committed_only);
  // Returns true if Read could serve this range without disk I/O.
  bool IsInMemory(ChunkHandle handle, uint64_t offset, uint32_t length) const;
  absl::StatusOr<uint32_t> PrefixCrc32c(ChunkHandle handle, uint64_t length);
  absl::StatusOr<TimeIndex> ReadTimeIndex(ChunkHandle handle);
  absl::StatusOr<ReadResult> Salvage(ChunkHandle handle, uint64_t offset, uint32_t length);
  TimeIndex SalvageTimeIndex(ChunkHandle handle);

  std::unique_ptr<StoredFrames> OpenFrames(ChunkHandle handle) const;

  // Verify a replica's data and its sidecar on disk; see StoreCore::Verify for the errors.
  absl::StatusOr<uint64_t> Verify(ChunkHandle handle, uint64_t offset, uint64_t length);
  absl::Status VerifySidecar(ChunkHandle handle);

 private:
  // Returns the index with a source for each block of stamps. The sources read only on demand.
  TimeIndex WithStampFile(ChunkHandle handle, TimeIndex index) const;
  StoreState& store_;
};

}  // namespace appendfs
