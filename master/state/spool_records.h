#pragma once

#include <optional>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/records.h"

// What the master's tables record about the ownership of spool sessions (docs/design/spool.md).
// A spool that was closed with all of its batches delivered leaves a tombstone in the meta table:
//
//   delivered_spool.N   SessionRecord of client N, with only its identity
//
// The claims on paths that were opened during an outage (docs/design/offline.md) are there too.
// Like tombstones they are never deleted, because a disk image may be started at any later time.
//
//   path_claim.N        PathClaimRecord of the path with id N
namespace appendfs {

// Hands the spool session that `request` names to its new owner, as a compare-and-swap on the
// recorded owner. Returns false if there is no such session or another process has taken it over.
// A retry of a request that succeeded returns true.
absl::StatusOr<bool> ResumeSpool(KeyValueTransaction& tables, const v1::OpenSessionOp& request);

// Writes the tombstone of a closed spool session. Does nothing unless `client` is a spool session.
absl::Status PutSpoolTombstone(KeyValueTransaction& tables, ClientId client);
absl::StatusOr<std::optional<v1::SessionRecord>> FindSpoolTombstone(const KeyValueReader& tables,
                                                                    ClientId client);

// Grants `client` the batches of `claim` that no other session has, and returns
// PathClaimResult.taken_through.
absl::StatusOr<uint64_t> PutPathClaim(KeyValueTransaction& tables, ClientId client,
                                      const v1::PathClaim& claim);
// Returns what PutPathClaim would, without recording the claim.
absl::StatusOr<uint64_t> PeekPathClaim(const KeyValueReader& tables, ClientId client,
                                       const v1::PathClaim& claim);

}  // namespace appendfs
