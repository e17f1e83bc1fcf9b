#pragma once

namespace appendfs {

// Settings on which both ends of a gRPC connection must agree.
inline constexpr int kMaxMessageBytes = 64 << 20;
inline constexpr int kKeepaliveMs = 10'000;        // ping interval on an idle connection
inline constexpr int kKeepaliveTimeoutMs = 5'000;  // ping timeout, and TCP user timeout
// A server's handshake timeout. It cannot adapt, so it is as long as a client's ever grows.
inline constexpr int kHandshakeMs = 60'000;
inline constexpr int kFlowWindowBytes = 4 << 20;  // fixed HTTP/2 flow control window per stream

}  // namespace appendfs
