#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include "common/buffer.h"
#include "common/clock.h"
#include "common/link/frame_link.h"
#include "common/link/send_queue.h"
#include "common/status.h"
#include "proto/consensus.pb.h"

namespace appendfs {

// One outgoing connection to another master. Sends a hello that identifies this master, and then
// the messages passed to Send(). Thread-safe.
class MemberLink final : public FrameLink::Owner, public std::enable_shared_from_this<MemberLink> {
 public:
  // Called on the link's thread if the other master refuses the connection.
  using OnRefused = std::function<void(const absl::Status&)>;

  // `life` is the token from LiveLinks::Add(). `plaintext` is true if the connection does not use
  // TLS.
  MemberLink(std::shared_ptr<FrameLink> link, std::shared_ptr<void> life, v1::ConsensusHello hello,
             Duration created_at, bool plaintext, OnRefused on_refused);
  void Begin() { link_->Begin(shared_from_this()); }

  // Queues a message without blocking. Drops it if the connection is closed or the queue is full.
  void Send(v1::ConsensusMessage message, Buffer raft);
  void Close() { link_->Close(); }
  bool closed() const { return closed_.load(); }
  bool is_connecting() const { return link_->is_connecting(); }
  Duration created_at() const { return created_at_; }
  bool plaintext() const { return plaintext_; }

 private:
  absl::Status OnFrame(const FrameParser::Frame& frame) override;
  void OnWritten() override;
  void OnClosed(const absl::Status& why) override;
  void WriteNext();

  const std::shared_ptr<FrameLink> link_;
  const std::shared_ptr<void> life_;
  const Duration created_at_;
  const bool plaintext_;
  const OnRefused on_refused_;
  std::atomic<bool> closed_{false};
  SendQueue<v1::ConsensusMessage> messages_;
};

}  // namespace appendfs
