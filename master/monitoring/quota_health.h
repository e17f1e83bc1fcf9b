#pragma once

#include <cstdint>
#include <span>

#include "master/tables/kv.h"
#include "proto/admin.pb.h"

namespace appendfs {

// Adds a problem for each quota that is still used up, among `refusing` and the quotas that enclose
// them. A full quota that no program appends to is no problem.
void AddQuotaProblems(const KeyValueReader& tables, std::span<const uint64_t> refusing,
                      v1::GetStatusResponse& status);

}  // namespace appendfs
