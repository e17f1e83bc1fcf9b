#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/append/appender.h"
#include "tests/sim/history.h"
#include "tests/sim/mount_daemon.h"
#include "tests/sim/sim_file_system.h"
#include "tests/sim/world.h"

namespace appendfs::sim {

struct WorkloadOptions {
  static constexpr Duration kMinInterval = milliseconds(2);
  int files = 3;
  size_t record_bytes = 200;  // approximate maximum
  Duration interval = milliseconds(8);
  double conditional = 0.1;
  int readers = 1;
  bool spools = false;            // each client has a spool that survives its crashes
  bool locks = false;             // the first file is written only under an exclusive lock
  bool has_rare_lockers = false;  // most hosts take that lock only every few seconds
  bool mounts = false;            // programs write through a MountDaemon
};

// A simulated client. It runs the product's session and appenders, a write workload on top of them,
// and readers that verify what all clients write.
class ClientNode {
 public:
  ClientNode(World& world, std::string name, const WorkloadOptions& workload);
  ~ClientNode();

  void Start();
  // Kills the process, and a mount's keeper and programs. With `power`, its disk also loses
  // unsynced data.
  void Crash(bool power = false);
  // Kills only a mount's daemon: between two events, at a store to the keeper's memory, or in the
  // middle of its disk operations. The keeper starts the next one.
  void KillDaemonSoon();
  // Stops writing new records.
  void StopWriting() { writing_ = false; }
  // Makes this client a mere reader until then.
  void PauseWriting(Duration until) { writes_paused_until_ = until; }
  bool has_lock() const;
  // Makes this client keep the lock until then, once it has it.
  void KeepLock(Duration until) { keeps_lock_until_ = until; }
  bool idle() const;  // all appends have completed and the spool is empty
  // Return when the oldest unanswered append began, and since when reads of some file's end have
  // kept failing. Both are the current time if nothing is stalled.
  Duration appends_stalled_since() const;
  Duration reads_stalled_since() const;

  Host host;
  SimFileSystem disk;

 private:
  class SimAppendStream;
  class SimAppendStreams;
  class Process;
  friend class Process;

  void EndProcess();
  void KillDaemon();
  void StartSoon();
  void OnStore();
  // Sometimes ends the daemon or the host while a pending path's records move.
  void DisruptMove();

  World& world_;
  const WorkloadOptions workload_;
  bool writing_ = true;
  Duration writes_paused_until_{};
  Duration keeps_lock_until_{};
  MountHost mount_;
  uint64_t stores_until_kill_ = 0;  // 0 if no such kill is planned
  std::unique_ptr<Process> process_;
};

}  // namespace appendfs::sim
