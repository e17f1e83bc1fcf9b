#pragma once

#include <cstddef>
#include <cstdint>

#include "common/clock.h"

namespace appendfs {

struct MergeOptions {
  uint64_t max_chunk_bytes =
      0;  // The size limit of a merged chunk; 0 means the capacity of a new chunk.
  size_t max_concurrent = 2;
  // Rate limit for merged chunks; each is written three times.
  uint64_t bytes_per_second = 32ull << 20;
  Duration scan_interval = std::chrono::seconds(10);  // time between scans for small chunks
  // How long the source chunks of a merge are kept. Readers with an outdated chunk list still need
  // them, and so does a master that is restored from an earlier backup.
  Duration keep_parts = std::chrono::hours(7 * 24);
};

}  // namespace appendfs
