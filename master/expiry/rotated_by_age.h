#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <tuple>

#include "common/ids.h"
#include "common/status.h"
#include "master/state/rule_walk.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Merges the rotated files in the log indexes of many directories, the oldest first. It keeps one
// name for each directory in memory. Not thread-safe.
class RotatedByAge {
 public:
  // `tables` must be a snapshot that outlives this object.
  explicit RotatedByAge(const KeyValueReader& tables) : tables_(tables) {}

  // The directory must have a log index.
  absl::Status AddDirectory(const v1::InodeRecord& directory);

  bool empty() const { return next_.empty(); }
  // Returns a lower bound of LastWrittenNs for the remaining files, of which there must be one. It
  // is 0 while one of them may be a further hard link of a file.
  uint64_t next_order_ns() const { return std::get<0>(*next_.begin()) * 1'000'000'000; }
  absl::Status VisitNext(RuleWalk::VisitFile visit);

  // Return the totals of the entries that have not been visited.
  uint64_t files() const { return files_; }
  uint64_t bytes() const { return bytes_; }

 private:
  // Queues the directory's first row whose key continues with at least `from`.
  absl::Status QueueFrom(InodeId directory, const std::string& from);

  const KeyValueReader& tables_;
  std::set<std::tuple<uint64_t, InodeId, std::string>> next_;  // second, directory and name
  uint64_t files_ = 0, bytes_ = 0;
};

}  // namespace appendfs
