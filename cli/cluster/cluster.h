#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/cluster/identities.h"
#include "cli/cluster/layout.h"
#include "cli/cluster/process.h"

namespace appendfs::cli {

struct StartOptions {
  std::optional<int> masters;       // number of masters; default: the existing number, or 1
  std::optional<int> chunkservers;  // number of chunkservers; default: the existing number, or 3
  int disks = 1;                    // data directories per new chunkserver
  int racks = 0;                    // racks to spread new chunkservers over; 0 for none
  std::vector<std::string> mounts;  // mount points to add
  std::string mount_options;        // -o options of the new mounts
  int port = 9400;                  // first port of a new cluster; 0 picks free ports
  std::optional<uint64_t> chunk_bytes;  // chunk size of a new cluster
  std::optional<bool> closed;  // whether a new cluster requires authentication; default: true
};

struct ProcessReport {
  ClusterProcess process;
  // The process state: running, paused, dead (exited unexpectedly), stopped or unmounted.
  std::string state;
};

// Returns `existing`, which is empty for a new cluster, extended by the processes that `options`
// request, and chooses their ports. Returns INVALID for fewer masters or chunkservers than exist,
// an even number of masters, --closed on an existing open cluster, or a directory whose path is too
// long for a closed cluster's sockets. Also returns the errors of
// `ChoosePorts` and `PrepareMountPoint`.
absl::StatusOr<ClusterLayout> PlanCluster(ClusterLayout existing, const std::string& dir,
                                          const StartOptions& options);

// Returns true if the master with this data directory has been a member of a Raft group.
bool WasRaftMember(const std::string& data_dir);

// Returns the state of each process of the cluster in `dir`, or NO_ENTRY if there is no cluster.
// Needs no lock.
absl::StatusOr<std::vector<ProcessReport>> ReportCluster(const std::string& dir);

// Starts and stops the processes of the local cluster in one directory. Holds DIR/cluster.lock for
// its lifetime. Every wait has a timeout. Not thread-safe.
class Cluster {
 public:
  // Returns NOT_READY if another command holds the lock, and NO_ENTRY if there is no cluster and
  // `create` is false.
  static absl::StatusOr<Cluster> Lock(const std::string& dir, bool create,
                                      std::chrono::milliseconds wait);
  Cluster(Cluster&& other) noexcept;
  ~Cluster();

  // Starts the processes that are not running, then waits until the masters serve, the master sees
  // every chunkserver as alive, and every mount is mounted. On failure, stops the processes that
  // this call started; the error names the failed process and ends with the last lines of its log.
  // A master that exits because it was removed is dropped from the layout and is not a failure.
  absl::Status Start(const StartOptions& options);
  // Stops mounts, then chunkservers, then masters, and kills processes that do not exit. Returns an
  // error that names any process that is left.
  absl::Status Stop();
  // Sends a signal; for SIGKILL, waits until the process is gone.
  absl::Status Signal(std::string_view name, int signal_number);
  // Stops one process if it is running, and starts it again as `Start` does.
  absl::Status Restart(std::string_view name);

  // Returns the comma-separated addresses of the masters.
  std::string MasterAddress() const { return layout_.Masters(); }
  const std::string& dir() const { return dir_; }
  // Explains what does not work although `Start` or `Restart` succeeded. Usually empty.
  const std::string& warning() const { return warning_; }
  // Returns the identity file for commands, or an empty string if the cluster has no identities.
  std::string OperatorFile() const {
    return HasIdentities(layout_) ? identities_.OperatorFile() : "";
  }

 private:
  Cluster(std::string dir, int lock_fd, std::chrono::milliseconds wait)
      : dir_(std::move(dir)), wait_(wait), lock_fd_(lock_fd), identities_(dir_) {}

  absl::Status StartMasters(const StartOptions& options, std::vector<std::string>& started);
  absl::Status StartRole(std::string_view role, std::vector<std::string>& started);
  absl::Status Launch(ClusterProcess& process);
  absl::StatusOr<std::vector<std::string>> Admit(const ClusterProcess& process);
  // Waits until `ready` returns true. Fails if the process exits or the wait times out.
  absl::Status Await(const ClusterProcess& process, const std::function<bool()>& ready);
  absl::Status WaitReady(const ClusterProcess& process,
                         std::chrono::steady_clock::time_point launched);
  bool WasRemoved(const ClusterProcess& master);
  void Drop(const std::string& name, std::vector<std::string>& started);
  bool IsReady(const ClusterProcess& process, std::chrono::steady_clock::time_point launched);
  absl::Status StopAll(const std::vector<ClusterProcess*>& processes);
  absl::StatusOr<ClusterProcess*> FindProcess(std::string_view name);
  absl::Status Save() { return SaveLayout(dir_, layout_); }

  const std::string dir_;
  const std::chrono::milliseconds wait_;  // timeout for one process to become ready
  int lock_fd_;
  ClusterIdentities identities_;
  ClusterLayout layout_;
  std::string warning_;
};

}  // namespace appendfs::cli
