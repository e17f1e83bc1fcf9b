#include "master/raft/member_stream.h"

#include "common/protocol.h"

namespace appendfs {

absl::Status MemberStream::OnHello(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto first, ParseHeader<v1::ConsensusMessage>(frame));
  APPENDFS_RETURN_IF_ERROR(CheckProtocol(first.hello().version(), "master"));
  from_ = MemberId(first.hello().from());
  return sink_.Admit(first, peer_ ? peer_->number : 0);
}

absl::Status MemberStream::OnMessage(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto header, ParseHeader<v1::ConsensusMessage>(frame));
  return sink_.Receive(header, {.peer = from_,
                                .raft = std::string(frame.payload.view()),
                                .term = header.term(),
                                .sent = Duration(header.sent_ns()),
                                .acked_term = header.heard_term(),
                                .acked_time = Duration(header.heard_ns()),
                                .rollback = header.rollback()});
}

}  // namespace appendfs
