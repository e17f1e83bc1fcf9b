#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "client/append_types.h"
#include "client/appendfs.h"
#include "client/offline/offline_types.h"
#include "client/spool/unfinished_lines.h"
#include "common/clock.h"

namespace appendfs {

inline KnownNode ToKnownNode(const FileStatus& status) {
  return {status.inode,    status.type, status.mode, status.uid,     status.gid,       status.size,
          status.mtime_ns, "",          status.log,  status.rotated, status.log_offset};
}

// The calls that succeed while the cluster is unreachable, on a client from ConnectOffline. They
// are separate from Client's because only the caller knows that a file is opened just for
// appending, and for which user. The caller checks permissions against Lookup and Stat, as the
// kernel does, and checks them again with FindReal if those may have guessed. Thread-safe.
class OfflineAccess {
 public:
  struct Caller {
    uint32_t uid = 0;
    // Called only during an outage, because it can be slow.
    std::function<UserCredentials()> credentials;
    // Repeats a permission check for a node, before the call goes to the cluster.
    std::function<absl::Status(InodeId node, uint32_t wanted)> recheck;
    // Returns true if the user can already append to the node's log through an open descriptor, so
    // that a new one grants nothing. Called only during an outage. Null means true.
    std::function<bool(InodeId node)> holds_log = nullptr;
  };

  virtual ~OfflineAccess() = default;

  // Like Client::MakeNode, for a directory or for a regular file that is not created exclusively.
  virtual absl::StatusOr<Client::Made> MakeNodeAs(InodeId parent, std::string_view name,
                                                  const NodeSpec& spec, const Caller& caller) = 0;
  // Like Client::OpenInode. During an outage, the result appends to whichever file has the inode's
  // path when the cluster is back. Its callbacks then do not report true offsets. It can also be
  // another file of the same log, if the user already has that open.
  virtual absl::StatusOr<std::shared_ptr<File>> OpenToAppendAs(InodeId inode, const Caller& caller,
                                                               bool already_registered) = 0;
  // Like Client::OpenToRead. During an outage, the result is a DeferredFile.
  virtual absl::StatusOr<std::shared_ptr<File>> OpenToReadAs(InodeId inode,
                                                             const Caller& caller) = 0;
  // Applies a chmod or chown to a file or directory that was made during the current outage. The
  // cluster gets the change before any record. Returns nullopt for all other changes.
  virtual std::optional<absl::StatusOr<FileStatus>> ChangePending(
      InodeId node, const AttributeChange& change) = 0;

  // Like Client::Stat, but waits for no queued record. During an outage it returns `last`, an
  // earlier result, if that is of a rotated file or if the host no longer remembers a name of the
  // node.
  virtual absl::StatusOr<FileStatus> StatOr(InodeId node,
                                            const std::optional<FileStatus>& last) = 0;
  // Returns the node's log id as far as the host knows it, and otherwise RealInodeOr.
  virtual InodeId LogOf(InodeId node) = 0;
  // Returns how many paths have been resolved. Each may change a result of LogOf.
  virtual uint64_t resolved_paths() const = 0;
  // Returns this host's undelivered records for the node's file. `log` is its log id.
  virtual PendingBytes FindPendingBytes(InodeId node, InodeId log) = 0;
  // Returns the directory and the name of each entry that was reported as missing, and has turned
  // out to exist since the last call.
  virtual std::set<std::pair<InodeId, std::string>> TakeWronglyMissing() = 0;
  virtual UnfinishedLines& unfinished_lines() = 0;
  // See Spool::SavePath.
  virtual void SavePath(InodeId log) = 0;
  // Returns a sequence number between those of the batches so far and all later ones.
  virtual Sequence ReserveSequence() = 0;
  // Waits until the log's records so far are durable, in the cluster or in the spool.
  virtual absl::Status AwaitDurable(InodeId log) = 0;

  // Returns for how long the master has not responded, or zero.
  virtual Duration OutageAge() const = 0;
  // Returns true if a call that is starting now may have been checked against a guess.
  virtual bool MayHaveGuessed() = 0;
  // Return the type, mode and owner that a node or a name has in the cluster. They wait for the
  // cluster, and until the path is resolved.
  virtual absl::StatusOr<KnownNode> FindReal(InodeId node) = 0;
  virtual absl::StatusOr<KnownNode> FindReal(InodeId parent, std::string_view name) = 0;
  // Waits until the records of the node's pending paths have joined the queue of its log.
  virtual absl::Status AwaitResolved(InodeId node) = 0;
  // Returns the node's real inode if it has one by now, and otherwise the node.
  virtual InodeId RealInodeOr(InodeId node) = 0;
  // If a descriptor of this node appends to another file since an outage, returns a number that
  // stands for that file in all calls. Otherwise returns an unset inode.
  virtual InodeId RedirectOf(InodeId node) = 0;
  // Records a size that a program has seen. No later guess is smaller.
  virtual void OnSizeReported(InodeId node, uint64_t size) = 0;
  // Called when the kernel has forgotten a provisional node, which stays valid until then.
  virtual void OnForgotten(InodeId node) = 0;

  // Returns a number from which Reopen gets an equivalent file in the next daemon of a keeper. For
  // a file that was opened with the cluster, this is its inode number.
  virtual InodeId NumberOf(const File& file) const = 0;
  // `node` is the inode under which the file was opened. Sends no request while the restored files
  // of ConnectOffline are open.
  virtual absl::StatusOr<std::shared_ptr<File>> Reopen(InodeId number, InodeId node,
                                                       bool is_writable) = 0;
};

}  // namespace appendfs
