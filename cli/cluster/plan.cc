#include <sys/un.h>

#include <algorithm>
#include <filesystem>

#include "cli/cluster/cluster.h"
#include "cli/cluster/ports.h"
#include "cli/mounts/mounts.h"
#include "common/os/listen_sockets.h"
#include "common/str_cat.h"
#include "common/util/plural.h"

namespace appendfs::cli {
namespace {

constexpr int kDefaultMasters = 1;
constexpr int kDefaultChunkservers = 3;
constexpr int kPortStep = 10;

int PortOf(const ClusterProcess& process) {
  return std::atoi(process.address.c_str() + process.address.rfind(':') + 1);
}

// Returns an unused name for a new master. Skips the names of removed masters, because their data
// directories remain and cannot be reused.
std::string NameNextMaster(const ClusterLayout& layout, const std::string& dir) {
  for (int number = layout.Count("master") + 1;; ++number) {
    std::string name = StrCat("master", number);
    if (!layout.Find(name) && !WasRaftMember(StrCat(dir, "/", name))) return name;
  }
}

// Returns true if the data directory was prepared with an existing cluster, as by a restore.
bool HasContents(const std::string& data_dir) {
  std::error_code missing;
  return std::ranges::any_of(
      std::filesystem::directory_iterator(data_dir, missing),
      [](const auto& entry) { return entry.path().filename() != "lost+found"; });
}

// Inserts new masters after the existing ones and before the processes that depend on them.
void AddMasters(ClusterLayout& layout, const std::string& dir, const std::vector<int>& ports,
                const StartOptions& options) {
  const int have = layout.Count("master");
  const bool standalone = have + ports.size() == 1;
  const std::string there = layout.Masters();
  for (size_t i = 0; i < ports.size(); ++i) {
    const std::string name = standalone ? "master" : NameNextMaster(layout, dir);
    ClusterProcess master{.name = name,
                          .role = "master",
                          .address = LoopbackAddress(ports[i]),
                          .data_dir = StrCat(dir, "/", name)};
    if (options.chunk_bytes) master.options = {"--chunk-bytes", StrCat(*options.chunk_bytes)};
    const auto first = std::ranges::find(layout.processes, "master", &ClusterProcess::role);
    if (first != layout.processes.end()) {
      master.options = first->options;
      const auto join = std::ranges::find(master.options, "--join");
      if (join != master.options.end()) master.options.erase(join, join + 2);
      if (HasIdentities(layout))
        std::erase(master.options, kClosedFlag);
      else
        master.options.insert(master.options.end(),
                              {"--join", there.empty() ? first->address : there});
    } else if (options.closed.has_value() || !HasContents(master.data_dir)) {
      master.options.push_back(StrCat(kClosedFlag, options.closed.value_or(true) ? "" : "=false"));
    }
    layout.processes.insert(layout.processes.begin() + static_cast<ptrdiff_t>(have + i),
                            std::move(master));
  }
}

absl::Status AddServers(ClusterLayout& layout, const std::string& dir, int masters,
                        int chunkservers, const StartOptions& options) {
  const bool fresh = layout.processes.empty();
  const int new_masters = masters - layout.Count("master");
  const int have = layout.Count("chunkserver");
  int first = options.port;
  if (!fresh) {
    // New servers get ports above the highest one that this cluster uses.
    for (const ClusterProcess& process : layout.processes)
      if (process.role != "mount") first = std::max(first, PortOf(process) + kPortStep);
  }
  APPENDFS_ASSIGN_OR_RETURN(std::vector<int> ports, ChoosePorts(options.port == 0 ? 0 : first,
                                                                chunkservers - have + new_masters));
  auto port = ports.begin() + new_masters;
  AddMasters(layout, dir, {ports.begin(), port}, options);
  for (int i = have + 1; i <= chunkservers; ++i) {
    std::string name = StrCat("cs", i);
    ClusterProcess server{.name = name,
                          .role = "chunkserver",
                          .address = LoopbackAddress(*port++),
                          .data_dir = dir + "/" + name};
    // Each chunkserver simulates a separate host.
    const std::string rack =
        options.racks > 0 ? StrCat("rack=r", 1 + (i - 1) % options.racks, ",") : std::string();
    server.options = {"--domain", StrCat(rack, "host=", name)};
    for (int disk = 2; disk <= options.disks; ++disk)
      server.options.insert(server.options.end(),
                            {"--data-dir", StrCat(server.data_dir, ".disk", disk)});
    layout.processes.push_back(std::move(server));
  }
  return absl::OkStatus();
}

absl::Status AddMounts(ClusterLayout& layout, const StartOptions& options) {
  for (const std::string& wanted : options.mounts) {
    auto known = [&](const std::string& path) {
      return std::any_of(layout.processes.begin(), layout.processes.end(),
                         [&](const ClusterProcess& process) {
                           return process.role == "mount" && process.data_dir == path;
                         });
    };
    if (known(AbsolutePath(wanted))) continue;
    APPENDFS_ASSIGN_OR_RETURN(std::string path, PrepareMountPoint(wanted));
    ClusterProcess mount{.name = StrCat("mount", layout.Count("mount") + 1),
                         .role = "mount",
                         .data_dir = std::move(path)};
    if (!options.mount_options.empty()) mount.options = {"-o", options.mount_options};
    layout.processes.push_back(std::move(mount));
  }
  return absl::OkStatus();
}

}  // namespace

bool WasRaftMember(const std::string& data_dir) {
  std::error_code error;
  return std::filesystem::exists(data_dir + "/member", error);
}

absl::StatusOr<ClusterLayout> PlanCluster(ClusterLayout existing, const std::string& dir,
                                          const StartOptions& options) {
  const int have = existing.Count("chunkserver");
  const int wanted = options.chunkservers.value_or(have > 0 ? have : kDefaultChunkservers);
  if (wanted < have)
    return MakeError(v1::INVALID,
                     StrCat(dir, ": has ", Counted(have, "chunkserver"), " with data; ",
                            "start it with --chunkservers ", have, " or more"));
  if (wanted < 1) return MakeError(v1::INVALID, "a cluster needs at least one chunkserver");
  const int have_masters = existing.Count("master");
  const int masters = options.masters.value_or(have_masters > 0 ? have_masters : kDefaultMasters);
  if (masters < have_masters)
    return MakeError(v1::INVALID, StrCat(dir, ": has ", Counted(have_masters, "master"),
                                         "; to reduce the number, start it without --masters and "
                                         "run 'appendfs admin masters remove'"));
  // An existing even number is allowed: two are left after one of three was removed.
  if (masters % 2 == 0 && masters != have_masters)
    return MakeError(v1::INVALID, StrCat("--masters ", masters,
                                         ": use 1, 3 or 5; a quorum needs a majority, so an even "
                                         "number adds no fault tolerance"));
  if (options.chunk_bytes && !existing.processes.empty())
    return MakeError(
        v1::INVALID,
        StrCat(dir, ": the chunk size is fixed when a cluster is created; omit --chunk-bytes"));
  if (options.closed.value_or(false) && !existing.processes.empty() && !HasIdentities(existing))
    return MakeError(
        v1::INVALID,
        StrCat(dir,
               ": has an open cluster; start it without --closed, then run: appendfs admin close"));
  APPENDFS_RETURN_IF_ERROR(AddServers(existing, dir, masters, wanted, options));
  const std::string socket = StrCat(existing.processes.front().data_dir, "/admin.sock");
  if (HasIdentities(existing) && socket.size() >= sizeof(sockaddr_un::sun_path))
    return MakeError(v1::INVALID, StrCat(socket, ": the path is too long for the master's socket; ",
                                         "choose a shorter --dir"));
  APPENDFS_RETURN_IF_ERROR(AddMounts(existing, options));
  return existing;
}

}  // namespace appendfs::cli
