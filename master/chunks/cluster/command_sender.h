#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/cluster/server_client.h"

namespace appendfs {

// The server that a command is for. The server refuses the command if `registration` is outdated.
struct CommandTarget {
  ServerId server;
  std::string address;
  uint64_t registration = 0;
  uint64_t start_id = 0;  // the process that has registered; 0 if none has
};

struct DeleteChunk {
  ChunkHandle handle;
};

// Sends commands to chunkservers, batched per server and command type. Commands that arrive while
// calls are in flight share the next call, so a thousand recoveries need only a few messages.
// Thread-safe; `done` runs exactly once, on a thread of the ServerClient, with no lock held.
class CommandSender {
 public:
  template <class Item>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Item>) &&>;

  // Called when a whole call to the server failed with a transient error, such as a timeout or an
  // unreachable server. It is not called for a failed item, because that may mean that the server
  // could not reach one of its peers.
  using NoResponseCallback = std::function<void(ServerId)>;

  // Returns the master's part of a call's origin. Called once per call, with no lock held.
  using Origin = std::function<v1::CommandOrigin()>;

  // The sender adds the target server to the origin. `on_no_response` runs on the same thread as
  // `done`, and before it.
  CommandSender(ServerClient& client, Origin origin, NoResponseCallback on_no_response);
  ~CommandSender();  // the ServerClient must be destroyed before the sender

  // Stops sending. The callbacks of queued commands never run.
  void Stop();
  // Fails the server's calls in flight with UNREACHABLE, on the caller's thread. Call it when the
  // server has restarted: the old process will never reply, and the network may take long to
  // notice.
  void Restarted(ServerId server);

  // Queues a command for `target`. There is one overload per command type.
  void Send(const CommandTarget& target, v1::CreateChunksRequest::Item item,
            Done<v1::CreateChunksResponse::Item> done);
  void Send(const CommandTarget& target, v1::FenceRequest::Item item,
            Done<v1::FenceResponse::Item> done);
  void Send(const CommandTarget& target, v1::ConformRequest::Item item,
            Done<v1::ConformResponse::Item> done);
  void Send(const CommandTarget& target, v1::OpenChunksRequest::Item item,
            Done<v1::OpenChunksResponse::Item> done);
  void Send(const CommandTarget& target, DeleteChunk item,
            Done<v1::DeleteChunksResponse::Item> done);

 private:
  template <class Request, class Response, class Item, class Answer>
  class Lane;
  using CreateLane = Lane<v1::CreateChunksRequest, v1::CreateChunksResponse,
                          v1::CreateChunksRequest::Item, v1::CreateChunksResponse::Item>;
  using FenceLane =
      Lane<v1::FenceRequest, v1::FenceResponse, v1::FenceRequest::Item, v1::FenceResponse::Item>;
  using ConformLane = Lane<v1::ConformRequest, v1::ConformResponse, v1::ConformRequest::Item,
                           v1::ConformResponse::Item>;
  using OpenLane = Lane<v1::OpenChunksRequest, v1::OpenChunksResponse, v1::OpenChunksRequest::Item,
                        v1::OpenChunksResponse::Item>;
  using DeleteLane = Lane<v1::DeleteChunksRequest, v1::DeleteChunksResponse, uint64_t,
                          v1::DeleteChunksResponse::Item>;

  const Origin origin_;
  const NoResponseCallback on_no_response_;
  const std::unique_ptr<CreateLane> create_;
  const std::unique_ptr<FenceLane> fence_;
  const std::unique_ptr<ConformLane> conform_;
  const std::unique_ptr<OpenLane> open_;
  const std::unique_ptr<DeleteLane> delete_;
};

}  // namespace appendfs
