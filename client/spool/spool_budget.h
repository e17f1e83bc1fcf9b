#pragma once

#include <cstdint>

#include "client/spool/spool_types.h"

namespace appendfs {

// Decides how much a spool directory may hold, and which log may add to it (docs/design/spool.md).
// A value without I/O, which the spool computes again after each step.
class SpoolBudget {
 public:
  struct Usage {
    uint64_t record_bytes = 0, record_files = 0;  // the journal and refused/
    uint64_t other_bytes = 0;                     // the directory's other files
  };
  // The bytes or the inodes of the spool's disk. A total of 0 means unknown or unlimited.
  struct DiskSpace {
    uint64_t total = 0, available = 0;
  };
  // What a log has in the directory.
  struct Holding {
    uint64_t bytes = 0;          // of all logs with its path, in the journal and in refused/
    uint64_t refused_bytes = 0;  // of this log alone
  };
  // A record that a writer wants to queue. Queued records count, because the spool cannot reject
  // them once their writes have returned.
  struct Write {
    uint64_t bytes = 0;
    uint64_t queued_by_log = 0, queued_by_all = 0;
    uint64_t unwritten = 0;    // the part of `queued_by_all` that is waiting for the disk
    bool is_at_quota = false;  // the log's quota is used up, or nearly so
    bool has_name = false;     // the master has confirmed that the log is not removed
  };
  enum class Admission {
    kAccept,
    kOnlyDirect,  // over its share: accept the record only if it will probably bypass the disk
    kWait,
    kReject,  // the log has filled refused/, and may still be removed
  };

  SpoolBudget() = default;
  SpoolBudget(const SpoolOptions& options, const Usage& usage, DiskSpace bytes, DiskSpace inodes);

  // Returns true if a log can have reached this size only outside the reserve.
  bool IsLarge(uint64_t bytes) const { return bytes > capacity_ / 32; }
  // Call it once for each path that IsLarge.
  void AddLarge(uint64_t bytes) { large_bytes_ += bytes; }

  // Returns true if the record is accepted whichever log it belongs to.
  bool FitsCommonPart(const Write& write) const;
  Admission Admit(const Holding& log, const Write& write) const;
  // Returns true if `dead_bytes` of delivered records take too much of the reserve.
  bool NeedsCompaction(uint64_t dead_bytes) const;

  // Returns the limit on Usage::record_bytes.
  uint64_t capacity() const { return capacity_; }
  // Returns what `bytes` in so many batches can grow to, if the next batches are as large. Small
  // batches leave much of the capacity to the journal's headers.
  uint64_t RoomFor(uint64_t bytes, uint64_t batches) const;
  bool is_full() const { return used_bytes_ >= capacity_; }
  uint64_t segment_bytes() const { return segment_bytes_; }
  bool allows_refused_file() const { return allows_refused_file_; }

 private:
  uint64_t limit_bytes_ = 0, capacity_ = 0, segment_bytes_ = 0;
  uint64_t used_bytes_ = 0, large_bytes_ = 0;
  uint64_t available_bytes_ = 0;  // on the disk
  bool allows_refused_file_ = true;
};

}  // namespace appendfs
