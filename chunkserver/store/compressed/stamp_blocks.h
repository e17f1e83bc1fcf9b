#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "chunkserver/core/stamp_index.h"
#include "common/status.h"

namespace appendfs {

// Writes and reads the file of a chunk's stamps. chunkserver/store/layout.h has its format.

struct PackedStamps {
  uint64_t position = 0;  // in the file
  std::string bytes;
};
// Compresses the blocks that are not in the file yet, and records their sizes and checksums.
absl::StatusOr<PackedStamps> PackStampBlocks(StampIndex& stamps);

// Gives the blocks that are in the file a source. `read` returns nullopt if it fails.
using ReadStampFile = std::function<std::optional<std::string>(uint64_t position, size_t bytes)>;
void AttachStampFile(StampIndex& stamps, ReadStampFile read);

}  // namespace appendfs
