#include "common/link/shared_port.h"

#include <glog/logging.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/link/connect_timeouts.h"
#include "common/link/frame.h"
#include "common/link/handshake.h"
#include "common/link/io_threads.h"
#include "common/link/tcp_link.h"
#include "common/os/listen_sockets.h"
#include "common/rate_limited_log.h"
#include "common/security/access.h"
#include "common/security/credentials.h"
#include "common/security/tls_client_hello.h"
#include "common/security/tls_session.h"
#include "common/status.h"
#include "common/str_cat.h"
#include "proto/security.pb.h"

namespace appendfs {
namespace {

using asio::ip::tcp;

// The upper limit on pending connections. It is large because after a failover all clients connect
// together, and each is pending until its handshake completes.
constexpr rlim_t kMaxPendingConnections = 4000;
// Frames on a join link are limited to this size, because the peer is unauthenticated.
constexpr size_t kMaxJoinFrameBytes = 64u << 10;
// The content type of the first record on a TLS connection (RFC 8446, 5.1).
constexpr char kTlsHandshakeRecord = 0x16;
constexpr auto kPreamblePollInterval =
    std::chrono::milliseconds(5);  // how often to recheck an incomplete preamble
constexpr auto kAcceptRetryDelay =
    std::chrono::milliseconds(100);  // the pause after a failed accept, such as EMFILE
// The initial and maximum interval for polling an incomplete ClientHello.
constexpr std::chrono::milliseconds kFirstHelloPause{1}, kMaxHelloPause{200};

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

tcp ProtocolOf(const UniqueFd& socket) {
  tcp::endpoint local;
  auto bytes = static_cast<socklen_t>(local.capacity());
  getsockname(socket.get(), local.data(), &bytes);
  return local.protocol();
}

// Returns the limit on pending connections, which keeps them from exhausting the file descriptors.
// Beyond it, the oldest one is closed.
size_t MaxPendingConnections() {
  rlimit descriptors = {};
  getrlimit(RLIMIT_NOFILE, &descriptors);
  return std::clamp<rlim_t>(descriptors.rlim_cur / 4, 1, kMaxPendingConnections);
}

class TcpSharedPort final : public SharedPort,
                            public IoThreads::User,
                            public std::enable_shared_from_this<TcpSharedPort> {
 public:
  TcpSharedPort(IoThreads& threads, OnLink on_link, OnOther on_other)
      : threads_(threads),
        context_(threads.Pick()),
        on_link_(std::move(on_link)),
        on_other_(std::move(on_other)) {}

  absl::Status Open(const std::string& listen) {
    APPENDFS_ASSIGN_OR_RETURN(ListenSockets listening, ListenOn(listen));
    port_ = listening.port;
    for (UniqueFd& socket : listening.sockets) {
      PortListener& listener = *listeners_.emplace_back(std::make_unique<PortListener>(context_));
      asio::error_code error;
      listener.acceptor.assign(ProtocolOf(socket), socket.get(), error);
      if (error) return ErrnoError("listen on", listen, error.value());
      socket.Release();
      // Without this option, after an aborted connection, Asio waits for a new one and neglects
      // those already in the backlog.
      listener.acceptor.set_option(asio::socket_base::enable_connection_aborted(true), error);
    }
    for (const auto& listener : listeners_) Accept(*listener);
    return absl::OkStatus();
  }

  int port() const override { return port_; }
  void RunOn(LinkKind kind, IoThreads* threads) override {
    absl::MutexLock lock(&mutex_);
    special_kind_ = kind;
    special_threads_ = threads;
    const auto setup_done = [this]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return entering_ == 0; };
    mutex_.Await(absl::Condition(&setup_done));
  }
  void SetAudit(Audit* audit) override { audit_ = audit; }
  void SetJoinTlsProvider(TlsProvider tls) override {
    absl::MutexLock lock(&mutex_);
    join_tls_provider_ = std::move(tls);
  }
  void Close() override {
    asio::post(context_, [self = shared_from_this()] {
      asio::error_code ignored;
      for (const auto& listener : self->listeners_) {
        listener->acceptor.close(ignored);
        listener->retry_timer.cancel();
      }
    });
  }
  void Stop() override { Close(); }

 private:
  // One listening socket.
  struct PortListener {
    explicit PortListener(asio::io_context& context) : acceptor(context), retry_timer(context) {}
    tcp::acceptor acceptor;
    asio::steady_timer retry_timer;
  };

  void Accept(PortListener& listener) {
    asio::io_context& context = threads_.Pick();
    listener.acceptor.async_accept(context, [self = shared_from_this(), &context, &listener](
                                                const asio::error_code& error, tcp::socket socket) {
      if (!listener.acceptor.is_open()) return;
      if (!error) self->OnAccepted(context, std::move(socket));
      if (!error || error == asio::error::connection_aborted) return self->Accept(listener);
      LOG(WARNING) << "accepting a connection on port " << self->port_ << ": " << error.message();
      listener.retry_timer.expires_after(kAcceptRetryDelay);
      listener.retry_timer.async_wait([self, &listener](const asio::error_code& cancelled) {
        if (!cancelled) self->Accept(listener);
      });
    });
  }

  void OnAccepted(asio::io_context& context, tcp::socket socket) {
    asio::error_code ignored;
    socket.non_blocking(true, ignored);
    auto connection = std::make_shared<PendingConnection>(context, std::move(socket));
    threads_.Add(connection);
    std::weak_ptr<PendingConnection>& slot = pending_[accepted_count_++ % pending_.size()];
    if (const auto oldest = slot.lock()) oldest->Stop();
    slot = connection;
    asio::post(context, [self = shared_from_this(), connection] {
      if (!connection->socket.is_open()) return;  // the connection was closed before this task ran
      connection->SetDeadline(self->threads_.timeouts());
      self->AwaitFirstBytes(connection);
    });
  }

  void AwaitFirstBytes(const std::shared_ptr<PendingConnection>& connection) {
    connection->socket.async_wait(tcp::socket::wait_read, [self = shared_from_this(), connection](
                                                              const asio::error_code& error) {
      if (!error) self->DetectProtocol(connection);
    });
  }

  void DetectProtocol(const std::shared_ptr<PendingConnection>& connection) {
    if (!connection->socket.is_open()) return;
    char bytes[kPreambleBytes];
    const int descriptor = connection->socket.native_handle();
    const ssize_t got = ::recv(descriptor, bytes, sizeof(bytes), MSG_PEEK | MSG_DONTWAIT);
    if (got <= 0) return connection->Close();
    const std::string_view seen(bytes, static_cast<size_t>(got));
    if (seen.front() == kTlsHandshakeRecord) return RequireTls13(connection, 0, kFirstHelloPause);
    if (!seen.starts_with(std::string_view("AFS").substr(0, seen.size())))
      return PassToOtherProtocol(*connection, /*is_tls=*/false);
    if (seen.size() < kPreambleBytes) {
      connection->timer.expires_after(kPreamblePollInterval);
      return connection->timer.async_wait(
          [self = shared_from_this(), connection](const asio::error_code& cancelled) {
            if (!cancelled) self->AwaitFirstBytes(connection);
          });
    }
    const std::optional<LinkPreamble> preamble = ParsePreamble(seen);
    if (!preamble) {
      LOG(WARNING) << "refused a connection with an unknown protocol on port " << port_;
      return connection->Close();
    }
    (void)::recv(descriptor, bytes, sizeof(bytes), MSG_DONTWAIT);
    if (!preamble->is_plaintext) return Authenticate(preamble->kind, connection);
    // A join token is a secret, so joining always requires TLS.
    const auto& credentials = threads_.credentials();
    if (preamble->kind == LinkKind::kJoin || (credentials && credentials->refuses_open())) {
      AuditRefusal(*connection, nullptr, ClusterClosedError());
      // The id is in the certificate, so it is no secret. The client selects its identity by it.
      v1::Error refusal = ToProto(ClusterClosedError());
      if (const auto own = credentials ? credentials->identity() : nullptr)
        refusal.set_cluster_uuid(own->subject().cluster_uuid);
      return connection->Refuse(FromProto(refusal), nullptr);
    }
    Admit(preamble->kind, *connection, nullptr);
  }

  // Peeks until the ClientHello is complete; `checked` bytes were not enough last time. Unread
  // bytes keep the socket readable, so this polls. The pauses grow, to limit what a slow client
  // costs before the deadline closes its connection.
  void RequireTls13(const std::shared_ptr<PendingConnection>& connection, size_t checked,
                    std::chrono::milliseconds pause) {
    if (!connection->socket.is_open()) return;
    char bytes[kMaxClientHelloBytes];
    const ssize_t got =
        ::recv(connection->socket.native_handle(), bytes, sizeof(bytes), MSG_PEEK | MSG_DONTWAIT);
    if (got <= 0) return connection->Close();
    const std::string_view seen(bytes, static_cast<size_t>(got));
    if (seen.size() > checked) {
      const ClientHelloCheck hello = CheckClientHello(seen);
      if (hello.result == ClientHelloCheck::Result::kOffersTls13)
        return PassToOtherProtocol(*connection, /*is_tls=*/true);
      if (hello.result == ClientHelloCheck::Result::kRefused) {
        APPENDFS_LOG_EVERY(WARNING, 1)
            << "refused a connection from " << PeerAddress(connection->socket)
            << ": the client does not offer TLS 1.3";
        return connection->SendAndClose(hello.alert);
      }
    }
    connection->timer.expires_after(pause);
    connection->timer.async_wait([self = shared_from_this(), connection, size = seen.size(),
                                  pause](const asio::error_code& cancelled) {
      if (!cancelled) self->RequireTls13(connection, size, std::min(2 * pause, kMaxHelloPause));
    });
  }

  void PassToOtherProtocol(PendingConnection& connection, bool is_tls) {
    connection.CancelTimers();
    asio::error_code ignored;
    // Set TCP_NODELAY, as gRPC does for connections that it accepts itself.
    connection.socket.set_option(tcp::no_delay(true), ignored);
    on_other_(connection.socket.release(ignored), is_tls);
  }

  // Returns the TLS context for a link of this kind, or null if this process has no certificate.
  std::shared_ptr<const TlsContext> TlsFor(LinkKind kind) {
    TlsProvider special;
    if (kind == LinkKind::kJoin) {
      absl::MutexLock lock(&mutex_);
      special = join_tls_provider_;
    }
    if (auto tls = special ? special() : nullptr) return tls;
    const auto& credentials = threads_.credentials();
    return credentials ? credentials->tls() : nullptr;
  }

  void Authenticate(LinkKind kind, const std::shared_ptr<PendingConnection>& connection) {
    const std::shared_ptr<const TlsContext> context = TlsFor(kind);
    // This server has no certificate. The client's own error message explains that case.
    if (!context) return connection->Close();
    const Duration timeout = connection->SetDeadline(threads_.timeouts());
    const auto tls = MakeTlsSession(context, kind, /*accepts=*/true);
    StartTlsHandshake(
        connection->socket, threads_.ForHandshakes(), *tls, timeout,
        [self = shared_from_this(), kind, connection, tls](const absl::Status& status) {
          if (!connection->socket.is_open()) return;
          const absl::Status denied =
              status.ok() ? self->Authorize(kind, tls->peer().get()) : status;
          if (denied.ok()) return self->Admit(kind, *connection, tls);
          if (HasReason(denied, v1::ACCESS_DENIED)) {
            APPENDFS_LOG_EVERY(WARNING, 1)
                << "refused a connection from " << PeerAddress(connection->socket) << ": "
                << denied.message();
            self->AuditRefusal(*connection, tls->peer().get(), denied);
          }
          if (status.ok())
            return connection->Refuse(self->RefusalFor(kind, *tls->peer(), denied), tls.get());
          connection->Close();
        });
  }

  void AuditRefusal(const PendingConnection& connection, const Subject* caller,
                    const absl::Status& why) {
    Audit* const audit = audit_;
    if (audit == nullptr) return;
    audit->Refused({.identity = caller ? StrCat(RoleName(caller->role), " ", caller->name) : "",
                    .address = PeerAddress(connection.socket),
                    .act = "link",
                    .target = "",
                    .result = why});
  }

  // Returns the error to send to a refused peer. A master's identity is revoked when the master is
  // removed, so its consensus links are refused before it can learn of the removal. STALE_COMMAND
  // makes it exit at once, even if it has a quorum with other masters that were declared lost.
  absl::Status RefusalFor(LinkKind kind, const Subject& caller, const absl::Status& denied) const {
    const Credentials& credentials = *threads_.credentials();
    const std::shared_ptr<const Identity> identity = credentials.identity();
    if (kind != LinkKind::kConsensus || caller.role != v1::ROLE_MASTER || identity == nullptr ||
        identity->subject().cluster_uuid != caller.cluster_uuid)
      return denied;
    const v1::SecurityState state = credentials.state();
    if (std::ranges::count(state.ended(), caller.number) == 0) return denied;
    return MakeError(
        v1::STALE_COMMAND,
        StrCat("master ", caller.name,
               " was removed from its cluster, and its identity has been revoked: to "
               "add it again, move its data directory aside and start it with a join token "
               "from 'appendfs admin invite master'"));
  }

  absl::Status Authorize(LinkKind kind, const Subject* caller) const {
    // TLS admits a peer without a certificate only on join links.
    if (caller == nullptr) return absl::OkStatus();
    APPENDFS_RETURN_IF_ERROR(threads_.credentials()->Check(*caller));
    return MayOpen(kind, *caller);
  }

  void Admit(LinkKind kind, PendingConnection& connection, std::shared_ptr<TlsSession> tls) {
    connection.CancelTimers();
    IoThreads* const special = EnterSpecialThreads(kind);
    Begin(kind, MakeLink(special, connection, std::move(tls)));
    if (special == nullptr) return;
    absl::MutexLock lock(&mutex_);
    --entering_;
  }

  void Begin(LinkKind kind, const std::shared_ptr<TcpLink>& link) {
    if (kind == LinkKind::kJoin) {
      link->LimitFrames(kMaxJoinFrameBytes);
      LimitJoinLinks(link);
    }
    std::shared_ptr<FrameLink::Owner> owner = on_link_(kind, link);
    if (owner != nullptr) link->Begin(std::move(owner));
  }

  // Returns the dedicated threads for this kind of link, or null if it runs on the default ones.
  // Dedicated threads stay alive until the caller decrements `entering_`.
  IoThreads* EnterSpecialThreads(LinkKind kind) {
    absl::MutexLock lock(&mutex_);
    if (special_threads_ == nullptr || kind != special_kind_) return nullptr;
    ++entering_;
    return special_threads_;
  }

  // Limits the number of join links, so that unauthenticated peers cannot exhaust the file
  // descriptors. Beyond the limit, the oldest one is closed.
  void LimitJoinLinks(const std::shared_ptr<TcpLink>& link) {
    std::shared_ptr<TcpLink> oldest;
    {
      absl::MutexLock lock(&mutex_);
      if (joining_.empty()) joining_.resize(MaxPendingConnections());
      std::weak_ptr<TcpLink>& slot = joining_[joined_++ % joining_.size()];
      oldest = slot.lock();
      slot = link;
    }
    if (oldest) oldest->Close();
  }

  std::shared_ptr<TcpLink> MakeLink(IoThreads* special, PendingConnection& connection,
                                    std::shared_ptr<TlsSession> tls) {
    TcpLink::Security security{threads_.credentials(), std::move(tls)};
    std::shared_ptr<TcpLink> link;
    if (special != nullptr) {
      asio::error_code ignored;
      const tcp protocol = connection.socket.local_endpoint(ignored).protocol();
      asio::io_context& context = special->Pick();
      link = std::make_shared<TcpLink>(
          context, tcp::socket(context, protocol, connection.socket.release(ignored)),
          std::move(security));
      special->Add(link);
    } else {
      link = std::make_shared<TcpLink>(connection.context, std::move(connection.socket),
                                       std::move(security));
      threads_.Add(link);
    }
    return link;
  }

  IoThreads& threads_;
  asio::io_context& context_;
  // The listening sockets. The list does not change after the first accept.
  std::vector<std::unique_ptr<PortListener>> listeners_;
  const OnLink on_link_;
  const OnOther on_other_;
  int port_ = 0;
  std::atomic<Audit*> audit_ = nullptr;
  // A ring buffer of the most recent pending connections. Used only on the accepting thread.
  std::vector<std::weak_ptr<PendingConnection>> pending_{MaxPendingConnections()};
  size_t accepted_count_ = 0;

  absl::Mutex mutex_;
  TlsProvider join_tls_provider_ ABSL_GUARDED_BY(mutex_);
  LinkKind special_kind_ ABSL_GUARDED_BY(mutex_){};
  // The dedicated threads for links of `special_kind_`; null if there are none.
  IoThreads* special_threads_ ABSL_GUARDED_BY(mutex_) = nullptr;
  int entering_ ABSL_GUARDED_BY(mutex_) = 0;  // links being set up on `special_threads_`
  // A ring buffer of the most recent join links.
  std::vector<std::weak_ptr<TcpLink>> joining_ ABSL_GUARDED_BY(mutex_);
  size_t joined_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace

absl::StatusOr<std::shared_ptr<SharedPort>> SharedPort::Listen(IoThreads& threads,
                                                               const std::string& listen,
                                                               OnLink on_link, OnOther on_other) {
  auto port = std::make_shared<TcpSharedPort>(threads, std::move(on_link), std::move(on_other));
  APPENDFS_RETURN_IF_ERROR(port->Open(listen));
  threads.Add(port);
  return std::shared_ptr<SharedPort>(std::move(port));
}

}  // namespace appendfs
