#pragma once

#include <string>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/auth/connected_peers.h"
#include "master/state/identity_table.h"
#include "master/tables/kv.h"
#include "proto/security.pb.h"

namespace appendfs {

// Helpers that describe identities, and peers that have none yet, for operators.

// Returns a description such as "server cs4 (number 12)".
std::string DescribeIdentity(uint64_t number, const v1::IdentityRecord& identity);
v1::IdentityInfo Describe(const KeyValueReader& tables, uint64_t number,
                          const v1::IdentityRecord& identity,
                          const std::vector<ConnectedPeer>& peers);
// Returns the current path of a guest's directory, or an empty string if it was removed.
std::string PathOf(const KeyValueReader& tables, const v1::Export& guest_export);

// Returns the valid clients that asked for `name` when they joined, newest first. They may be one
// reinstalled host or several hosts with one name; only an operator knows.
std::vector<uint64_t> FindClientsJoinedAs(const IdentityRecords& identities,
                                          const std::string& name);

// Returns the number of the valid identity that an operator selected: by `number`, or by `name` if
// `number` is 0. Names can be reused, so revoked identities are ignored. Returns NO_ENTRY if there
// is no match.
absl::StatusOr<uint64_t> ResolveIdentity(const IdentityRecords& identities, uint64_t number,
                                         const std::string& name);

// Returns the peers that have no identity, including chunkservers and masters that are down. Once
// plaintext connections are refused, none of them can reconnect without an operator's help.
absl::StatusOr<std::vector<v1::OpenConnection>> FindUnauthenticated(
    const KeyValueReader& tables, const std::vector<ConnectedPeer>& peers);

// Returns the addresses of the chunkservers that have not acknowledged security state
// `state_number`. Leaves out server `revoked`, which lost its identity in that change and gets no
// more updates.
absl::StatusOr<std::vector<std::string>> FindUnackedServers(const KeyValueReader& tables,
                                                            const std::vector<ConnectedPeer>& peers,
                                                            uint64_t state_number,
                                                            ServerId revoked);

}  // namespace appendfs
