#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "fuse/files/inode_write_state.h"

namespace appendfs::fuse {

// Tracks the inodes that the kernel knows. A FUSE node id is the inode number, except that the
// mount's root, which can be any directory of the namespace, is always node 1, as FUSE requires.
//
// An entry exists while the inode has a lookup count or open files. Thread-safe; never calls into
// other components.
class InodeMap {
 public:
  // `keeps_status` enables LastStatus, which costs memory for every regular file.
  explicit InodeMap(InodeId root, bool keeps_status = false)
      : root_(root), keeps_status_(keeps_status) {}

  InodeId root() const { return root_; }
  InodeId ToInode(uint64_t node) const { return node == kRootNode ? root_ : InodeId(node); }
  uint64_t ToNode(InodeId inode) const { return inode == root_ ? kRootNode : inode.value(); }

  // Increase and decrease the inode's FUSE lookup count.
  void AddLookups(InodeId inode, uint64_t count = 1);
  void Forget(InodeId inode, uint64_t count);

  // Registers an open handle and returns the inode's shared write state. All handles of an inode
  // share one File, which is how a stat finds the queue that it must wait for.
  std::shared_ptr<InodeWriteState> AddHandle(InodeId inode, const std::shared_ptr<File>& file,
                                             bool is_read_only = false);
  void RemoveHandle(InodeId inode);
  // Sets what an earlier daemon knew about an open file. Call it after AddHandle.
  void Restore(InodeId inode, bool set_id, std::optional<uint64_t> cached_size);
  std::shared_ptr<File> OpenFile(InodeId inode) const;  // returns null if the inode is not open
  std::vector<std::shared_ptr<File>> OpenFiles() const;
  bool IsOpen(InodeId inode) const;

  // Must be applied to every status before it goes to the kernel. Responses can be reordered, so
  // the size is raised to the largest that this mount has seen. A file shrinks only if an operator
  // discards data. A smaller size is therefore accepted only if `seen`, the LargestSize from before
  // the size was requested, is larger and still current.
  FileStatus Observe(FileStatus status, uint64_t seen = 0);
  uint64_t LargestSize(InodeId inode) const;
  // Returns the last result of Observe for a regular file.
  std::optional<FileStatus> LastStatus(InodeId inode) const;
  // Returns the size that the kernel assumes for a file that was opened on this mount, and 0 for
  // other inodes.
  uint64_t KernelSize(InodeId inode) const;
  bool HasOffsetWriter(InodeId inode) const;  // see InodeWriteState::offset_writers
  // Returns true if the inode's last known mode has a setuid or setgid bit that a write clears.
  bool HasSetId(InodeId inode) const;

  // How a new handle uses the kernel's page cache.
  enum class CacheMode {
    kDirect,  // not at all
    kReload,  // after the kernel has dropped the file's pages and attributes, which may be stale
    kKeep,    // with the pages that earlier handles have read
  };
  // Returns the mode for a read-only open of a file that can never grow. `status` is its current
  // status. Call it after AddHandle.
  CacheMode ChooseCacheMode(const FileStatus& status, uint64_t final_size);
  // Called before a read that fills the page cache. Returns false if the file no longer has
  // `final_size`, which only a loss of metadata or data can cause.
  bool BeginCachedRead(InodeId inode, uint64_t final_size);
  // Returns the status that was last reported for a file that uses the page cache.
  std::optional<FileStatus> CachedFileStatus(InodeId inode) const;

  // Returns true if the inode has a nonzero lookup count.
  bool Knows(InodeId inode) const;

  // Returns the time of the cluster's last response to an append on this mount.
  EarlyAckPolicy::LastResponse& last_response() { return *last_response_; }

  size_t size() const;

  static constexpr uint64_t kRootNode = 1;

 private:
  // A file that has been opened with the page cache.
  struct CachedFile {
    // These identify the cached contents. A restore of the metadata can undo a seal, and can give
    // the inode number to another file.
    uint64_t size = 0, mtime_ns = 0;
    // The kernel drops stale pages only after the reply to an open, so a concurrent open cannot
    // rely on that. The first read proves that they are gone.
    bool was_read = false;
    FileStatus last_status;
  };
  struct Node {
    uint64_t lookups = 0;
    uint64_t handles = 0;
    uint64_t largest_size = 0;
    bool set_id = false;
    std::shared_ptr<File> file;  // the open file; null if there are no handles
    // Shared by all handles; null until the first open.
    std::shared_ptr<InodeWriteState> write_state;
    std::unique_ptr<CachedFile> cached;       // null until the first open with the page cache
    std::unique_ptr<FileStatus> last_status;  // null unless `keeps_status_` is set
  };

  const InodeId root_;
  const bool keeps_status_;
  const std::shared_ptr<EarlyAckPolicy::LastResponse> last_response_ =
      std::make_shared<EarlyAckPolicy::LastResponse>(EarlyAckPolicy::kNever);
  mutable absl::Mutex mutex_;
  absl::flat_hash_map<InodeId, Node> nodes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
