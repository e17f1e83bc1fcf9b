#pragma once

#include <functional>
#include <string>
#include <vector>

#include "proto/admin.pb.h"
#include "proto/masters.pb.h"

namespace appendfs {

// Returns one problem for each setting that a failover would change. Masters that are down, or
// whose release does not report its configuration, are not compared. `is_overridden` returns true
// for a flag that has no effect, because `admin config set` has stored a value for all masters.
std::vector<v1::Problem> FindMasterDisagreements(
    const v1::ListMastersResponse& list,
    const std::function<bool(const std::string& flag)>& is_overridden);

// Returns a problem if the failure domains of the live chunkservers have different levels.
std::vector<v1::Problem> FindDomainDisagreements(const v1::ListServersResponse& list);

}  // namespace appendfs
