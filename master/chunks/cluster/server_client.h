#pragma once

#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/status.h"
#include "proto/chunkserver.pb.h"
#include "proto/presence.pb.h"

namespace appendfs {

class Credentials;

// The master's client for the infrequent calls to chunkservers, which use gRPC (the ChunkControl
// and Presence services). Calls are asynchronous: `done` runs exactly once, on any thread, within
// `timeout`, and never inside the call itself. Thread-safe.
class ServerRpcClient {
 public:
  template <class Response>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

  // Cancels the calls in flight, and waits for their callbacks.
  virtual ~ServerRpcClient() = default;

  virtual void Call(const std::string& address, v1::InspectRequest request, Duration timeout,
                    Done<v1::InspectResponse> done) = 0;
  virtual void Call(const std::string& address, v1::GreetRequest request, Duration timeout,
                    Done<v1::GreetResponse> done) = 0;
  virtual void Call(const std::string& address, v1::PresenceRequest request, Duration timeout,
                    Done<v1::PresenceResponse> done) = 0;

  // Called when a new process listens at `address`. Later calls connect immediately, without
  // waiting for the reconnect backoff.
  virtual void Reconnect(const std::string& address) {}
};

// Adds the commands that change replicas, which use command links, with the same guarantees.
class ServerClient : public ServerRpcClient {
 public:
  using ServerRpcClient::Call;
  virtual void Call(const std::string& address, v1::CreateChunksRequest request, Duration timeout,
                    Done<v1::CreateChunksResponse> done) = 0;
  virtual void Call(const std::string& address, v1::FenceRequest request, Duration timeout,
                    Done<v1::FenceResponse> done) = 0;
  virtual void Call(const std::string& address, v1::ConformRequest request, Duration timeout,
                    Done<v1::ConformResponse> done) = 0;
  virtual void Call(const std::string& address, v1::OpenChunksRequest request, Duration timeout,
                    Done<v1::OpenChunksResponse> done) = 0;
  virtual void Call(const std::string& address, v1::DeleteChunksRequest request, Duration timeout,
                    Done<v1::DeleteChunksResponse> done) = 0;
};

// `credentials` are those of this process, and may change over time. Null means no TLS.
std::unique_ptr<ServerClient> MakeServerClient(
    const std::shared_ptr<Credentials>& credentials = nullptr);
std::unique_ptr<ServerRpcClient> MakeGrpcServerClient(
    std::shared_ptr<Credentials> credentials = nullptr);

}  // namespace appendfs
