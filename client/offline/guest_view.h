#pragma once

#include <optional>

#include "client/appendfs.h"
#include "client/cluster_facts.h"
#include "client/offline/offline_types.h"
#include "common/guest_mode.h"

// The master's rules for a guest with an owner, applied to what the guest creates during an outage.
// The pending path keeps the caller's own request, because the master applies the rules again.
namespace appendfs {

// Gives a new node the attributes that the master will report for it.
inline void ShowAsGuest(const GuestOwner& owner, KnownNode& node) {
  node.uid = owner.uid;
  node.gid = owner.gid;
  node.mode = GuestMode(node.mode);
}

// Returns what is left of a change to the new node of `entry`.
inline AttributeChange LimitGuestChange(const std::optional<GuestOwner>& owner,
                                        const PendingPath& entry, AttributeChange change) {
  if (!owner) return change;
  change.uid = change.gid = std::nullopt;
  if (change.mode)
    change.mode =
        ModeFromGuest(*change.mode, entry.path.steps.back().mode, entry.type == v1::DIRECTORY);
  return change;
}

}  // namespace appendfs
