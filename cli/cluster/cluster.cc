#include "cli/cluster/cluster.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <utility>

#include "absl/strings/ascii.h"
#include "cli/admin/masters_list.h"
#include "cli/cluster/directory_check.h"
#include "cli/cluster/programs.h"
#include "cli/mounts/mounts.h"
#include "cli/support/master_admin_client.h"
#include "client/appendfs.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kMasterTimeout{2};
constexpr std::chrono::seconds kKillWait{10};
// How long a mount may take to stop. Longer than the 30 s for which a mount tries to flush before
// it exits.
constexpr std::chrono::seconds kUnmountWait{45};
constexpr std::chrono::seconds kStopWait{20};
constexpr int kLogLines = 15;
constexpr char kLockName[] = "cluster.lock";

ProcessIdentity IdentityOf(const ClusterProcess& process) {
  return {process.pid, process.start_time};
}

bool Gone(const ClusterProcess& process) {
  return StateOf(IdentityOf(process)) == ProcessState::kGone;
}

bool IsNumber(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), absl::ascii_isdigit);
}

// Returns true for a data directory of a cluster, such as "master", "master2" or "cs1". It may
// exist before the cluster does, as the mount point of a disk.
bool IsDataDirectory(const std::filesystem::directory_entry& entry) {
  const std::string name = entry.path().filename();
  std::error_code error;
  return entry.is_directory(error) &&
         (name == "master" || (name.starts_with("master") && IsNumber(name.substr(6))) ||
          (name.starts_with("cs") && IsNumber(name.substr(2))));
}

// Requires that a new cluster has a directory to itself, so that it is safe to stop and delete. The
// directory must be empty or contain prepared data directories.
absl::Status CheckDirectoryIsUnused(const std::string& dir) {
  std::error_code error;
  if (std::filesystem::exists(LayoutPath(dir), error)) return absl::OkStatus();
  std::string other;
  for (const auto& entry : std::filesystem::directory_iterator(dir, error)) {
    if (IsDataDirectory(entry)) return absl::OkStatus();
    const std::string name = entry.path().filename();
    // A concurrent `cluster start` may have just created the log directory and the lock file.
    const bool begun = name == "log" || name == kLockName;
    if (!begun && !(entry.is_directory(error) && std::filesystem::is_empty(entry, error)))
      other = name;
  }
  if (!other.empty())
    return MakeError(v1::INVALID, StrCat(dir, ": has other files ('", other,
                                         "') and no cluster; choose a new or empty directory"));
  return absl::OkStatus();
}

// Changes the owner of "/" from root to the given user, so that a non-root user can write to the
// cluster that it started.
absl::Status ChownRoot(const std::string& master, const std::string& identity, uint32_t uid,
                       uint32_t gid) {
  ClientOptions options;
  options.master = master;
  options.identity = identity.empty() ? "none" : identity;
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<Client> client,
                            Client::Connect(std::move(options)));
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus root, client->Resolve("/"));
  if (root.uid != 0) return absl::OkStatus();
  AttributeChange owner;
  owner.uid = uid;
  owner.gid = gid;
  return client->SetAttributes(root.inode, owner).status();
}

// Returns true if the master that sent `list` reports that it was rolled back.
bool IsRefused(const v1::ListMastersResponse& list) {
  return std::ranges::any_of(list.masters(), [&](const v1::MasterState& one) {
    return one.member().member_id() == list.self() && one.rolled_back();
  });
}

// Returns true if the master serves standalone, or is a voter and knows the leader; from then on
// another master may be stopped safely. With an even number of masters one stays a learner, which
// also counts as ready. `running` is the number of running masters in this cluster. A rolled-back
// master never becomes ready, so it is left running and `warning` is set.
bool IsMasterReady(const std::string& address, int running, const CallOptions& calls,
                   std::string& warning) {
  const MasterAdminClient master(address, calls);
  const absl::StatusOr<v1::ListMastersResponse> list = master.Call(v1::ListMastersRequest());
  if (list.ok() && IsRefused(*list)) {
    warning = StrCat("master ", address, " is refused because its data directory is an old copy: ",
                     "see 'appendfs admin status'");
    return true;
  }
  if (!list.ok() || list->incarnation() == 0) return false;
  if (list->masters().empty()) return master.Call(v1::GetStatusRequest()).ok();
  int voters = 0;
  bool votes = false, has_leader = false;
  for (const v1::MasterState& one : list->masters()) {
    voters += one.member().votes();
    votes = votes || (one.member().member_id() == list->self() && one.member().votes());
    has_leader = has_leader || one.leads();
  }
  const int masters = list->masters_size();
  const bool is_extra_learner = masters >= running && masters % 2 == 0 && voters == masters - 1;
  return has_leader && (votes || is_extra_learner);
}

std::string StateName(const ClusterProcess& process) {
  if (process.pid == 0) return "stopped";
  switch (StateOf(IdentityOf(process))) {
    case ProcessState::kGone: return "dead";
    case ProcessState::kPaused: return "paused";
    case ProcessState::kRunning: break;
  }
  if (StateOf(WorkerOf(IdentityOf(process))) == ProcessState::kPaused) return "paused";
  if (process.role == "mount" && !IsFuseMounted(process.data_dir)) return "unmounted";
  return "running";
}

}  // namespace

absl::StatusOr<std::vector<ProcessReport>> ReportCluster(const std::string& dir) {
  APPENDFS_ASSIGN_OR_RETURN(ClusterLayout layout, LoadLayout(dir));
  std::vector<ProcessReport> reports;
  for (ClusterProcess& process : layout.processes) {
    std::string state = StateName(process);
    reports.push_back({std::move(process), std::move(state)});
  }
  return reports;
}

absl::StatusOr<Cluster> Cluster::Lock(const std::string& dir, bool create,
                                      std::chrono::milliseconds wait) {
  std::error_code error;
  APPENDFS_RETURN_IF_ERROR(create ? MakeClusterDirectory(dir) : CheckClusterDirectory(dir));
  if (create) {
    APPENDFS_RETURN_IF_ERROR(CheckDirectoryIsUnused(dir));
    std::filesystem::create_directories(dir + "/log", error);
  }
  if (error) return ErrnoError("make directory", dir + "/log", error.value());
  std::string absolute = std::filesystem::canonical(dir, error).string();
  if (error) return ErrnoError("open", dir, error.value());
  absl::StatusOr<ClusterLayout> layout = LoadLayout(absolute);
  if (!layout.ok() && !(create && HasReason(layout.status(), v1::NO_ENTRY))) return layout.status();

  std::string lock = StrCat(absolute, "/", kLockName);
  int fd = open(lock.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
  if (fd < 0) return ErrnoError("open", lock, errno);
  Cluster cluster(absolute, fd, wait);
  if (!WaitUntil([&] { return flock(fd, LOCK_EX | LOCK_NB) == 0; }, wait))
    return MakeError(
        v1::NOT_READY,
        StrCat(lock,
               ": another cluster command is running in this directory; wait for it to finish"));
  // Read the layout again, because the command that held the lock may have changed it.
  layout = LoadLayout(absolute);
  if (layout.ok()) cluster.layout_ = *std::move(layout);
  return cluster;
}

Cluster::Cluster(Cluster&& other) noexcept
    : dir_(other.dir_),
      wait_(other.wait_),
      lock_fd_(std::exchange(other.lock_fd_, -1)),
      identities_(std::move(other.identities_)),
      layout_(std::move(other.layout_)) {}

Cluster::~Cluster() {
  if (lock_fd_ >= 0) close(lock_fd_);
}

absl::StatusOr<ClusterProcess*> Cluster::FindProcess(std::string_view name) {
  ClusterProcess* process = layout_.Find(name);
  if (process) return process;
  return MakeError(v1::NO_ENTRY,
                   StrCat(name, ": no such process in ", dir_, "; it has ", layout_.Names()));
}

absl::Status Cluster::Start(const StartOptions& options) {
  APPENDFS_ASSIGN_OR_RETURN(layout_, PlanCluster(std::move(layout_), dir_, options));
  if (layout_.Count("master") == 0)
    return MakeError(v1::INVALID, StrCat(LayoutPath(dir_), ": has no master"));
  APPENDFS_RETURN_IF_ERROR(Save());
  std::vector<std::string> started;
  absl::Status status;
  for (std::string_view role : {"master", "chunkserver", "mount"}) {
    status = role == "master" ? StartMasters(options, started) : StartRole(role, started);
    if (!status.ok()) break;
  }
  if (!status.ok()) {
    std::vector<ClusterProcess*> undo;
    for (const std::string& name : started) undo.push_back(layout_.Find(name));
    StopAll(undo).IgnoreError();  // the startup failure is the error to report
  }
  APPENDFS_RETURN_IF_ERROR(Save());
  APPENDFS_RETURN_IF_ERROR(status);
  if (HasIdentities(layout_))
    if (const absl::Status linked = identities_.LinkOperator(); !linked.ok() && warning_.empty())
      warning_ = StrCat(linked.message(), "; select this cluster with 'appendfs cluster env'");
  if (geteuid() == 0) return absl::OkStatus();
  return ChownRoot(MasterAddress(), OperatorFile(), geteuid(), getegid());
}

absl::Status Cluster::StartMasters(const StartOptions& options, std::vector<std::string>& started) {
  const int planned = layout_.Count("master");
  APPENDFS_RETURN_IF_ERROR(StartRole("master", started));
  if (!options.masters || layout_.Count("master") == planned) return absl::OkStatus();
  // Start new masters in place of those that were removed.
  APPENDFS_ASSIGN_OR_RETURN(layout_, PlanCluster(layout_, dir_, options));
  return StartRole("master", started);
}

absl::Status Cluster::StartRole(std::string_view role, std::vector<std::string>& started) {
  Clock::time_point launched = Clock::now();
  std::vector<const ClusterProcess*> waiting;
  for (ClusterProcess& process : layout_.processes) {
    if (process.role != role || !Gone(process)) continue;
    started.push_back(process.name);
    APPENDFS_RETURN_IF_ERROR(Launch(process));
    waiting.push_back(&process);
  }
  std::vector<std::string> removed;
  for (const ClusterProcess* process : waiting) {
    absl::Status ready = WaitReady(*process, launched);
    if (!ready.ok() && WasRemoved(*process))
      removed.push_back(process->name);
    else if (!ready.ok())
      return ready;
  }
  for (const std::string& name : removed) Drop(name, started);
  return absl::OkStatus();
}

// Returns true if the master has exited and the other masters no longer list it as a member.
bool Cluster::WasRemoved(const ClusterProcess& master) {
  if (master.role != "master" || !Gone(master) || !WasRaftMember(master.data_dir)) return false;
  bool is_known = true;
  WaitUntil(
      [&] {
        const absl::StatusOr<CallOptions> calls = identities_.Calls(layout_, kMasterTimeout);
        if (!calls.ok()) return false;
        const auto list = ListMasters(MasterAdminClient(MasterAddress(), *calls));
        if (!list.ok() || list->incarnation() == 0) return false;
        is_known = std::ranges::any_of(list->masters(), [&](const v1::MasterState& one) {
          return one.member().address() == master.address;
        });
        return true;
      },
      wait_);
  return !is_known;
}

void Cluster::Drop(const std::string& name, std::vector<std::string>& started) {
  std::erase(started, name);
  std::erase_if(layout_.processes, [&](const ClusterProcess& one) { return one.name == name; });
}

absl::Status Cluster::Launch(ClusterProcess& process) {
  // Only mount points are prepared here; servers create their own data directories.
  if (process.role == "mount")
    APPENDFS_RETURN_IF_ERROR(PrepareMountPoint(process.data_dir).status());
  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> line, CommandLine(process, MasterAddress()));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> variables, Admit(process));
  APPENDFS_ASSIGN_OR_RETURN(ProcessIdentity identity,
                            Spawn(line, LogPath(dir_, process.name), variables));
  process.pid = identity.pid;
  process.start_time = identity.start_time;
  // Save the layout immediately, so that the process can be found even if this command dies.
  return Save();
}

absl::StatusOr<std::vector<std::string>> Cluster::Admit(const ClusterProcess& process) {
  absl::StatusOr<std::vector<std::string>> variables = identities_.Admit(layout_, process);
  const auto master = std::ranges::find_if(layout_.processes, [](const ClusterProcess& other) {
    return other.role == "master" && !Gone(other);
  });
  if (!IsTransient(variables.status()) || master == layout_.processes.end()) return variables;
  // The master has only just started, so retry until it serves.
  APPENDFS_RETURN_IF_ERROR(Await(*master, [&] {
    variables = identities_.Admit(layout_, process);
    return !IsTransient(variables.status());
  }));
  return variables;
}

bool Cluster::IsReady(const ClusterProcess& process, Clock::time_point launched) {
  if (process.role == "mount") return IsFuseMounted(process.data_dir);
  const absl::StatusOr<CallOptions> calls = identities_.Calls(layout_, kMasterTimeout);
  if (!calls.ok()) return false;
  if (process.role == "master") {
    const auto running = std::ranges::count_if(layout_.processes, [](const ClusterProcess& one) {
      return one.role == "master" && !Gone(one);
    });
    return IsMasterReady(process.address, static_cast<int>(running), *calls, warning_);
  }
  const MasterAdminClient master(MasterAddress(), *calls);
  absl::StatusOr<v1::ListServersResponse> servers = master.Call(v1::ListServersRequest());
  if (!servers.ok()) return false;
  auto age = std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - launched);
  for (const v1::ServerInfo& server : servers->servers())
    // An older heartbeat came from the previous process at this address.
    if (server.address() == process.address && server.alive() &&
        server.heartbeat_age_ms() < static_cast<uint64_t>(age.count()))
      return true;
  // A rolled-back master registers no server. It is left running, for the operator's backup.
  const absl::StatusOr<v1::GetStatusResponse> status = master.Call(v1::GetStatusRequest());
  if (!status.ok() || !status->rolled_back()) return false;
  warning_ = status->reasons(0);
  return true;
}

absl::Status Cluster::WaitReady(const ClusterProcess& process, Clock::time_point launched) {
  const auto without_master = [this] {
    return std::all_of(
        layout_.processes.begin(), layout_.processes.end(),
        [](const ClusterProcess& other) { return other.role != "master" || Gone(other); });
  };
  return Await(process, [&] {
    // Only a master can confirm that a chunkserver is ready.
    return (process.role == "chunkserver" && without_master()) || IsReady(process, launched);
  });
}

absl::Status Cluster::Await(const ClusterProcess& process, const std::function<bool()>& ready) {
  bool gone = false;
  const bool ended = WaitUntil(
      [&] {
        gone = Gone(process);
        return gone || ready();
      },
      wait_);
  if (ended && !gone) return absl::OkStatus();
  if (!gone) {
    absl::Status joined = identities_.Calls(layout_, kMasterTimeout).status();
    if (!joined.ok() && !IsTransient(joined)) return joined;
  }
  std::string log = LogPath(dir_, process.name);
  std::string what =
      gone ? std::string("exited") : StrCat("not ready after ", wait_.count(), " ms");
  std::string tail = TailOfFile(log, kLogLines);
  return MakeError(gone ? v1::INPUT_OUTPUT : v1::TIMED_OUT,
                   StrCat(process.name, ": ", what, "; see ", log,
                          tail.empty() ? "" : ", which ends with:\n", tail));
}

absl::Status Cluster::StopAll(const std::vector<ClusterProcess*>& processes) {
  std::string left;
  for (std::string_view role : {"mount", "chunkserver", "master"}) {
    std::vector<ClusterProcess*> stopping;
    for (ClusterProcess* process : processes)
      if (process->role == role) stopping.push_back(process);
    for (ClusterProcess* process : stopping) {
      // Signal errors are ignored, because the process may have exited already.
      SendSignal(IdentityOf(*process), SIGTERM).IgnoreError();
      SendSignal(IdentityOf(*process), SIGCONT).IgnoreError();
      SendSignal(WorkerOf(IdentityOf(*process)), SIGCONT).IgnoreError();
    }
    auto all_gone = [&] {
      for (ClusterProcess* process : stopping)
        if (!Gone(*process)) return false;
      return true;
    };
    if (!WaitUntil(all_gone, role == "mount" ? kUnmountWait : kStopWait)) {
      for (ClusterProcess* process : stopping)
        SendSignal(IdentityOf(*process), SIGKILL).IgnoreError();
      WaitUntil(all_gone, kKillWait);
    }
    for (ClusterProcess* process : stopping) {
      bool unmounted = role != "mount" || RemoveDeadMount(process->data_dir).ok();
      if (Gone(*process)) process->pid = 0, process->start_time = 0;
      if (process->pid != 0 || !unmounted) left += " " + process->name;
    }
  }
  if (left.empty()) return absl::OkStatus();
  return MakeError(v1::TIMED_OUT, StrCat(dir_, ": could not be stopped:", left));
}

absl::Status Cluster::Stop() {
  std::vector<ClusterProcess*> all;
  for (ClusterProcess& process : layout_.processes) all.push_back(&process);
  absl::Status status = StopAll(all);
  identities_.UnlinkOperator();
  APPENDFS_RETURN_IF_ERROR(Save());
  return status;
}

absl::Status Cluster::Signal(std::string_view name, int signal_number) {
  APPENDFS_ASSIGN_OR_RETURN(ClusterProcess * process, FindProcess(name));
  if (Gone(*process))
    return MakeError(v1::NO_ENTRY, StrCat(name,
                                          ": is not running; start it with: appendfs cluster "
                                          "restart ",
                                          name, " --dir ", dir_));
  // A mount's keeper forwards stop signals and takes its daemon with it, but cannot pause it.
  const ProcessIdentity worker = WorkerOf(IdentityOf(*process));
  if (signal_number == SIGCONT) SendSignal(worker, SIGCONT).IgnoreError();
  APPENDFS_RETURN_IF_ERROR(
      SendSignal(signal_number == SIGSTOP ? worker : IdentityOf(*process), signal_number));
  const auto is_gone = [&] { return Gone(*process) && StateOf(worker) == ProcessState::kGone; };
  if (signal_number == SIGKILL && !WaitUntil(is_gone, kKillWait))
    return MakeError(v1::TIMED_OUT, StrCat(name, ": still running after SIGKILL"));
  if (signal_number == SIGSTOP && !WaitUntil([&] { return AllThreadsPaused(worker); }, kKillWait))
    return MakeError(v1::TIMED_OUT, StrCat(name, ": still running after SIGSTOP"));
  return absl::OkStatus();
}

absl::Status Cluster::Restart(std::string_view name) {
  APPENDFS_ASSIGN_OR_RETURN(ClusterProcess * process, FindProcess(name));
  APPENDFS_RETURN_IF_ERROR(StopAll({process}));
  Clock::time_point launched = Clock::now();
  APPENDFS_RETURN_IF_ERROR(Launch(*process));
  return WaitReady(*process, launched);
}

}  // namespace appendfs::cli
