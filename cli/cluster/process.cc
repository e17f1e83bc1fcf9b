#include "cli/cluster/process.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <thread>

#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr std::chrono::milliseconds kPause{10};

bool ReadProcStat(const std::string& path, char& state, uint64_t& start_time) {
  std::ifstream file(path);
  std::string text;
  return std::getline(file, text) && ParseProcStat(text, state, start_time);
}

std::string StatPath(int pid) { return StrCat("/proc/", pid, "/stat"); }

// Returns true if a process still has threads after its main thread has exited. They keep its files
// and locks open.
bool HasThreads(int pid) {
  std::error_code gone;
  const std::filesystem::directory_iterator threads(StrCat("/proc/", pid, "/task"), gone);
  return !gone && std::distance(begin(threads), end(threads)) > 1;
}

// Owns the attributes and file actions for posix_spawn.
class SpawnPlan {
 public:
  explicit SpawnPlan(const std::string& log) {
    posix_spawnattr_init(&attributes_);
    posix_spawn_file_actions_init(&actions_);
    sigset_t none, all;
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_setsigmask(&attributes_, &none);
    posix_spawnattr_setsigdefault(&attributes_, &all);
    posix_spawnattr_setflags(&attributes_,
                             POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    posix_spawn_file_actions_addopen(&actions_, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addopen(&actions_, STDOUT_FILENO, log.c_str(),
                                     O_WRONLY | O_CREAT | O_APPEND, 0640);
    posix_spawn_file_actions_adddup2(&actions_, STDOUT_FILENO, STDERR_FILENO);
    posix_spawn_file_actions_addclosefrom_np(&actions_, STDERR_FILENO + 1);
  }
  ~SpawnPlan() {
    posix_spawn_file_actions_destroy(&actions_);
    posix_spawnattr_destroy(&attributes_);
  }
  SpawnPlan(const SpawnPlan&) = delete;

  int Run(std::vector<char*>& argv, std::vector<char*>& variables, int& pid) {
    return posix_spawn(&pid, argv[0], &actions_, &attributes_, argv.data(), variables.data());
  }

 private:
  posix_spawnattr_t attributes_;
  posix_spawn_file_actions_t actions_;
};

// Returns the null-terminated array that posix_spawn takes.
std::vector<char*> Pointers(const std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  for (const std::string& text : texts) pointers.push_back(const_cast<char*>(text.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace

bool ParseProcStat(const std::string& text, char& state, uint64_t& start_time) {
  // The second field is the command name in parentheses, and may contain any character.
  size_t end = text.rfind(')');
  if (end == text.npos || end + 2 >= text.size()) return false;
  std::istringstream fields(text.substr(end + 2));
  std::string skipped;
  if (!(fields >> state)) return false;
  for (int field = 4; field < 22; ++field)
    if (!(fields >> skipped)) return false;
  return static_cast<bool>(fields >> start_time);
}

ProcessState StateOf(const ProcessIdentity& process) {
  char state = 0;
  uint64_t start_time = 0;
  if (process.pid <= 0) return ProcessState::kGone;
  waitpid(process.pid, nullptr, WNOHANG);  // reaps the process if it is an exited child
  if (!ReadProcStat(StatPath(process.pid), state, start_time)) return ProcessState::kGone;
  if (start_time != process.start_time || state == 'X') return ProcessState::kGone;
  if (state == 'Z') return HasThreads(process.pid) ? ProcessState::kRunning : ProcessState::kGone;
  return state == 'T' || state == 't' ? ProcessState::kPaused : ProcessState::kRunning;
}

ProcessIdentity WorkerOf(const ProcessIdentity& process) {
  if (StateOf(process) == ProcessState::kGone) return process;
  std::ifstream children(StrCat("/proc/", process.pid, "/task/", process.pid, "/children"));
  for (ProcessIdentity child; children >> child.pid;) {
    std::ifstream arguments(StrCat("/proc/", child.pid, "/cmdline"));
    std::string program, flag;
    std::getline(std::getline(arguments, program, '\0'), flag, '\0');
    char state = 0;
    if (flag == "--keeper-daemon" && ReadProcStat(StatPath(child.pid), state, child.start_time))
      return child;
  }
  return process;
}

bool AllThreadsPaused(const ProcessIdentity& process) {
  if (StateOf(process) != ProcessState::kPaused) return false;
  std::error_code gone;
  for (const auto& thread :
       std::filesystem::directory_iterator(StrCat("/proc/", process.pid, "/task"), gone)) {
    char state = 0;
    uint64_t start_time = 0;
    if (ReadProcStat(thread.path() / "stat", state, start_time) && state != 'T') return false;
  }
  return !gone;
}

absl::Status SendSignal(const ProcessIdentity& process, int signal_number) {
  if (StateOf(process) == ProcessState::kGone)
    return MakeError(v1::NO_ENTRY, StrCat("process ", process.pid, " is not running"));
  if (kill(process.pid, signal_number) != 0)
    return ErrnoError("signal", StrCat("process ", process.pid), errno);
  return absl::OkStatus();
}

absl::StatusOr<ProcessIdentity> Spawn(const std::vector<std::string>& arguments,
                                      const std::string& log,
                                      const std::vector<std::string>& variables) {
  std::vector<std::string> all = variables;
  for (char** one = environ; *one != nullptr; ++one) {
    const std::string_view variable = *one;
    if (!variable.starts_with("APPENDFS_IDENTITY=") && !variable.starts_with("APPENDFS_JOIN="))
      all.emplace_back(variable);
  }
  std::vector<char*> argv = Pointers(arguments), environment = Pointers(all);
  ProcessIdentity process;
  SpawnPlan plan(log);
  if (int error = plan.Run(argv, environment, process.pid); error != 0)
    return ErrnoError("start", arguments[0], error);
  // The child has not been reaped yet, so it exists at least as a zombie.
  char state = 0;
  if (!ReadProcStat(StatPath(process.pid), state, process.start_time))
    return MakeError(v1::INPUT_OUTPUT, StrCat(StatPath(process.pid), " cannot be read"));
  return process;
}

bool WaitUntil(const std::function<bool()>& condition, std::chrono::milliseconds bound) {
  auto end = std::chrono::steady_clock::now() + bound;
  while (!condition()) {
    if (std::chrono::steady_clock::now() >= end) return false;
    std::this_thread::sleep_for(kPause);
  }
  return true;
}

std::string TailOfFile(const std::string& path, int lines) {
  std::ifstream file(path, std::ios::binary | std::ios::ate);
  if (!file) return "";
  std::streamoff size = file.tellg();
  std::streamoff length = std::min<std::streamoff>(size, 16 << 10);
  std::string text(static_cast<size_t>(length), '\0');
  file.seekg(size - length);
  file.read(text.data(), length);
  while (!text.empty() && text.back() == '\n') text.pop_back();
  size_t start = text.size();
  for (int i = 0; i < lines && start != text.npos && start > 0; ++i)
    start = text.rfind('\n', start - 1);
  return start == text.npos ? text : text.substr(start == 0 ? 0 : start + 1);
}

}  // namespace appendfs::cli
