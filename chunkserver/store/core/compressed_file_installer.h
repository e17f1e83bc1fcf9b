#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "chunkserver/store/block_checksums.h"
#include "chunkserver/store/core/file_syncer.h"
#include "chunkserver/store/core/store_state.h"

namespace appendfs {

// Replaces the chunk file of a sealed replica with the compressed file that ReplicaCompression has
// written. Owned by StoreCore, which documents the public methods.
//
// The sidecar determines which of the two files is valid, so replacing the sidecar is the commit
// point. If a crash leaves the other file behind, it is removed at the next start.
class CompressedFileInstaller {
 public:
  CompressedFileInstaller(StoreState& store, FileSyncer& syncer) : store_(store), syncer_(syncer) {}

  struct Compressible {
    // Identifies the replica, to detect a replacement. The pointer is never dereferenced.
    std::shared_ptr<const StoredReplica> replica;
    BlockChecksums checksums;  // final checksums of the whole replica
  };
  absl::StatusOr<Compressible> Begin(ChunkHandle handle);
  absl::Status Finish(const Compressible& found, ChunkHandle handle, const std::string& path,
                      uint64_t stored_bytes);

 private:
  StoreState& store_;
  FileSyncer& syncer_;
};

}  // namespace appendfs
