#pragma once

#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/master.pb.h"

namespace appendfs {

struct SiftSources;

// Serves PlanSearch (docs/design/search.md), without the addresses of replicas. A response reads
// about as many rows as a page of a listing. With a time range and `skips_rotated`, older files
// cost nothing. An id of 0 gets an empty item. Without `sources`, no directory has a summary.
v1::PlanSearchResponse PlanSearch(const KeyValueReader& tables,
                                  const v1::PlanSearchRequest& request,
                                  const SiftSources* sources = nullptr);

}  // namespace appendfs
