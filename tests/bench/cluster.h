#pragma once

#include <sys/types.h>

#include <filesystem>
#include <string>
#include <vector>

namespace appendfs::bench {

// A cluster of one master and three chunkservers with two mounts, alive as long as this object.
class Cluster {
 public:
  // `options`: more of them for `appendfs cluster start`. `directory` is its own.
  Cluster(const std::filesystem::path& stage, const std::filesystem::path& directory,
          const std::string& options = "");
  ~Cluster();
  Cluster(const Cluster&) = delete;

  std::string Master() const;  // HOST:PORT
  // What its processes and this one have used.
  double CpuSeconds() const;

 private:
  const std::string command_;
  const std::filesystem::path directory_;
  std::vector<pid_t> processes_;

 public:
  const std::filesystem::path mount, mount2;
};

}  // namespace appendfs::bench
