#pragma once

#include <sys/uio.h>

#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/link/dialer.h"
#include "common/link/frame_link.h"
#include "common/security/credentials.h"
#include "common/security/tls_session.h"

namespace appendfs {

// Returns the peer's address, for messages.
std::string PeerAddress(const asio::ip::tcp::socket& socket);

// A FrameLink over TCP. It reads on the link's thread. A write starts on the caller's thread, and
// whatever does not fit in the socket buffer is sent from the link's thread.
class TcpLink final : public FrameLink,
                      public IoThreads::User,
                      public std::enable_shared_from_this<TcpLink> {
 public:
  struct Security {
    // The process's credentials, against which the peer is checked. If null, any peer is accepted.
    std::shared_ptr<Credentials> credentials;
    std::shared_ptr<TlsSession> tls;  // the TLS session; null for a plaintext link
  };
  // Creates an outgoing link, which will run on one of `threads`.
  TcpLink(IoThreads& threads, std::string address, LinkKind kind, Security security);
  // Creates a link from an accepted socket that belongs to `context`. Any TLS handshake must be
  // complete.
  TcpLink(asio::io_context& context, asio::ip::tcp::socket socket, Security security);

  void Begin(std::shared_ptr<Owner> owner) override;
  // Closes the link if a larger frame arrives. Call it before Begin.
  void LimitFrames(size_t max_bytes) { parser_.Limit(max_bytes); }
  bool Write(const google::protobuf::MessageLite& header, std::span<const Buffer> payload) override;
  void Resume() override;
  void Close() override;
  std::shared_ptr<const Subject> peer() const override;
  std::string address() const override { return address_; }
  bool is_connecting() const override;
  void Stop() override { Close(); }
  void Recheck() override;

 private:
  // The frame that is being sent.
  struct Outgoing {
    std::string head;  // lengths and header, followed by copies of short payload parts
    std::vector<Buffer> parts;
    size_t sent = 0;  // bytes of `head` and `parts` already sent
    size_t size = 0;
  };
  enum class State { kConnecting, kOpen, kClosed };

  void Connect();
  void ConnectTo(const std::vector<asio::ip::tcp::endpoint>& endpoints);
  // Starts a step of the connection's setup. Calls `on_timeout` unless the next step starts, or the
  // link opens or closes, within `timeout`.
  void BeginStep(Duration timeout, std::function<void()> on_timeout);
  Duration TimeInStep() const;
  void OnHandshakeTimeout();
  void OnConnected();
  void OnHandshakeDone(absl::Status status);
  void Opened();
  // Sends `outgoing_`. Returns false if the socket or the TLS session cannot take all of it now. A
  // broken or closed link discards the frame and returns true.
  bool Send();
  bool SendSome(Outgoing& outgoing);
  // Shuts the socket down, after TLS's last record. Call it in state kClosed, from any thread.
  void HangUp();
  void SendLastRecord();
  bool MayRead();
  void FinishWrite();
  void Read();
  void Deliver();
  bool HandlePlaintextRefusal(const absl::Status& why) const;
  void Finish(const absl::Status& why);
  bool IsClosed();
  absl::Status WithAddress(const absl::Status& error) const;
  absl::Status Unreachable(std::string_view what) const;

  asio::io_context& context_;
  asio::ip::tcp::socket socket_;
  asio::steady_timer timer_;
  const std::string address_;           // the peer's address
  const std::optional<LinkKind> kind_;  // the protocol of an outgoing link; nullopt if accepted
  const Security security_;
  TlsSession* const tls_;            // shorthand for `security_.tls`; null for a plaintext link
  asio::io_context* const workers_;  // runs the TLS handshake; null if none is needed
  const std::shared_ptr<ConnectTimeouts> timeouts_;  // null for an accepted link
  // The following members, up to `parser_`, are used only on the link's thread.
  std::shared_ptr<Owner> owner_;    // receives the callbacks; null before Begin and after OnClosed
  std::shared_ptr<Dialer> dialer_;  // the TCP connection attempt in progress, or null
  bool connected_ = false, opened_ = false;
  std::chrono::steady_clock::time_point step_began_;
  Duration step_timeout_{};
  // The write in flight is blocked until the rest of a TLS message is read
  // (TlsSession::HasPartialMessage).
  bool write_awaits_read_ = false;
  FrameParser parser_;

  std::atomic<bool> paused_{false};
  mutable absl::Mutex mutex_;
  State state_ ABSL_GUARDED_BY(mutex_) = State::kConnecting;
  bool authenticated_ ABSL_GUARDED_BY(mutex_) = false;  // `tls_` has authenticated the peer
  bool waiting_ ABSL_GUARDED_BY(mutex_) = false;  // `outgoing_` waits for the connection to open
  // True while a thread is in SendSome. That thread is then the only writer of tls_, and hangs up
  // if the link is closed meanwhile. This keeps records in order without a lock around the system
  // call.
  bool sending_ ABSL_GUARDED_BY(mutex_) = false;
  bool hung_up_ ABSL_GUARDED_BY(mutex_) = false;
  // The write in flight. Used first by the caller of Write, then by the link's thread.
  Outgoing outgoing_;
};

}  // namespace appendfs
