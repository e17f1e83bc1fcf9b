#include "fuse/keeper/entry_invalidator.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <optional>
#include <thread>
#include <vector>

namespace appendfs::fuse {
namespace {

constexpr char kInvalidatorName[] = "appendfs-inval";
constexpr size_t kInvalidationBatchBytes = 16 << 10;
// The kernel delivers a request only into a buffer that could hold the largest write.
constexpr size_t kLargestRequestBytes = (1 << 20) + 8192;

// A FUSE_NOTIFY_INVAL_ENTRY message without its name. Headers before Linux 6.2 lack `flags`.
struct ExpireEntryMessage {
  fuse_out_header header;
  uint64_t parent;
  uint32_t name_bytes;
  uint32_t flags = 1;  // FUSE_EXPIRE_ONLY
};

bool AwaitReadable(int fd) {
  pollfd event = {.fd = fd, .events = POLLIN, .revents = 0};
  return Retry([&] { return poll(&event, 1, -1); }) > 0;
}

// Returns a second connection to the mount, or else `device` itself. When the keeper's connection
// is closed, the kernel fails the requests that daemons have read from it, but only if this process
// does not hold it too.
int CloneDevice(UniqueFd device) {
  UniqueFd clone(open("/dev/fuse", O_RDWR | O_CLOEXEC));
  auto original = static_cast<uint32_t>(device.get());
  const bool is_cloned = clone.get() >= 0 && ioctl(clone.get(), FUSE_DEV_IOC_CLONE, &original) == 0;
  return is_cloned ? clone.Release() : device.Release();
}

// After the keeper's end no daemon will answer again, and a waiting invalidation would keep the
// connection open forever. Failing the unread requests frees the lock that it waits for.
void FailRequestsAfterKeeper(int keeper, int device) {
  if (!AwaitReadable(keeper)) return;
  std::vector<char> request(kLargestRequestBytes);
  while (true) {
    const ssize_t size = read(device, request.data(), request.size());
    if (size < 0 && errno != EINTR && errno != ENOENT) return;
    fuse_in_header header = {};
    if (size < static_cast<ssize_t>(sizeof header)) continue;
    std::memcpy(&header, request.data(), sizeof header);
    const fuse_out_header reply = {
        .len = sizeof reply, .error = -ENOTCONN, .unique = header.unique};
    [[maybe_unused]] const ssize_t ignored = write(device, &reply, sizeof reply);
  }
}

// The child's main function. Its standard input is the socket to the daemon.
[[noreturn]] void RunInvalidator(pid_t keeper_pid) {
  prctl(PR_SET_NAME, kInvalidatorName);
  const int keeper = static_cast<int>(syscall(SYS_pidfd_open, keeper_pid, 0));
  const KeeperChannel channel{UniqueFd(STDIN_FILENO)};
  std::optional<KeeperChannel::Message> first;
  if (AwaitReadable(STDIN_FILENO)) first = channel.Receive();
  if (!first || first->descriptors.empty()) _exit(0);
  const int device = CloneDevice(std::move(first->descriptors[0]));
  if (keeper >= 0) std::thread(FailRequestsAfterKeeper, keeper, device).detach();

  std::vector<char> batch(2 * kInvalidationBatchBytes);
  while (true) {
    const ssize_t size = Retry([&] { return recv(STDIN_FILENO, batch.data(), batch.size(), 0); });
    if (size <= 0) _exit(0);
    fuse_out_header header = {};
    for (ssize_t at = 0; at < size; at += header.len) {
      std::memcpy(&header, &batch[at], sizeof header);
      // This fails for an entry that the kernel has already dropped.
      [[maybe_unused]] const ssize_t ignored = write(device, &batch[at], header.len);
    }
    if (send(STDIN_FILENO, "+", 1, MSG_NOSIGNAL) < 0) _exit(0);
  }
}

}  // namespace

std::unique_ptr<EntryInvalidator> EntryInvalidator::Start() {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) return nullptr;
  UniqueFd own_end(ends[0]);
  const UniqueFd child_end(ends[1]);
  const pid_t keeper = getppid();
  const pid_t child = fork();
  if (child < 0) return nullptr;
  if (child > 0)
    return std::unique_ptr<EntryInvalidator>(new EntryInvalidator(std::move(own_end), child));
  // The child must not hold the keeper's socket, a pipe that a shell waits on, or a directory. The
  // stop signals stay blocked, as the keeper has left them.
  dup2(child_end.get(), STDIN_FILENO);
  const int null = open("/dev/null", O_WRONLY);
  for (const int fd : {STDOUT_FILENO, STDERR_FILENO}) dup2(null, fd);
  closefrom(STDERR_FILENO + 1);
  if (chdir("/") != 0) _exit(1);
  RunInvalidator(keeper);
}

void EntryInvalidator::Attach(int device) {
  has_failed_ = !channel_.Send({"device"}, {device}).ok();
}

void EntryInvalidator::Add(uint64_t parent, std::string_view name) {
  ExpireEntryMessage message{.parent = parent, .name_bytes = static_cast<uint32_t>(name.size())};
  message.header = {.len = static_cast<uint32_t>(sizeof message + name.size() + 1),
                    .error = FUSE_NOTIFY_INVAL_ENTRY,
                    .unique = 0};
  batch_.append(reinterpret_cast<const char*>(&message), sizeof message).append(name).push_back(0);
  if (batch_.size() >= kInvalidationBatchBytes) SendBatch();
}

void EntryInvalidator::SendBatch() {
  const std::string batch = std::exchange(batch_, {});
  if (batch.empty() || has_failed_) return;
  const int socket = channel_.fd();
  char done = 0;
  has_failed_ = Retry([&] { return send(socket, batch.data(), batch.size(), MSG_NOSIGNAL); }) < 0 ||
                Retry([&] { return recv(socket, &done, 1, 0); }) != 1;
  if (!has_failed_ || is_stopped_) return;
  LOG(WARNING) << "the process " << kInvalidatorName
               << " has ended, so the kernel no longer caches "
               << "the entries of listings; `appendfs mount-restart` starts it again";
  waitpid(child_, nullptr, WNOHANG);
}

bool EntryInvalidator::Flush() {
  SendBatch();
  return !has_failed_;
}

void EntryInvalidator::Stop() {
  is_stopped_ = true;
  shutdown(channel_.fd(), SHUT_RDWR);
}

}  // namespace appendfs::fuse
