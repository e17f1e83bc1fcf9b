#include "common/os/control_socket.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <thread>

namespace appendfs {
namespace {

constexpr auto kSocketLockRetryDelay = std::chrono::milliseconds(5);
constexpr int kSocketLockAttempts = 1000;

bool RefusesConnections(const std::string& path) {
  sockaddr_un address = {.sun_family = AF_UNIX};
  if (path.size() >= sizeof(address.sun_path)) return false;
  path.copy(address.sun_path, path.size());
  const UniqueFd probe(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  return connect(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0 &&
         errno == ECONNREFUSED;
}

}  // namespace

absl::StatusOr<UniqueFd> LockControlSockets(const std::string& socket) {
  // A private file, because any user can open the directory itself and could keep it locked.
  const std::string path = socket.substr(0, socket.rfind('/')) + "/sockets.lock";
  UniqueFd lock(open(path.c_str(), O_RDONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600));
  if (lock.get() < 0) return ErrnoError("open", path, errno);
  for (int attempt = 1; flock(lock.get(), LOCK_EX | LOCK_NB) != 0; ++attempt) {
    if (errno != EWOULDBLOCK || attempt == kSocketLockAttempts)
      return ErrnoError("lock", path, errno);
    std::this_thread::sleep_for(kSocketLockRetryDelay);
  }
  return lock;
}

void RemoveUnusedControlSocket(const std::string& socket) {
  const absl::StatusOr<UniqueFd> lock = LockControlSockets(socket);
  if (lock.ok() && RefusesConnections(socket)) unlink(socket.c_str());
}

}  // namespace appendfs
