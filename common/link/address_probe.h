#pragma once

#include <string>
#include <vector>

#include "common/clock.h"
#include "common/status.h"

namespace appendfs {

// Blocking probes for a client that has yet to choose its masters and its identity. They try all
// addresses (host:port) in parallel, and return with the first response.

// Returns true if one of `addresses` accepts a TCP connection within a second. Sends nothing.
bool IsAnyListening(const std::vector<std::string>& addresses);

// Greets the masters in plaintext. Returns OK from an open cluster, the refusal of a closed one
// (see Error.cluster_uuid), or UNREACHABLE.
absl::Status GreetWithoutIdentity(const std::vector<std::string>& masters, Duration timeout);

}  // namespace appendfs
