#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "master/tables/overlay.h"
#include "proto/admin.pb.h"

namespace appendfs {

// Remembers the files for which the archive has nothing to do, so that its scans can skip them
// (archive_scan.h). Files are grouped by inode number, because files of the same age settle
// together. A group stops being settled when an operation changes one of its inodes or chunks, or
// when a step for it is due.
//
// This is only a cache. A new leader starts without it, and it is dropped daily, and whenever files
// may have come under another rule. Owned by LeaderState. Thread-safe.
class SettledFiles {
 public:
  static constexpr uint64_t kInodesPerGroup = 64;
  using Inodes = absl::flat_hash_set<uint64_t>;

  // Must get the changes of every operation, on one thread, before any snapshot shows them.
  void OnOperation(const Overlay& changes);

  // What a scan of one snapshot may skip.
  struct View {
    std::vector<std::pair<uint64_t, uint64_t>> ranges;  // of inodes; half-open and ascending
    v1::ArchiveUsage usage;                             // of the files in `ranges`
    std::shared_ptr<const Inodes> linked_files;         // see ArchivePolicies; null if unknown
    uint64_t index = 0, now_ns = 0;
    absl::flat_hash_map<uint64_t, std::string> rules;  // by quota
  };
  // With `may_lock`, the groups that wait for Object Lock are not skipped.
  absl::StatusOr<View> ViewOf(const KeyValueReader& tables, uint64_t now_ns, bool may_lock) const;

  struct Group {
    uint64_t due_ns = UINT64_MAX;  // when a chunk needs its next step; 0 if one does now
    bool awaits_lock = false;
    v1::ArchiveUsage usage;
  };
  using Groups = std::map<uint64_t, Group>;  // by inode / kInodesPerGroup
  // Stores the groups that a scan with `view` has read, except those that have changed since.
  // `linked_files` is that of the view, or else the result of a new search.
  void Update(View view, const Groups& groups, std::shared_ptr<const Inodes> linked_files);

 private:
  struct Entry {
    uint64_t index = 0;  // of the snapshot in which the group was read
    Group group;
  };
  bool AppliesTo(const View& view) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  bool has_data_ = false;  // used only by OnOperation

  mutable absl::Mutex mutex_;
  std::map<uint64_t, Entry> settled_ ABSL_GUARDED_BY(mutex_);
  // The log index of each group's last change, if that is after the last update's snapshot.
  absl::flat_hash_map<uint64_t, uint64_t> changed_ ABSL_GUARDED_BY(mutex_);
  uint64_t min_update_index_ ABSL_GUARDED_BY(mutex_) = 0;  // older snapshots are outdated
  // Null while nothing is known, and `settled_` must not be used.
  std::shared_ptr<const Inodes> linked_files_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<uint64_t, std::string> rules_ ABSL_GUARDED_BY(mutex_);
  uint64_t full_scan_index_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t full_scan_ns_ ABSL_GUARDED_BY(mutex_) = 0;
};

void AddArchiveUsage(const v1::ArchiveUsage& more, v1::ArchiveUsage& sum);

}  // namespace appendfs
