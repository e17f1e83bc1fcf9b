#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The parts of logs with records that waited in a spool, and when those were written
// (docs/design/time-index.md). At each limit ranges are merged, which widens them but drops none.

inline constexpr int kMaxLateRangesPerRow = 64;
inline constexpr size_t kMaxLateRowsPerLog = 128;

// Converts the ages in a request that has arrived at `now_ns`. Leaves out malformed deliveries.
v1::NoteLateOp ToNoteLateOp(const v1::GetAttributesRequest& request, uint64_t now_ns);

absl::Status PutLateRanges(KeyValueTransaction& tables, const v1::NoteLateOp& request);

// Returns the ranges that were written in a second which overlaps [since_ns, until_ns). They may
// overlap each other. Those that end before the file at `from_offset` may be left out.
absl::StatusOr<std::vector<v1::LateRange>> FindLateRanges(const KeyValueReader& tables, InodeId log,
                                                          uint64_t from_offset, uint64_t since_ns,
                                                          uint64_t until_ns);

// Cuts the bytes of `file` out of its log's ranges. Does nothing unless the file was rotated.
absl::Status ExpireLateRanges(KeyValueTransaction& tables, const v1::InodeRecord& file);

// Likewise for a file that is purged, unless its log goes on, whose searches then report the gap.
absl::Status PurgeLateRanges(KeyValueTransaction& tables, const v1::InodeRecord& file);

}  // namespace appendfs
