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
// Only the newest ones keep their records. A disk image may be started at any later time, so the
// ids of older paths are added to a Bloom filter of fixed size.
//
//   path_claim.N          PathClaimRecord of the path with id N
//   path_claim_count      number: how many paths have been claimed; absent: 0
//   path_claim_slot.S     number: the id of the newest path whose count modulo the limit is S
//   path_claim_filter.B   block B of the Bloom filter; absent: all zeros
namespace appendfs {

inline constexpr uint64_t kMaxPathClaims = 100'000;

// Hands the spool session that `request` names to its new owner, as a compare-and-swap on the
// recorded owner. Returns false if there is no such session or another process has taken it over.
// A retry of a request that succeeded returns true.
absl::StatusOr<bool> ResumeSpool(KeyValueTransaction& tables, const v1::OpenSessionOp& request);

// Writes the tombstone of a closed spool session. Does nothing unless `client` is a spool session.
absl::Status PutSpoolTombstone(KeyValueTransaction& tables, ClientId client);
absl::StatusOr<std::optional<v1::SessionRecord>> FindSpoolTombstone(const KeyValueReader& tables,
                                                                    ClientId client);

// Grants `client` the batches of `claim` that no other session has, and returns
// PathClaimResult.taken_through. Keeps the records of `max_paths` paths. All batches of an older
// path count as taken.
absl::StatusOr<uint64_t> PutPathClaim(KeyValueTransaction& tables, ClientId client,
                                      const v1::PathClaim& claim,
                                      uint64_t max_paths = kMaxPathClaims);

}  // namespace appendfs
