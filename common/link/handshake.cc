#include "common/link/handshake.h"

#include <sys/socket.h>

#include <algorithm>
#include <asio/post.hpp>
#include <cstring>
#include <utility>

#include "common/link/frame.h"
#include "common/link/handshake_queue.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// Returns an error if the peer replied with HTTP instead of TLS, and OK otherwise. The message
// comes from FrameParser, so that it is the same as on a plaintext link.
absl::Status RejectHttpResponse(std::string_view received) {
  if (!received.starts_with("HTTP/")) return absl::OkStatus();
  FrameParser frames;
  const std::span<char> space = frames.Space();
  const size_t seen = std::min(received.size(), space.size());
  std::memcpy(space.data(), received.data(), seen);
  frames.Filled(seen);
  return frames.Next().status();
}

class Handshake final : public std::enable_shared_from_this<Handshake> {
 public:
  Handshake(asio::ip::tcp::socket& socket, asio::io_context& workers, TlsSession& session,
            Duration timeout, HandshakeCallback done)
      : socket_(socket),
        workers_(workers),
        session_(session),
        done_(std::move(done)),
        deadline_(std::chrono::steady_clock::now() + timeout) {}

  void Step() {
    auto step = [self = shared_from_this()](bool in_time) {
      self->result_ = in_time ? self->session_.Handshake()
                              : MakeError(v1::UNREACHABLE, "too many concurrent TLS handshakes");
      asio::post(self->socket_.get_executor(), [self] { self->OnStep(); });
    };
    asio::use_service<HandshakeQueue>(workers_).Add({has_sent_, deadline_, std::move(step)});
  }

 private:
  void OnStep() {
    // A handshake message is small enough to fit in the empty send buffer, so one send is enough.
    const std::string_view answer = session_.Unsent();
    const ssize_t sent =
        ::send(socket_.native_handle(), answer.data(), answer.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (!result_.ok()) return std::move(done_)(result_.status());
    if (sent != static_cast<ssize_t>(answer.size())) return Fail("the connection broke");
    has_sent_ = has_sent_ || !answer.empty();
    session_.Sent(answer.size());
    if (*result_) return std::move(done_)(absl::OkStatus());
    const std::span<char> space = session_.Inbox();
    socket_.async_read_some(
        asio::buffer(space.data(), space.size()),
        [self = shared_from_this(), space](const asio::error_code& error, size_t bytes) {
          if (error)
            return self->Fail(self->has_received_
                                  ? "the connection broke during the TLS handshake"
                                  : "the server did not start TLS: it has no identity yet");
          if (absl::Status http = RejectHttpResponse({space.data(), bytes}); !http.ok())
            return std::move(self->done_)(http);
          self->has_received_ = true;
          self->session_.CommitRead(bytes);
          self->Step();
        });
  }

  void Fail(std::string_view why) { std::move(done_)(MakeError(v1::UNREACHABLE, why)); }

  asio::ip::tcp::socket& socket_;
  asio::io_context& workers_;
  TlsSession& session_;
  HandshakeCallback done_;
  absl::StatusOr<bool> result_ = false;
  const std::chrono::steady_clock::time_point deadline_;
  bool has_received_ = false;  // the peer has sent handshake data
  bool has_sent_ = false;      // this side has sent handshake data
};

}  // namespace

std::shared_ptr<TlsSession> MakeTlsSession(std::shared_ptr<const TlsContext> context, LinkKind kind,
                                           bool accepts) {
  return std::make_shared<TlsSession>(
      std::move(context),
      TlsSession::Options{.accepts = accepts,
                          .protocol = StrCat("appendfs/", static_cast<int>(kind)),
                          .allows_anonymous = kind == LinkKind::kJoin});
}

void StartTlsHandshake(asio::ip::tcp::socket& socket, asio::io_context& workers,
                       TlsSession& session, Duration timeout, HandshakeCallback done) {
  std::make_shared<Handshake>(socket, workers, session, timeout, std::move(done))->Step();
}

absl::Status CheckServer(LinkKind kind, const Subject& server) {
  const bool is_to_server = kind == LinkKind::kAppend || kind == LinkKind::kReplicate ||
                            kind == LinkKind::kCalls || kind == LinkKind::kCommands;
  const v1::Role required = is_to_server ? v1::ROLE_SERVER : v1::ROLE_MASTER;
  if (server.role == required) return absl::OkStatus();
  return MakeError(v1::ACCESS_DENIED, StrCat("the peer is ", RoleName(server.role), " ",
                                             server.name, ", not a ", RoleName(required)));
}

}  // namespace appendfs
