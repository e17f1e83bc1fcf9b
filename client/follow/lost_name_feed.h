#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "client/follow/follow_cursor.h"
#include "client/follow/name_cache.h"
#include "common/clock.h"
#include "proto/master.pb.h"

namespace appendfs {

// Reads the renames and removals that the master has recorded for a follower's directories
// (master/state/lost_names.h). Not thread-safe.
class LostNameFeed {
 public:
  explicit LostNameFeed(NameCache& names) : names_(names) {}

  void Resume(const FollowCursor& cursor);
  void Save(FollowCursor& cursor) const;

  // Call these around each search for directories. A directory that a round finds for the first
  // time is read from the beginning of the previous round, and those not `in_use` are forgotten.
  absl::Status BeginRound();
  void EndRound(const std::set<InodeId>& in_use);

  // Returns false before the first round, and for a client that does not implement LogQueries.
  bool is_supported() const { return round_ != 0; }
  // Returns true if the master may have forgotten names that the follower has not seen. An idle
  // follower runs no rounds and misses nothing, so only `lag` counts: the time since the follower
  // last knew that none of its directories had changed. It is nullopt for a cursor.
  bool IsOutdated(std::optional<Duration> lag) const;
  // The times from which the master has all names, and from which this round reads them.
  uint64_t complete_from_ns() const { return complete_from_ * 1000; }
  uint64_t previous_round_ns() const { return previous_round_ * 1000; }
  // Returns false if the master refuses the names, as it does outside a guest's directory.
  absl::StatusOr<bool> MayRead(InodeId directory);
  // Returns the names that logs have lost since the previous round began. Sends a request only if
  // the directory has changed.
  absl::StatusOr<std::vector<v1::LostName>> Poll(InodeId directory);
  // Likewise for directories and symlinks.
  absl::StatusOr<std::vector<v1::LostName>> LostComponents(InodeId directory);
  // Returns true if Poll has missed nothing since the last complete round.
  bool IsComplete(InodeId directory) const;
  // Returns the last name that the log has lost in the directory, however long ago.
  absl::StatusOr<std::optional<v1::LostName>> FindLast(InodeId directory, InodeId log);

 private:
  struct Directory {
    uint64_t next = 0;  // the sequence at which to continue; 0 if it is unknown
    std::optional<uint64_t> version;
    bool is_complete = true;
    std::vector<v1::LostName> names = {}, components = {};  // fetched, but not handled yet
  };

  absl::StatusOr<Directory*> Fetch(InodeId inode);

  NameCache& names_;
  std::map<InodeId, Directory> directories_;
  std::map<InodeId, std::map<InodeId, v1::LostName>> last_names_;  // FindLast's, for one round
  uint64_t previous_round_ = 0, round_ = 0;  // the next sequence at the beginning of each
  uint64_t complete_from_ = 0;
  bool is_first_start_ = true;
};

}  // namespace appendfs
