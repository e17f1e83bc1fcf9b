#include "cli/cluster/ports.h"

#include <utility>

#include "common/os/listen_sockets.h"

namespace appendfs::cli {

absl::StatusOr<std::vector<int>> ChoosePorts(int first, int count) {
  constexpr int kStep = 10;
  std::vector<ListenSockets> held;  // reserves each port while the other ports are chosen
  std::vector<int> ports;
  for (int i = 0; i < count; ++i) {
    const int wanted = first == 0 ? 0 : first + kStep * i;
    absl::StatusOr<ListenSockets> probe = ListenOn(LoopbackAddress(wanted > 65535 ? 0 : wanted));
    if (!probe.ok()) probe = ListenOn(LoopbackAddress(0));
    APPENDFS_RETURN_IF_ERROR(probe.status());
    ports.push_back(probe->port);
    held.push_back(*std::move(probe));
  }
  return ports;
}

}  // namespace appendfs::cli
