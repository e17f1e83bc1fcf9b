#include "csi/node/keeper_process.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include <csignal>
#include <cstdio>

#include "common/str_cat.h"

namespace appendfs::csi {

absl::StatusOr<std::unique_ptr<KeeperProcess>> KeeperProcess::Start(const std::string& program,
                                                                    const std::string& key,
                                                                    const MountRequest& request,
                                                                    UniqueFd lock) {
  if (access(program.c_str(), X_OK) != 0) return ErrnoError("run", program, errno);
  // By default, the cache of each volume could grow to a quarter of the node's memory.
  const std::string options =
      StrCat("keeper,cache=64M", request.options.empty() ? "" : ",", request.options);
  const char* const arguments[] = {program.c_str(),
                                   "--foreground",
                                   "--identity",
                                   request.identity.c_str(),
                                   "-o",
                                   options.c_str(),
                                   request.masters.c_str(),
                                   request.path.c_str(),
                                   nullptr};
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return ErrnoError("create a pipe for", program, errno);
  UniqueFd output(ends[0]);
  const UniqueFd child_output(ends[1]);
  fcntl(output.get(), F_SETFL, O_NONBLOCK);

  const pid_t parent = getpid(), pid = fork();
  if (pid < 0) return ErrnoError("fork", program, errno);
  if (pid == 0) {
    setsid();  // Ctrl-C must not reach the child in addition to the supervisor's signal
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    dup2(lock.get(), STDIN_FILENO);
    dup2(child_output.get(), STDERR_FILENO);
    if (getppid() == parent) execv(program.c_str(), const_cast<char* const*>(arguments));
    _exit(127);
  }
  return std::unique_ptr<KeeperProcess>(
      new KeeperProcess(key, pid, std::move(output), std::move(lock)));
}

void KeeperProcess::Stop() {
  if (!std::exchange(is_stopping_, true)) kill(pid_, SIGTERM);
}

std::optional<std::string> KeeperProcess::Poll() {
  int status = 0;
  const bool has_exited = waitpid(pid_, &status, WNOHANG) == pid_;
  ForwardOutput();
  if (!has_exited) return std::nullopt;
  if (WIFSIGNALED(status)) return StrCat("mount.appendfs was killed by signal ", WTERMSIG(status));
  return StrCat(last_line_, " (exit code ", WEXITSTATUS(status), ")");
}

void KeeperProcess::ForwardOutput() {
  char buffer[1 << 16];  // the capacity of a pipe
  const ssize_t bytes = read(output_.get(), buffer, sizeof buffer);
  if (bytes <= 0) return;
  partial_line_.append(buffer, bytes);
  for (size_t end = 0; (end = partial_line_.find('\n')) != std::string::npos;) {
    last_line_ = partial_line_.substr(0, end);
    partial_line_.erase(0, end + 1);
    std::fprintf(stderr, "%s volume=%s\n", last_line_.c_str(), key_.c_str());
  }
}

}  // namespace appendfs::csi
