#pragma once

#include "client/appendfs.h"
#include "common/clock.h"

namespace appendfs {

// Finds a log by its id, which outlives its rotated files. The clients that a mount uses implement
// it beside Client. Thread-safe.
class LogAccess {
 public:
  virtual ~LogAccess() = default;

  // Returns the status of the log's current file, with a size as in Client::Lookup. A file that was
  // never rotated is its own log. Needs no request while the status is cached.
  virtual absl::StatusOr<FileStatus> StatLog(InodeId log) = 0;
  // Waits until the records that a client with a spool has for the log have completed, even those
  // of closed files. Returns false after the time that a healthy cluster may take, and at once if
  // the log has a backlog.
  virtual absl::StatusOr<bool> AwaitDelivery(InodeId log) = 0;
  // Returns when file data last arrived from any chunkserver, which tells a slow link from an
  // outage.
  virtual Duration LastDataReceived() = 0;
};

}  // namespace appendfs
