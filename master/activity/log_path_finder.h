#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "common/status.h"
#include "common/util/lru_map.h"
#include "master/tables/kv.h"
#include "proto/pressure.pb.h"

namespace appendfs {

// Finds the paths of logs by their id, including logs that were removed. The metadata has no index
// from inodes to names, so it scans for each log once, and afterwards only checks that entry. Owned
// by the ActivityMonitor. Thread-safe.
class LogPathFinder {
 public:
  // One call scans at most `max_entries` directory entries, because a request in progress delays a
  // change of leader. The next call continues there.
  explicit LogPathFinder(size_t max_entries = 250'000) : max_entries_(max_entries) {}

  // Sets `path` and `removed` of each log, and `is_finding_paths`.
  absl::Status FillPaths(const KeyValueReader& tables, v1::Activity& activity);

 private:
  struct Location {
    InodeId directory;
    std::string name;        // empty if the log's name is unknown
    bool is_purged = false;  // the location cannot change any more
  };
  using LogsByInode = std::map<uint64_t, v1::Activity::Log*>;

  // Removes the files that it finds from `files`. Returns false if it has stopped at the limit.
  absl::StatusOr<bool> ScanEntries(const KeyValueReader& tables, LogsByInode& files);
  absl::Status ScanLostNames(const KeyValueReader& tables, const LogsByInode& logs);
  Location CachedLocation(uint64_t log);
  absl::Status SetLocation(const KeyValueReader& tables, const Location& location,
                           v1::Activity::Log& log);

  const size_t max_entries_;
  absl::Mutex mutex_;
  LruMap<uint64_t, Location> locations_ ABSL_GUARDED_BY(mutex_){4096};
  std::string next_key_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
