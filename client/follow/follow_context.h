#pragma once

#include <string>

#include "absl/container/flat_hash_map.h"
#include "client/change_watcher.h"
#include "client/follow/follow_options.h"

namespace appendfs {

class FollowedLog;

// What the parts of one LogFollower share.
struct FollowContext {
  void Notify(const std::string& path, FollowEvent event) const {
    if (options.on_event) options.on_event(path, event);
  }
  void ReportGap(const std::string& path, const LogGap& gap) const {
    if (options.on_gap) options.on_gap(path, gap);
    if (!gap.precedes_reader) Notify(path, FollowEvent::kSkipped);
  }
  // Drops the changed directories from `names`. Returns true if anything has changed.
  bool AwaitChanges(Duration wait) const {
    const ChangeWatcher::Changes changes = watcher.AwaitChanges(wait);
    if (changes.all) names.DropAll();
    for (const InodeId inode : changes.inodes) names.Drop(inode);
    return changes.all || !changes.inodes.empty();
  }
  absl::Status CheckReadable(const FileStatus& file) const {
    return options.check_access ? options.check_access(file, NameCache::Use::kRead)
                                : absl::OkStatus();
  }

  Client& client;
  const FollowOptions& options;
  ChangeWatcher& watcher;
  NameCache& names;
  const Clock& clock;
  absl::flat_hash_map<InodeId, FollowedLog*> watched = {};  // the files that may still grow
  bool names_are_due = true;                                // there may be files to find
  // An open file does not expire. Closing it is safe if the master would report its final length.
  bool closes_idle_files = false;
  uint64_t polled_ns = 0;  // the wall time as of which the sizes of the files are known
};

// Returns true if following should go on after this error, which an outage has caused.
inline bool IsTemporarilyUnavailable(const absl::Status& status) {
  // The last three mean that the remaining chunkserver does not have the data yet.
  return (IsTransient(status) && !HasReason(status, v1::INTERRUPTED)) ||
         HasReason(status, v1::STALE_EPOCH) || HasReason(status, v1::UNKNOWN_CHUNK) ||
         HasReason(status, v1::GRANT_OUTDATED);
}

}  // namespace appendfs
