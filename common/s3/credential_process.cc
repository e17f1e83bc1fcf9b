#include "common/s3/credential_process.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/time/time.h"
#include "common/os/unique_fd.h"
#include "common/rate_limited_log.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr Duration kCommandTimeout = std::chrono::seconds(30);
constexpr Duration kCommandRetry = std::chrono::seconds(2);
// Keys are renewed after half of their lifetime, but at least this often.
constexpr Duration kMaxKeyAge = std::chrono::minutes(30);
constexpr int kCommandPollMs = 20;
constexpr size_t kMaxCommandOutput = 64 << 10;

absl::Status CommandError(std::string_view what) {
  return MakeError(v1::ACCESS_DENIED, StrCat("the archive file's credential-process ", what));
}

// The shell gets its own process group, so that its children can be killed with it. Its standard
// error is the master's.
absl::StatusOr<pid_t> SpawnShell(std::string command, int output) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
  sigset_t none, all;
  sigemptyset(&none);
  sigfillset(&all);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setsigdefault(&attributes, &all);
  posix_spawnattr_setflags(&attributes,
                           POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
  std::string shell = "/bin/sh", flag = "-c";
  const std::array<char*, 4> arguments = {shell.data(), flag.data(), command.data(), nullptr};
  pid_t child = 0;
  const int error =
      posix_spawn(&child, shell.c_str(), &actions, &attributes, arguments.data(), environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return ErrnoError("spawn", shell, error);
  return child;
}

absl::StatusOr<std::string> RunCommand(const std::string& command,
                                       const std::function<bool()>& is_cancelled) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return ErrnoError("pipe", "credential-process", errno);
  const UniqueFd reader(ends[0]);
  // The write end stays open here, so that poll(2) also paces the wait for the exit.
  const UniqueFd writer(ends[1]);
  APPENDFS_ASSIGN_OR_RETURN(const pid_t child, SpawnShell(command, writer.get()));
  const SystemClock clock;
  const Duration deadline = clock.Monotonic() + kCommandTimeout;
  std::string output;
  int status = 0;
  for (bool has_exited = false;;) {
    pollfd event{.fd = reader.get(), .events = POLLIN, .revents = 0};
    std::array<char, 4096> part{};
    if (poll(&event, 1, has_exited ? 0 : kCommandPollMs) > 0)
      output.append(part.data(),
                    std::max<ssize_t>(read(reader.get(), part.data(), part.size()), 0));
    else if (has_exited)
      break;
    has_exited = has_exited || waitpid(child, &status, WNOHANG) == child;
    if (output.size() <= kMaxCommandOutput && clock.Monotonic() < deadline && !is_cancelled())
      continue;
    if (!has_exited) {
      kill(-child, SIGKILL);
      Retry([&] { return waitpid(child, nullptr, 0); });
    }
    return CommandError(output.size() > kMaxCommandOutput ? "prints more than 64 KiB"
                                                          : "has not finished within 30 s");
  }
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return output;
  return CommandError(StrCat(WIFEXITED(status)
                                 ? StrCat("has failed with exit code ", WEXITSTATUS(status))
                                 : StrCat("was killed by signal ", WTERMSIG(status)),
                             ": the master's standard error has its messages"));
}

}  // namespace

absl::StatusOr<CredentialProcess::Keys> CredentialProcess::Parse(std::string_view output) {
  const nlohmann::json json = nlohmann::json::parse(output, nullptr, /*allow_exceptions=*/false);
  const auto text = [&json](const char* name) {
    const auto found = json.find(name);
    return found != json.end() && found->is_string() ? found->get<std::string>() : "";
  };
  Keys keys{text("AccessKeyId"), text("SecretAccessKey"), text("SessionToken")};
  const auto version = json.find("Version");
  // The access key and the token are sent in headers.
  const bool is_printable =
      std::ranges::all_of(keys.access_key + keys.session_token, absl::ascii_isgraph);
  if (version == json.end() || *version != 1 || keys.access_key.empty() ||
      keys.secret_key.empty() || !is_printable)
    return CommandError(
        "must print a JSON object with \"Version\": 1, AccessKeyId and SecretAccessKey, and "
        "optionally SessionToken and Expiration");
  if (text("Expiration").empty()) return keys;
  absl::Time expires;
  if (!absl::ParseTime(absl::RFC3339_full, text("Expiration"), &expires, nullptr))
    return CommandError("prints an Expiration that is not a time such as 2026-03-01T14:00:00Z");
  keys.expires_ns = static_cast<uint64_t>(std::max<int64_t>(absl::ToUnixNanos(expires), 0));
  return keys;
}

void CredentialProcess::Refresh(const BucketConfig& config,
                                const std::function<bool()>& is_cancelled) {
  if (config.credential_process.empty()) return;
  absl::MutexLock running(&run_mutex_);
  {
    absl::MutexLock lock(&mutex_);
    if (command_ == config.credential_process && clock_.Monotonic() < next_run_) return;
  }
  const Duration began = clock_.Monotonic();
  const absl::StatusOr<std::string> output = RunCommand(config.credential_process, is_cancelled);
  absl::StatusOr<Keys> keys = output.ok() ? Parse(*output) : output.status();
  const uint64_t now_ns = clock_.WallNanos();
  if (keys.ok() && keys->expires_ns <= now_ns)
    keys = CommandError("prints keys that have expired: check it, and this machine's clock");
  if (!keys.ok()) {
    APPENDFS_LOG_EVERY(WARNING, 60) << keys.status().message();
  }

  absl::MutexLock lock(&mutex_);
  if (std::exchange(command_, config.credential_process) != config.credential_process)
    keys_.expires_ns = 0;
  last_run_ = keys.status();
  // While the old keys are valid, a command that hangs must not take most of the callers' time.
  Duration pause = (clock_.Monotonic() - began) * 4;
  if (keys.ok()) {
    keys_ = *std::move(keys);
    pause = Duration(std::min<uint64_t>((keys_.expires_ns - now_ns) / 2, kMaxKeyAge.count()));
  }
  next_run_ = clock_.Monotonic() + std::max(pause, kCommandRetry);
}

void CredentialProcess::OnAccessDenied() {
  absl::MutexLock lock(&mutex_);
  if (last_run_.ok()) next_run_ = std::min(next_run_, clock_.Monotonic() + kCommandRetry);
}

absl::Status CredentialProcess::FillKeys(BucketConfig& config) const {
  if (config.credential_process.empty()) return absl::OkStatus();
  absl::MutexLock lock(&mutex_);
  const bool has_run = command_ == config.credential_process;
  if (!has_run || keys_.expires_ns <= clock_.WallNanos())
    return has_run && !last_run_.ok()
               ? last_run_
               : MakeError(v1::NOT_READY, "the archive file's credential-process is still running");
  config.access_key = keys_.access_key;
  config.secret_key = keys_.secret_key;
  config.session_token = keys_.session_token;
  return absl::OkStatus();
}

}  // namespace appendfs
