#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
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
  bool has_refused = false;       // also for records that are listed as lost or as duplicates
  bool is_running = false;        // a daemon is still trying to deliver
  std::string cause;              // why the spool is not draining, if that is known
  std::string doubt;              // why there may be more; empty if the numbers are complete
  bool has_open_session = false;  // the leader still expects reports from the spool

  uint64_t waiting_bytes() const { return spooled_bytes + memory_bytes; }
};

// What `appendfs umount` has seen of a mount.
struct MountEnd {
  enum class Daemon {
    kRunning,       // it serves this mount point or another, or does not respond and stays mounted
    kExited,        // it has exited in an orderly way
    kKilled,        // it was killed, or there is no sign of an orderly exit
    kUnresponsive,  // it did not respond, and its mount is gone
  };
  Daemon daemon = Daemon::kRunning;
  MountReport report;         // the last one; without stats if the daemon has never responded
  bool is_final = false;      // --wait: the host may be destroyed, so any doubt is an error
  std::string writable_at{};  // describes the other locations of the mount that accept writes
};

// Returns what a running daemon reports.
Undelivered UndeliveredOf(const MountReport& report);
// Examines each spool that the mount point has used since the boot, and the default one. Returns
// the first that has something left, or else that of the last daemon.
Undelivered FindUndelivered(const MountEnd& end);

// Records that a mount has ended with all lines delivered, until the next mount or boot.
void RecordDelivery(const std::string& mountpoint, const std::string& spool);
// Returns that mount's end, or nullopt if there is no such record.
std::optional<MountEnd> FindRecordedDelivery(const std::string& mountpoint);

// Returns OK if nothing is left. Errors: TIMED_OUT if records are waiting, NOT_PERMITTED if some
// were refused, IN_DOUBT.
absl::Status CheckDelivered(const std::string& mountpoint, const Undelivered& left);

}  // namespace appendfs::cli
