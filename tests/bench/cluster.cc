#include "tests/bench/cluster.h"

#include <unistd.h>

#include <cstdlib>
#include <ctime>
#include <fstream>
#include <iostream>
#include <iterator>
#include <stdexcept>

namespace appendfs::bench {
namespace {

std::string Quoted(const std::filesystem::path& path) { return "'" + path.string() + "'"; }

// Returns the processes that have a path below `directory` on their command line.
std::vector<pid_t> ProcessesOf(const std::filesystem::path& directory) {
  std::vector<pid_t> found;
  for (const auto& entry : std::filesystem::directory_iterator("/proc")) {
    std::ifstream file(entry.path() / "cmdline");
    const std::string command(std::istreambuf_iterator<char>(file), {});
    if (command.find(directory.string() + "/") != std::string::npos)
      found.push_back(std::atoi(entry.path().filename().c_str()));
  }
  return found;
}

// Does not use /proc, which counts in steps of 10 ms: short rounds would be all noise.
double CpuSecondsOf(pid_t process) {
  clockid_t clock = 0;
  timespec used = {};
  if (clock_getcpuclockid(process, &clock) != 0 || clock_gettime(clock, &used) != 0)
    throw std::runtime_error("process " + std::to_string(process) + " has ended");
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

}  // namespace

Cluster::Cluster(const std::filesystem::path& stage, const std::filesystem::path& directory,
                 const std::string& options, int chunkservers)
    : command_(Quoted(stage / "bin" / "appendfs") + " cluster "),
      directory_(directory),
      mount(directory / "m1"),
      mount2(directory / "m2") {
  const std::string start = command_ + "start --chunkservers " + std::to_string(chunkservers) +
                            " --port 0 --dir " + Quoted(directory_) + " --mount " + Quoted(mount) +
                            " --mount " + Quoted(mount2) + " " + options + " >&2";
  if (std::system(start.c_str()) != 0) throw std::runtime_error("failed: " + start);
  processes_ = ProcessesOf(directory_);
  std::erase(processes_, 0);  // aliases of this process, such as /proc/self
  processes_.push_back(getpid());
}

double Cluster::CpuSeconds() const {
  double seconds = 0;
  for (const pid_t process : processes_) seconds += CpuSecondsOf(process);
  return seconds;
}

Cluster::~Cluster() {
  const std::string stop = command_ + "stop --dir " + Quoted(directory_) + " >&2";
  if (std::system(stop.c_str()) != 0) std::cerr << "failed: " << stop << "\n";
}

// Parses the address from the output of `appendfs cluster env`.
std::string Cluster::Master() const {
  const std::filesystem::path env_file = directory_ / "env";
  const std::string command =
      command_ + "env --dir " + Quoted(directory_) + " >" + Quoted(env_file);
  std::string line;
  if (std::system(command.c_str()) != 0 || !std::getline(std::ifstream(env_file), line))
    throw std::runtime_error("failed: " + command);
  return line.substr(line.find('=') + 1);
}

}  // namespace appendfs::bench
