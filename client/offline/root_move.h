#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "client/appendfs.h"
#include "client/cluster_facts.h"
#include "client/offline/offline_types.h"

namespace appendfs {

// What a host has in its new directory, after it has lost the old one in a restore or a retirement
// (docs/design/offline.md).
struct RootMove {
  KnownNode root;
  std::vector<KnownName> names;                          // each before its parent
  std::vector<std::pair<InodeId, InodeId>> directories;  // old and new inodes, including the root's
};

// Creates the directories and symlinks of `remembered` below the root of `cluster`, with their
// owners and modes. A service that is not root could not create them by itself. Keeps what exists,
// so it may be repeated after any failure.
absl::StatusOr<RootMove> RebuildDirectories(Client& cluster, std::optional<GuestOwner> owner,
                                            InodeId old_root,
                                            const std::vector<KnownName>& remembered);

}  // namespace appendfs
