#pragma once

#include <cstdint>
#include <functional>

#include "common/ids.h"
#include "master/tables/durable_tables.h"

namespace appendfs {

// A file of which the bucket has fewer bytes than the metadata knew, or nothing of an unsealed last
// chunk.
struct CutFile {
  InodeId inode;
  uint64_t bytes = 0;        // the restored size
  uint64_t known_bytes = 0;  // a lower bound of the original size
};

// The last step of a restore after the loss of all chunkservers (see RestoreStep). Forgets the
// servers, and cuts each file before its first byte that is not in the bucket. The remaining chunks
// are read from the bucket.
absl::Status ApplyServerLoss(DurableTables& tables, KeyValueTransaction& meta,
                             const std::function<void(const CutFile&)>& on_cut);

}  // namespace appendfs
