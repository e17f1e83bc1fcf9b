#pragma once

#include <string>
#include <vector>

#include "proto/admin.pb.h"
#include "proto/masters.pb.h"

namespace appendfs {

// A master that lags by this many log entries is reported as a health problem.
inline constexpr uint64_t kFarBehind = 10'000;

// Returns true if the master has been unreachable for longer than a restart takes, or is refused
// after a rollback.
bool IsDown(const v1::MasterState& master);

// Explains why a rolled-back master is refused, and the remedy.
std::string DescribeRollback(const v1::MasterState& master);
std::string DescribeDamage(const v1::MasterState& master);

// Names both ends of a link, as in "masters m1:9400 and m2:9400".
std::string DescribeLinkEnds(const v1::BrokenLink& link);
// Explains a broken link, and the remedy.
std::string DescribeBrokenLink(const v1::BrokenLink& link);

// Returns the problems of the masters, most severe first. `list` must come from the leader.
std::vector<v1::Problem> FindMasterProblems(const v1::ListMastersResponse& list);

}  // namespace appendfs
