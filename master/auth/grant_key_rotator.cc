#include "master/auth/grant_key_rotator.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace appendfs {

bool GrantKeyRotator::AllServersHave(uint64_t key) const {
  const std::vector<ConnectedPeer> peers = context_.connected.List();
  return std::ranges::all_of(peers, [&](const ConnectedPeer& peer) {
    return peer.role != v1::ROLE_SERVER || peer.grant_key >= key;
  });
}

void GrantKeyRotator::Tick() {
  const uint64_t newest = log_.guests().newest_key();
  if (newest == 0) return;  // the cluster has never had a guest
  const Duration now = context_.clock.Monotonic();
  if (newest != newest_) {
    newest_ = newest;
    since_ = now;
  }
  if (!log_.guests().IsConfirmed(newest)) {
    if (!AllServersHave(newest)) return;
    log_.guests().Confirm(newest);
  }
  if (now - since_ < context_.grant_key_period) return;
  since_ = now;
  v1::MetaOp op;
  op.mutable_change_grant_key();
  log_.Propose(std::move(op), [](const absl::StatusOr<v1::MetaResult>& changed) {
    LOG_IF(WARNING, !changed.ok())
        << "cannot rotate the key that signs the grants of guests: " << changed.status().message();
  });
}

}  // namespace appendfs
