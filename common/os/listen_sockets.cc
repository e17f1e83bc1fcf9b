#include "common/os/listen_sockets.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include "common/str_cat.h"
#include "common/util/address.h"

namespace appendfs {
namespace {

constexpr std::string_view kUnix = "unix:";
constexpr int kTries = 20;  // attempts to find a port that is free on all addresses

absl::Status CannotListen(const std::string& address, std::string_view why) {
  return MakeError(v1::INPUT_OUTPUT,
                   StrCat("listen on ", address, ": cannot be bound (", why, ")"));
}

struct SocketAddress {
  sockaddr_storage address = {};
  socklen_t bytes = 0;
  int family() const { return address.ss_family; }
  in_port_t& port() {
    return family() == AF_INET6 ? reinterpret_cast<sockaddr_in6&>(address).sin6_port
                                : reinterpret_cast<sockaddr_in&>(address).sin_port;
  }
};

constexpr mode_t kAnyMode = 0777;  // with this mode, the umask decides a socket's permissions
constexpr mode_t kPrivateMode = 0600;

// Opens a listening socket and adds it to `sockets`. Returns 0 or an errno.
int Open(const SocketAddress& at, bool ipv6_only, std::vector<UniqueFd>& sockets,
         mode_t mode = kAnyMode) {
  UniqueFd socket(::socket(at.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int yes = 1;
  if (socket.get() < 0) return errno;
  // Linux creates the path with the socket's mode, so setting the mode before bind leaves no window
  // in which it is wider.
  if (mode != kAnyMode && fchmod(socket.get(), mode) != 0) return errno;
  if (at.family() != AF_UNIX) setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
  if (at.family() == AF_INET6 && ipv6_only)
    setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &yes, sizeof(yes));
  if (bind(socket.get(), reinterpret_cast<const sockaddr*>(&at.address), at.bytes) != 0 ||
      listen(socket.get(), SOMAXCONN) != 0)
    return errno;
  sockets.push_back(std::move(socket));
  return 0;
}

int PortOf(const UniqueFd& socket) {
  SocketAddress local;
  local.bytes = sizeof(local.address);
  if (getsockname(socket.get(), reinterpret_cast<sockaddr*>(&local.address), &local.bytes) != 0)
    return 0;
  return ntohs(local.port());
}

bool IsNotOfThisMachine(int error) { return error == EADDRNOTAVAIL || error == EAFNOSUPPORT; }

// Tries to bind, because the servers' systemd units forbid the netlink socket of getifaddrs.
bool LacksLoopback(sa_family_t family) {
  SocketAddress at;
  at.address.ss_family = family;
  if (family == AF_INET)
    reinterpret_cast<sockaddr_in&>(at.address).sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  else
    reinterpret_cast<sockaddr_in6&>(at.address).sin6_addr = in6addr_loopback;
  const UniqueFd socket(::socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  const auto* address = reinterpret_cast<const sockaddr*>(&at.address);
  return (socket.get() < 0 || bind(socket.get(), address, sizeof(at.address)) != 0) &&
         IsNotOfThisMachine(errno);
}

// Listens on each of these addresses that this machine has. Returns 0 or an errno.
int OpenAll(std::vector<SocketAddress> found, ListenSockets& listening) {
  bool has_ipv4 = false;
  for (const SocketAddress& at : found) has_ipv4 |= at.family() == AF_INET;
  int missing = 0;
  for (SocketAddress& at : found) {
    if (listening.port != 0) at.port() = htons(static_cast<uint16_t>(listening.port));
    const int error = Open(at, has_ipv4, listening.sockets);
    if (IsNotOfThisMachine(error)) {
      missing = error;
      continue;
    }
    if (error != 0) return error;
    listening.port = PortOf(listening.sockets.back());
  }
  return listening.sockets.empty() ? missing : 0;
}

absl::StatusOr<ListenSockets> ListenOnPath(const std::string& path, mode_t mode) {
  const std::string address = StrCat(kUnix, path);
  SocketAddress at;
  auto& local = reinterpret_cast<sockaddr_un&>(at.address);
  if (path.size() >= sizeof(local.sun_path))
    return CannotListen(
        address, StrCat("a socket path is limited to ", sizeof(local.sun_path) - 1, " bytes"));
  local.sun_family = AF_UNIX;
  std::memcpy(local.sun_path, path.c_str(), path.size() + 1);
  at.bytes = sizeof(local);
  ListenSockets listening;
  if (const int error = Open(at, false, listening.sockets, mode); error != 0)
    return CannotListen(address, std::strerror(error));
  return listening;
}

}  // namespace

absl::StatusOr<ListenSockets> ListenOn(const std::string& address) {
  if (address.starts_with(kUnix)) return ListenOnPath(address.substr(kUnix.size()), kAnyMode);
  const auto [host, port] = SplitAddress(address);
  addrinfo hints = {};
  hints.ai_flags = AI_PASSIVE;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  const bool is_any = host.empty() || host == "*";
  const int unknown = getaddrinfo(is_any ? nullptr : host.c_str(), port.c_str(), &hints, &list);
  if (unknown != 0)
    return CannotListen(address,
                        unknown == EAI_SYSTEM ? std::strerror(errno) : gai_strerror(unknown));
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owned(list, freeaddrinfo);
  std::vector<SocketAddress> found;
  for (const addrinfo* one = list; one != nullptr; one = one->ai_next) {
    SocketAddress& at = found.emplace_back();
    std::memcpy(&at.address, one->ai_addr, one->ai_addrlen);
    at.bytes = one->ai_addrlen;
    for (size_t i = 0; i + 1 < found.size(); ++i)  // /etc/hosts may list an address twice
      if (found[i].bytes == at.bytes &&
          std::memcmp(&found[i].address, &at.address, at.bytes) == 0) {
        found.pop_back();
        break;
      }
  }
  const bool any_port = found.front().port() == 0;
  for (int tried = 1;; ++tried) {
    ListenSockets listening;
    const int error = OpenAll(found, listening);
    if (error == 0) return listening;
    if (!any_port || error != EADDRINUSE || tried == kTries)
      return CannotListen(address, std::strerror(error));
  }
}

absl::StatusOr<ListenSockets> ListenPrivately(const std::string& path) {
  struct stat there = {};
  if (lstat(path.c_str(), &there) == 0 && S_ISSOCK(there.st_mode)) unlink(path.c_str());
  return ListenOnPath(path, kPrivateMode);
}

std::string LoopbackAddress(int port) {
  const bool has_only_ipv6 = LacksLoopback(AF_INET) && !LacksLoopback(AF_INET6);
  return JoinHostAndPort(has_only_ipv6 ? "::1" : "127.0.0.1", port);
}

std::string AdvertisedAddress(const std::string& listen, int port) {
  std::string host = listen.substr(0, listen.rfind(':'));
  if (host.empty() || host == "0.0.0.0" || host == "[::]" || host == "*") {
    char name[256] = "localhost";
    gethostname(name, sizeof(name) - 1);
    host = name;
  }
  return StrCat(host, ":", port);
}

}  // namespace appendfs
