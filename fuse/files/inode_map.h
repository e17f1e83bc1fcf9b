#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "client/restart/shared_records.h"
#include "fuse/files/inode_write_state.h"
#include "fuse/kernel/sealed_node.h"

namespace appendfs::fuse {

// What the kernel checks a request against.
struct Permissions {
  uint32_t mode = 0, uid = 0, gid = 0;

  static Permissions Of(const FileStatus& status) { return {status.mode, status.uid, status.gid}; }
  bool operator==(const Permissions&) const = default;
};

// Tracks the inodes that the kernel knows. A FUSE node id is the inode number, except that the
// mount's root, which can be any directory of the namespace, is always node 1, as FUSE requires.
// The sealed node of a rotated file has an entry of its own, so the ids here, including those in
// statuses, may have kSealedNodeBit.
//
// An entry exists while the inode has a lookup count or open files. Thread-safe; never calls into
// other components.
class InodeMap {
 public:
  // `keeps_status` enables LastStatus, which costs memory for every regular file.
  // With `records`, the entries that the next daemon needs are kept there, and loaded from there.
  explicit InodeMap(InodeId root, bool keeps_status = false, SharedRecords* records = nullptr);

  InodeId root() const { return root_; }
  // Return the id of a FUSE node in this map, and its inode number.
  InodeId ToId(uint64_t node) const { return node == kRootNode ? root_ : InodeId(node); }
  InodeId ToInode(uint64_t node) const { return InodeOfNode(ToId(node)); }
  uint64_t ToNode(InodeId inode) const { return inode == root_ ? kRootNode : inode.value(); }

  // Increase and decrease the inode's FUSE lookup count.
  void AddLookups(InodeId inode, uint64_t count = 1);
  void Forget(InodeId inode, uint64_t count);
  // Gives a lookup count to the node of a request, if only an earlier daemon has counted any.
  void Adopt(InodeId inode);

  // Registers an open handle and returns the inode's shared write state. All handles of an inode
  // share one queue, which is how a stat finds the queue that it must wait for.
  std::shared_ptr<InodeWriteState> AddHandle(InodeId inode, const std::shared_ptr<File>& file,
                                             bool is_read_only = false);
  void RemoveHandle(InodeId inode, bool is_read_only = false);
  // Sets what an earlier daemon knew about an open file. Call it after AddHandle.
  void Restore(InodeId inode, bool set_id, std::optional<uint64_t> cached_size);
  std::shared_ptr<File> OpenFile(InodeId inode) const;  // returns null if the inode is not open
  std::vector<std::shared_ptr<File>> OpenFiles() const;
  bool IsOpen(InodeId inode) const;
  bool HasWriter(InodeId inode) const;
  bool HasReader(InodeId inode) const;

  // The plain node of a file that is known to be rotated (docs/design/rotation.md#in-a-mount).
  struct LogNode {
    FileStatus rotated;                  // the last status of the rotated file
    bool has_other_permissions = false;  // the log's current file has another owner or mode
    bool has_name = false;               // see SetHasName
  };
  std::optional<LogNode> FindLogNode(InodeId inode) const;
  // Returns the log id if the file is known to belong to a rotated log, and otherwise an unset id.
  InodeId LogOf(InodeId inode) const;
  // Sets the permissions of the log's current file, which Observe reports for the log node.
  void SetLogPermissions(InodeId inode, std::optional<Permissions> current);
  // Makes a log node ordinary again, after a restore of the metadata has undone the rotation.
  void UndoRotation(InodeId inode);
  // Records whether the kernel has a log node under the rotated name, where the option `inotify`
  // moves it. Shippers read that name from /proc/self/fd, and the kernel marks it as deleted once a
  // lookup returns the sealed node. So the node stands for the rotated file while it has readers,
  // until a request needs the difference.
  void SetHasName(InodeId inode, bool has_name);
  // Returns `status` with the id that its directory entry must have.
  FileStatus ForEntry(FileStatus status);

  // Must be applied to every status before it goes to the kernel. Responses can be reordered, so
  // the size is raised to the largest that this mount has seen. A file shrinks only if an operator
  // discards data. A smaller size is therefore accepted only if `seen`, the LargestSize from before
  // the size was requested, is larger and still current.
  FileStatus Observe(FileStatus status, uint64_t seen = 0);
  uint64_t LargestSize(InodeId inode) const;
  // Returns the last result of Observe for a regular file, with the file's own permissions.
  std::optional<FileStatus> LastStatus(InodeId inode) const;
  // Returns the size that the kernel assumes for a file that was opened on this mount, and 0 for
  // other inodes.
  uint64_t KernelSize(InodeId inode) const;
  // Returns true from a takeover until OnSizeFetched. The client has forgotten the file's size
  // then.
  bool HasInheritedSize(InodeId inode) const;
  void OnSizeFetched(InodeId inode);
  // Returns true if the kernel must ask for the size each time: see InodeWriteState::offset_writers
  // and PromisedSize.
  bool HasUncachedSize(InodeId inode) const;
  // The largest size that has counted undelivered records. Observe reports no smaller one, because
  // programs take that for a truncation. A rotated file keeps it only while all its handles are
  // writers, because `tail -F` stays with a file whose size it has not reached.
  uint64_t PromisedSize(InodeId inode) const;
  void RaisePromisedSize(InodeId inode, uint64_t size);
  void ForgetPromisedSize(InodeId inode, uint64_t size);  // unless it has risen above `size`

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
    uint64_t handles = 0, readers = 0;
    uint64_t largest_size = 0, promised_size = 0;
    bool set_id = false;
    bool is_log_node = false, has_name = false, has_inherited_size = false;
    std::optional<Permissions> log_permissions;
    InodeId log;
    std::shared_ptr<File> file;        // the open file; null if there are no handles
    std::weak_ptr<File> writers_file;  // replaces `file` when the last reader has gone
    // Shared by all handles; null until the first open.
    std::shared_ptr<InodeWriteState> write_state;
    std::unique_ptr<CachedFile> cached;       // null until the first open with the page cache
    std::unique_ptr<FileStatus> last_status;  // only for a log node, or with `keeps_status_`

    // The next daemon can find out all about the other nodes by itself.
    bool MustBeSaved() const { return log || is_log_node || write_state != nullptr; }
    uint64_t ReportedSize() const {
      return is_log_node && (readers > 0 || handles == 0) ? largest_size
                                                          : std::max(largest_size, promised_size);
    }
  };
  using Nodes = absl::flat_hash_map<InodeId, Node>;

  void AddWriteState(InodeId inode, Node& node, const FileEnds& ends) const;
  void Save(InodeId inode, const Node& node) const;
  void Load(const SharedRecords::Record& saved) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EraseIfUnused(Nodes::iterator node) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Changes and saves the inode's entry, if it has one.
  void Update(InodeId inode, absl::FunctionRef<void(Node&)> change);

  const InodeId root_;
  const bool keeps_status_;
  SharedRecords* const records_;
  const std::shared_ptr<EarlyAckPolicy::LastResponse> last_response_ =
      std::make_shared<EarlyAckPolicy::LastResponse>(EarlyAckPolicy::kNever);
  mutable absl::Mutex mutex_;
  Nodes nodes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
