#include "master/raft/etcd_raft_node.h"
#include "master/raft/master_list.h"

#include <glog/logging.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>
#include <sstream>
#include <string>
#include <utility>

namespace appendfs {
namespace {

constexpr size_t kMaxMembers = 64;

// Decodes the buffers returned by raft_take() and raft_applied().
class ReadyReader {
 public:
  explicit ReadyReader(RaftBytes taken) : at_(taken.data) {}
  uint64_t Number() {
    uint64_t number;
    std::memcpy(&number, at_, sizeof number);
    at_ += sizeof number;
    return number;
  }
  std::string Bytes() {
    const size_t size = Number();
    return std::string(std::exchange(at_, at_ + size), size);
  }
  LogPosition Position() {
    const uint64_t index = Number();
    return {index, Number()};
  }

 private:
  const char* at_;
};

std::vector<RawRaftNode::Committed> ReadCommitted(ReadyReader& in) {
  std::vector<RawRaftNode::Committed> committed(in.Number());
  for (RawRaftNode::Committed& entry : committed) {
    entry.position = in.Position();
    if (const uint64_t change = in.Number(); change != 0) {
      entry.kind = RawRaftNode::Committed::Kind::kMember;
      entry.change = static_cast<RawRaftNode::Change>(change - 1);
    }
    entry.member = MemberId(in.Number());
    entry.data = in.Bytes();
  }
  return committed;
}

RawRaftNode::Ready ReadReady(ReadyReader in) {
  RawRaftNode::Ready ready{.hard_state = in.Bytes()};
  ready.entries.resize(in.Number());
  for (RawRaftNode::Entry& entry : ready.entries) {
    entry.index = in.Number();
    entry.bytes = in.Bytes();
  }
  if (const LogPosition copy = in.Position(); copy.index != 0) ready.snapshot = copy;
  ready.messages.resize(in.Number());
  for (RawRaftNode::Message& message : ready.messages) {
    message.to = MemberId(in.Number());
    message.kind = static_cast<RawRaftNode::MessageKind>(in.Number());
    message.bytes = in.Bytes();
  }
  ready.committed = ReadCommitted(in);
  return ready;
}

}  // namespace

void EtcdRaftNode::Tick() {
  raft_.raft_tick(handle_, &state_);
  Check();
}

void EtcdRaftNode::Step(std::string_view message) {
  raft_.raft_step(handle_, ToRaft(message), &state_);
  Check();
}

void EtcdRaftNode::StepBeat(MemberId leader, uint64_t term) {
  raft_.raft_beat(handle_, leader.value(), term, /*is_answer=*/0, &state_);
  Check();
}

void EtcdRaftNode::StepBeatAnswer(MemberId follower, uint64_t term) {
  raft_.raft_beat(handle_, follower.value(), term, /*is_answer=*/1, &state_);
  Check();
}

void EtcdRaftNode::StepSnapshot(LogPosition position, const Members& members) {
  const MembersForRaft raft_members(members);
  const RaftMembers listed = raft_members.get();
  raft_.raft_copied(handle_, {position.index, position.term}, &listed, &state_);
  Check();
}

bool EtcdRaftNode::Propose(std::string_view data) {
  const bool proposed = state_.leads && raft_.raft_propose(handle_, ToRaft(data), &state_) != 0;
  Check();
  return proposed;
}

bool EtcdRaftNode::ProposeMember(Change change, MemberId member, std::string_view data) {
  const bool proposed =
      state_.leads && raft_.raft_propose_member(handle_, static_cast<uint32_t>(change),
                                                member.value(), ToRaft(data), &state_) != 0;
  Check();
  return proposed;
}

void EtcdRaftNode::Order(RaftOrder command, MemberId member) {
  raft_.raft_order(handle_, static_cast<uint32_t>(command), member.value(), &state_);
  Check();
}

std::optional<RawRaftNode::Ready> EtcdRaftNode::Take() {
  if (!HasReady()) return std::nullopt;
  const RaftBytes taken = raft_.raft_take(handle_, &state_);
  Check();
  taken_ = true;
  Ready ready = ReadReady(ReadyReader(taken));
  std::free(const_cast<char*>(taken.data));
  return ready;
}

void EtcdRaftNode::Advance() {
  if (!std::exchange(taken_, false)) return;
  raft_.raft_advance(handle_, &state_);
  Check();
}

std::vector<RawRaftNode::Committed> EtcdRaftNode::AppliedFrom(uint64_t index) {
  const RaftBytes taken = raft_.raft_applied(handle_, index, &state_);
  Check();
  ReadyReader in(taken);
  std::vector<Committed> entries = ReadCommitted(in);
  std::free(const_cast<char*>(taken.data));
  return entries;
}

void EtcdRaftNode::ApplyMember(const Committed& entry) {
  raft_.raft_apply_member(handle_, static_cast<uint32_t>(entry.change), entry.member.value(),
                          &state_);
  Check();
}

void EtcdRaftNode::Trim(uint64_t index) {
  raft_.raft_trim(handle_, index, &state_);
  Check();
}

std::vector<RawRaftNode::Progress> EtcdRaftNode::progress() const {
  std::vector<Progress> members;
  if (state_.leads == 0) return members;
  std::array<RaftProgress, kMaxMembers> found;
  const size_t count = raft_.raft_progress(handle_, found.data(), found.size());
  for (size_t i = 0; i < std::min(count, found.size()); ++i)
    members.push_back(
        {MemberId(found[i].member), found[i].votes != 0, found[i].confirmed, found[i].copies != 0});
  return members;
}

void EtcdRaftNode::Check() {
  if (char* const warnings = std::exchange(state_.warnings, nullptr)) {
    std::istringstream lines(warnings);
    std::free(warnings);
    for (std::string line; std::getline(lines, line);) LOG(WARNING) << "raft: " << line;
  }
  if (state_.failure == nullptr) return;
  // Continuing would violate the guarantees that this master has given to the others.
  LOG(FATAL) << "the Raft log of master " << self_
             << " is inconsistent with the other masters: " << state_.failure
             << "; its data directory may be damaged or an old copy: " << kRejoinAdvice;
}

}  // namespace appendfs
