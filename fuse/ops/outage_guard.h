#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>

#include "client/offline/offline_access.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {

// Protects one request on a mount with the option `offline`; on other mounts it does nothing. The
// kernel may have checked the request's permissions against guessed attributes, so the Check
// methods repeat that with the real ones. They wait for the cluster. docs/design/offline.md has the
// rule for each request. Used on the request's thread, until the reply.
class OutageGuard {
 public:
  // Long enough for a failover, and short enough that a logger can wait behind the request.
  static constexpr Duration kMaxLockedWait = std::chrono::seconds(10);

  explicit OutageGuard(fuse_req_t request);

  // Call it for a request during which the kernel holds the lock of a directory or a file, and
  // thereby blocks loggers. The request's waits then fail with EIO once it, or the outage, has
  // lasted for kMaxLockedWait.
  void LimitWait() const;
  // The same for a rename or an unlink, unless the mount was given a timeout. Programs that rotate
  // their own logs stop logging if such a call fails.
  void LimitWaitOfRotation() const;

  absl::Status CheckAccess(InodeId node, uint32_t wanted) const;
  // For an open directory or file, which may have been opened on a guess long ago.
  absl::Status CheckLateRead(InodeId node) const;
  absl::Status CheckLateRead(FileHandle& handle) const;  // once, and only after a guess
  // Checks the removal or replacement of a name, or its creation if it is missing.
  absl::Status CheckRemove(InodeId parent, std::string_view name) const;
  absl::Status CheckRename(InodeId parent, std::string_view name, InodeId new_parent,
                           std::string_view new_name, bool exchange) const;
  absl::Status CheckLink(InodeId node) const;
  absl::Status CheckChange(InodeId node, const AttributeChange& change) const;
  absl::Status CheckXattrChange(InodeId node) const;
  // Check the request against `real`, on any mount.
  absl::Status Require(InodeId node, const KnownNode& real, uint32_t wanted) const;
  absl::Status RequireChange(InodeId node, const KnownNode& real,
                             const AttributeChange& change) const;

  bool may_rest_on_guess() const { return may_rest_on_guess_; }
  // Returns the argument for the calls of OfflineAccess. It refers to this object.
  OfflineAccess::Caller caller() const;

 private:
  const UserCredentials& user() const;

  fuse_req_t request_;
  OfflineAccess* const offline_;
  const bool may_rest_on_guess_;
  mutable std::optional<UserCredentials> user_;
};

// Returns the id that a request for the attributes of `node` means. That is another one if the
// request is for a descriptor whose path has led to a new file after an outage, because the kernel
// knows both files as one node. `info` may be null.
InodeId MeantNode(fuse_req_t request, fuse_ino_t node, const fuse_file_info* info = nullptr);
// Returns the inode whose owner, mode or extended attributes such a request means. For a log node
// that is the log's current file. Blocks.
absl::StatusOr<InodeId> MeantInode(fuse_req_t request, InodeId node);
// Like MeantInode, for a change. A read-only descriptor means the file that it reads. NO_ENTRY
// means that the kernel must look the path up again.
absl::StatusOr<InodeId> InodeToChange(fuse_req_t request, InodeId node);

}  // namespace appendfs::fuse
