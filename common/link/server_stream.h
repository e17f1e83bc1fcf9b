#pragma once

#include <memory>
#include <utility>

#include "common/link/frame_link.h"
#include "common/link/send_queue.h"
#include "common/protocol.h"

namespace appendfs {

// The server's end of a link. It exchanges hello messages, reads one message at a time while
// allowed to, and coalesces queued replies into few frames. It stops reading from a peer that
// leaves too many replies unread. Derived classes handle the messages. `Reply` must have the fields
// `refusal` and `version`.
template <class Reply>
class ServerStream : public FrameLink::Owner,
                     public std::enable_shared_from_this<ServerStream<Reply>> {
 public:
  explicit ServerStream(std::shared_ptr<FrameLink> link) : link_(std::move(link)) {}

  // Always reads the hello: until then the stream is not registered anywhere, so nothing could
  // resume it.
  bool MayRead() final {
    return !hello_done_ || ended_ || (Admitted() && !replies_.is_backlogged());
  }
  absl::Status OnFrame(const FrameParser::Frame& frame) final {
    // The stream has already been refused, and the peer will close the link.
    if (ended_) return absl::OkStatus();
    absl::Status status = hello_done_ ? OnMessage(frame) : OnHello(frame);
    if (!status.ok()) {
      End();
      replies_.AddLast(
          [&](auto& outgoing) { *outgoing.header.mutable_refusal() = ToProto(status); });
    } else if (!hello_done_) {
      hello_done_ = true;
      replies_.AddSeparate([this](auto& outgoing) {
        *outgoing.header.mutable_version() = OurProtocol();
        FillHelloResponse(outgoing.header);
      });
    }
    WriteNext();
    return absl::OkStatus();
  }
  void OnWritten() final {
    replies_.Written();
    Pump();
  }
  void OnClosed(const absl::Status&) final {
    End();
    replies_.Close();
  }

 protected:
  // Handle the first message (the hello) and each later message. If either method returns an error,
  // the stream sends it to the peer as a refusal and ends.
  virtual absl::Status OnHello(const FrameParser::Frame& frame) = 0;
  virtual absl::Status OnMessage(const FrameParser::Frame& frame) = 0;
  // Adds fields to the hello response, which already has the protocol version.
  virtual void FillHelloResponse(Reply&) {}
  // Returns false to pause reading. Call Pump when the result becomes true again. Must not take
  // locks.
  virtual bool Admitted() { return true; }
  virtual void OnEnded() = 0;  // called once, after the last message, even if the hello failed

  // Sends queued replies and resumes reading if allowed. Call it from any thread, with no lock
  // held.
  void Pump() {
    WriteNext();
    link_->Resume();
  }
  SendQueue<Reply>& replies() { return replies_; }
  std::string peer_address() const { return link_->address(); }

 private:
  void WriteNext() {
    while (auto outgoing = replies_.Take()) {
      if (!link_->Write(outgoing->header, outgoing->payload)) return;
      replies_.Written();
    }
  }
  void End() {
    if (!std::exchange(ended_, true)) OnEnded();
  }

  const std::shared_ptr<FrameLink> link_;
  bool hello_done_ = false;  // the hello was accepted; used only on the link's thread
  bool ended_ = false;       // OnEnded has been called; used only on the link's thread
  SendQueue<Reply> replies_;
};

}  // namespace appendfs
