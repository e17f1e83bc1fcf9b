#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "client/restart/shared_records.h"

namespace appendfs::fuse {

// One open directory stream (opendir(3)). Entries are returned in ascending name order after "."
// and "..", and are fetched page by page on demand.
//
// An offset identifies the position after one entry for the lifetime of the handle:
//
//   0 is the start, 1 is after ".", 2 is after "..", otherwise
//   page + 1 (35 bits) | index in the page (10 bits) | hash of the name (18 bits)
//
// The offsets of the first 7 pages therefore fit into the 31 bits that old programs allow.
//
// The most recent pages are cached, so a short seek backwards finds the same entries. For an older
// page, only the name that precedes it is stored. Seeking there fetches the names that are now in
// its range and searches for the entry that the offset identifies. If that entry has been removed,
// the page is returned from its start, because a duplicate entry is better than a missing one. A
// handle thus needs memory for kCachedPages pages plus one name per page, however large the
// directory is.
//
// Reading at offset 0 rewinds and shows any changes. Thread-safe; a fetch blocks other readers of
// the handle.
class DirectoryHandle {
 public:
  DirectoryHandle(Client& client, InodeId inode, bool with_status)
      : client_(client), inode_(inode), with_status_(with_status) {}

  InodeId inode() const { return inode_; }
  // Returns true if entries are fetched with their attributes.
  bool with_status() const { return with_status_; }

  // Fetches the first page. Returns NO_ENTRY if the directory has been removed.
  absl::Status Open();
  bool has_fetched() {
    absl::MutexLock lock(&mutex_);
    return static_cast<bool>(parent_);
  }
  // Calls `emit` for each entry from `offset` on, with the offset that follows the entry, until the
  // directory ends or `emit` returns false, which leaves that entry unconsumed. Returns INVALID for
  // an offset that this handle has not issued.
  using Emit = absl::FunctionRef<bool(const DirectoryEntry& entry, uint64_t next)>;
  absl::Status Read(uint64_t offset, Emit emit);

  // Save stores what the next daemon needs to continue at any offset, and Restore rebuilds the
  // handle from that. `open_request` is nonzero until the kernel has received the handle.
  void Save(SharedRecords& records, uint64_t id, uint64_t open_request = 0);
  static std::shared_ptr<DirectoryHandle> Restore(Client& client,
                                                  const SharedRecords::Record& saved);

  static constexpr uint32_t kPageEntries = 1000;
  static constexpr size_t kCachedPages = 8;

 private:
  using Page = std::vector<DirectoryEntry>;

  absl::Status Rewind() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns the page, fetching it if it is not cached, or null if it is beyond the end of the
  // directory.
  absl::StatusOr<const Page*> GetPage(uint64_t number) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<Page> FetchNext() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<Page> FetchAgain(uint64_t number) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void DropFarthestFrom(uint64_t number) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Client& client_;
  const InodeId inode_;
  const bool with_status_;
  absl::Mutex mutex_;
  InodeId parent_ ABSL_GUARDED_BY(mutex_);
  // Page i holds the names in (marks_[i], marks_[i + 1]]. The next page starts after the last mark.
  std::vector<std::string> marks_ ABSL_GUARDED_BY(mutex_);
  std::map<uint64_t, Page> cached_pages_ ABSL_GUARDED_BY(mutex_);
  // True if the directory has no entries after the last mark.
  bool complete_ ABSL_GUARDED_BY(mutex_) = false;
  bool fresh_ ABSL_GUARDED_BY(mutex_) = false;  // True if no entry was read since the last rewind.
};

}  // namespace appendfs::fuse
