// appendfs-bootstrap: forms a closed cluster from the pods of the Helm chart, without manual steps.

#include <glog/logging.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <thread>

#include "common/config/log_queue.h"
#include "common/config/program.h"
#include "common/security/subject.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "csi/base/probe_server.h"
#include "csi/base/volume_parameters.h"
#include "csi/bootstrap/master_start.h"
#include "csi/bootstrap/token_publisher.h"

namespace appendfs::csi {
namespace {

constexpr Duration kStartRetryInterval = std::chrono::seconds(1);
constexpr Duration kRefreshInterval = std::chrono::seconds(5);
constexpr uint32_t kUnprivilegedId = 65534;  // as for `appendfs admin invite --rights read`

struct BootstrapOptions {
  std::string task;
  MasterPod pod{.data_directory = "/var/lib/appendfs/master"};
  // Not the master's own HTTP port, or the pod's startup probe would pass before the master starts.
  std::string http = ":9402";
  std::vector<std::string> command;

  std::vector<std::string> secrets;
  std::string account = "/run/secrets/kubernetes.io/serviceaccount";
  std::string guest_directory = "/nodes", guest_rights = "append", guest_owner = "none";
};

absl::Status StartMaster(FileSystem& files, const BootstrapOptions& options) {
  const auto count = static_cast<size_t>(std::ranges::count(options.pod.masters, ',')) + 1;
  if (options.command.empty() || count < 2 || options.pod.index >= count)
    return absl::InvalidArgumentError(
        "give several masters, this pod's --index among them, and the master's command after --");
  ProbeServer probes;
  absl::StatusOr<std::string> join = MakeError(v1::NOT_READY, "");
  APPENDFS_RETURN_IF_ERROR(probes.Start(options.http));
  while (HasReason((join = ChooseJoinOption(files, options.pod)).status(), v1::NOT_READY)) {
    probes.SetReady(join.status());
    std::this_thread::sleep_for(kStartRetryInterval);
  }
  probes.Stop();
  APPENDFS_RETURN_IF_ERROR(join.status());
  // On the command line, other users of the node could read the token.
  if (!join->empty()) setenv("APPENDFS_JOIN", join->c_str(), 1);
  std::vector<char*> arguments;
  arguments.reserve(options.command.size() + 1);
  for (const std::string& word : options.command)
    arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  LogQueue::Flush();
  execvp(arguments[0], arguments.data());
  return ErrnoError("run", options.command[0], errno);
}

// Returns the invitation for each Secret.
absl::StatusOr<std::map<std::string, v1::InviteRequest>> ParseSecrets(
    const BootstrapOptions& options) {
  std::map<std::string, v1::InviteRequest> wanted;
  for (const std::string& text : options.secrets) {
    const size_t equals = text.find('=');
    const absl::StatusOr<v1::Role> role = ParseRole(text.substr(0, equals));
    if (equals == text.npos || equals + 1 == text.size() || !role.ok())
      return absl::InvalidArgumentError(
          StrCat("--secret ", text, ": use ROLE=NAME, with master, server, operator or guest"));
    v1::InviteRequest& request = wanted[text.substr(equals + 1)];
    request.set_role(*role);
    if (*role != v1::ROLE_GUEST) continue;
    request.set_path(options.guest_directory);
    APPENDFS_ASSIGN_OR_RETURN(
        *request.mutable_export_(),
        ApplyAttributes({}, {{"rights", options.guest_rights}, {"owner", options.guest_owner}}));
    if (request.export_().has_owner()) continue;
    if (request.export_().rights() == v1::RIGHTS_READ) {
      v1::Export::Owner& reader = *request.mutable_export_()->mutable_read_as();
      reader.set_uid(kUnprivilegedId);
      reader.set_gid(kUnprivilegedId);
    } else {
      // The cluster trusts the user ids of such a node, so it must not reach other nodes' logs.
      request.set_per_host(true);
    }
  }
  if (wanted.empty()) return absl::InvalidArgumentError("give at least one --secret ROLE=NAME");
  return wanted;
}

absl::StatusOr<std::string> ApiServerUrl() {
  const char* const host = std::getenv("KUBERNETES_SERVICE_HOST");
  const char* const port = std::getenv("KUBERNETES_SERVICE_PORT");
  if (host == nullptr || port == nullptr)
    return absl::InvalidArgumentError(
        "KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set: run this task in a pod");
  const bool is_ipv6 = std::string_view(host).find(':') != std::string_view::npos;
  return is_ipv6 ? StrCat("https://[", host, "]:", port) : StrCat("https://", host, ":", port);
}

// Runs until a signal ends the process. It must not exit after an error, because the master's pod
// would then be unready.
absl::Status PublishTokens(FileSystem& files, const BootstrapOptions& options) {
  APPENDFS_ASSIGN_OR_RETURN(const auto wanted, ParseSecrets(options));
  APPENDFS_ASSIGN_OR_RETURN(const std::string url, ApiServerUrl());
  SecretClient secrets(files, url, options.account);
  LOG(INFO) << "publishing join tokens while the master in this pod leads";
  std::map<std::string, absl::Status> logged;
  for (;; std::this_thread::sleep_for(kRefreshInterval)) {
    const std::string socket = options.pod.data_directory + "/admin.sock";
    if (!files.Exists(socket).value_or(true)) continue;  // the master has not started yet
    const cli::MasterAdminClient admin("unix:" + socket, {});
    for (const auto& [name, request] : wanted) {
      const absl::Status status =
          TokenPublisher(admin, secrets, options.pod.masters).Refresh(name, request);
      if (HasReason(status, v1::NOT_LEADER)) break;
      LOG_IF(WARNING, std::exchange(logged[name], status) != status && !status.ok())
          << "cannot refresh the Secret " << name << ", retrying: " << status.message();
    }
  }
}

absl::Status RunTask(BootstrapOptions& options) {
  const absl::StatusOr<std::string> masters = ParseAddresses(options.pod.masters, kMasterPort);
  if (!masters.ok())
    return absl::InvalidArgumentError(StrCat("--master: ", masters.status().message()));
  options.pod.masters = *masters;
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  return options.task == "master" ? StartMaster(*files, options) : PublishTokens(*files, options);
}

}  // namespace
}  // namespace appendfs::csi

int main(int argc, char** argv) {
  using namespace appendfs::csi;
  constexpr char kName[] = "appendfs-bootstrap";
  appendfs::Program program(kName, "Forms a closed AppendFS cluster from Kubernetes pods.");
  BootstrapOptions options;
  program
      .AddArgument("TASK", options.task,
                   "master: wait until this pod's master may start, and run COMMAND. tokens: keep "
                   "valid join tokens in Secrets")
      .Required()
      .OneOf({"master", "tokens"});
  program.AddArgument("COMMAND", options.command, "The master's command line, after --");
  program.Add("--master", options.pod.masters, "Addresses of all masters, separated by commas")
      .Required();
  program.Add("--data-dir", options.pod.data_directory, "The data directory of this pod's master");
  program.Add("--index", options.pod.index, "master: this pod's position in --master, from 0");
  program.Add("--token-file", options.pod.token_file, "master: the file with the join token");
  program.Add("--http", options.http, "master: HOST:PORT for /readyz while it waits");
  program.Add("--secret", options.secrets, "tokens: ROLE=NAME of a Secret; may be repeated")
      .Repeated();
  program.Add("--service-account", options.account,
              "tokens: the directory with the files token, ca.crt and namespace");
  program.Add("--guest-directory", options.guest_directory, "tokens: the directory of guests");
  program.Add("--guest-rights", options.guest_rights, "tokens: read, append or write");
  program.Add("--guest-owner", options.guest_owner,
              "tokens: the UID:GID as which all guests share the directory, or none for a "
              "subdirectory each");
  if (const int code = program.Parse(argc, argv); code >= 0) return code;

  program.ExitOnSignals();
  const absl::Status status = RunTask(options);
  appendfs::PrintError(kName, std::string(status.message()));
  return absl::IsInvalidArgument(status) ? 2 : 1;
}
