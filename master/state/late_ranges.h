#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Releases up to 0.6.0 have no stamps. Their mounts report late ranges instead: the parts of logs
// with records that waited in a spool. Readers need only the delays that follow from those. The
// ranges themselves are stored until the cluster version is raised, because masters of 0.6.0 must
// have the same tables. At each limit they are merged, which widens them but drops none.

inline constexpr int kMaxLateRangesPerRow = 64;
inline constexpr size_t kMaxLateRowsPerLog = 128;

// Converts the ages in a request that has arrived at `now_ns`. Leaves out malformed deliveries.
v1::NoteLateOp ToNoteLateOp(const v1::GetAttributesRequest& request, uint64_t now_ns);

absl::Status PutLateRanges(KeyValueTransaction& tables, const v1::NoteLateOp& request);

// Returns a row of the inode table as FoldLateRanges will leave it, for readers before that.
absl::StatusOr<std::string> WithLateDelays(const KeyValueReader& tables, std::string inode_row);

// Replaces all stored ranges by the delays of their files, if the cluster version allows that.
absl::Status FoldLateRanges(KeyValueTransaction& tables);

// Cuts the bytes of `file` out of its log's ranges. Does nothing unless the file was rotated.
absl::Status ExpireLateRanges(KeyValueTransaction& tables, const v1::InodeRecord& file);

// Likewise for a file that is purged, unless its log goes on, whose searches then report the gap.
absl::Status PurgeLateRanges(KeyValueTransaction& tables, const v1::InodeRecord& file);

}  // namespace appendfs
