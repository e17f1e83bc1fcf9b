#include "master/auth/host_state.h"

#include "common/security/subject.h"

namespace appendfs {

HostStates::HostStates(const ConnectedPeers& peers) {
  for (const ConnectedPeer& peer : peers.List()) connected_.insert(peer.identity);
  for (const uint64_t identity : peers.ListSilent()) silent_.insert(identity);
}

v1::HostState HostStates::Of(uint64_t number, v1::Role role, bool is_revoked) const {
  if (!IsMountRole(role)) return v1::HOST_STATE_UNSPECIFIED;
  // Neither a revocation nor a new mount brings back the lines of a silent spool.
  if (silent_.contains(number)) return v1::HOST_SILENT;
  if (is_revoked) return v1::HOST_RETIRED;
  return connected_.contains(number) ? v1::HOST_RUNNING : v1::HOST_STOPPED;
}

}  // namespace appendfs
