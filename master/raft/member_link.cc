#include "master/raft/member_link.h"

#include <utility>

#include "common/protocol.h"
#include "common/version.h"

namespace appendfs {

MemberLink::MemberLink(std::shared_ptr<FrameLink> link, std::shared_ptr<void> life,
                       v1::ConsensusHello hello, Duration created_at, bool plaintext,
                       OnRefused on_refused)
    : link_(std::move(link)),
      life_(std::move(life)),
      created_at_(created_at),
      plaintext_(plaintext),
      on_refused_(std::move(on_refused)) {
  messages_.AddSeparate([&](auto& outgoing) {
    *outgoing.header.mutable_hello() = std::move(hello);
    outgoing.header.set_program_version(ProgramVersion());
  });
}

void MemberLink::Send(v1::ConsensusMessage message, Buffer raft) {
  if (messages_.is_backlogged()) return;
  messages_.AddSeparate([&](auto& outgoing) {
    outgoing.header = std::move(message);
    if (!raft.empty()) outgoing.payload.push_back(std::move(raft));
  });
  WriteNext();
}

void MemberLink::WriteNext() {
  while (const auto outgoing = messages_.Take()) {
    if (!link_->Write(outgoing->header, outgoing->payload)) return;
    messages_.Written();
  }
}

absl::Status MemberLink::OnFrame(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto reply, ParseHeader<v1::ConsensusReply>(frame));
  if (!reply.has_refusal()) return CheckProtocol(reply.version(), "master");
  absl::Status refusal = FromProto(reply.refusal());
  on_refused_(refusal);
  return refusal;
}

void MemberLink::OnWritten() {
  messages_.Written();
  WriteNext();
}

void MemberLink::OnClosed(const absl::Status&) {
  closed_.store(true);
  messages_.Close();
}

}  // namespace appendfs
