#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "client/appendfs.h"

namespace appendfs {

// The calls that succeed while the cluster is unreachable, on a client from ConnectOffline. They
// are separate from Client's because only the caller knows that a file is opened just for
// appending, and for which user. The caller checks permissions against Lookup and Stat, as the
// kernel does. Thread-safe.
class OfflineAccess {
 public:
  struct Caller {
    uint32_t uid = 0, gid = 0;
    // Returns the supplementary groups. Called only during an outage, because it can be slow.
    std::function<std::vector<uint32_t>()> groups;
  };

  virtual ~OfflineAccess() = default;

  // Like Client::MakeNode, for a directory or for a regular file that is not created exclusively.
  virtual absl::StatusOr<Client::Made> MakeNodeAs(InodeId parent, std::string_view name,
                                                  const NodeSpec& spec, const Caller& caller) = 0;
  // Like Client::OpenInode. During an outage, the result appends to whichever file has the inode's
  // path when the cluster is back. Its callbacks then do not report true offsets.
  virtual absl::StatusOr<std::shared_ptr<File>> OpenToAppendAs(InodeId inode, const Caller& caller,
                                                               bool already_registered) = 0;

  // Returns a number from which Reopen gets an equivalent file in the next daemon of a keeper. For
  // a file that was opened with the cluster, this is its inode number.
  virtual InodeId NumberOf(const File& file) const = 0;
  // `node` is the inode under which the file was opened. Sends no request while the restored files
  // of ConnectOffline are open.
  virtual absl::StatusOr<std::shared_ptr<File>> Reopen(InodeId number, InodeId node,
                                                       bool is_writable) = 0;
};

}  // namespace appendfs
