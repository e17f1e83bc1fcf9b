#include "common/link/tcp_link.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <asio/post.hpp>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <utility>

#include "common/link/connect_timeouts.h"
#include "common/link/handshake.h"
#include "common/link/no_inline_callbacks.h"
#include "common/link/resolver.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "common/util/units.h"

namespace appendfs {
namespace {

using asio::ip::tcp;

constexpr auto kResolveTimeout = std::chrono::seconds(1);
// For payload parts below this size, a separate iovec costs more than a copy. Larger parts are not
// copied and bypass protobuf, because its copies cause most of the gap between 1.8 GB/s and raw
// TCP's 5.3 GB/s.
constexpr size_t kCopyBelowBytes = 2048;
constexpr int kVectors = 64;
// TCP keepalive detects a dead host. A hung process is detected by the timeouts of its callers.
constexpr int kIdleSeconds = 5, kProbeSeconds = 2, kProbes = 3;
constexpr unsigned kUnacknowledgedMs = 10'000;

std::string DescribeTimeout(Duration timeout) {
  return DurationToString(static_cast<uint64_t>(timeout / std::chrono::milliseconds(1)));
}

void SetSocketOptions(int socket) {
  const int on = 1;
  setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
  setsockopt(socket, IPPROTO_TCP, TCP_KEEPIDLE, &kIdleSeconds, sizeof(kIdleSeconds));
  setsockopt(socket, IPPROTO_TCP, TCP_KEEPINTVL, &kProbeSeconds, sizeof(kProbeSeconds));
  setsockopt(socket, IPPROTO_TCP, TCP_KEEPCNT, &kProbes, sizeof(kProbes));
  setsockopt(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &kUnacknowledgedMs, sizeof(kUnacknowledgedMs));
}

// Fills `to` with the bytes of `head` and `parts` after the first `sent`. Returns the iovec count.
int Vectors(const std::string& head, const std::vector<Buffer>& parts, size_t sent, iovec* to) {
  int count = 0;
  auto add = [&](std::string_view bytes) {
    if (sent >= bytes.size()) {
      sent -= bytes.size();
    } else if (count < kVectors) {
      bytes.remove_prefix(std::exchange(sent, 0));
      to[count++] = {const_cast<char*>(bytes.data()), bytes.size()};
    }
  };
  add(head);
  for (const Buffer& part : parts) add(part.view());
  return count;
}

}  // namespace

std::string PeerAddress(const tcp::socket& socket) {
  asio::error_code unknown;
  const tcp::endpoint endpoint = socket.remote_endpoint(unknown);
  return JoinHostAndPort(endpoint.address().to_string(), endpoint.port());
}

std::shared_ptr<FrameLink> FrameLink::To(IoThreads& threads, const std::string& address,
                                         LinkKind kind) {
  TcpLink::Security security{threads.credentials(), nullptr};
  if (security.credentials != nullptr && !security.credentials->UsesPlaintext(address))
    security.tls = MakeTlsSession(security.credentials->tls(), kind, /*accepts=*/false);
  auto link = std::make_shared<TcpLink>(threads, address, kind, std::move(security));
  threads.Add(link);
  return link;
}

TcpLink::TcpLink(IoThreads& threads, std::string address, LinkKind kind, Security security)
    : context_(threads.Pick()),
      socket_(context_),
      timer_(context_),
      address_(std::move(address)),
      kind_(kind),
      security_(std::move(security)),
      tls_(security_.tls.get()),
      workers_(tls_ != nullptr ? &threads.ForHandshakes() : nullptr),
      timeouts_(threads.timeouts()) {}

TcpLink::TcpLink(asio::io_context& context, tcp::socket socket, Security security)
    : context_(context),
      socket_(std::move(socket)),
      timer_(context),
      address_(PeerAddress(socket_)),
      security_(std::move(security)),
      tls_(security_.tls.get()),
      workers_(nullptr),
      connected_(true),
      authenticated_(true) {}

void TcpLink::Begin(std::shared_ptr<Owner> owner) {
  const NoInlineCallbacks rule;
  asio::post(context_, [self = shared_from_this(), owner = std::move(owner)]() mutable {
    self->owner_ = std::move(owner);
    if (self->IsClosed()) return self->Finish(self->Unreachable("closed"));
    if (self->connected_)
      self->Opened();
    else
      self->Connect();
  });
}

void TcpLink::Connect() {
  auto [host, port] = SplitAddress(address_);
  asio::error_code not_numeric;
  const asio::ip::address numeric = asio::ip::make_address(host, not_numeric);
  if (!not_numeric) {
    const auto number = static_cast<uint16_t>(std::strtoul(port.c_str(), nullptr, 10));
    return ConnectTo({{numeric, number}});
  }
  BeginStep(kResolveTimeout, [this] { Finish(Unreachable("the host name lookup timed out")); });
  asio::use_service<Resolver>(context_).Resolve(
      address_,
      [self = shared_from_this()](const std::string& unknown, const Resolver::Endpoints& found) {
        if (self->owner_ == nullptr) return;  // the link has already closed
        if (found.empty()) return self->Finish(self->Unreachable(unknown));
        self->ConnectTo(found);
      });
}

void TcpLink::ConnectTo(const std::vector<tcp::endpoint>& endpoints) {
  dialer_ =
      Dialer::Dial(context_, endpoints,
                   std::chrono::duration_cast<std::chrono::milliseconds>(ConnectTimeouts::kConnect),
                   [self = shared_from_this()](const asio::error_code& error, tcp::socket socket) {
                     if (error) return self->Finish(self->Unreachable(error.message()));
                     self->dialer_.reset();
                     self->socket_ = std::move(socket);
                     self->OnConnected();
                   });
  // The timer starts after the connection attempt, in case this thread waits for a CPU in between.
  BeginStep(timeouts_->Connect(address_), [this] {
    timeouts_->OnConnectTimeout(address_);
    Finish(Unreachable(StrCat("no connection within ", DescribeTimeout(step_timeout_))));
  });
}

void TcpLink::BeginStep(Duration timeout, std::function<void()> on_timeout) {
  step_began_ = std::chrono::steady_clock::now();
  step_timeout_ = timeout;
  timer_.expires_after(timeout);  // rearming the timer cancels the previous timeout
  timer_.async_wait([self = shared_from_this(), began = step_began_,
                     on_timeout = std::move(on_timeout)](const asio::error_code& cancelled) {
    // A timer that has already expired cannot be cancelled. That happens if this thread was stalled
    // while the step completed.
    if (!cancelled && began == self->step_began_ && !self->opened_ && self->owner_ != nullptr)
      on_timeout();
  });
}

Duration TcpLink::TimeInStep() const { return std::chrono::steady_clock::now() - step_began_; }

void TcpLink::OnHandshakeTimeout() {
  timeouts_->OnHandshakeTimeout(address_, step_timeout_);
  Finish(
      WithDetail(v1::Error::HANDSHAKE_TIMEOUT,
                 Unreachable(StrCat("the TLS handshake timed out after ",
                                    DescribeTimeout(std::min(TimeInStep(), step_timeout_)),
                                    ": the server hangs, or one of the two hosts is overloaded"))));
}

void TcpLink::OnConnected() {
  connected_ = true;
  timeouts_->OnConnected(address_, TimeInStep());
  const std::string preamble = EncodePreamble({*kind_, tls_ == nullptr});
  const ssize_t sent = ::send(socket_.native_handle(), preamble.data(), preamble.size(),
                              MSG_NOSIGNAL | MSG_DONTWAIT | MSG_MORE);
  if (sent != static_cast<ssize_t>(preamble.size()))
    return Finish(Unreachable("the connection broke immediately"));
  if (tls_ == nullptr) return Opened();
  BeginStep(timeouts_->Handshake(address_), [this] { OnHandshakeTimeout(); });
  StartTlsHandshake(
      socket_, *workers_, *tls_, step_timeout_,
      [self = shared_from_this()](const absl::Status& status) { self->OnHandshakeDone(status); });
}

void TcpLink::OnHandshakeDone(absl::Status status) {
  if (owner_ == nullptr) return;  // the link has closed meanwhile
  // The server's own timeout looks like a connection that broke.
  if (HasReason(status, v1::UNREACHABLE) && TimeInStep() >= ConnectTimeouts::kHandshake * 9 / 10)
    return OnHandshakeTimeout();
  const auto fail = [this](const absl::Status& why) {
    Finish(HasReason(why, v1::ACCESS_DENIED)
               ? WithDetail(v1::Error::UNTRUSTED_SERVER, WithAddress(why))
               : WithAddress(why));
  };
  if (!status.ok()) return fail(status);
  timeouts_->OnHandshakeDone(address_, TimeInStep());
  status = CheckServer(*kind_, *tls_->peer());
  if (status.ok() && security_.credentials != nullptr)
    status = security_.credentials->Check(*tls_->peer());
  if (!status.ok()) {
    SendLastRecord();  // the link is not open, so no other thread writes
    return fail(status);
  }
  {
    absl::MutexLock lock(&mutex_);
    authenticated_ = true;
  }
  Opened();
}

void TcpLink::Opened() {
  opened_ = true;
  timer_.cancel();
  asio::error_code ignored;
  socket_.non_blocking(true, ignored);
  SetSocketOptions(socket_.native_handle());
  bool write = false, closed = false;
  {
    absl::MutexLock lock(&mutex_);
    closed = state_ == State::kClosed;
    if (!closed) state_ = State::kOpen;
    write = std::exchange(waiting_, false);
  }
  if (closed) return Finish(Unreachable("closed"));
  if (tls_ != nullptr)
    Deliver();  // data may have arrived with the end of the handshake
  else
    Read();
  if (write) FinishWrite();
}

bool TcpLink::Write(const google::protobuf::MessageLite& header, std::span<const Buffer> payload) {
  const NoInlineCallbacks rule;
  size_t bytes = 0;
  for (const Buffer& part : payload) bytes += part.size();
  outgoing_.head = FrameHead(header, bytes);
  outgoing_.size = outgoing_.head.size() + bytes;
  outgoing_.sent = 0;
  outgoing_.parts.clear();
  for (const Buffer& part : payload) {
    if (outgoing_.parts.empty() && part.size() < kCopyBelowBytes)
      outgoing_.head.append(part.view());
    else
      outgoing_.parts.push_back(part);
  }
  {
    absl::MutexLock lock(&mutex_);
    if (state_ == State::kClosed) return true;
    if (state_ == State::kConnecting) {
      waiting_ = true;
      return false;
    }
  }
  if (Send()) return true;
  asio::post(context_, [self = shared_from_this()] { self->FinishWrite(); });
  return false;
}

bool TcpLink::Send() {
  {
    absl::MutexLock lock(&mutex_);
    if (state_ == State::kClosed) return true;
    sending_ = true;
  }
  const bool done = SendSome(outgoing_);
  {
    absl::MutexLock lock(&mutex_);
    sending_ = false;
    if (state_ != State::kClosed) return done;
  }
  HangUp();
  return true;
}

bool TcpLink::SendSome(Outgoing& outgoing) {
  while (outgoing.sent < outgoing.size || (tls_ != nullptr && !tls_->Unsent().empty())) {
    iovec vectors[kVectors];
    msghdr message = {};
    message.msg_iov = vectors;
    message.msg_iovlen = Vectors(outgoing.head, outgoing.parts, outgoing.sent, vectors);
    if (tls_ != nullptr) {
      if (tls_->Unsent().empty()) {
        const std::optional<size_t> taken = tls_->Seal({vectors, message.msg_iovlen});
        if (!taken) {
          Close();
          break;
        }
        if (*taken == 0) return false;
        outgoing.sent += *taken;
      }
      const std::string_view encrypted = tls_->Unsent();
      vectors[0] = {const_cast<char*>(encrypted.data()), encrypted.size()};
      message.msg_iovlen = 1;
    }
    const ssize_t sent = ::sendmsg(socket_.native_handle(), &message, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent >= 0) {
      if (tls_ != nullptr)
        tls_->Sent(static_cast<size_t>(sent));
      else
        outgoing.sent += static_cast<size_t>(sent);
    } else if (errno == EAGAIN) {
      return false;
    } else if (errno != EINTR) {
      // After the shutdown, the pending read fails and closes the link.
      ::shutdown(socket_.native_handle(), SHUT_RDWR);
      break;
    }
  }
  outgoing.parts.clear();
  return true;
}

void TcpLink::FinishWrite() {
  NoInlineCallbacks::Check();
  if (owner_ == nullptr) return;
  if (Send()) return owner_->OnWritten();
  write_awaits_read_ = tls_ != nullptr && tls_->HasPartialMessage();
  if (write_awaits_read_) return;  // Deliver resumes the write once the TLS message is complete
  socket_.async_wait(tcp::socket::wait_write,
                     [self = shared_from_this()](const asio::error_code&) { self->FinishWrite(); });
}

void TcpLink::Read() {
  const std::span<char> space = tls_ != nullptr ? tls_->Inbox() : parser_.Space();
  socket_.async_read_some(asio::buffer(space.data(), space.size()),
                          [self = shared_from_this()](const asio::error_code& error, size_t bytes) {
                            if (error)
                              return self->Finish(self->Unreachable(
                                  error == asio::error::eof ? "the other side closed the connection"
                                                            : error.message()));
                            if (self->tls_ != nullptr)
                              self->tls_->CommitRead(bytes);
                            else
                              self->parser_.Filled(bytes);
                            if (self->owner_ != nullptr) self->owner_->OnBytes();
                            self->Deliver();
                          });
}

// An owner may pause reading until its write is done, while that write waits for the rest of a TLS
// message. No frame is delivered before the message is complete, so reading on is safe.
bool TcpLink::MayRead() {
  return owner_->MayRead() || (tls_ != nullptr && tls_->HasPartialMessage());
}

void TcpLink::Deliver() {
  NoInlineCallbacks::Check();
  while (owner_ != nullptr) {
    if (!MayRead()) {
      paused_.store(true);
      if (!owner_->MayRead()) return;  // the owner will call Resume
      paused_.store(false);
    }
    absl::StatusOr<std::optional<FrameParser::Frame>> frame = parser_.Next();
    if (!frame.ok()) return Finish(WithAddress(frame.status()));
    if (!frame->has_value()) {
      if (tls_ == nullptr) return Read();
      const absl::StatusOr<size_t> more = tls_->Open(parser_.Space());
      if (!more.ok()) return Finish(WithAddress(more.status()));
      if (write_awaits_read_ && !tls_->HasPartialMessage()) {
        write_awaits_read_ = false;
        asio::post(context_, [self = shared_from_this()] { self->FinishWrite(); });
      }
      if (*more == 0) return Read();
      parser_.Filled(*more);
    } else if (absl::Status status = owner_->OnFrame(**frame); !status.ok()) {
      return Finish(HandlePlaintextRefusal(status) ? Unreachable(FromAbsl(status.message()))
                                                   : status);
    }
  }
}

// Returns true if this plaintext link was refused because the server now requires TLS. In that case
// it records that the next connection to the server must use TLS.
bool TcpLink::HandlePlaintextRefusal(const absl::Status& why) const {
  if (!kind_ || tls_ != nullptr || !HasReason(why, v1::ACCESS_DENIED)) return false;
  if (security_.credentials == nullptr || security_.credentials->identity() == nullptr)
    return false;
  security_.credentials->RequireTls(address_);
  return true;
}

void TcpLink::Resume() {
  const NoInlineCallbacks rule;
  if (!paused_.load()) return;
  asio::post(context_, [self = shared_from_this()] {
    if (self->paused_.exchange(false)) self->Deliver();
  });
}

void TcpLink::Close() {
  const NoInlineCallbacks rule;
  State before = State::kClosed;
  {
    absl::MutexLock lock(&mutex_);
    before = std::exchange(state_, State::kClosed);
  }
  if (before == State::kClosed) return;
  if (before == State::kOpen) HangUp();
  asio::post(context_, [self = shared_from_this()] { self->Finish(self->Unreachable("closed")); });
}

void TcpLink::HangUp() {
  bool has_tls = false;
  {
    absl::MutexLock lock(&mutex_);
    if (sending_ || std::exchange(hung_up_, true)) return;
    // Until the peer is authenticated, a handshake thread may be using tls_.
    has_tls = tls_ != nullptr && authenticated_;
  }
  if (has_tls) SendLastRecord();
  ::shutdown(socket_.native_handle(), SHUT_RDWR);
}

// Tries only once to send the final TLS record, because closing must not wait for a peer that has
// stopped reading.
void TcpLink::SendLastRecord() {
  tls_->Close();
  const std::string_view rest = tls_->Unsent();
  (void)::send(socket_.native_handle(), rest.data(), rest.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
}

std::shared_ptr<const Subject> TcpLink::peer() const {
  if (tls_ == nullptr) return nullptr;
  absl::MutexLock lock(&mutex_);
  return authenticated_ ? tls_->peer() : nullptr;
}

void TcpLink::Recheck() {
  if (security_.credentials == nullptr) return;
  const std::shared_ptr<const Subject> other = peer();
  // Only an accepted link has no `kind_`, so this is true for incoming plaintext links.
  const bool is_plaintext = !kind_ && tls_ == nullptr;
  if (other != nullptr ? !security_.credentials->CheckEstablished(*other).ok()
                       : is_plaintext && security_.credentials->refuses_open())
    Close();
}

void TcpLink::Finish(const absl::Status& why) {
  NoInlineCallbacks::Check();
  if (owner_ == nullptr) return;
  {
    absl::MutexLock lock(&mutex_);
    state_ = State::kClosed;
  }
  timer_.cancel();
  asio::error_code ignored;
  if (connected_) {
    // The descriptor is closed only when the link is destroyed, because another thread may be
    // sending.
    HangUp();
    socket_.cancel(ignored);
  } else if (dialer_ != nullptr) {
    std::exchange(dialer_, nullptr)->Cancel();
    asio::use_service<Resolver>(context_).Invalidate(address_);
  }
  std::shared_ptr<Owner> owner = std::exchange(owner_, nullptr);
  owner->OnClosed(why);
}

bool TcpLink::is_connecting() const {
  absl::MutexLock lock(&mutex_);
  return state_ == State::kConnecting;
}

bool TcpLink::IsClosed() {
  absl::MutexLock lock(&mutex_);
  return state_ == State::kClosed;
}

absl::Status TcpLink::WithAddress(const absl::Status& error) const {
  return MakeError(ReasonOf(error), StrCat(address_, ": ", FromAbsl(error.message())));
}

absl::Status TcpLink::Unreachable(std::string_view what) const {
  return MakeError(v1::UNREACHABLE, StrCat(address_, ": ", what));
}

}  // namespace appendfs
