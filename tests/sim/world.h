#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/ids.h"
#include "master/raft/raw_raft_node.h"
#include "master/tables/kv.h"
#include "tests/sim/kernel.h"
#include "tests/sim/network.h"

namespace appendfs::sim {

class ServerNode;
class MasterNode;
class MemberNode;
class RaftInvariantChecker;
class History;
class InvariantChecker;
class Guests;

// The state of one simulation: the kernel, the network, the nodes and the checkers.
struct World {
  explicit World(uint64_t seed);
  ~World();

  Kernel kernel;
  Network network{kernel};
  // One standalone master, or all replicated ones.
  std::vector<std::unique_ptr<MasterNode>> masters;
  std::vector<MemberNode*> members;  // the same masters, if they are replicated
  std::vector<std::unique_ptr<ServerNode>> servers;
  std::unique_ptr<History> history;
  std::unique_ptr<InvariantChecker> checker;
  std::unique_ptr<RaftInvariantChecker> raft_checker;  // only with replicated masters
  std::unique_ptr<Guests> guests;                      // null if clients need no grants
  uint32_t last_process = 0;                           // numbers the writers
  uint64_t chunk_bytes = 4096;
  // A reader repeats a failed read of a file's end with a new plan, before it reads anything else.
  bool readers_retry = false;
  bool rotates = false;       // the leader rotates the workload's files, and there are rules
  bool steps_clocks = false;  // see ClockFaults
  bool has_dormant_clients = false;
  Duration session_timeout = seconds(4);
  // No client writes until this time, so that chunks become idle.
  Duration writes_paused_until{};
  // All clients write as fast as possible until this time, so that chunks fill up and roll over.
  Duration fast_writes_until{};
  // Called when the master has logged the start of a chunk's recovery.
  std::function<void(ChunkHandle)> on_recovery;
  // Called when a server has responded to a fence.
  std::function<void(ServerNode&, ChunkHandle)> on_promise;
  // Called when a server's disk has lost power during a write.
  std::function<void(ServerNode&)> on_power_lost;

  ServerNode* ServerAt(const std::string& address);
  MasterNode* MasterAt(const std::string& address) const;
  void AddMember(std::unique_ptr<MemberNode> member);
  MemberNode* Member(MemberId member) const;  // null if there is no such master
  // Returns the leader, or the first master if there is none.
  MasterNode& Leader() const;
  // Returns the committed metadata tables, regardless of which master is the leader.
  const KeyValueReader& Tables() const;
};

// A blocking version of Network::Call, for use on a fiber. Returns early if `*cancelled` becomes
// true.
template <class Response>
absl::StatusOr<Response> CallAndWait(World& world, Host& from, Host& to, Duration timeout,
                                     std::function<void(Network::Reply<Response>)> serve,
                                     std::shared_ptr<const bool> cancelled = nullptr) {
  struct Answer {
    absl::StatusOr<Response> response;
    bool there = false;
  };
  auto answer = std::make_shared<Answer>();
  world.network.Call<Response>(from, to, timeout, std::move(serve),
                               [answer](absl::StatusOr<Response> response) {
                                 answer->response = std::move(response);
                                 answer->there = true;
                               });
  world.kernel.Wait([answer, cancelled] { return answer->there || (cancelled && *cancelled); },
                    Duration::max());
  if (!answer->there)
    return MakeError(v1::UNREACHABLE, StrCat("the call to ", to.name, " was cancelled"));
  return std::move(answer->response);
}

}  // namespace appendfs::sim
