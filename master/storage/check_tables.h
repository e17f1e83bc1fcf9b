#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/status.h"
#include "master/tables/kv.h"

namespace appendfs {

// The result of CheckTables().
struct TablesReport {
  uint64_t inodes = 0, names = 0, chunks = 0, garbage = 0, sessions = 0, servers = 0;
  uint64_t fault_count = 0;
  std::vector<std::string> faults;  // descriptions of the first kMaxFaults faults, one line each

  static constexpr size_t kMaxFaults = 1000;
};

// Verifies every reference between the master's tables, and compares every stored count and counter
// with the actual data. Read-only; needs about 16 bytes of memory per inode. Returns an error only
// if a table cannot be read at all.
absl::StatusOr<TablesReport> CheckTables(const KeyValueReader& tables);

// Checks the tables as a restore checks them, before a copy counts as a backup. Returns
// INPUT_OUTPUT for a fault. Calls `on_progress` every few thousand rows, and stops if that returns
// an error.
absl::Status CheckRestorable(const KeyValueReader& tables,
                             const std::function<absl::Status()>& on_progress);

}  // namespace appendfs
