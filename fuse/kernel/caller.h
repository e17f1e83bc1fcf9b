#pragma once

#include <sys/types.h>

#include <cstdint>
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

// Returns true if the thread is in an open(2) with O_WRONLY, O_APPEND and O_CREAT. The kernel's
// lookup and getattr requests do not reveal their purpose. Returns false if the thread is not
// visible.
//
// Call this only for a thread that is waiting for a lookup or getattr. execve sends those before it
// takes its exec lock, and takes that lock only when the program has no other threads left.
bool OpensToAppend(pid_t thread);
// Like OpensToAppend, but also without O_CREAT, and waits until the thread's call is visible.
bool IsInAppendOnlyOpen(pid_t thread);

// Returns true if the thread opens a path, so that the kernel retries after ESTALE. `flags` are
// those of the open request that the thread is waiting for.
bool IsInOpenByPath(pid_t thread, int flags);

// Returns true if the thread is in fstat(2), as opposed to a stat(2) by path. The kernel sends the
// same request for both. The conditions of OpensToAppend apply.
bool IsInFstat(pid_t thread);

// Returns true if the thread is in any call of the stat family, or if its call is not visible. The
// conditions of OpensToAppend apply.
bool MayBeInStat(pid_t thread);

// Returns true if the thread's call reads or changes the attributes of a descriptor that is open
// for writing, as fstat(2) and fchmod(2) do. execve sends no such request under its exec lock.
bool UsesWritableDescriptor(pid_t thread);
// The same for a descriptor that is open only for reading. Both return false for a call by path.
bool UsesReadOnlyDescriptor(pid_t thread);

// Returns true if the thread is in a write(2) or pwrite(2) of exactly `bytes`, so that the kernel
// has not split it. Returns false if the thread is not visible.
bool IsInWriteOf(pid_t thread, size_t bytes);
// Returns true if the thread is in a pwritev2(2) with RWF_APPEND, which the kernel's request does
// not show. Returns false if the thread is not visible.
bool IsInAppendingWrite(pid_t thread);
// Returns true if the thread is in a write call without RWF_APPEND, and false if it is not visible.
bool IsInPlainWrite(pid_t thread);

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
