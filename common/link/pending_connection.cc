#include "common/link/pending_connection.h"

#include <sys/socket.h>

#include <array>
#include <asio/post.hpp>
#include <cerrno>
#include <string>
#include <utility>

#include "common/link/connect_timeouts.h"
#include "common/link/frame.h"
#include "proto/security.pb.h"

namespace appendfs {

PendingConnection::PendingConnection(asio::io_context& io_context, asio::ip::tcp::socket accepted)
    : context(io_context),
      socket(std::move(accepted)),
      timer(io_context),
      deadline_timer_(io_context) {}

Duration PendingConnection::SetDeadline(const std::shared_ptr<ConnectTimeouts>& timeouts) {
  asio::error_code unknown;
  const std::string host = socket.remote_endpoint(unknown).address().to_string();
  const Duration timeout = timeouts->Handshake(host);
  deadline_timer_.expires_after(timeout);  // rearming the timer cancels the previous timeout
  deadline_timer_.async_wait(
      [self = shared_from_this(), timeouts, host, timeout](const asio::error_code& cancelled) {
        if (cancelled || !self->socket.is_open()) return;
        timeouts->OnHandshakeTimeout(host, timeout);
        self->Close();
      });
  return timeout;
}

void PendingConnection::Close() {
  asio::error_code ignored;
  socket.close(ignored);
  CancelTimers();
}

void PendingConnection::CancelTimers() {
  timer.cancel();
  deadline_timer_.cancel();
}

void PendingConnection::Stop() {
  asio::post(context, [self = shared_from_this()] { self->Close(); });
}

void PendingConnection::Refuse(const absl::Status& why, TlsSession* tls) {
  v1::JoinAnswer answer;  // `refusal` has the same field number in the responses of all link kinds
  *answer.mutable_refusal() = ToProto(why);
  std::string frame = FrameHead(answer, 0);
  if (tls != nullptr) {
    const iovec plain = {frame.data(), frame.size()};
    if (!tls->Seal({&plain, 1})) return Close();
    tls->Close();
    frame = tls->Unsent();
  }
  SendAndClose(frame);
}

void PendingConnection::SendAndClose(std::string_view bytes) {
  if (::send(socket.native_handle(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT) !=
      static_cast<ssize_t>(bytes.size()))
    return Close();
  ::shutdown(socket.native_handle(), SHUT_WR);
  DrainUntilClosed();
}

// Discards input until the peer closes. Closing a socket with unread data would send a reset, and
// the peer could lose the reply.
void PendingConnection::DrainUntilClosed() {
  socket.async_wait(
      asio::ip::tcp::socket::wait_read, [self = shared_from_this()](const asio::error_code& error) {
        std::array<char, 16u << 10> unread;
        if (error || !self->socket.is_open()) return;
        const ssize_t got =
            ::recv(self->socket.native_handle(), unread.data(), unread.size(), MSG_DONTWAIT);
        if (got == 0 || (got < 0 && errno != EAGAIN)) return self->Close();
        self->DrainUntilClosed();
      });
}

}  // namespace appendfs
