#pragma once

#include "chunkserver/store/core/store_state.h"

namespace appendfs {

// Updates the identity file of a data directory. Updates are serialized, because each one rewrites
// the whole file. Owned by StoreCore. Thread-safe.
class IdentityFileWriter {
 public:
  explicit IdentityFileWriter(StoreState& store) : store_(store) {}

  // Stores the server's identity in the file; see ChunkStore::SetIdentity.
  absl::Status Set(const StoreIdentity& identity);

 private:
  StoreState& store_;
  bool is_changing_ ABSL_GUARDED_BY(store_.mutex) = false;
};

}  // namespace appendfs
