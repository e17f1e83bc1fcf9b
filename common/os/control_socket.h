#pragma once

#include <string>

#include "common/os/unique_fd.h"
#include "common/status.h"

namespace appendfs {

// A mount's control socket is named after its device number. The kernel gives that number to the
// next mount as soon as the previous one is detached, which can be long before its daemon exits.
// These functions keep the cleanup of one mount from removing the socket of the next.

// Locks the sockets in the directory of `socket` until the result is closed. A daemon holds the
// lock from before it binds its socket until it listens. Fails after a timeout of five seconds.
absl::StatusOr<UniqueFd> LockControlSockets(const std::string& socket);

// Removes `socket` unless a process listens on it. After an error the file stays, which is
// harmless.
void RemoveUnusedControlSocket(const std::string& socket);

}  // namespace appendfs
