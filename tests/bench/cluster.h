#pragma once

#include <sys/types.h>

#include <filesystem>
#include <string>
#include <vector>

namespace appendfs::bench {

// Runs a cluster of one master, some chunkservers and two mounts for the lifetime of this object.
class Cluster {
 public:
  // `options` are extra arguments for `appendfs cluster start`. The cluster has `directory` to
  // itself.
  Cluster(const std::filesystem::path& stage, const std::filesystem::path& directory,
          const std::string& options = "", int chunkservers = 3);
  ~Cluster();
  Cluster(const Cluster&) = delete;

  std::string Master() const;  // HOST:PORT
  // Returns the CPU time that the cluster's processes and this process have used.
  double CpuSeconds() const;

 private:
  const std::string command_;
  const std::filesystem::path directory_;
  std::vector<pid_t> processes_;

 public:
  const std::filesystem::path mount, mount2;
};

}  // namespace appendfs::bench
