#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/link/frame.h"
#include "common/security/tls_session.h"
#include "common/status.h"

namespace appendfs {

// Creates the TLS session for one end of a link. `accepts` is true on the server.
std::shared_ptr<TlsSession> MakeTlsSession(std::shared_ptr<const TlsContext> context, LinkKind kind,
                                           bool accepts);

// StartTlsHandshake performs a TLS handshake on a connected, non-blocking socket. The socket's
// thread only reads and writes; the key exchange, which takes about a millisecond, runs on
// `workers`. `done` runs once, on the socket's thread, and must keep the socket and the session
// alive. It gets the errors of TlsSession::Handshake, or UNREACHABLE. The caller enforces
// `timeout` by closing the socket; after it, no more CPU time is spent on the handshake.
using HandshakeCallback = absl::AnyInvocable<void(const absl::Status&) &&>;
void StartTlsHandshake(asio::ip::tcp::socket& socket, asio::io_context& workers,
                       TlsSession& session, Duration timeout, HandshakeCallback done);

// Returns ACCESS_DENIED unless the role of `server` is the one that serves this kind of link.
absl::Status CheckServer(LinkKind kind, const Subject& server);

}  // namespace appendfs
