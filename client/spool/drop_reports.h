#pragma once

#include <deque>
#include <string>

#include "client/spool/spool_side_files.h"
#include "common/status.h"
#include "proto/master.pb.h"

namespace appendfs {

// The dropped backlogs that the master has not audited yet. A backlog may be dropped during an
// outage, so they are kept in DIR/dropped: one v1::DroppedBacklog per line, in base64. Owned by the
// ClientSpool; not thread-safe.
class DropReports {
 public:
  // Loads the reports that an earlier client has left.
  DropReports(FileSystem& disk, const std::string& spool);

  void Add(v1::DroppedBacklog report);
  bool empty() const { return reports_.empty(); }
  const v1::DroppedBacklog& oldest() const { return reports_.front(); }
  void RemoveOldest();
  // Makes the changes durable. After a failure, the next call tries again.
  void Save();

 private:
  SpoolSideFiles files_;
  std::deque<v1::DroppedBacklog> reports_;
  bool has_changed_ = false;
};

}  // namespace appendfs
