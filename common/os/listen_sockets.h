#pragma once

#include <string>
#include <vector>

#include "common/os/unique_fd.h"
#include "common/status.h"

namespace appendfs {

// The non-blocking listening sockets for one configured address.
struct ListenSockets {
  std::vector<UniqueFd> sockets;
  int port = 0;  // the bound port, which is the same for all sockets
};

// Listens on `address`, which is host:port or unix:PATH. An empty host or * means any address, and
// port 0 picks a free port. A host name is resolved with getaddrinfo, and each of its addresses
// gets a socket: "localhost" is ::1 and 127.0.0.1. Addresses that this machine does not have are
// skipped if others remain. Returns INPUT_OUTPUT, with the address and the cause, if binding fails.
absl::StatusOr<ListenSockets> ListenOn(const std::string& address);
// Listens on a Unix socket that only this user and root can connect to. An existing socket at
// `path` is assumed to be stale and is replaced.
absl::StatusOr<ListenSockets> ListenPrivately(const std::string& path);

// Returns 127.0.0.1:PORT, or [::1]:PORT on a machine whose loopback interface has only IPv6.
std::string LoopbackAddress(int port);

// Returns the address to advertise for a server that listens on `listen` and is bound to `port`. A
// wildcard host is replaced with this machine's host name.
std::string AdvertisedAddress(const std::string& listen, int port);

}  // namespace appendfs
