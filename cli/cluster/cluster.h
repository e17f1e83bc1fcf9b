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
  std::optional<int> masters;           // default: 1, or what the directory has
  std::optional<int> chunkservers;      // default: 3, or what the directory has
  int disks = 1;                        // data directories of each new chunkserver
  int racks = 0;                        // that new chunkservers are spread over; 0: none named
  std::vector<std::string> mounts;      // mount points, besides those it has
  std::string mount_options;            // for -o of the new ones
  int port = 9400;                      // first port of a new cluster; 0: any free ones
  std::optional<uint64_t> chunk_bytes;  // of a new cluster's chunks
  bool closed = false;                  // a new cluster lets in only who has an identity
};

struct ProcessReport {
  ClusterProcess process;
  std::string state;  // running, paused, dead (it was not stopped), stopped, unmounted
};

// The layout `options` ask for, from what is there (nothing on a new cluster).
// Ports of new processes are chosen here. Errors: INVALID (fewer masters or chunkservers
// than there are, an even number of masters, an open cluster that should be closed), those
// of ChoosePorts and PrepareMountPoint.
absl::StatusOr<ClusterLayout> PlanCluster(ClusterLayout existing, const std::string& dir,
                                          const StartOptions& options);

// Whether a master with this data directory has been one of several.
bool WasOneOfSeveral(const std::string& data_dir);

// What runs in `dir`. Needs no lock. Error: NO_ENTRY.
absl::StatusOr<std::vector<ProcessReport>> ReportCluster(const std::string& dir);

// Changes what runs in one directory. Holds DIR/cluster.lock while it lives;
// used from one thread. Every wait is bounded.
class Cluster {
 public:
  // Error: NOT_READY if another command holds the lock; NO_ENTRY unless
  // `create`.
  static absl::StatusOr<Cluster> Lock(const std::string& dir, bool create,
                                      std::chrono::milliseconds wait);
  Cluster(Cluster&& other) noexcept;
  ~Cluster();

  // Starts what does not run, and waits until the masters serve, every
  // chunkserver is alive at the master and every mount is mounted. If that
  // fails, what this call started is stopped again; the error says which
  // process failed and ends with its log's last lines. A master that ends because
  // it was removed is part of this cluster no more, and no failure.
  absl::Status Start(const StartOptions& options);
  // Unmounts, then stops chunkservers, then masters; kills what does not
  // react. All of it is gone afterwards, or an error names what is not.
  absl::Status Stop();
  // Sends a signal; for SIGKILL, waits until the process is gone.
  absl::Status Signal(std::string_view name, int signal_number);
  // Stops one process, if it runs, and starts it again as Start does.
  absl::Status Restart(std::string_view name);

  // Of several masters, their addresses separated by commas.
  std::string MasterAddress() const { return layout_.Masters(); }
  const std::string& dir() const { return dir_; }
  // Why the cluster does not serve although Start or Restart succeeded; usually empty.
  const std::string& warning() const { return warning_; }
  // Who commands are to a cluster that has identities; empty: it has none.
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
  // Until `ready`, or it has ended.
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
  const std::chrono::milliseconds wait_;  // for one process to become ready
  int lock_fd_;
  ClusterIdentities identities_;
  ClusterLayout layout_;
  std::string warning_;
};

}  // namespace appendfs::cli
