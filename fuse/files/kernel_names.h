#pragma once

#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "common/clock.h"
#include "fuse/files/inode_map.h"

namespace appendfs {
struct RestartJournal;
}  // namespace appendfs

namespace appendfs::fuse {

// One name in one directory.
struct EntryName {
  InodeId directory;
  std::string name;

  bool operator==(const EntryName&) const = default;
  bool operator<(const EntryName& other) const {
    return std::tie(directory, name) < std::tie(other.directory, other.name);
  }
  template <class Hash>
  friend Hash AbslHashValue(Hash hash, const EntryName& entry) {
    return Hash::combine(std::move(hash), entry.directory, entry.name);
  }
};

// Mirrors the kernel's directory entries (dentries), as far as the mount's replies reveal them. The
// option `inotify` needs this to find the name of a watched inode, and to leave entries alone that
// programs are using. Owned by MountState, and only with that option; thread-safe.
class KernelNames {
 public:
  // A program that has looked up a name may open the file within this time.
  static constexpr Duration kLookupToOpen = std::chrono::milliseconds(20);

  // With a `journal`, each inode's most recent name is passed on to the next daemon, because a
  // watch does not make the kernel look the name up again.
  KernelNames(const InodeMap& inodes, const Clock& clock, RestartJournal* journal = nullptr);

  // Records that the kernel gets this entry: for a program with OnLookup, for the notifier with
  // Set. Here and in OnOpen, the id is that of the node.
  void OnLookup(const EntryName& name, const FileStatus& status);
  void Set(const EntryName& name, const FileStatus& status);
  void Erase(const EntryName& name);
  void Move(const EntryName& from, const EntryName& to, bool exchange = false);
  // Records that a program has opened the inode, presumably by its most recent name.
  void OnOpen(InodeId node);

  struct Known {
    InodeId inode;
    v1::FileType type = v1::FILE_TYPE_UNSPECIFIED;
    EntryName name;
    InodeId node;  // differs from `inode` for a sealed node
    // When a program's lookup revealed the inode. Unset if this mount has created it, or if the
    // notifier or an earlier daemon knew it first.
    std::optional<Duration> found_at;
  };
  std::optional<Known> Find(const EntryName& name) const;
  // Returns the inode's most recent name, even if the entry has been erased since.
  std::optional<Known> Find(InodeId inode) const;

  // What the kernel would break by dropping an entry.
  enum class Use {
    kNone,
    kJustLookedUp,  // a program may be about to open the file
    kInUse,         // the file is open by this name, or it is a directory, which may carry mounts
  };
  // Returns the use of the entry that the kernel would drop if a lookup of `name` returned
  // `answer`. An unset `answer` stands for ENOENT.
  Use UseOf(const EntryName& name, InodeId answer) const;

  // Makes the next Prune spare a watched inode, whose lookups an earlier daemon may have counted.
  void Keep(InodeId inode);
  // Drops the records of inodes that the kernel has forgotten.
  void Prune();
  // The record of a removed file need not wait for Prune: after MarkRemoved and Erase, OnForget
  // drops it as soon as the kernel has forgotten the inode.
  void MarkRemoved(const EntryName& name);
  void OnForget(InodeId node);

  size_t size() const;
  // Returns the number of entries that were added since the last call.
  size_t TakeAddedCount();
  // Returns up to `count` entries in hash order, continuing after those of the last call.
  std::vector<Known> NextSample(size_t count);

 private:
  struct Entry {
    InodeId inode, node;
    v1::FileType type = v1::FILE_TYPE_UNSPECIFIED;
    bool opened = false;
    std::optional<Duration> looked_up;
  };
  struct Latest {
    Known known;
    // The record is made before the reply that raises the lookup count, so Prune spares it once.
    bool is_new = true;
    bool is_removed = false;
  };

  Entry& Put(const EntryName& name, InodeId node, v1::FileType type)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  bool IsInKernel(InodeId inode) const;
  void EraseLatest(InodeId inode) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const InodeMap& inodes_;
  const Clock& clock_;
  RestartJournal* const journal_;
  mutable absl::Mutex mutex_;
  absl::flat_hash_map<EntryName, Entry> entries_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<InodeId, Latest> latest_ ABSL_GUARDED_BY(mutex_);
  size_t added_ ABSL_GUARDED_BY(mutex_) = 0;
  EntryName next_sample_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
