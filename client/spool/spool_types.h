#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>

#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

struct SpoolOptions {
  uint64_t limit_bytes = 10ull << 30;    // what the journal may take of the disk
  uint64_t segment_bytes = 64ull << 20;  // about where a file of it ends; less in a small spool
  // Of one file: with its appender, or shipped and not marked so on disk. Chunks remember 64
  // batches of a client. A disk that takes no marks is no reason to send no more.
  size_t window_batches = 48;
  uint64_t window_bytes = 1ull << 20;   // with its appender; one batch may be larger
  uint64_t loaded_bytes = 64ull << 20;  // the same of all files, but for the first batch of each
  // Between writes that nobody waits for: each costs a sync of the local disk.
  Duration pace = std::chrono::milliseconds(100);
  uint64_t write_bytes = 4ull << 20;  // from here on a write need not wait for company
};

// What an earlier client has left of a file.
struct SpoolLeft {
  InodeId inode;
  Sequence newest;
  uint64_t bytes = 0;
};

// The sequence numbers of the batches in a journal. The default says nothing about them.
struct SequenceRange {
  Sequence oldest, newest;
  static SequenceRange Empty() {
    return {Sequence(std::numeric_limits<uint64_t>::max()), Sequence()};
  }
};

struct SpoolContents {
  uint64_t bytes = 0, batches = 0, files = 0;
  uint64_t oldest_ns = 0;        // when the oldest was written, by the wall clock; 0: none
  uint64_t unwritten_bytes = 0;  // the disk does not have them yet
  uint64_t loaded_records = 0;   // with appenders: perhaps sent
  uint64_t refused_records = 0, refused_files = 0;
  absl::Status trouble;  // of the local disk
  SequenceRange held;    // including batches that are delivered but not yet marked so on disk
};

}  // namespace appendfs
