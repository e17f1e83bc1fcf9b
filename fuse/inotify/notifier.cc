#include "fuse/inotify/notifier.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <linux/openat2.h>
#include <poll.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <memory>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "common/os/unique_fd.h"

// Before 2.36, glibc lacks the new mount calls, and this header must follow <sys/mount.h>.
#include <linux/mount.h>

namespace appendfs::fuse {
namespace {

// An idle notifier releases its clone of the mount after this time.
constexpr int kCloneIdleMs = 5000;

int ErrnoOfCall(long result) { return result < 0 ? errno : 0; }

// Opens a path below `directory` without sending an open request, and without leaving the mount.
// Fails with ESTALE if the path leads to another inode than expected.
UniqueFd OpenBelow(int directory, const char* path, uint64_t inode) {
  open_how how = {};
  how.flags = O_PATH | O_NOFOLLOW | O_CLOEXEC;
  how.resolve = RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV;
  UniqueFd file(static_cast<int>(syscall(SYS_openat2, directory, path, &how, sizeof how)));
  if (file.get() < 0) return file;
  struct statx status = {};
  if (statx(file.get(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &status) == 0 &&
      status.stx_ino == inode)
    return file;
  close(file.Release());
  errno = ESTALE;
  return UniqueFd(-1);
}

UniqueFd OpenParent(int root, const NotifierCall::Path& path) {
  if (path.directory[0] == '\0') return UniqueFd(dup(root));
  return OpenBelow(root, path.directory, path.directory_inode);
}

// Opens a file in the working directory's mount by its FUSE file handle: the node id in two halves,
// and the generation. A watch keeps the inode in the kernel's cache, so this needs no name.
UniqueFd OpenByHandle(uint64_t node) {
  constexpr int kFuseHandleType = 0x81;
  const uint32_t words[] = {static_cast<uint32_t>(node >> 32), static_cast<uint32_t>(node), 0};
  alignas(file_handle) char bytes[sizeof(file_handle) + sizeof words];
  auto* const handle = reinterpret_cast<file_handle*>(bytes);
  handle->handle_bytes = sizeof words;
  handle->handle_type = kFuseHandleType;
  std::memcpy(bytes + sizeof(file_handle), words, sizeof words);
  return UniqueFd(open_by_handle_at(AT_FDCWD, handle, O_PATH | O_CLOEXEC));
}

// The kernel emits IN_MODIFY if only the mtime is set, and IN_ATTRIB if the atime is set too.
int SetMtime(const UniqueFd& file) {
  if (file.get() < 0) return errno;
  const timespec times[] = {{0, UTIME_OMIT}, {0, UTIME_NOW}};
  return ErrnoOfCall(utimensat(file.get(), "", times, AT_EMPTY_PATH));
}

int LookUpName(int parent, const char* name) {
  struct statx unused = {};
  constexpr int kOnlyLookUp = AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC;
  return ErrnoOfCall(statx(parent, name, kOnlyLookUp, 0, &unused));
}

// Repeats the creation of a directory that the kernel already knows; see
// NotifierFilter::AnswerDirectoryLookup.
int RemakeDirectory(int parent, const NotifierCall& call) {
  if (const int error = LookUpName(parent, call.new_path.name); error != 0) return error;
  return ErrnoOfCall(mkdirat(parent, call.path.name, 0));
}

int MakeCall(int root, const NotifierCall& call) {
  const char* const name = call.path.name;
  if (name[0] == '\0') return SetMtime(OpenByHandle(call.inode));
  const UniqueFd parent = OpenParent(root, call.path);
  if (parent.get() < 0) return errno;
  switch (call.kind) {
    case Event::Kind::kModify: return SetMtime(OpenBelow(parent.get(), name, call.inode));
    case Event::Kind::kCreate:
      if (call.new_path.name[0] != '\0') return RemakeDirectory(parent.get(), call);
      if (S_ISDIR(call.type)) return ErrnoOfCall(mkdirat(parent.get(), name, 0));
      if (S_ISLNK(call.type)) return ErrnoOfCall(symlinkat(".", parent.get(), name));
      return ErrnoOfCall(mknodat(parent.get(), name, call.type, 0));
    case Event::Kind::kRemove: return ErrnoOfCall(unlinkat(parent.get(), name, 0));
    case Event::Kind::kEvict: return LookUpName(parent.get(), name);
    case Event::Kind::kRename: {
      const UniqueFd new_parent = OpenParent(root, call.new_path);
      if (new_parent.get() < 0) return errno;
      return ErrnoOfCall(renameat(parent.get(), name, new_parent.get(), call.new_path.name));
    }
  }
  return EINVAL;
}

// A detached clone of the daemon's mount (open_tree(2)), through which all calls go. Unlike a
// descriptor of the mount itself, it does not make umount(8) fail with EBUSY, and it can be
// writable while the mount is read-only.
class MountClone {
 public:
  // Clones the mount unless that is done. Returns EXDEV if the mount point now belongs to another
  // file system, on which the calls would really create and remove files. Only the token proves
  // the identity, because a later mount can get the same device number.
  int Acquire(const char* mountpoint, uint64_t token) {
    if (root_) return 0;
    UniqueFd root(static_cast<int>(syscall(SYS_open_tree, AT_FDCWD, mountpoint,
                                           OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_NO_AUTOMOUNT)));
    struct statfs status = {};
    if (root.get() < 0 || fstatfs(root.get(), &status) != 0) return errno;
    if (status.f_files != token) return EXDEV;
    mount_attr writable = {};
    writable.attr_clr = MOUNT_ATTR_RDONLY;
    if ((status.f_flags & ST_RDONLY) != 0 &&
        syscall(SYS_mount_setattr, root.get(), "", AT_EMPTY_PATH, &writable, sizeof writable) != 0)
      return errno;
    // open_by_handle_at(2) accepts the working directory, but no O_PATH descriptor.
    if (fchdir(root.get()) != 0) return errno;
    root_ = std::make_unique<UniqueFd>(std::move(root));
    return 0;
  }
  void Release() {
    if (root_ && chdir("/") != 0) _exit(1);
    root_.reset();
  }
  int root() const { return root_ ? root_->get() : -1; }

 private:
  std::unique_ptr<UniqueFd> root_;
};

bool Respond(int error) { return send(STDIN_FILENO, &error, sizeof error, MSG_NOSIGNAL) > 0; }

bool EnterNotifierGroup() {
  setfsgid(kNotifierGroup);
  // setfsgid reports no errors, but returns the previous group.
  return static_cast<gid_t>(setfsgid(kNotifierGroup)) == kNotifierGroup;
}

// The notifier clones the mount, and acts on the files of all users.
bool HasNotifierCapabilities() {
  constexpr uint32_t kNeeded = 1u << CAP_DAC_OVERRIDE | 1u << CAP_FOWNER | 1u << CAP_SYS_ADMIN;
  __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
  __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {};
  return syscall(SYS_capget, &header, sets) == 0 && (sets[0].effective & kNeeded) == kNeeded;
}

bool TryNotifierCalls(bool read_only) {
  const UniqueFd clone(
      static_cast<int>(syscall(SYS_open_tree, AT_FDCWD, "/", OPEN_TREE_CLONE | AT_NO_AUTOMOUNT)));
  // EINVAL is about the root mount, which may be unbindable.
  if (clone.get() < 0 && errno != EINVAL) return false;
  // A call that exists and is allowed rejects the size 0.
  const auto is_available = [](long number) {
    return syscall(number, -1L, "", 0L, 0L, 0L) != 0 && errno == EINVAL;
  };
  return is_available(SYS_openat2) && (!read_only || is_available(SYS_mount_setattr)) &&
         access("/proc/self/exe", X_OK) == 0 && EnterNotifierGroup();
}

}  // namespace

bool CanRunNotifier(bool read_only) {
  if (geteuid() != 0 || !HasNotifierCapabilities()) return false;
  // A signal that ends this process must wait for the child, which would otherwise be left behind.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  const absl::Cleanup unblock = [&before] { pthread_sigmask(SIG_SETMASK, &before, nullptr); };
  // A child makes the calls, because a seccomp filter may kill the caller.
  const pid_t child = fork();
  if (child == 0) _exit(TryNotifierCalls(read_only) ? 0 : 1);
  int status = 0;
  return child > 0 && Retry([&] { return waitpid(child, &status, 0); }) == child && status == 0;
}

int RunNotifier(const char* mountpoint) {
  prctl(PR_SET_NAME, kNotifierName);
  if (!EnterNotifierGroup()) {
    Respond(EPERM);
    return 1;
  }
  const UniqueFd mount_table(open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC));
  if (!Respond(ErrnoOfCall(mount_table.get())) || mount_table.get() < 0) return 1;

  MountClone clone;
  while (true) {
    pollfd events[] = {{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0},
                       {.fd = mount_table.get(), .events = POLLPRI, .revents = 0}};
    const int ready = Retry([&] { return poll(events, 2, clone.root() < 0 ? -1 : kCloneIdleMs); });
    if (ready < 0) return 1;
    // Any change of the mount table may be the unmount, which the clone would keep from completing.
    if (ready == 0 || events[1].revents != 0) clone.Release();
    if (events[0].revents == 0) continue;
    NotifierCall call;
    if (recv(STDIN_FILENO, &call, sizeof call, 0) != static_cast<ssize_t>(sizeof call)) return 0;
    int error = clone.Acquire(mountpoint, call.token);
    if (error == 0) error = MakeCall(clone.root(), call);
    if (!Respond(error)) return 0;
  }
}

}  // namespace appendfs::fuse
