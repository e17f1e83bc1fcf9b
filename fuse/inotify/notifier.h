#pragma once

#include <sys/types.h>

#include <climits>
#include <cstdint>

#include "fuse/inotify/event.h"

// The notifier is a child process of the daemon. It makes the system calls for which the kernel
// emits inotify events, and the daemon answers them without changing anything (NotifierFilter).
//
// The daemon cannot make these calls itself: if it were killed during one, it would wait for its
// own reply forever. For the same reason the notifier must not hold /dev/fuse.
namespace appendfs::fuse {

// The argv[0] with which mount.appendfs runs as a notifier.
inline constexpr char kNotifierName[] = "appendfs-notify";

// The notifier's file system group (setfsgid(2)), which no account has. The kernel copies it into
// each request, so the daemon recognizes a request even if its sender has died in the meantime.
inline constexpr gid_t kNotifierGroup = 0xfffffffd;

// The daemon's message to a notifier. The response is an int: 0 or an errno.
struct NotifierCall {
  struct Path {
    uint64_t directory_inode = 0;
    char directory[PATH_MAX] = {};  // relative to the mount's root; empty for the root
    char name[NAME_MAX + 1] = {};
  };

  Event::Kind kind = Event::Kind::kModify;
  mode_t type = 0;     // the file's S_IFMT bits
  uint64_t inode = 0;  // the file; a kModify without a name opens it by its file handle
  uint64_t token = 0;  // the file count that the daemon reports to this notifier's statfs(2)
  Path path, new_path;
};

// Returns true if this process has the privileges for a notifier, and the kernel its system calls.
bool CanRunNotifier(bool read_only);

// The notifier's main function. Its standard input is a SOCK_SEQPACKET socket to the daemon. Sends
// one response when it is ready, and then serves calls until the daemon closes the socket.
int RunNotifier(const char* mountpoint);

}  // namespace appendfs::fuse
