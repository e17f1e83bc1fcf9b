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
  std::map<InodeId, uint64_t> journal_bytes;
  std::map<InodeId, uint64_t> refused_bytes;  // of the logs with batches, or with much in refused/
  std::map<std::string, uint64_t> large_paths;  // by SpooledPaths::NameOf

  SpoolBudget::Holding HoldingOf(InodeId inode, const std::string& name) const {
    SpoolBudget::Holding holding;
    if (const auto log = refused_bytes.find(inode); log != refused_bytes.end())
      holding = {log->second, log->second};
    if (const auto log = journal_bytes.find(inode); log != journal_bytes.end())
      holding.bytes += log->second;
    if (const auto path = large_paths.find(name); path != large_paths.end())
      holding.bytes = std::max(holding.bytes, path->second);
    return holding;
  }
};

}  // namespace appendfs
