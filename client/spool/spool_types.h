#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>

#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

struct SpoolOptions {
  uint64_t limit_bytes = 10ull << 30;    // maximum disk space of the directory
  uint64_t segment_bytes = 64ull << 20;  // approximate segment size; less in a small spool
  // Per file, the maximum number of batches that are loaded, or delivered but not yet marked on
  // disk. Chunks deduplicate the last 64 batches of a client. Unmarked batches do not count while
  // the disk is failing, so that delivery continues.
  size_t window_batches = 48;
  uint64_t window_bytes = 1ull << 20;  // limit on loaded bytes per file; one batch may be larger
  // The limit on the loaded bytes of all files; each file may still load its first batch.
  uint64_t loaded_bytes = 64ull << 20;
  // Minimum interval between writes that no caller waits for. Each costs a sync of the local disk.
  Duration write_interval = std::chrono::milliseconds(100);
  uint64_t write_bytes = 4ull << 20;  // write immediately when this much is pending
  // False if the previous process has passed on its unfinished lines in a keeper's memory.
  bool recovers_lines = true;
};

// A file with batches that an earlier client left in the spool.
struct RecoveredSpoolFile {
  InodeId inode;
  Sequence newest;
  uint64_t bytes = 0;
  ClientId lock_session;  // set if the batches were written under an exclusive lock
};

// The range of sequence numbers of the batches in a journal. The default value means unknown.
struct SequenceRange {
  Sequence oldest, newest;
  static SequenceRange Empty() {
    return {Sequence(std::numeric_limits<uint64_t>::max()), Sequence()};
  }
};

// Which spooled batches of a log this client has itself deleted, by removing the log's file.
struct OwnRemoval {
  Sequence through;
  int in_flight = 0;  // requests that may raise `through`
};

// What a spool directory has of one log.
struct SpoolBacklog {
  InodeId inode;
  std::string path;  // empty if unknown
  uint64_t records = 0, bytes = 0, refused_bytes = 0;
};

struct SpoolContents {
  uint64_t bytes = 0, batches = 0, files = 0;
  uint64_t provisional_files = 0;  // files whose batches wait for their path to be resolved
  uint64_t oldest_ns = 0;          // wall-clock write time of the oldest batch; 0 if none
  uint64_t unwritten_bytes = 0;    // bytes not yet written to the journal
  uint64_t unwritten_provisional_bytes = 0;  // those among them that belong to provisional inodes
  bool is_draining = false;     // the space that is left on the disk is needed for moves
  uint64_t loaded_records = 0;  // records given to appenders, and possibly sent
  uint64_t refused_records = 0, refused_files = 0, refused_bytes = 0;
  uint64_t usable_bytes = 0;  // see SpoolBudget::capacity
  uint64_t room_bytes = 0;    // see SpoolBudget::RoomFor
  bool is_erasing = false;    // the journal still has segments from before SpoolCore::Erase
  std::string last_refusal;   // the file and the cause of the last refusal; empty if none
  absl::Status error;         // the last error of the local disk
  SequenceRange held;  // sequence range in the spool, including delivered but unmarked batches
};

}  // namespace appendfs
