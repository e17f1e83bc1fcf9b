#pragma once

#include <cstdint>
#include <string>

#include "common/status.h"
#include "master/tables/kv.h"
#include "master/tables/log_position.h"
#include "proto/masters.pb.h"

namespace appendfs {

// Initializes empty tables with the root directory, the counters, the format version and a new
// cluster uuid. Returns false if they were not empty, and INPUT_OUTPUT if a restore into them was
// interrupted.
absl::StatusOr<bool> FormatIfEmpty(KeyValueTransaction& tables, uint64_t now_ns);

// Returns the stored list of masters. For a standalone master the list has no members, but its
// generation is still valid.
absl::StatusOr<v1::MasterList> GetMasters(const KeyValueReader& tables);
// Returns the position of the last Raft log entry that is applied to the tables, or zeros if they
// are not replicated.
absl::StatusOr<LogPosition> GetLogPosition(const KeyValueReader& tables);
// Convert the tables of a standalone master into replicated ones, and back. This changes the format
// version, the Raft log position and the member list. Both do nothing if the tables are already in
// that form. Empty tables only get the format version: they belong to a joining master, which must
// not bootstrap a new cluster in them.
absl::Status FormatForReplicated(KeyValueTransaction& tables);
absl::Status FormatForStandalone(KeyValueTransaction& tables);

// Raise the format version when the tables first contain a CA, retained files, chunk digests or
// forgotten identities, so that older releases refuse to open them.
void FormatForAuthority(KeyValueTransaction& tables);
void FormatForRetention(KeyValueTransaction& tables);
void FormatForDigests(KeyValueTransaction& tables);
void FormatForForgottenIdentities(KeyValueTransaction& tables);
// Raises the format version while there are expiry rules, and lowers it when the last one is gone.
absl::Status FormatForExpiry(KeyValueTransaction& tables, bool has_rules);
// Raises the format when the first archive rule is set.
void FormatForArchive(KeyValueTransaction& tables);
// Raises the format for good, at the first rotation rule or rotation.
void FormatForRotation(KeyValueTransaction& tables);
// Raises the format for good, at the first dormant entry.
void FormatForDormantSpools(KeyValueTransaction& tables);
// Called with the first invitation that has Export.read_as.
void FormatForReadAs(KeyValueTransaction& tables);
// Removes the CA with all identities and invitations. Their numbers are not reused. If the cluster
// was closed, records that it must be closed again with a new CA.
absl::Status RemoveAuthority(KeyValueTransaction& tables);
absl::StatusOr<bool> MustClose(const KeyValueReader& tables);

struct TablesId {
  std::string cluster_uuid;
  uint64_t applied_index = 0;
};
// Returns the cluster uuid and the applied index, or VERSION_MISMATCH if a newer release wrote the
// tables.
absl::StatusOr<TablesId> ReadTablesId(const KeyValueReader& tables);

}  // namespace appendfs
