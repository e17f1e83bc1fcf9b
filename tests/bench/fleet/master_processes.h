#pragma once

#include <sys/types.h>

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/admin.pb.h"

namespace appendfs::bench {

// Three appendfs-master processes on loopback. They end with the thread that starts them. Methods
// throw on errors. Not thread-safe.
class MasterProcesses {
 public:
  static constexpr size_t kCount = 3;

  MasterProcesses(const std::filesystem::path& stage, std::filesystem::path directory);

  const std::vector<std::string>& addresses() const { return addresses_; }
  std::string DataDirectory(size_t master) const;

  // The masters other than the first join it when their data directory is empty.
  void Start(size_t master);
  void Kill(size_t master);
  void KillAll();

  // Returns the leader, once `count` masters vote and keep up. A standalone master counts as one.
  std::optional<size_t> FindLeader(size_t count) const;
  // Returns true if the master is the leader and has left safe mode.
  bool HasLeftSafeMode(size_t master) const;
  v1::GetStatusResponse Status(size_t leader) const;
  // Asks how many chunks a drain of the server still has to move.
  void CheckDrain(size_t leader, const std::string& server) const;

  double CpuSeconds(size_t master) const;
  // Returns the resident memory, without the pages of the program and other files.
  double MemoryBytes(size_t master) const { return StatusBytes(master, "RssAnon:"); }
  double PeakMemoryBytes(size_t master) const { return StatusBytes(master, "VmHWM:"); }

 private:
  // Returns a size from the master's /proc/PID/status.
  double StatusBytes(size_t master, std::string_view field) const;

  const std::filesystem::path program_, directory_;
  std::vector<std::string> addresses_;
  std::vector<pid_t> pids_ = std::vector<pid_t>(kCount);  // 0 if the master is not running
};

}  // namespace appendfs::bench
