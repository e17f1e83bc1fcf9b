#pragma once

#include <optional>

#include "fuse/ops/reply.h"

namespace appendfs::fuse {

// With the option `offline`, a process that only appends to a log gets its size without waiting for
// the mount's records (docs/design/caching.md#a-writers-own-size). Serves one getattr request.
class WritersSize {
 public:
  WritersSize(fuse_req_t request, InodeId node, const fuse_file_info* info);

  // Replies and returns true if the log has undelivered records that the caller need not wait for.
  bool ReplyWithoutWaiting() const;
  // Replies and returns true if the caller may have been told a larger size than that of `status`.
  // Programs take a size that shrinks for a truncation.
  // All handles of a node share the kernel's size, so a reader's SEEK_END could return the larger
  // one. That call fails instead.
  bool ReplyIfBelowPrediction(const FileStatus& status) const;

 private:
  // What the open handles of the log say about this request.
  struct Usage {
    bool has_writer = false;        // a handle of the log can only append
    bool is_writer = false;         // the caller has such a handle
    bool has_reader = false;        // a handle of the node can do more than append
    bool has_other_writer = false;  // such a handle is writable
    bool is_cached = false;         // a handle of the node uses the page cache
    bool is_locked = false;
  };

  Usage FindUsage() const;
  std::optional<FileStatus> StatFromLeases() const;
  void Reply(const FileStatus& status) const;

  fuse_req* const request_;
  MountState& state_;
  const InodeId node_;
  const std::shared_ptr<FileHandle> seeker_;  // null unless the request comes from lseek(2)
};

// Waits for a few seconds until the file has the size that a writer was told, so that a new reader
// can seek to its end. lseek(2) itself cannot wait, because it blocks the writes to the file. Call
// it after adding the reader's handle, which stops further predictions. Fails with NO_ENTRY if a
// rotation has left the file smaller, and the kernel can still look up the successor.
absl::Status AwaitPredictedSize(fuse_req_t request, InodeId node);

}  // namespace appendfs::fuse
