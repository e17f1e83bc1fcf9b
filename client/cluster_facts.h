#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/ids.h"

namespace appendfs {

// The user and group that the master gives to all files of a guest (common/guest_mode.h).
struct GuestOwner {
  uint32_t uid = 0, gid = 0;

  friend bool operator==(const GuestOwner&, const GuestOwner&) = default;
};

// What a client learns from its first session and needs in order to run. A caller that has stored
// these facts can start a later client while no master is reachable.
struct ClusterFacts {
  std::string uuid;
  uint64_t chunk_bytes = 0;
  InodeId root;            // see Client::root
  bool read_only = false;  // see Client::is_read_only
  std::optional<GuestOwner> owner;
  std::string root_path;  // see Client::root_path

  friend bool operator==(const ClusterFacts&, const ClusterFacts&) = default;
};

}  // namespace appendfs
