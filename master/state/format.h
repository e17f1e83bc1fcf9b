#pragma once

#include <cstdint>
#include <string>
#include <string_view>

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
// Convert the tables of a standalone master into replicated ones, and back. This changes the Raft
// log position and the member list. Both do nothing if the tables are already in that form. Empty
// tables only get a format version: they belong to a joining master, which must not bootstrap a new
// cluster in them.
absl::Status FormatForReplicated(KeyValueTransaction& tables);
absl::Status FormatForStandalone(KeyValueTransaction& tables);

// Raises the cluster version to `version`, unless it is higher.
absl::Status RaiseClusterVersion(KeyValueTransaction& tables, uint64_t version);

// Returns true if the cluster version allows stamps and delays (docs/design/time-index.md).
bool AllowsStamps(const KeyValueReader& tables);
// Returns VERSION_MISMATCH for a master or chunkserver of the previous release, once the cluster
// version has been raised.
absl::Status CheckServerRelease(const KeyValueReader& tables, const v1::ProtocolVersion& protocol,
                                std::string_view server);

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
