#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

class FileSystem;

// The file `unfinished` of a spool: for each log, the start of a line that its program has not
// completed yet (docs/design/spool.md#unfinished-lines). The next mount turns it into a batch.
//
// Each line has a sequence number of its own, and every later batch of its log contains or follows
// it. So the line is dropped if the journal or the primary has a later batch, and an entry that
// is out of date does no harm. The file has the format of a journal segment without marks. A line
// counts as one record there if it was synced, and otherwise as none.
//
// Owned by the ClientSpool. Thread-safe; the calls that change lines block on the disk.
class UnfinishedLines {
 public:
  static constexpr char kFileName[] = "unfinished";

  struct Line {
    Sequence sequence;
    std::string bytes;
    uint64_t written_ns = 0;
    bool is_synced = false;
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
  struct Change {
    InodeId log;
    Sequence before;  // of the line to replace, or unset if the log has none
    Line line;        // without bytes, the log's line is erased
  };
  // Makes all changes with one write, and repeats a write that has failed. Skips a log that has got
  // another line meanwhile. All earlier batches of the logs must be durable.
  absl::Status Apply(std::vector<Change> changes);
  // Call it once the records that contain the lines are durable.
  absl::Status Clear();
  ByLog All() const;
  // Returns the sequence number of each log's line.
  std::map<InodeId, Sequence> Sequences() const;
  std::vector<InodeId> SyncedLogs() const;

 private:
  absl::Status Flush() ABSL_LOCKS_EXCLUDED(mutex_);

  FileSystem& disk_;
  const std::string spool_;
  // Held while the file is written, so that an older state never replaces a newer one.
  absl::Mutex write_mutex_ ABSL_ACQUIRED_BEFORE(mutex_);
  uint64_t written_version_ ABSL_GUARDED_BY(write_mutex_) = 0;
  mutable absl::Mutex mutex_;
  ByLog lines_ ABSL_GUARDED_BY(mutex_);
  uint64_t version_ ABSL_GUARDED_BY(mutex_) = 0;  // counts the changes of `lines_`
};

}  // namespace appendfs
