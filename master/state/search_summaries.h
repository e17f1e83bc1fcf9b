#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "master/tables/overlay.h"
#include "proto/master.pb.h"

namespace appendfs {

// What a sift needs to know of a regular file.
struct FileSummary {
  struct Chunk {
    ChunkHandle handle;
    Epoch epoch;          // unset if the chunk is sealed
    ServerId primary;     // set if it is open
    uint64_t length = 0;  // this field and the next are 0 if it is open
    uint32_t crc32c = 0;
  };

  uint64_t read_at = 0;  // the applied index of the snapshot
  InodeId inode, log;
  uint32_t mode = 0, uid = 0, gid = 0;
  uint64_t log_offset = 0, size = 0;  // the size is exact for a rotated file
  uint64_t earlier_second = 0;  // no earlier file of the log has a later arrival; 0 if unknown
  uint64_t changed_second = 0;  // of its last append or change; the maximum while it may grow
  bool has_log_id = false, rotated = false;
  bool is_late = false;      // some of its sealed lines arrived late
  bool may_be_copy = false;  // its mtime was set, which then may be the time of its lines
  bool is_siftable = false;  // it has one link, and `chunks` has all its bytes
  absl::InlinedVector<Chunk, 1> chunks;

  bool BeginsBefore(uint64_t second) const {
    return log_offset > 0 && earlier_second != 0 && earlier_second < second;
  }
};

// What a sift needs to know of a directory, for all time ranges that begin at `since_ns` or later.
struct DirectorySummary {
  uint64_t read_at = 0;
  uint64_t since_ns = 0, from_sequence = 0;
  uint64_t lost_end = 0;     // no name was lost from this sequence on
  bool has_all_logs = true;  // false if rotated logs are left out, because it has no log index
  v1::Attributes attributes;
  std::vector<v1::DirectoryEntry> others;  // the entries that are not regular files
  // Each file alone. With logs: the files of each, newest first, up to one before the range.
  std::vector<absl::InlinedVector<InodeId, 1>> logs;
};

// Caches summaries, so that a search reads no rows for the files that have not changed. No
// operation has to know of it: each commit marks the inodes of its keys, and a summary is valid for
// a snapshot if its inode has no mark after either of the two. Owned by the leader. Thread-safe.
class SearchSummaries {
 public:
  // Call it before the changes become visible, with the applied index that they will have.
  void BeforeCommit(const Overlay& changes, uint64_t index);

  // Return null unless they have a summary that is valid in the snapshot with this applied index.
  // `key` tells apart the ways of listing a directory.
  std::shared_ptr<const FileSummary> FindFile(InodeId inode, uint64_t index) const;
  std::shared_ptr<const DirectorySummary> FindDirectory(InodeId inode, int key,
                                                        uint64_t index) const;
  void Add(std::shared_ptr<const FileSummary> file);
  void Add(int key, std::shared_ptr<const DirectorySummary> directory);

 private:
  // Inodes share their marks, which costs only the reading of a summary that was still valid.
  static constexpr size_t kMarks = 1 << 17;

  bool IsValid(InodeId inode, uint64_t read_at, uint64_t index) const;
  // Starts again with an empty cache if it has no room for so many more bytes.
  void Charge(size_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::vector<std::atomic<uint64_t>> marks_ = std::vector<std::atomic<uint64_t>>(kMarks);
  mutable absl::Mutex mutex_;
  absl::flat_hash_map<InodeId, std::shared_ptr<const FileSummary>> files_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<std::pair<InodeId, int>, std::shared_ptr<const DirectorySummary>> directories_
      ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace appendfs
