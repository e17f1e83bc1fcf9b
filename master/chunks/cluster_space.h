#pragma once

#include <cstdint>

namespace appendfs {

// The cluster's usable space (docs/design/placement.md#usable-space). Sizes count file data, not
// replicas.
struct ClusterSpace {
  uint64_t total_bytes = 0, available_bytes = 0;
  bool lacks_inodes = false;    // fewer than a tenth of the usable inodes are free
  bool is_nearly_full = false;  // appends may fail within seconds

  // How much has to be deleted until 5 % of the bytes and of the inodes are free, even if all
  // chunkservers that are down come back empty.
  struct Shortage {
    uint64_t bytes = 0, chunks = 0;
    bool any() const { return bytes != 0 || chunks != 0; }
  };
  Shortage shortage;
  bool is_reclaiming = true;  // garbage is being deleted; false in safe mode
};

}  // namespace appendfs
