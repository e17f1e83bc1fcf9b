#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "client/spool/spool_budget.h"
#include "common/ids.h"

namespace appendfs {

// A snapshot of a spool's budget and of what its logs hold, against which writers are admitted.
// Logs with the same path have one share. Otherwise a storm would get a new one whenever its file
// is renamed or removed, and created again.
struct SpoolShares {
  SpoolBudget budget;
  std::map<InodeId, SpoolBudget::Holding> logs;  // those with batches, or with much in refused/
  std::map<std::string, uint64_t> large_paths;   // by SpooledPaths::NameOf

  SpoolBudget::Holding HoldingOf(InodeId inode, const std::string& name) const {
    const auto log = logs.find(inode);
    SpoolBudget::Holding holding = log == logs.end() ? SpoolBudget::Holding() : log->second;
    if (const auto path = large_paths.find(name); path != large_paths.end())
      holding.bytes = std::max(holding.bytes, path->second);
    return holding;
  }
};

}  // namespace appendfs
