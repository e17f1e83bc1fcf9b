#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/ids.h"
#include "master/state/ops/operation.h"

namespace appendfs {

// The trash contains regular files that have lost their last link, with their chunks and
// attributes, until they expire or free space runs out. For all other purposes they are gone: no
// request finds their inode (master/tables/records.h).

// Returns the trash record for a file that loses its last link, (parent, name), in this operation.
absl::StatusOr<v1::TrashRecord> DescribeForTrash(Operation& operation, InodeId parent,
                                                 std::string_view name, uint64_t keep_seconds);
absl::Status MoveToTrash(Operation& operation, v1::InodeRecord& record,
                         const v1::TrashRecord& trash);

// --- reading -------------------------------------------------------------------

// Returns how long removed files stay in the trash, or 0 if the trash is off.
absl::StatusOr<uint64_t> TrashKeepSeconds(const KeyValueReader& tables);

struct TrashEntry {
  std::string key;  // the key in the trash table; pass it as `after` to resume ScanTrash
  InodeId inode;
  uint64_t until_ns = 0;
  v1::TrashRecord record;
  bool is_restorable = true;
};
// Visits the files in the trash in the order of their expiry, until `visit` returns false. Starts
// after the key `after`, or at the beginning if that is empty.
absl::Status ScanTrash(const KeyValueReader& tables, std::string_view after,
                       const std::function<bool(TrashEntry&)>& visit);
// Like ScanTrash, for the removed regular files that may still be open (orphans). Their keys are
// shorter than those of the trash, and their `until_ns` is 0. An unknown path starts with "?".
absl::Status ScanOpenRemovedFiles(const KeyValueReader& tables, std::string_view after,
                                  const std::function<bool(TrashEntry&)>& visit);

// The size of a file according to the metadata, and its last chunk if only the chunkservers know
// that chunk's length.
struct TrashedBytes {
  uint64_t bytes = 0;
  std::optional<v1::Chunk> open_tail;
};
absl::StatusOr<TrashedBytes> BytesOfTrashed(const KeyValueReader& tables, InodeId inode);

// Returns true if a file in the trash is under retention, for example because the period was
// extended after its removal. Such a file is not purged.
absl::StatusOr<bool> IsRetained(const KeyValueReader& tables, InodeId inode);

}  // namespace appendfs
