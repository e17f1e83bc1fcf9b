#pragma once

#include <optional>
#include <string>

#include "client/appendfs.h"
#include "client/cluster_facts.h"
#include "client/offline/offline_types.h"
#include "common/status.h"

namespace appendfs {

// The operations on the cluster's namespace that ResolvePendingPath needs.
class ResolverNamespace {
 public:
  virtual ~ResolverNamespace() = default;
  virtual absl::StatusOr<KnownNode> Resolve(const std::string& path) = 0;
  // Takes any inode of an OfflinePath.
  virtual absl::StatusOr<KnownNode> Find(InodeId node) = 0;
  // The result includes the target of a symlink.
  virtual absl::StatusOr<KnownNode> Lookup(InodeId parent, const std::string& name) = 0;
  // Creates a node with the type and permissions of `node`. Returns ENTRY_EXISTS if the name does.
  virtual absl::StatusOr<KnownNode> Create(InodeId parent, const std::string& name,
                                           const KnownNode& node) = 0;
  virtual absl::StatusOr<KnownNode> SetAttributes(InodeId inode, const AttributeChange& change) = 0;
  virtual std::optional<GuestOwner> guest_owner() const = 0;
};

// Returns the inode that the entry's path names now, and creates the components that are missing.
// It may be repeated after any failure or crash.
//
// During the outage the kernel could check only remembered modes, and the path may lead to another
// user's file by now. So this checks the permissions of the entry's user again. Relative symlinks
// are followed as long as they stay below the base.
//
// A chmod or chown during the outage is applied to a node that turns out to exist. If it cannot be,
// the path is refused, so that no record gets weaker protection than its writer has asked for.
//
// The caller may have started below a directory that it cannot search, by a bind mount or its
// working directory. The walk then starts there too, at the same inode.
absl::StatusOr<InodeId> ResolvePendingPath(ResolverNamespace& cluster, const PendingPath& entry);

// Returns true if this error from resolving or opening a path sends its records to refused/. After
// other errors, such as an exhausted quota or a revoked identity, they stay in the spool.
bool IsUndeliverable(const absl::Status& error);

}  // namespace appendfs
