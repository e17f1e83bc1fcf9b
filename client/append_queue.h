#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "common/ids.h"

namespace appendfs {

// The state of one file's append queue, for operators diagnosing stalled appends.
struct AppendQueueReport {
  InodeId inode;
  uint64_t records = 0, bytes = 0;      // totals of the queued, incomplete records
  uint64_t sent_batches = 0;            // batches in flight
  std::chrono::milliseconds waiting{};  // age of the oldest queued record
  ChunkHandle chunk;                    // target chunk; unset while one is being requested
  Epoch epoch;
  std::string primary;  // host:port of the chunk's primary, if known
  int failures = 0;     // consecutive failures to append to a chunk
  std::string reason;   // message of the last failure; empty if there was none
  bool retrying() const { return failures > 0 || !reason.empty(); }
};

// Totals of the queued appends that Client::GiveUpAppends aborted.
struct AppendsGivenUp {
  uint64_t files = 0, records = 0, bytes = 0;
};

// The argument and the result of Client::DropBacklog.
struct BacklogToDrop {
  std::string file;  // a path or an inode number, as `appendfs spool ls` prints it
  std::string user;  // for the audit log
  bool is_dry_run = false;
};
struct BacklogDropped {
  uint64_t records = 0, bytes = 0;  // totals of the undelivered records
  uint64_t refused_bytes = 0;
  bool is_audited = false;  // if false, the client reports the drop when a master responds
};

}  // namespace appendfs
