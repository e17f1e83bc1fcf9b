#include "master/raft/raw_raft_node.h"

#include <sys/prctl.h>

#include <atomic>
#include <cstdlib>

#include "common/str_cat.h"
#include "master/raft/etcd_raft_node.h"
#include "master/raft/master_list.h"

namespace appendfs {
namespace {

// Reads the fields of a serialized raftpb.Message in place. Only a few fields matter here, and a
// full parse would copy the entries.
class FieldReader {
 public:
  explicit FieldReader(std::string_view message) : rest_(message) {}

  // Advances to the next field, and sets `field` and either `number` or `bytes`. Returns false at
  // the end of the message, or if it is malformed.
  bool Next() {
    uint64_t tag = 0;
    if (rest_.empty() || !TakeNumber(tag)) return false;
    field = tag >> 3;
    number = 0;
    bytes = {};
    if ((tag & 7) == 0) return TakeNumber(number);
    uint64_t size = 0;
    if ((tag & 7) != 2 || !TakeNumber(size) || size > rest_.size()) return Fail();
    bytes = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return true;
  }
  bool failed() const { return failed_; }
  std::string_view rest() const { return rest_; }

  uint64_t field = 0, number = 0;
  std::string_view bytes;

 private:
  bool TakeNumber(uint64_t& number) {
    number = 0;
    for (size_t i = 0; i < rest_.size() && i < 10; ++i) {
      number |= static_cast<uint64_t>(rest_[i] & 0x7f) << (7 * i);
      if ((rest_[i] & 0x80) != 0) continue;
      rest_.remove_prefix(i + 1);
      return true;
    }
    return Fail();
  }
  bool Fail() {
    failed_ = true;
    return false;
  }

  std::string_view rest_;
  bool failed_ = false;
};

RawRaftNode::MessageKind KindOf(uint64_t type) {
  switch (type) {
    case 3:  // MsgApp
      return RawRaftNode::MessageKind::kEntries;
    case 8:  // MsgHeartbeat
      return RawRaftNode::MessageKind::kHeartbeat;
    case 7:  // MsgSnap
      return RawRaftNode::MessageKind::kSnapshot;
    case 5:   // MsgVote
    case 17:  // MsgPreVote
      return RawRaftNode::MessageKind::kVoteRequest;
    default: return RawRaftNode::MessageKind::kAnswer;
  }
}

// The parts of a raftpb.Message of type MsgApp that decide whether another one continues it.
struct EntryRange {
  uint64_t term = 0;
  uint64_t after = 0;  // the index that precedes the first entry
  uint64_t count = 0;
};

EntryRange RangeOf(std::string_view message) {
  EntryRange range;
  for (FieldReader fields(message); fields.Next();) {
    if (fields.field == 4) range.term = fields.number;
    if (fields.field == 6) range.after = fields.number;
    if (fields.field == 7) ++range.count;
  }
  return range;
}

LogPosition PositionOf(std::string_view snapshot) {
  LogPosition position;
  for (FieldReader part(snapshot); part.Next();) {
    if (part.field != 2) continue;  // field 2 of raftpb.Snapshot is its metadata
    for (FieldReader metadata(part.bytes); metadata.Next();) {
      if (metadata.field == 2) position.index = metadata.number;
      if (metadata.field == 3) position.term = metadata.number;
    }
  }
  return position;
}

}  // namespace

absl::StatusOr<std::unique_ptr<RawRaftNode>> RawRaftNode::Open(MemberId self,
                                                               const PersistedState& persisted,
                                                               const Members& members,
                                                               uint64_t applied) {
  APPENDFS_RETURN_IF_ERROR(Check());
  std::vector<RaftBytes> entries;
  entries.reserve(persisted.entries.size());
  for (const std::string& entry : persisted.entries) entries.push_back(ToRaft(entry));
  const MembersForRaft raft_members(members);
  const RaftKept raft_state_on_disk{{persisted.start.index, persisted.start.term},
                                    ToRaft(persisted.hard_state),
                                    entries.data(),
                                    entries.size(),
                                    raft_members.get(),
                                    applied};
  RaftState state{};
  const uint64_t handle = Raft()->raft_open(self.value(), &raft_state_on_disk, &state);
  if (state.failure == nullptr) return std::make_unique<EtcdRaftNode>(*Raft(), self, handle, state);
  const std::unique_ptr<char, decltype(&std::free)> failure(state.failure, std::free);
  return MakeError(v1::INVALID, StrCat("the Raft log of master ", self,
                                       " is inconsistent: ", failure.get(), "; ", kRejoinAdvice));
}

absl::Status RawRaftNode::Check() { return Raft().status(); }

void RawRaftNode::RunOnGoThread(const std::function<void()>& body) {
  if (!Check().ok()) return body();
  // The atomics are for ThreadSanitizer, which does not see the synchronization between Go's
  // threads.
  struct Run {
    const std::function<void()>& body;
    const int timer_slack;  // the caller's timer slack in ns; see kGoTimerSlack
    std::atomic<bool> is_ready = false, has_ended = false;
  } run{body, prctl(PR_GET_TIMERSLACK)};
  run.is_ready.store(true);
  Raft()->raft_run(
      [](void* argument) {
        Run& run = *static_cast<Run*>(argument);
        run.is_ready.load();
        prctl(PR_SET_TIMERSLACK, run.timer_slack);
        run.body();
        run.has_ended.store(true);
      },
      &run);
  run.has_ended.load();
}

void RawRaftNode::Seed(int64_t seed) {
  if (Check().ok()) Raft()->raft_seed(seed);
}

// A protobuf parser appends to a repeated field, and keeps the last value of any other.
bool RawRaftNode::JoinEntries(std::string& first, std::string_view next) {
  constexpr size_t kMaxJoinedBytes = 1 << 20;  // as messageBytes in etcd/raft.go
  if (first.size() + next.size() > kMaxJoinedBytes) return false;
  const EntryRange before = RangeOf(first), added = RangeOf(next);
  if (added.term != before.term || added.after != before.after + before.count) return false;
  FieldReader fields(next);
  for (std::string_view from = next; fields.Next(); from = fields.rest())
    if (fields.field == 7 || fields.field == 8)  // an entry, or the commit index
      first.append(from.substr(0, from.size() - fields.rest().size()));
  return true;
}

absl::StatusOr<RawRaftNode::Envelope> RawRaftNode::Read(std::string_view message) {
  Envelope envelope;
  FieldReader fields(message);
  while (fields.Next()) {
    switch (fields.field) {
      case 1: envelope.kind = KindOf(fields.number); break;
      case 3: envelope.from = MemberId(fields.number); break;
      case 4: envelope.term = fields.number; break;
      case 8: envelope.committed = fields.number; break;
      case 9: envelope.snapshot = PositionOf(fields.bytes); break;
      case 12: envelope.is_transfer = fields.bytes == "CampaignTransfer"; break;
      default: break;
    }
  }
  if (fields.failed() || !envelope.from) return MakeError(v1::INVALID, "malformed Raft message");
  return envelope;
}

}  // namespace appendfs
