#pragma once

#include <cstdint>

#include "chunkserver/core/time_index.h"
#include "proto/search.pb.h"

namespace appendfs {

// Returns the bytes of a chunk from `begin` to `end` that belong to a time range. Bytes whose time
// is not known exactly are selected if they can belong to it. The selection stops early if it has
// too many ranges for one response. `end` must not exceed the length of the index.
v1::TimeSelection SelectByTime(const TimeIndex& index, uint64_t begin, uint64_t end,
                               const v1::TimeQuery& query);

}  // namespace appendfs
