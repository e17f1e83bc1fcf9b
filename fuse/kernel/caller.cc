#include "fuse/kernel/caller.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <sys/uio.h>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

// Reads a whole file in /proc/THREAD; the group list in `status` can be long. Returns an empty
// string on error. See the header for the files that are safe to read.
std::string ReadProc(pid_t thread, const char* name) {
  const int file = open(StrCat("/proc/", thread, "/", name).c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return "";
  std::string text;
  char part[4096];
  ssize_t size = 0;
  while ((size = read(file, part, sizeof part)) > 0) text.append(part, static_cast<size_t>(size));
  close(file);
  return size < 0 ? "" : text;
}

std::string ReadStatus(pid_t thread) { return ReadProc(thread, "status"); }

// Before Linux 5.7, reading a thread's system call takes the lock that execve holds while it looks
// up its program.
bool MayReadSystemCalls() {
  utsname kernel;
  int major = 0, minor = 0;
  if (uname(&kernel) != 0 || std::sscanf(kernel.release, "%d.%d", &major, &minor) != 2)
    return false;
  return major > 5 || (major == 5 && minor >= 7);
}

struct SystemCall {
  long number = -1;  // -1 if the call is unknown
  unsigned long arguments[6] = {};
  bool is_running = false;  // the thread has not gone to sleep yet
};

SystemCall CurrentSystemCall(pid_t thread) {
  static const bool may = MayReadSystemCalls();
  if (!may || thread <= 0) return {};
  // The format is "NUMBER ARGUMENT ...", or "running". Programs of another architecture use
  // different numbers, but none of their calls that cause a lookup or getattr has the number of an
  // open.
  SystemCall call;
  const std::string text = ReadProc(thread, "syscall");
  unsigned long* const to = call.arguments;
  const int fields = std::sscanf(text.c_str(), "%ld %lx %lx %lx %lx %lx %lx", &call.number, to,
                                 to + 1, to + 2, to + 3, to + 4, to + 5);
  return fields == 7 ? call : SystemCall{.is_running = text.starts_with("running")};
}

// Like CurrentSystemCall, for a decision that must not depend on scheduling. The daemon's thread
// can preempt the caller before that has gone to sleep.
SystemCall AwaitSystemCall(pid_t thread) {
  SystemCall call = CurrentSystemCall(thread);
  for (useconds_t pause = 20; call.is_running && pause < 500'000; pause *= 2) {
    usleep(pause);
    call = CurrentSystemCall(thread);
  }
  return call;
}

uint64_t MaskOf(const std::string& status, const char* name) {
  const size_t at = status.find(StrCat("\n", name, ":\t"));
  if (at == std::string::npos) return 0;
  return std::strtoull(status.c_str() + status.find('\t', at), nullptr, 16);
}

// Returns the numbers in one line of `status`.
std::vector<uint32_t> NumbersOf(const std::string& status, const char* name) {
  std::vector<uint32_t> numbers;
  const size_t line = status.find(StrCat("\n", name, ":\t"));
  if (line == std::string::npos) return numbers;
  const size_t begin = status.find('\t', line);
  std::istringstream text(status.substr(begin, status.find('\n', begin) - begin));
  for (uint32_t number = 0; text >> number;) numbers.push_back(number);
  return numbers;
}

bool IsOpenWith(const SystemCall& call, unsigned long wanted) {
  unsigned long flags = O_RDONLY;
  if (call.number == SYS_openat) flags = call.arguments[2];
#ifdef SYS_open
  if (call.number == SYS_open) flags = call.arguments[1];
#endif
  return (flags & (wanted | O_ACCMODE | O_EXCL | O_PATH)) == wanted;
}

bool IsFstat(const SystemCall& call) {
  if (call.number == SYS_statx) return (call.arguments[2] & AT_EMPTY_PATH) != 0;
#ifdef SYS_newfstatat
  if (call.number == SYS_newfstatat) return (call.arguments[3] & AT_EMPTY_PATH) != 0;
#endif
  return call.number == SYS_fstat;
}

// Returns S_IRUSR and S_IWUSR for the descriptor whose attributes the thread's call uses, or 0.
mode_t DescriptorAccess(pid_t thread) {
  const SystemCall call = AwaitSystemCall(thread);
  const long number = call.number;
  if (!IsFstat(call) && number != SYS_fchmod && number != SYS_fchown && number != SYS_fgetxattr &&
      number != SYS_flistxattr && number != SYS_fsetxattr && number != SYS_fremovexattr &&
      (number != SYS_utimensat || call.arguments[1] != 0))
    return 0;
  const std::string path = StrCat("/proc/", thread, "/fd/", static_cast<int>(call.arguments[0]));
  struct stat link = {};
  return lstat(path.c_str(), &link) == 0 ? link.st_mode & (S_IRUSR | S_IWUSR) : 0;
}

constexpr uint64_t Bit(int signal) { return 1ull << (signal - 1); }

// Signals caused by language runtimes, profilers, job control and child processes. They are not
// meant to cancel a write.
constexpr uint64_t kRoutineSignals = Bit(SIGURG) | Bit(SIGPROF) | Bit(SIGVTALRM) | Bit(SIGCHLD) |
                                     Bit(SIGWINCH) | Bit(SIGCONT) | Bit(SIGIO) | Bit(SIGSTOP) |
                                     Bit(SIGTSTP) | Bit(SIGTTIN) | Bit(SIGTTOU) |
                                     ~((1ull << 31) - 1);  // the bits of all real-time signals

}  // namespace

CallerSignalState GetCallerSignalState(pid_t thread) {
  if (thread <= 0) return CallerSignalState::kUnknown;
  const std::string status = ReadStatus(thread);
  if (status.empty())
    return kill(thread, 0) != 0 && errno == ESRCH ? CallerSignalState::kKilled
                                                  : CallerSignalState::kUnknown;
  const uint64_t pending = MaskOf(status, "SigPnd") | MaskOf(status, "ShdPnd");
  // The kernel turns a fatal signal into SIGKILL for every thread of the process.
  if (pending & Bit(SIGKILL)) return CallerSignalState::kKilled;
  const uint64_t deliberate =
      pending & ~MaskOf(status, "SigBlk") & ~MaskOf(status, "SigIgn") & ~kRoutineSignals;
  return deliberate != 0 ? CallerSignalState::kSignaled : CallerSignalState::kWaiting;
}

bool DiesOfSignal(pid_t thread) {
  if (thread <= 0) return false;
  const std::string status = ReadStatus(thread);
  // Only an exiting thread has no address space, which is released before its files are closed.
  if (status.empty() || status.find("\nVmSize:") != std::string::npos) return false;
  // The fatal signal is still pending, because the kernel dequeues only the SIGKILL that it derived
  // from it for each thread. A signal that the program catches did not kill it.
  const uint64_t survived =
      MaskOf(status, "SigBlk") | MaskOf(status, "SigIgn") | MaskOf(status, "SigCgt");
  const uint64_t pending = MaskOf(status, "SigPnd") | MaskOf(status, "ShdPnd");
  return (pending & ~survived & ~kRoutineSignals) != 0;
}

bool OpensToAppend(pid_t thread) {
  return IsOpenWith(CurrentSystemCall(thread), O_WRONLY | O_APPEND | O_CREAT);
}

bool IsInAppendOnlyOpen(pid_t thread) {
  return IsOpenWith(AwaitSystemCall(thread), O_WRONLY | O_APPEND);
}

bool IsInOpenByPath(pid_t thread, int flags) {
  // The kernel's __FMODE_EXEC. Reading the thread's call could wait for its exec lock.
  constexpr int kOpenForExec = 0x20;
  if ((flags & kOpenForExec) != 0) return false;
  const long number = AwaitSystemCall(thread).number;
#ifdef SYS_open
  if (number == SYS_open) return true;
#endif
  return number == SYS_openat || number == SYS_openat2;
}

bool IsInFstat(pid_t thread) { return IsFstat(CurrentSystemCall(thread)); }

bool MayBeInStat(pid_t thread) {
  const long number = CurrentSystemCall(thread).number;
#ifdef SYS_newfstatat
  if (number == SYS_newfstatat) return true;
#endif
#ifdef SYS_stat
  if (number == SYS_stat || number == SYS_lstat) return true;
#endif
  return number == -1 || number == SYS_statx || number == SYS_fstat;
}

bool UsesWritableDescriptor(pid_t thread) { return (DescriptorAccess(thread) & S_IWUSR) != 0; }

bool UsesReadOnlyDescriptor(pid_t thread) { return DescriptorAccess(thread) == S_IRUSR; }

bool IsInWriteOf(pid_t thread, size_t bytes) {
  const SystemCall call = CurrentSystemCall(thread);
  return (call.number == SYS_write || call.number == SYS_pwrite64) && call.arguments[2] == bytes;
}

bool IsInAppendingWrite(pid_t thread) {
  const SystemCall call = AwaitSystemCall(thread);
  return call.number == SYS_pwritev2 && (call.arguments[5] & RWF_APPEND) != 0;
}

bool IsInPlainWrite(pid_t thread) {
  const SystemCall call = AwaitSystemCall(thread);
  if (call.number == SYS_pwritev2) return (call.arguments[5] & RWF_APPEND) == 0;
  return call.number == SYS_write || call.number == SYS_writev || call.number == SYS_pwrite64 ||
         call.number == SYS_pwritev;
}

UserCredentials CredentialsOf(pid_t thread, uid_t uid, gid_t gid) {
  UserCredentials user{uid, gid, {}};
  const std::string status = thread > 0 ? ReadStatus(thread) : "";
  // A kernel thread, as of the NFS server, acts with other credentials than its status shows.
  const std::vector<uint32_t> uids = NumbersOf(status, "Uid");
  if (uids.empty() || uids.back() != uid) return user;
  user.groups = NumbersOf(status, "Groups");
  user.capabilities = MaskOf(status, "CapEff") & UserCredentials::kAllCapabilities;
  if (user.capabilities != 0 && ReadProc(thread, "uid_map") != ReadProc(getpid(), "uid_map"))
    user.capabilities = 0;
  return user;
}

bool HasWritableDescriptor(pid_t thread, const std::string& device, uint64_t inode) {
  constexpr int kMaxDescriptors = 256;  // shells keep their duplicates below this number
  for (int descriptor = 0; descriptor < kMaxDescriptors; ++descriptor) {
    const std::string path = StrCat("/proc/", thread, "/fd/", descriptor);
    // The link's own mode shows how the descriptor was opened.
    struct stat link = {};
    if (lstat(path.c_str(), &link) != 0 || (link.st_mode & S_IWUSR) == 0) continue;
    // AT_STATX_DONT_SYNC keeps the kernel from sending a request to this or any other mount.
    struct statx file = {};
    if (statx(AT_FDCWD, path.c_str(), AT_STATX_DONT_SYNC, STATX_INO, &file) == 0 &&
        file.stx_ino == inode && StrCat(file.stx_dev_major, ":", file.stx_dev_minor) == device)
      return true;
  }
  return false;
}

pid_t ProcessOf(pid_t thread) {
  if (thread <= 0) return 0;
  // A main thread has the id of its process. Signal 0 tests for that without the cost of /proc.
  if (tgkill(thread, thread, 0) == 0 || errno == EPERM) return thread;
  const std::string status = ReadStatus(thread);
  constexpr std::string_view kField = "\nTgid:\t";
  const size_t at = status.find(kField);
  return at == std::string::npos ? 0 : std::atoi(status.c_str() + at + kField.size());
}

}  // namespace appendfs::fuse
