#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>

#include "cli/mounts/local_mounts.h"
#include "common/status.h"

namespace appendfs::cli {

// The data that was written to a mount, and would be lost with this host.
struct Undelivered {
  std::string directory;  // the spool; empty if the mount has none
  uint64_t spooled_bytes = 0;
  uint64_t memory_bytes = 0;  // queued records and incomplete lines
  uint64_t refused_bytes = 0;
  bool has_refused = false;  // an older daemon does not report their size
  bool is_running = false;   // a daemon is still trying to deliver
  std::string cause;         // why the spool is not draining, if that is known
  std::string doubt;         // why there may be more; empty if the numbers are complete

  uint64_t waiting_bytes() const { return spooled_bytes + memory_bytes; }
};

// Returns what a running daemon reports.
Undelivered UndeliveredOf(const MountReport& report);
// Reads the spool of a daemon that has exited. `last` is its report from before the unmount, which
// misses the records that it spooled or delivered while it shut down.
Undelivered FindAfterExit(uid_t owner, const v1::GetMountStatsResponse& last);
// Reads the mount point's default spool, unless it is `current`. An earlier mount with other
// options may have left lines there.
Undelivered FindInDefaultSpool(uid_t owner, const std::string& mountpoint,
                               const std::string& current);
// Returns what is left in the first spool that the mount point has stopped using since the boot.
Undelivered FindInEarlierSpools(uid_t owner, const std::string& mountpoint);
// Finds and reads the spool of a daemon that does not respond.
Undelivered FindAbandoned(uid_t owner, const std::string& mountpoint);

// Returns OK if nothing is left. Errors: TIMED_OUT if records are waiting, NOT_PERMITTED if some
// were refused, IN_DOUBT.
absl::Status CheckDelivered(const std::string& mountpoint, const Undelivered& left);

}  // namespace appendfs::cli
