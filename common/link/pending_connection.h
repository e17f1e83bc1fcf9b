#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <memory>
#include <string_view>

#include "common/clock.h"
#include "common/link/io_threads.h"
#include "common/security/tls_session.h"
#include "common/status.h"

namespace appendfs {

// An accepted connection that has not yet identified its protocol or authenticated. All methods
// except Stop must be called on the thread of its context.
class PendingConnection final : public IoThreads::User,
                                public std::enable_shared_from_this<PendingConnection> {
 public:
  // `accepted` must be a non-blocking socket that belongs to `io_context`.
  PendingConnection(asio::io_context& io_context, asio::ip::tcp::socket accepted);

  // Closes the connection after the handshake timeout for the peer's host, and raises that timeout
  // if it expires. Calling it again replaces the previous deadline. Returns the timeout.
  Duration SetDeadline(const std::shared_ptr<ConnectTimeouts>& timeouts);
  void Close();
  // Cancels the timers, so that the caller can take over the socket.
  void CancelTimers();
  // Sends the reason for the refusal, in a frame that every kind of link understands, and closes
  // the connection. `tls` is the established session, or null for plaintext.
  void Refuse(const absl::Status& why, TlsSession* tls);
  // Sends these bytes, which must fit in the socket's send buffer, and closes the connection.
  void SendAndClose(std::string_view bytes);
  void Stop() override;

  asio::io_context& context;
  asio::ip::tcp::socket socket;
  asio::steady_timer timer;  // a spare timer for the code that handles the connection

 private:
  void DrainUntilClosed();

  asio::steady_timer deadline_timer_;
};

}  // namespace appendfs
