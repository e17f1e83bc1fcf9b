#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/clock.h"
#include "common/ids.h"
#include "proto/types.pb.h"

namespace appendfs {

// A replica's response to a fence.
struct FenceAnswer {
  uint64_t durable_length = 0;  // number of bytes that the replica has durably
  uint32_t crc32c = 0;          // checksum of the durable bytes
  uint64_t mtime_ns = 0;
  bool sealed = false;
  v1::DedupMemory memory;
  // The replica may have lost acknowledged bytes, so its length says nothing about the chunk's.
  bool in_doubt = false;
  uint32_t delay_seconds = 0;
};

// What a recovery knows about a chunk's replicas, and queries over their fence responses.
// ChunkRecovery makes the decisions.
class RecoveryReplicas {
 public:
  enum class Fence { kNone, kSent, kFailed, kUnusable, kAnswered };

  struct Replica {
    ServerId server;
    // Whether the server is a member of the chunk, and not only a copy target or
    // `sealed_elsewhere`.
    bool member = true;
    bool sealed_elsewhere = false;  // the server is not a member, but reported the chunk as sealed
    bool up = false;
    bool responsive = true;
    std::vector<ServerId> cut_from;  // the servers with which this one cannot communicate
    Fence fence = Fence::kNone;
    bool is_missing =
        false;         // with kUnusable: the server has no replica, rather than a damaged one
    int failures = 0;  // consecutive failed commands
    Duration fence_retry{};
    std::optional<FenceAnswer> answer;
    bool holds = false;    // the replica has exactly the bytes agreed in the current epoch
    bool copying = false;  // a conform command for the replica is in flight
    Duration copy_retry{};
    bool opened = false;
    // The replica responded after a length was agreed, and had more bytes. Unlike the other fields,
    // this one outlasts the epoch.
    bool was_late_and_longer = false;
  };

  void Add(Replica replica) { replicas_.push_back(std::move(replica)); }
  Replica* Find(ServerId server);
  auto begin() { return replicas_.begin(); }
  auto end() { return replicas_.end(); }
  auto begin() const { return replicas_.begin(); }
  auto end() const { return replicas_.end(); }

  size_t Members() const;
  size_t UpMembers() const;
  size_t UpSealedElsewhere() const;
  size_t Answered() const;
  size_t Trusted() const;  // the answers that are not in doubt
  // Returns true if a running member has yet to respond to its fence.
  bool HasFenceInFlight() const;
  // Returns true if so many members are damaged, missing or in doubt that fewer than `needed` can
  // give a trusted answer.
  bool LacksData(size_t needed) const;
  // Returns true if no other running member can fetch bytes from this replica.
  bool IsUnreachable(const Replica& source) const;
  size_t LiveHolders() const;
  size_t CopiesInFlight() const;
  // Describes the fence responses, with the remedy if `needed` of them can no longer arrive.
  std::string DescribeAnswers(size_t needed) const;

  // Returns the live replicas with the greatest reported length, or with the sealed length if there
  // is one. Longer replicas that are down or unreachable are ignored, as long as `needed` responses
  // remain. Answers in doubt count only with `with_doubtful`.
  std::vector<const Replica*> LongestAnswers(size_t needed, bool with_doubtful = false) const;
  // Returns the replica in `longest` that has the most trustworthy bytes.
  static const Replica& BestSource(const std::vector<const Replica*>& longest, ServerId primary);
  static bool SameBytes(const FenceAnswer& a, const FenceAnswer& b);
  // Marks the replicas that responded with the agreed bytes as holders.
  void MarkHolders(const FenceAnswer& agreed);

 private:
  std::vector<Replica> replicas_;
};

}  // namespace appendfs
