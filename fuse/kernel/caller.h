#pragma once

#include <fcntl.h>
#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>

#include "common/permissions.h"

namespace appendfs::fuse {

// Inspects, through /proc, the threads that are waiting for a reply from the mount.
//
// A program can wait for the mount while it holds its exec lock (exec_update_lock), because execve
// closes files under that lock, or while it holds its mmap lock in a page fault. Reading most files
// in /proc/PID needs one of these locks: stat, wchan, syscall, stack, environ, maps, io, exe and
// others (measured on Linux 6.18; the set varies). Reading them for a caller would deadlock. Code
// in this process must therefore read only a caller's `status`, `comm` and `uid_map`, which need
// neither lock, and other files only under the conditions that the functions below state.

// Whether a waiting thread still wants its reply, judging by its pending signals.
enum class CallerSignalState {
  kWaiting,   // no signal is pending, or only routine ones such as those of language runtimes
  kSignaled,  // a deliberate signal is pending, such as SIGINT or SIGTERM
  kUnknown,   // the thread is not visible (another PID namespace, hidden /proc)
  kKilled,    // the thread is being killed or is gone
};
CallerSignalState GetCallerSignalState(pid_t thread);

// Returns true if the thread is exiting because of a signal, so that nothing will see the result of
// its close(2). Returns false if that cannot be detected: after signals that dump core (SIGSEGV,
// SIGABRT, SIGQUIT ...), and while the thread is traced.
bool DiesOfSignal(pid_t thread);

// The system call that a thread is blocked in. FUSE requests do not reveal it.
struct SystemCall {
  enum class Kind {
    kUnknown,     // the thread is not visible, or the kernel is older than Linux 5.7
    kRunning,     // the thread has not gone to sleep yet
    kCopy,        // reads the page cache without a mapping, as splice(2) and readahead(2) do
    kOpen,        // of a path
    kStat,        // of a path
    kFstat,       // of `descriptor`
    kAttributes,  // reads or changes other attributes of `descriptor`, as fchmod(2) does
    kWrite,
    kOther,
  };
  // Parses the text of /proc/THREAD/syscall.
  static SystemCall Parse(const std::string& text);

  Kind kind = Kind::kUnknown;
  unsigned long flags = 0;        // O_* of an open, or RWF_* of a write
  std::optional<size_t> bytes{};  // of a write from one buffer
  int descriptor = -1;
};

// The thread behind one request. It reads /proc at most once for each fact, and only when asked.
// Every question about an unknown call is answered with false, unless its name says "may". Not
// thread-safe.
//
// Ask about the call only for a lookup, a write, a request for attributes, or a request on a file
// that was not opened for execution. execve sends no others while it holds its exec lock.
class Caller {
 public:
  explicit Caller(pid_t thread) : thread_(thread) {}
  Caller(pid_t process, SystemCall call) : thread_(0), process_(process), call_(call) {}

  // Returns the id of the thread's process, or 0 if the thread is not visible.
  pid_t process();

  // Returns true for an open(2) with O_WRONLY and O_APPEND.
  bool OpensToAppend() { return IsOpenWith(Await(), O_WRONLY | O_APPEND); }
  // The same with O_CREAT. It only saves requests, and so does not wait for the thread to sleep.
  bool CreatesOrAppends() { return IsOpenWith(Peek(), O_WRONLY | O_APPEND | O_CREAT); }
  // The kernel retries such a call after ESTALE.
  bool OpensPath() { return Await().kind == SystemCall::Kind::kOpen; }
  bool IsInFstat() { return Peek().kind == SystemCall::Kind::kFstat; }
  bool MayBeInStat();
  bool MayBeCopying();
  // Returns true if the call is one write of exactly `bytes`, so that the kernel has not split it.
  bool WritesExactly(size_t bytes) { return Peek().bytes == bytes; }
  // Returns whether the write appends: pwritev2(2) can override the descriptor's O_APPEND. Returns
  // nullopt if the call is unknown.
  std::optional<bool> Appends(bool has_append_flag);

  // How the descriptor was opened whose attributes the call uses; kNone for a call by path.
  enum class Descriptor { kNone, kReadOnly, kWritable };
  Descriptor descriptor();

 private:
  static bool IsOpenWith(const SystemCall& call, unsigned long flags);
  const SystemCall& Peek();
  // For a decision that must not depend on scheduling. The daemon's thread can preempt the caller
  // before that has gone to sleep.
  const SystemCall& Await();

  const pid_t thread_;
  std::optional<pid_t> process_;
  SystemCall call_{.kind = SystemCall::Kind::kRunning};
  std::optional<Descriptor> descriptor_;
};

// Returns true if open(2) flags are those of execve, whose thread a Caller must not inspect.
inline bool IsOpenForExec(int flags) { return (flags & 0x20) != 0; }  // the kernel's __FMODE_EXEC

// Returns the credentials behind a request with this user and group. Without a visible thread they
// have no supplementary groups, and capabilities only for root. Capabilities in another user
// namespace do not count.
UserCredentials CredentialsOf(pid_t thread, uid_t uid, gid_t gid);

// Returns true if one of the thread's first 256 descriptors is open for writing on this file.
// `device` has the form "0:53". Returns false if the thread's descriptors are not visible.
//
// This may need the thread's exec lock, and then blocks until the mount has replied to the thread.
// The reply must therefore not depend on this call returning, unless the thread is in open(2).
bool HasWritableDescriptor(pid_t thread, const std::string& device, uint64_t inode);

// Returns the id of the process that the thread belongs to, or 0 if the thread is not visible.
pid_t ProcessOf(pid_t thread);

}  // namespace appendfs::fuse
