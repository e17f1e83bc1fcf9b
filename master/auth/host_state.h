#pragma once

#include <cstdint>

#include "absl/container/flat_hash_set.h"
#include "master/auth/connected_peers.h"
#include "proto/security.pb.h"

namespace appendfs {

// The state of each host of a closed cluster at one moment. A host is an identity with a mount's
// role. Its state follows from the identity's record and sessions, so it needs no storage.
class HostStates {
 public:
  explicit HostStates(const ConnectedPeers& peers);

  // Returns HOST_STATE_UNSPECIFIED for other roles.
  v1::HostState Of(uint64_t number, v1::Role role, bool is_revoked = false) const;

 private:
  absl::flat_hash_set<uint64_t> connected_, silent_;
};

}  // namespace appendfs
