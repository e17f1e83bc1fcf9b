#pragma once

#include <atomic>
#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "common/clock.h"
#include "common/status.h"
#include "master/raft/raw_raft_node.h"
#include "proto/masters.pb.h"

namespace appendfs {

// Decides whether the leader should transfer the leadership: if its disk is full or much slower
// than another master's, if its tables differ from the majority's, or if more chunkservers can
// reach another master. Not thread-safe, except for other_has_space() and majority_has_space().
class LeaderTransferPolicy {
 public:
  struct Recommendation {
    std::string why;
    MemberId to;  // the new leader; null for the most up-to-date master
  };
  // The number of chunkservers that reach the leader and, of those that do not, the number that
  // reach each other master.
  struct ServerReachability {
    size_t here = 0;
    std::map<MemberId, size_t> elsewhere;
    // The leader refuses all chunkservers because its metadata is an old copy.
    bool rolled_back = false;
  };
  // Returns a recommended transfer, if any. The leader calls it about once per second with the
  // masters' state and its own free space check. A full disk causes a transfer whenever another
  // master has free space. Other reasons cause at most one transfer in ten minutes, because the
  // other masters may be no better.
  std::optional<Recommendation> Evaluate(const v1::ListMastersResponse& masters,
                                         const absl::Status& disk_space,
                                         const ServerReachability& reach, Duration now);
  // Clears the state when this master is no longer the leader, and so gets no status from the
  // others.
  void Reset();
  // Returns whether another master that could lead had free space at the last evaluation; true
  // before the first.
  bool other_has_space() const { return other_has_space_.load(); }
  // Returns whether a majority of the voters has free space. New metadata is accepted only while
  // that is so: masters with a full disk would exit, and without a quorum not even a file can be
  // removed.
  bool majority_has_space() const { return majority_has_space_.load(); }

 private:
  std::optional<Recommendation> CheckDiskAndTables(const v1::ListMastersResponse& masters);
  std::optional<Recommendation> CheckReachability(const v1::ListMastersResponse& masters,
                                                  const ServerReachability& reach);

  // The numbers of consecutive evaluations in which the leader's disk was slow, and in which more
  // chunkservers could reach another master.
  int slow_count_ = 0, cut_off_count_ = 0;
  Duration cooldown_until_{};
  std::atomic<bool> other_has_space_ = true, majority_has_space_ = true;
};

}  // namespace appendfs
