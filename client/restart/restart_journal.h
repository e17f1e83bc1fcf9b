#pragma once

#include <cstdint>

#include "client/restart/lock_journal.h"
#include "client/restart/queue_journal.h"
#include "client/restart/request_journal.h"
#include "client/restart/shared_records.h"

namespace appendfs {

// Everything that a client and its mount keep in shared memory for the process that replaces them
// (docs/design/keeper.md). There is one per process. It must outlive the client.
struct RestartJournal {
  explicit RestartJournal(SharedRecords& shared)
      : records(shared), restarts(shared.Increment(Counter::kProcesses) - 1) {}

  // Returns the start of a range of 2^40 numbers that no earlier process has used.
  uint64_t first_unused_number() const { return restarts << 40 | 1; }

  SharedRecords& records;
  const uint64_t restarts;  // the number of earlier processes
  RequestJournal requests{records};
  QueueJournal queue{records, requests};
  LockJournal locks{records, requests};
};

// Returns the file of a kFileHandle record. It can differ from the inode that the kernel knows,
// after a rotation or with the option `offline` (OfflineAccess::NumberOf).
inline uint64_t FileOfHandle(const SharedRecords::Record& handle) {
  return handle.number(6) != 0 ? handle.number(6) : handle.key.part;
}

}  // namespace appendfs
