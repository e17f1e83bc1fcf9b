#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/clock.h"
#include "common/security/credentials.h"
#include "common/status.h"
#include "master/raft/snapshot_source.h"
#include "proto/masters.pb.h"

namespace appendfs {

// Client side of the RPCs between masters (proto/masters.proto). They use the credentials of this
// process.

// Asks `master` to add this master to its Raft group. After a transient error such as UNREACHABLE,
// the caller may try another master. Connecting may take half of `timeout`.
absl::StatusOr<v1::JoinMastersResponse> RequestJoin(const std::string& master,
                                                    v1::JoinMastersRequest request,
                                                    const std::shared_ptr<Credentials>& credentials,
                                                    Duration timeout);

// Returns the addresses of all masters that `master` knows. The list is empty if it is unreachable
// or standalone.
std::vector<std::string> FetchMasterAddresses(const std::string& master,
                                              const std::shared_ptr<Credentials>& credentials,
                                              Duration timeout);

// Returns a source that downloads snapshots of the tables from other masters.
std::unique_ptr<SnapshotSource> MakeTablesSource(const std::string& cluster_uuid,
                                                 const std::shared_ptr<Credentials>& credentials);

}  // namespace appendfs
