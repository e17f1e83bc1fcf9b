#pragma once

#include <cstdint>
#include <span>

#include "master/tables/kv.h"
#include "proto/admin.pb.h"

namespace appendfs {

enum class QuotaLimit { kBytes, kFiles };

// Adds a problem for each quota that is still at its `limit`, among `refusing` and the quotas that
// enclose them. A full quota that refuses no program is no problem.
void AddQuotaProblems(const KeyValueReader& tables, QuotaLimit limit,
                      std::span<const uint64_t> refusing, v1::GetStatusResponse& status);

}  // namespace appendfs
