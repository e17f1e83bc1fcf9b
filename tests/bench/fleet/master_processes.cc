#include "tests/bench/fleet/master_processes.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <ctime>
#include <fstream>
#include <stdexcept>
#include <utility>

#include "common/os/listen_sockets.h"
#include "common/protocol.h"
#include "common/rpc/channel.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "proto/admin.grpc.pb.h"
#include "proto/fleet.grpc.pb.h"
#include "proto/masters.grpc.pb.h"
#include "tests/bench/must.h"

namespace appendfs::bench {
namespace {

// The ports are below the kernel's ephemeral range, because one of the thousands of outgoing
// connections could otherwise take the port of a master while it restarts.
constexpr int kFirstMasterPort = 9900, kLastMasterPort = 9999;

template <class Service, class Request, class Response>
absl::StatusOr<Response> CallMaster(const std::string& address,
                                    grpc::Status (Service::Stub::*method)(grpc::ClientContext*,
                                                                          const Request&,
                                                                          Response*),
                                    Request request = {}) {
  grpc::ClientContext context;
  SetDeadline(context, std::chrono::minutes(2));
  *request.mutable_version() = OurProtocol();
  Response response;
  const auto stub = Service::NewStub(MakeChannel(address));
  APPENDFS_RETURN_IF_ERROR(FromGrpc((*stub.*method)(&context, request, &response), address));
  return response;
}

}  // namespace

MasterProcesses::MasterProcesses(const std::filesystem::path& stage,
                                 std::filesystem::path directory)
    : program_(stage / "sbin" / "appendfs-master"), directory_(std::move(directory)) {
  if (!std::filesystem::exists(program_))
    throw std::runtime_error(program_.string() + " does not exist: build it, or set --stage");
  for (int port = kFirstMasterPort; addresses_.size() < kCount; ++port) {
    if (port > kLastMasterPort) throw std::runtime_error("no free ports for the masters");
    std::string address = StrCat("127.0.0.1:", port);
    if (ListenOn(address).ok()) addresses_.push_back(std::move(address));
  }
}

std::string MasterProcesses::DataDirectory(size_t master) const {
  return directory_ / StrCat("master", master + 1);
}

void MasterProcesses::Start(size_t master) {
  std::vector<std::string> words = {
      program_, "--data-dir", DataDirectory(master), "--listen", addresses_[master],
      "--http", "none",       "--repair-after",      "1",        "--closed=false"};
  if (master > 0) words.insert(words.end(), {"--join", addresses_[0]});
  std::vector<char*> arguments;
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  const std::string log = DataDirectory(master) + ".log";
  const pid_t pid = ::fork();
  if (pid < 0) throw std::runtime_error("cannot start a master: fork failed");
  if (pid == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    const int output = ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0644);
    ::dup2(output, STDOUT_FILENO);
    ::dup2(output, STDERR_FILENO);
    ::close_range(STDERR_FILENO + 1, ~0u, 0);
    ::execv(arguments[0], arguments.data());
    ::_exit(127);
  }
  pids_[master] = pid;
}

void MasterProcesses::Kill(size_t master) {
  const pid_t pid = std::exchange(pids_[master], 0);
  if (pid == 0) return;
  ::kill(pid, SIGKILL);
  ::waitpid(pid, nullptr, 0);
}

void MasterProcesses::KillAll() {
  for (size_t master = 0; master < kCount; ++master) Kill(master);
}

std::optional<size_t> MasterProcesses::FindLeader(size_t count) const {
  constexpr uint64_t kMaxEntriesBehind = 100;
  for (size_t master = 0; master < kCount; ++master) {
    if (pids_[master] == 0) continue;
    siginfo_t ended{};
    if (::waitid(P_PID, pids_[master], &ended, WEXITED | WNOHANG | WNOWAIT) == 0 && ended.si_pid)
      throw std::runtime_error("a master has exited: see " + DataDirectory(master) + ".log");
    const auto list = CallMaster<v1::Masters>(addresses_[master], &v1::Masters::Stub::List);
    if (!list.ok()) continue;
    if (count == 1 && list->masters().empty() && list->incarnation() != 0) return master;
    size_t keeping_up = 0;
    bool leads = false;
    for (const v1::MasterState& state : list->masters()) {
      leads |= state.leads() && state.member().member_id() == list->self();
      keeping_up += state.member().votes() && (state.reachable() || state.leads()) &&
                    state.behind() < kMaxEntriesBehind;
    }
    if (leads && keeping_up >= count) return master;
  }
  return std::nullopt;
}

bool MasterProcesses::HasLeftSafeMode(size_t master) const {
  const auto state = CallMaster<v1::Fleet>(addresses_[master], &v1::Fleet::Stub::SafeMode);
  return state.ok() && !state->active();
}

v1::GetStatusResponse MasterProcesses::Status(size_t leader) const {
  constexpr int kAttempts = 10;  // on a busy machine, a connection attempt can time out
  for (int attempt = 1;; ++attempt) {
    auto status = CallMaster<v1::Admin>(addresses_[leader], &v1::Admin::Stub::GetStatus);
    if (!IsTransient(status.status()) || attempt == kAttempts) return Must(std::move(status));
  }
}

void MasterProcesses::CheckDrain(size_t leader, const std::string& server) const {
  v1::DrainRequest request;
  request.set_server(server);
  Must(CallMaster<v1::Fleet>(addresses_[leader], &v1::Fleet::Stub::Drain, request));
}

double MasterProcesses::CpuSeconds(size_t master) const {
  clockid_t clock = 0;
  timespec used = {};
  if (::clock_getcpuclockid(pids_[master], &clock) != 0 || ::clock_gettime(clock, &used) != 0)
    throw std::runtime_error("a master has exited: see " + DataDirectory(master) + ".log");
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

double MasterProcesses::StatusBytes(size_t master, std::string_view field) const {
  std::ifstream status(StrCat("/proc/", pids_[master], "/status"));
  double kibibytes = 0;
  for (std::string word; status >> word;)
    if (word == field && status >> kibibytes) return kibibytes * 1024;
  throw std::runtime_error("a master has exited: see " + DataDirectory(master) + ".log");
}

}  // namespace appendfs::bench
