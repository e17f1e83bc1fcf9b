#include "chunkserver/rpc/command_stream.h"

#include "common/util/batch_scope.h"

namespace appendfs {

absl::Status CommandStream::OnHello(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::CommandCall>(frame));
  if (!call.has_hello())
    return MakeError(v1::INVALID, "the first message of a command link must be a hello");
  return server_.membership.CheckHello(call.hello());
}

absl::Status CommandStream::OnMessage(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(auto call, ParseHeader<v1::CommandCall>(frame));
  using Calls = v1::CommandCall;
  using Answers = v1::CommandAnswer;
  switch (call.call_case()) {
    case Calls::kCreateChunks:
      Run(call.id(), call.create_chunks(), &CommandHandler::CreateChunks,
          &Answers::mutable_create_chunks);
      break;
    case Calls::kFence:
      Run(call.id(), call.fence(), &CommandHandler::Fence, &Answers::mutable_fence);
      break;
    case Calls::kConform:
      server_.handler.Conform(std::move(*call.mutable_conform()), server_.copies,
                              AnswerTo<v1::ConformResponse>(call.id(), &Answers::mutable_conform));
      break;
    case Calls::kOpenChunks:
      Run(call.id(), call.open_chunks(), &CommandHandler::OpenChunks,
          &Answers::mutable_open_chunks);
      break;
    case Calls::kDeleteChunks:
      Run(call.id(), call.delete_chunks(), &CommandHandler::DeleteChunks,
          &Answers::mutable_delete_chunks);
      break;
    case Calls::CALL_NOT_SET: {
      v1::CommandAnswer answer;
      *answer.mutable_error() =
          ToProto(MakeError(v1::INVALID, "a command that this server does not know"));
      Answer(call.id(), std::move(answer));
    }
  }
  return absl::OkStatus();
}

template <class Request, class Response>
void CommandStream::Run(uint64_t id, const Request& request,
                        void (CommandHandler::*command)(const Request&,
                                                        CommandHandler::Answer<Response>),
                        Response* (v1::CommandAnswer::*part)()) {
  const BatchScope batch;  // the items of a command share one journal sync
  (server_.handler.*command)(request, AnswerTo<Response>(id, part));
}

template <class Response>
CommandHandler::Answer<Response> CommandStream::AnswerTo(uint64_t id,
                                                         Response* (v1::CommandAnswer::*part)()) {
  return [self = Self(), id, part](absl::StatusOr<Response> done) {
    v1::CommandAnswer answer;
    if (done.ok())
      *(answer.*part)() = *std::move(done);
    else
      *answer.mutable_error() = ToProto(done.status());
    self->Answer(id, std::move(answer));
  };
}

void CommandStream::Answer(uint64_t id, v1::CommandAnswer answer) {
  answer.set_id(id);
  replies().AddSeparate([&](auto& frame) { frame.header = std::move(answer); });
  Pump();
}

}  // namespace appendfs
