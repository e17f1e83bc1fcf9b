#pragma once

#include <map>
#include <string>
#include <utility>

#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

class FileSystem;

// The file `unfinished` of a spool: for each log, the start of a line that a program has synced
// before it was complete (docs/design/spool.md#synced-lines). The next mount turns it into a batch.
//
// Each line has a sequence number of its own, and every later batch of its log contains or follows
// it. So the line is dropped if the journal or the primary has a later batch, and an entry that
// is out of date does no harm. The file has the format of a journal segment without marks.
//
// Owned by the ClientSpool. Thread-safe; the calls block on the disk.
class UnfinishedLines {
 public:
  static constexpr char kFileName[] = "unfinished";

  struct Line {
    Sequence sequence;
    std::string bytes;
    uint64_t written_ns = 0;
  };
  using ByLog = std::map<InodeId, Line>;

  // Returns no lines if the file does not exist, and CHECKSUM_MISMATCH if it is damaged.
  static absl::StatusOr<ByLog> Read(FileSystem& disk, const std::string& spool);
  // Replaces the file durably, or removes it if there are no lines.
  static absl::Status Write(FileSystem& disk, const std::string& spool, const ByLog& lines);

  UnfinishedLines(FileSystem& disk, std::string spool, ByLog lines)
      : disk_(disk), spool_(std::move(spool)), lines_(std::move(lines)) {}

  // Replaces the log's line. All earlier batches of the log must be durable.
  absl::Status Save(InodeId log, Line line);
  // Call these once the records that contain the lines are durable.
  absl::Status Erase(InodeId log, Sequence sequence);
  absl::Status Clear();
  bool Has(InodeId log, Sequence sequence) const;
  ByLog All() const;

 private:
  FileSystem& disk_;
  const std::string spool_;
  // Held while the file is written, so that an older state never replaces a newer one.
  mutable absl::Mutex mutex_;
  ByLog lines_ ABSL_GUARDED_BY(mutex_);
  bool is_outdated_ ABSL_GUARDED_BY(mutex_) = false;  // the file may still have an erased line
};

}  // namespace appendfs
