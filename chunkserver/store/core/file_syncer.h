#pragma once

#include <cstdint>

#include "absl/container/flat_hash_set.h"
#include "chunkserver/store/core/chunk_file_cache.h"
#include "chunkserver/store/core/store_state.h"
#include "chunkserver/store/sidecar.h"

namespace appendfs {

// A set of chunk directories, identified by layout::FanOutOf.
using FanOuts = absl::flat_hash_set<uint32_t>;

// Makes chunk files, sidecars and their directory entries durable, and recovers from failed syncs.
// The kernel reports a writeback error only once and then forgets the pages, so a later successful
// sync proves nothing. If the file was not open at the time, the error may not be reported at all.
// Data in doubt is therefore rewritten from the journal, which is released only after a successful
// sync. Owned by StoreCore.
class FileSyncer {
 public:
  explicit FileSyncer(StoreState& store) : store_(store) {}

  // Syncs a chunk file. Returns OK if everything written to it is durable. If the sync fails, or
  // reading back shows that data was lost, the replica is marked as in doubt so that the data is
  // rewritten.
  absl::Status SyncChunk(ChunkHandle handle, const ChunkFileCache::Opened& opened);
  // Reloads from the journal the data that a failed sync should have made durable, so that it is
  // written again.
  void RewriteLost();
  // Writes and syncs a sidecar. Its directory entry is durable only after SyncFanOuts.
  // It first writes the new blocks of stamps, and records them in `sidecar`.
  absl::Status WriteSidecar(Sidecar& sidecar);
  absl::Status SyncFanOuts(const FanOuts& fan_outs);

 private:
  absl::Status WriteStamps(ChunkHandle handle, StampIndex& stamps);
  // Verifies the data written since the last successful sync, bypassing the page cache.
  absl::Status ReadBack(ChunkHandle handle);

  StoreState& store_;
};

}  // namespace appendfs
