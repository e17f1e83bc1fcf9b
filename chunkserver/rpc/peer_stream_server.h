#pragma once

#include <memory>
#include <utility>

#include "chunkserver/engine/engine.h"
#include "chunkserver/engine/membership.h"
#include "common/link/server_stream.h"
#include "proto/chunkserver.pb.h"

namespace appendfs {

// A replica's end of the replication stream from one other server. Passes READY, COMMIT and
// confirmation requests to the engine, and sends back the votes.
class PeerStreamServer final : public ServerStream<v1::ReplicateReply>, public VoteSink {
 public:
  PeerStreamServer(std::shared_ptr<FrameLink> link, Engine& engine, Membership& membership)
      : ServerStream(std::move(link)), engine_(engine), membership_(membership) {}

  // Implements VoteSink.
  void Queue(const Vote& vote) override;
  void Queue(const ConfirmAnswer& answer) override;
  void ResumeReading() override { Pump(); }
  void Flush() override { Pump(); }
  ServerId peer() const override { return peer_; }

 private:
  absl::Status OnHello(const FrameParser::Frame& frame) override;
  absl::Status OnMessage(const FrameParser::Frame& frame) override;
  void FillHelloResponse(v1::ReplicateReply& reply) override {
    reply.set_supports_forwarding(true);  // release 0.6.0 reads it
  }
  bool Admitted() override { return engine_.AdmitsPeers(); }
  void OnEnded() override;

  std::shared_ptr<VoteSink> Self() {
    return std::static_pointer_cast<PeerStreamServer>(this->shared_from_this());
  }

  Engine& engine_;
  Membership& membership_;
  ServerId peer_;  // set before the stream is added to the engine
};

}  // namespace appendfs
