#include "tests/sim/link_faults.h"

#include <optional>

#include "common/str_cat.h"
#include "tests/sim/client_node.h"
#include "tests/sim/master_node.h"
#include "tests/sim/server_node.h"

namespace appendfs::sim {
namespace {

constexpr Duration kMaxStall = seconds(5);
constexpr Duration kCutTime = seconds(8);
// The next cut waits until the master has noticed that this one has ended.
constexpr Duration kPauseBetweenCuts = seconds(3);

}  // namespace

void LinkFaults::Cut(Host& one, Host& other, uint64_t directions) {
  if (directions != 0) targets_.world.network.Block(one, other);
  if (directions != 1) targets_.world.network.Block(other, one);
  kernel_.Trace("cut: ", one.name,
                directions == 0   ? " <- "
                : directions == 1 ? " -> "
                                  : " <-> ",
                other.name);
}

void LinkFaults::CutLink() {
  const std::optional<FaultTargets::Tail> tail = targets_.AnyTail();
  if (!tail) return;
  World& world = targets_.world;
  Host& primary = tail->primary->host;
  const uint64_t directions = kernel_.Random(3), kind = kernel_.Random(8);
  if (kind < 3) {
    for (const auto& peer : world.servers)
      if (peer.get() != tail->primary) Cut(primary, peer->host, directions);
  } else if (kind < 6) {
    ClientNode& client = targets_.AnyClient();
    // A writer gets another primary by reporting its failed append, but a reader does not.
    if (kind < 5) client.PauseWriting(kernel_.now() + kCutTime);
    Cut(client.host, primary, directions);
  } else if (kind < 7) {
    Cut(primary, tail->others[kernel_.Random(tail->others.size())]->host, directions);
  } else {
    Cut(world.Leader().host, targets_.AnyServer().host, directions);
  }
  kernel_.counts["links cut for long"]++;
  targets_.Occupy(kCutTime + kPauseBetweenCuts);
  targets_.HealLater(kCutTime, kCutTime + milliseconds(1));
  CheckLiveness(kernel_.now() + kCutTime);
}

void LinkFaults::CheckLiveness(Duration until) {
  const Duration now = kernel_.now();
  for (const ClientNode* client : targets_.machines.clients) {
    if (now - client->appends_stalled_since() > kMaxStall)
      kernel_.Fail(StrCat(client->host.name, " has not been able to append for 5 s"));
    if (now - client->reads_stalled_since() > kMaxStall)
      kernel_.Fail(StrCat(client->host.name, " has not been able to read a file's end for 5 s"));
  }
  if (now < until) targets_.Later(milliseconds(100), [this, until] { CheckLiveness(until); });
}

}  // namespace appendfs::sim
