#pragma once

#include <algorithm>
#include <cstdint>

#include "client/append_types.h"
#include "client/appendfs.h"

// Which size a mount with the option `offline` reports (docs/design/caching.md#sizes). No rule
// depends on the caller, because the kernel keeps one size for all of them.
namespace appendfs::fuse {

// What the open handles of a log say about one of its nodes.
struct LogUsage {
  bool has_appender = false;  // a handle of the log can only append
  bool has_reader = false;    // a handle of the node can do more than that
  bool is_locked = false;
};

// Returns true if a stat may count the pending records without waiting for them. A reader or the
// holder of a lock relies on the exact end, which only the cluster knows.
inline bool MayCountPending(const LogUsage& usage, const PendingBytes& pending) {
  return pending.bytes > 0 && pending.is_timely && usage.has_appender && !usage.has_reader &&
         !usage.is_locked;
}

// Returns false if no wait would make the pending records readable, so that a copy would be padded
// with zeros. But programs remove a log that looks empty, so only a reader sees it so.
inline bool MayPromisePending(const FileStatus& status, const PendingBytes& pending,
                              bool has_reader) {
  return !pending.is_blocked || (status.size == 0 && !has_reader);
}

// Returns true if the file ends where the pending records follow. Further bytes may be another
// host's, or the pending ones themselves.
inline bool EndsBefore(const FileStatus& status, const PendingBytes& pending) {
  return !status.rotated && status.log_offset == pending.follows.file_begin &&
         status.size <= pending.follows.size;
}

// Returns a size that the file has at least when the pending records have arrived, unless a
// rotation or a refusal comes first. `pending` must be newer than `status`.
inline uint64_t ChooseSize(const FileStatus& status, const PendingBytes& pending) {
  if (status.rotated) return status.size;
  const bool is_same_file = status.log_offset == pending.follows.file_begin;
  return std::max(status.size + pending.bytes - pending.in_doubt,
                  (is_same_file ? pending.follows.size : 0) + pending.bytes);
}

}  // namespace appendfs::fuse
