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

// Linux 6.9 has added this flag, and Debian 12's headers lack it.
constexpr unsigned long kRwfNoAppend = 0x20;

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

SystemCall SystemCall::Parse(const std::string& text) {
  // The format is "NUMBER ARGUMENT ...", "-1 SP PC" or "running". Programs of another architecture
  // use different numbers, but none of their calls that cause a lookup or getattr has the number of
  // an open.
  if (text.starts_with("running")) return {Kind::kRunning};
  if (text.starts_with("-1 ")) return {Kind::kOther};  // a page fault
  long number = 0;
  unsigned long at[6] = {};
  if (std::sscanf(text.c_str(), "%ld %lx %lx %lx %lx %lx %lx", &number, at, at + 1, at + 2, at + 3,
                  at + 4, at + 5) != 7)
    return {};
  const auto on_descriptor = [&at](Kind kind) {
    return SystemCall{.kind = kind, .descriptor = static_cast<int>(at[0])};
  };
  const auto stat_at = [&](unsigned long flags) {
    return (flags & AT_EMPTY_PATH) != 0 ? on_descriptor(Kind::kFstat) : SystemCall{Kind::kStat};
  };
  switch (number) {
#ifdef SYS_open
    case SYS_open: return {Kind::kOpen, at[1]};
    case SYS_stat:
    case SYS_lstat: return {Kind::kStat};
#endif
#ifdef SYS_newfstatat
    case SYS_newfstatat: return stat_at(at[3]);
#endif
    case SYS_openat: return {Kind::kOpen, at[2]};
    case SYS_openat2: return {Kind::kOpen};  // its flags are in the caller's memory
    case SYS_statx: return stat_at(at[2]);
    case SYS_fstat: return on_descriptor(Kind::kFstat);
    case SYS_utimensat:
      return at[1] == 0 ? on_descriptor(Kind::kAttributes) : SystemCall{Kind::kOther};
    case SYS_fchmod:
    case SYS_fchown:
    case SYS_fgetxattr:
    case SYS_flistxattr:
    case SYS_fsetxattr:
    case SYS_fremovexattr: return on_descriptor(Kind::kAttributes);
    case SYS_splice:
    case SYS_sendfile:
    case SYS_readahead:
    case SYS_fadvise64:
    case SYS_io_uring_enter:
    case SYS_copy_file_range: return {Kind::kCopy};
    case SYS_write:
    case SYS_pwrite64: return {Kind::kWrite, 0, at[2]};
    case SYS_writev:
    case SYS_pwritev: return {Kind::kWrite};
    case SYS_pwritev2: return {Kind::kWrite, at[5]};
    default: return {Kind::kOther};
  }
}

pid_t Caller::process() {
  if (!process_) process_ = ProcessOf(thread_);
  return *process_;
}

const SystemCall& Caller::Peek() {
  static const bool may_read = MayReadSystemCalls();
  if (call_.kind == SystemCall::Kind::kRunning)
    call_ =
        may_read && thread_ > 0 ? SystemCall::Parse(ReadProc(thread_, "syscall")) : SystemCall();
  return call_;
}

const SystemCall& Caller::Await() {
  for (useconds_t pause = 20; Peek().kind == SystemCall::Kind::kRunning; pause *= 2) {
    if (pause >= 500'000) return call_ = {};
    usleep(pause);
  }
  return call_;
}

bool Caller::IsOpenWith(const SystemCall& call, unsigned long flags) {
  return call.kind == SystemCall::Kind::kOpen &&
         (call.flags & (flags | O_ACCMODE | O_EXCL | O_PATH)) == flags;
}

bool Caller::MayBeInStat() {
  using enum SystemCall::Kind;
  const SystemCall::Kind kind = Peek().kind;
  return kind == kUnknown || kind == kRunning || kind == kStat || kind == kFstat;
}

bool Caller::MayBeCopying() {
  return Await().kind == SystemCall::Kind::kUnknown || call_.kind == SystemCall::Kind::kCopy;
}

std::optional<bool> Caller::Appends(bool has_append_flag) {
  const SystemCall& call = Await();
  if (call.kind != SystemCall::Kind::kWrite) return std::nullopt;
  return (call.flags & RWF_APPEND) != 0 || (has_append_flag && (call.flags & kRwfNoAppend) == 0);
}

Caller::Descriptor Caller::descriptor() {
  if (descriptor_) return *descriptor_;
  // The link's own mode shows how the descriptor was opened.
  struct stat link = {};
  if (const int number = Await().descriptor; number >= 0)
    lstat(StrCat("/proc/", thread_, "/fd/", number).c_str(), &link);
  descriptor_ = (link.st_mode & S_IWUSR) != 0   ? Descriptor::kWritable
                : (link.st_mode & S_IRUSR) != 0 ? Descriptor::kReadOnly
                                                : Descriptor::kNone;
  return *descriptor_;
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
