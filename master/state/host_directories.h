#pragma once

#include <string>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The directories that a per-host invitation gives to its guests. Such a directory is named after
// the identity, and is marked in its policy. Its host is retired once no guest has it.

// Returns the parent of a host's directory, and no id for any other directory.
absl::StatusOr<InodeId> ParentOfHostDirectory(const KeyValueReader& tables, InodeId directory);

// Returns true if `directory` is, or is below, the directory of a retired host.
absl::StatusOr<bool> BelongsToRetiredHost(const KeyValueReader& tables, InodeId directory);

// Returns the directory of the host that keeps the locks of a log, and no id if the master does.
absl::StatusOr<InodeId> HostDirectoryOfLog(const KeyValueReader& tables, InodeId log);

// Returns true if `name` would give a host of `token` the directory of an earlier host, which may
// hold private logs. A token passes such a directory on only if it has that name, or if it retires
// its hosts and the earlier host has retired by itself.
absl::StatusOr<bool> IsNameWithheld(const KeyValueReader& tables, const v1::InvitationRecord& token,
                                    const std::string& name);

// Returns the operation that gives a host's directory the quota that it has unless an operator sets
// another. The leader proposes it, because masters of different releases apply the same log.
v1::MetaOp DefaultHostQuota(const v1::QuotaRecord& policy);

struct EmptyDirectory {
  InodeId parent, inode;
  std::string name;
  uint64_t changed_ns = 0;  // its ctime
};
struct EmptiedHostDirectory {
  std::vector<EmptyDirectory> tree;  // each before its parent
  bool host_has_left = false;        // as in QuotaRecord
};
// If `directory` is that of a retired host and holds nothing but directories, returns all of them.
// Otherwise returns none: a host that was revoked by mistake needs its empty directories when it
// joins again.
absl::StatusOr<EmptiedHostDirectory> ListEmptiedHostDirectory(const KeyValueReader& tables,
                                                              const v1::InodeRecord& directory);

}  // namespace appendfs
