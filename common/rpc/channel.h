#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "common/clock.h"
#include "common/security/credentials.h"

namespace appendfs {

// The default timeout of a connection attempt, including its handshakes. It is short because
// callers wait for it before they try another server. A caller that retries must lengthen it after
// an error with the detail HANDSHAKE_TIMEOUT, or it never reaches a slow server.
inline constexpr Duration kChannelConnectTimeout = std::chrono::seconds(1);
// For a caller that has no other server to try. The deadlines of its calls still apply.
inline constexpr Duration kLongChannelConnectTimeout = std::chrono::seconds(20);

// Creates a gRPC channel to host:port with the project's settings: 64 MiB messages, a short
// reconnect backoff (20 ms to 1 s), a TCP user timeout, and a connection that is not shared with
// other channels. If `credentials` currently have an identity, the channel uses TLS and requires
// the server to be a `role` of the same cluster. The exception is a server that is known to have no
// identity yet (Credentials::UsesPlaintext).
std::shared_ptr<grpc::Channel> MakeChannel(
    const std::string& address, const std::shared_ptr<Credentials>& credentials = nullptr,
    v1::Role role = v1::ROLE_MASTER, Duration connect_timeout = kChannelConnectTimeout);
// Like the other MakeChannel, for a caller that has already resolved the name. gRPC resolves only a
// few names at a time and queues the rest. `found` has at least one address, such as
// "192.0.2.7:9410" or "[2001:db8::7]:9410".
std::shared_ptr<grpc::Channel> MakeChannel(
    const std::string& address, const std::vector<std::string>& found,
    const std::shared_ptr<Credentials>& credentials = nullptr, v1::Role role = v1::ROLE_MASTER,
    Duration connect_timeout = kChannelConnectTimeout);

// Keeps gRPC's callback threads running until the result is destroyed, which must not happen on one
// of them. gRPC joins these threads when the last channel that has made a callback call is
// destroyed, and aborts if that happens inside a callback. So a client of the callback API holds
// this from before its first call until its callbacks have released their channels.
std::shared_ptr<void> RetainCallbackThreads();

void SetDeadline(grpc::ClientContext& context, Duration from_now);

}  // namespace appendfs
