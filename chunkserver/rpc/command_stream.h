#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "chunkserver/engine/command_handler.h"
#include "chunkserver/engine/membership.h"
#include "common/link/server_stream.h"
#include "common/util/worker_pool.h"
#include "proto/chunkserver.pb.h"

namespace appendfs {

// The server side of a command link. ControlService offers the same commands over gRPC, which costs
// more: creating a file, appending a line and removing the file takes 12.4 ms of CPU time across
// all processes instead of 8.9 ms (1,000 files from 16 threads, alternating runs on a busy
// machine). Commands start on the link's thread and complete on the store's thread, so no thread
// blocks in between. Only copies need worker threads.
class CommandStream final : public ServerStream<v1::CommandAnswer> {
 public:
  struct Server {
    CommandHandler& handler;
    const Membership& membership;
    WorkerPool& copies;
  };
  CommandStream(std::shared_ptr<FrameLink> link, const Server& server)
      : ServerStream(std::move(link)), server_(server) {}

 private:
  absl::Status OnHello(const FrameParser::Frame& frame) override;
  absl::Status OnMessage(const FrameParser::Frame& frame) override;
  void OnEnded() override {}

  template <class Request, class Response>
  void Run(uint64_t id, const Request& request,
           void (CommandHandler::*command)(const Request&, CommandHandler::Answer<Response>),
           Response* (v1::CommandAnswer::*part)());
  // Returns a callback that sends a command's result in the field `part` of a response.
  template <class Response>
  CommandHandler::Answer<Response> AnswerTo(uint64_t id, Response* (v1::CommandAnswer::*part)());
  void Answer(uint64_t id, v1::CommandAnswer answer);

  std::shared_ptr<CommandStream> Self() {
    return std::static_pointer_cast<CommandStream>(shared_from_this());
  }

  const Server server_;
};

}  // namespace appendfs
