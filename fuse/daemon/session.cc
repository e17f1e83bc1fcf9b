#include "fuse/daemon/session.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <linux/fuse.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mount.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <utility>
#include <vector>

#include "common/interruption.h"
#include "common/os/mount_table.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"
#include "fuse/kernel/kernel_flags.h"
#include "fuse/kernel/request_threads.h"
#include "fuse/ops/operations.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {
namespace {

// Limits the concurrent requests that block a thread: metadata operations and reads. Requests that
// wait for a commit do not occupy a thread.
constexpr size_t kMaxThreads = 256;

// The mount flags that every version of libfuse and fusermount3 supports. The others are set after
// mounting, before the first request is served.
constexpr std::array<std::string_view, 10> kFlagsOfLibfuse = {
    "suid", "nosuid", "dev", "nodev", "exec", "noexec", "async", "sync", "noatime", "dirsync"};

bool LibfuseKnows(const std::string& option) {
  return !IsMountFlag(option) || std::ranges::count(kFlagsOfLibfuse, option) != 0;
}

// Escapes commas and backslashes in an option value, because libfuse splits options at commas.
std::string Escaped(const std::string& value) {
  std::string result;
  for (char c : value) {
    if (c == ',' || c == '\\') result += '\\';
    result += c;
  }
  return result;
}

std::vector<std::string> Arguments(const MountOptions& options) {
  // The notifier's calls need a writable superblock; see ReadOnlyGuard.
  const bool read_only = options.read_only && !options.inotify;
  std::string list = StrCat("default_permissions,subtype=appendfs,fsname=", Escaped(options.source),
                            read_only ? ",ro" : ",rw");
  // Default to allow_other for root: a shared directory that only root can enter is of little use.
  if (options.allow_other.value_or(geteuid() == 0)) list += ",allow_other";
  for (const std::string& option : options.kernel_options)
    if (LibfuseKnows(option)) list += StrCat(",", Escaped(option));
  std::vector<std::string> arguments = {"mount.appendfs", "-o", list};
  if (options.debug) arguments.push_back("-d");
  return arguments;
}

absl::Status SetOtherFlags(const MountOptions& options) {
  std::string list;
  for (const std::string& option : options.kernel_options)
    if (!LibfuseKnows(option)) list += StrCat(option, ",");
  if (list.empty()) return absl::OkStatus();
  const absl::Status set = ChangeMountFlags(options.mountpoint, list);
  // Only root can change these flags. Other users can do without the time-related ones, because the
  // mount never updates atime by itself.
  const bool can_do_without = list.find("nosymfollow") == std::string::npos;
  return HasReason(set, v1::ACCESS_DENIED) && can_do_without ? absl::OkStatus() : set;
}

// Returns the device number of the topmost AppendFS mount at `mountpoint`, or an empty string if
// there is none.
std::string DeviceAt(const std::string& mountpoint) {
  const absl::StatusOr<std::vector<MountEntry>> table = ReadMountTable();
  if (!table.ok()) return "";
  const std::optional<MountEntry> mount = FindMount(*table, mountpoint);
  return mount ? mount->device : "";
}

fuse_lowlevel_ops MakeOperations() {
  fuse_lowlevel_ops operations = {};
  AddNameOperations(operations);
  AddAttributeOperations(operations);
  AddXattrOperations(operations);
  AddFileOperations(operations);
  AddDataOperations(operations);
  AddLockOperations(operations);
  AddDirectoryOperations(operations);
  AddSystemOperations(operations);
  CountCalls(operations);
  return operations;
}

void LogLibfuse(enum fuse_log_level level, const char* format, va_list values) {
  char line[1024];
  int length = std::vsnprintf(line, sizeof(line), format, values);
  if (length <= 0) return;
  length = std::min<int>(length, sizeof(line) - 1);
  while (length > 0 && line[length - 1] == '\n') line[--length] = 0;
  if (level <= FUSE_LOG_ERR) {
    LOG(ERROR) << "libfuse: " << line;
  } else if (level <= FUSE_LOG_WARNING) {
    LOG(WARNING) << "libfuse: " << line;
  } else {
    LOG(INFO) << "libfuse: " << line;
  }
}

// Custom I/O for libfuse. It does the same as the default, but lets InitReply see the messages.
ssize_t ReadRequest(int device, void* bytes, size_t size, void* user_data) {
  const ssize_t got = read(device, bytes, size);
  if (got > 0)
    static_cast<MountState*>(user_data)->init_reply.OnRead(bytes, static_cast<size_t>(got));
  return got;
}

ssize_t WriteReply(int device, iovec* parts, int count, void* user_data) {
  MountState& state = *static_cast<MountState*>(user_data);
  // As soon as the kernel has the reply to a deferred request, the mount may end and destroy
  // `state`.
  RestartJournal* const journal = state.journal;
  state.init_reply.OnWrite(parts, count);
  const ssize_t written = writev(device, parts, count);
  if (journal != nullptr) {
    const int error = errno;
    journal->requests.End(static_cast<const fuse_out_header*>(parts[0].iov_base)->unique);
    errno = error;
  }
  return written;
}

// Unmounts without privileges, as libfuse does for a mount that this process has made.
void UnmountByHelper(std::string mountpoint) {
  std::string program = "fusermount3", flags = "-uqz", end_of_flags = "--";
  char* const arguments[] = {program.data(), flags.data(), end_of_flags.data(), mountpoint.data(),
                             nullptr};
  pid_t helper = 0;
  if (posix_spawnp(&helper, program.c_str(), nullptr, nullptr, arguments, environ) == 0)
    Retry([&] { return waitpid(helper, nullptr, 0); });
}

// Calls libfuse's function to expire an entry. Before 3.16, that function takes an additional flag.
template <class... Flags>
int ExpireName(int (*notify)(fuse_session*, fuse_ino_t, const char*, size_t, Flags...),
               fuse_session* session, uint64_t parent, const std::string& name) {
  return notify(session, parent, name.data(), name.size(),
                static_cast<Flags>(FUSE_LL_EXPIRE_ONLY)...);
}

class LibfuseRequestSlot final : public RequestThreads::RequestSlot {
 public:
  LibfuseRequestSlot(fuse_session* session, MountState& state, RequestFilter* filter,
                     PendingRequests* pending, std::atomic<int>& error)
      : session_(session), state_(state), filter_(filter), pending_(pending), error_(error) {
    if (pending != nullptr) request_.mem = shared_buffer_.emplace(*pending).bytes().data();
  }
  ~LibfuseRequestSlot() override {
    if (!shared_buffer_) std::free(request_.mem);
  }

  bool Take() override {
    int size = -EINTR;
    while (size == -EINTR && !fuse_session_exited(session_))
      size = shared_buffer_ ? ReadShared(shared_buffer_->bytes())
                            : fuse_session_receive_buf(session_, &request_);
    if (size < 0 && size != -EINTR) error_ = -size;
    return size > 0;
  }
  void Serve() override {
    const std::string_view request(static_cast<const char*>(request_.mem), Header().len);
    if (filter_ != nullptr && filter_->Intercept(request, fuse_session_fd(session_))) {
      if (pending_ != nullptr) pending_->OnAnswered(Header().unique);
      return;
    }
    const RequestJournal::Scope scope(Header().unique);
    fuse_session_process_buf(session_, &request_);
    if (pending_ != nullptr) pending_->OnServed(request);
  }
  void OnDeferred() override {
    if (shared_buffer_) shared_buffer_->Shrink(request_.size);
  }
  bool NeverBlocks() const override {
    const uint32_t what = Header().opcode;
    return what == FUSE_INTERRUPT || what == FUSE_FORGET || what == FUSE_BATCH_FORGET;
  }
  bool IsThrottled() const override {
    // A fill must not queue, because the kernel has locked its pages.
    if (Header().opcode == FUSE_READ)
      return reinterpret_cast<const fuse_read_in*>(&Header() + 1)->lock_owner != 0;
    if (Header().opcode != FUSE_WRITE) return false;
    const auto* write = reinterpret_cast<const fuse_write_in*>(&Header() + 1);
    const std::shared_ptr<FileHandle> handle = state_.files.Find(write->fh);
    if (handle == nullptr) return false;
    // An interrupted thread returns where it would have to wait.
    Interruption no_wait;
    no_wait.Fire(MakeError(v1::INTERRUPTED, "the write would wait"));
    const InterruptionScope scope(&no_wait);
    return HasReason(handle->file().AwaitRoom(write->size), v1::INTERRUPTED);
  }
  bool Interrupts(const RequestSlot& other) const override {
    if (Header().opcode != FUSE_INTERRUPT) return false;
    const auto* interrupt = reinterpret_cast<const fuse_interrupt_in*>(&Header() + 1);
    return interrupt->unique == static_cast<const LibfuseRequestSlot&>(other).Header().unique;
  }

 private:
  // Like fuse_session_receive_buf, which would use a buffer of its own.
  int ReadShared(std::span<char> buffer) {
    ssize_t size = 0;
    if (const std::optional<std::string> recovered = pending_->TakeRecovered())
      size = static_cast<ssize_t>(recovered->copy(buffer.data(), buffer.size()));
    else
      size = read(fuse_session_fd(session_), buffer.data(), buffer.size());
    if (size < 0 && (errno == ENODEV || errno == ECONNABORTED)) {  // the filesystem is unmounted
      fuse_session_exit(session_);
      return 0;
    }
    // ENOENT means that the request was interrupted before it could be delivered.
    if (size < 0) return errno == ENOENT || errno == EAGAIN ? -EINTR : -errno;
    request_.size = static_cast<size_t>(size);
    state_.init_reply.OnRead(buffer.data(), request_.size);
    pending_->OnRead({buffer.data(), request_.size});
    return static_cast<int>(size);
  }

  // The kernel always writes a complete header, and the request is in memory because the session
  // does not use splice.
  const fuse_in_header& Header() const { return *static_cast<const fuse_in_header*>(request_.mem); }

  fuse_session* const session_;
  MountState& state_;
  RequestFilter* const filter_;
  PendingRequests* const pending_;
  std::optional<PendingRequests::Buffer> shared_buffer_;
  std::atomic<int>& error_;
  fuse_buf request_ = {};
};

class LibfuseSession final : public Session {
 public:
  // `is_inherited` means that an earlier daemon has mounted the filesystem.
  LibfuseSession(fuse_session* session, MountState& state, RequestFilter* filter,
                 PendingRequests* pending, std::string device_number, bool is_inherited)
      : session_(session),
        state_(state),
        pending_(pending),
        is_inherited_(is_inherited),
        mountpoint_(state.options.mountpoint),
        device_(std::move(device_number)),
        threads_({.make_slot =
                      [this, filter] {
                        return std::make_unique<LibfuseRequestSlot>(session_, state_, filter,
                                                                    pending_, error_);
                      },
                  .has_pending_request = [this] { return HasPendingRequest(); }},
                 kMaxThreads) {}
  ~LibfuseSession() override {
    Unmount();
    fuse_session_destroy(session_);
  }

  int device() const override { return fuse_session_fd(session_); }
  const std::string& device_number() const override { return device_; }
  bool IsAtMountpoint() const override { return DeviceAt(mountpoint_) == device_; }

  absl::Status Serve() override {
    if (is_inherited_) RepeatInit();
    if (state_.synced_lines != nullptr) state_.synced_lines->Start();
    threads_.Run();
    if (error_ == 0) return absl::OkStatus();
    return ErrnoError("serve", "the mount", error_);
  }

  void Stop() override {
    fuse_session_exit(session_);
    threads_.End();
  }

  void Unmount() override {
    if (!mounted_.exchange(false)) return;
    // libfuse would unmount whatever is mounted at the path.
    if (!IsAtMountpoint()) return;
    // Unread requests normally fail when the device is closed. But an entry invalidation in
    // progress (kernel_leases.h) keeps the device open, and may wait for a directory that such a
    // request has locked. So abort the requests first with a forced unmount, if that is permitted.
    (void)umount2(mountpoint_.c_str(), MNT_FORCE | MNT_DETACH | UMOUNT_NOFOLLOW);
    if (!is_inherited_) return fuse_session_unmount(session_);
    if (!IsAtMountpoint()) return;
    // Close the device first, or the helper could wait for a reply from this process.
    const UniqueFd null(open("/dev/null", O_RDWR | O_CLOEXEC));
    dup3(null.get(), device(), O_CLOEXEC);
    UnmountByHelper(mountpoint_);
  }

 private:
  // libfuse serves nothing before FUSE_INIT. The kernel ignores the second reply to it.
  void RepeatInit() {
    std::string request = pending_->InitRequest().value_or("");
    state_.init_reply.OnRead(request.data(), request.size());
    const fuse_buf buffer = {.size = request.size(), .mem = request.data()};
    fuse_session_process_buf(session_, &buffer);
  }

  bool HasPendingRequest() const {
    if (pending_ != nullptr && pending_->has_recovered()) return true;
    pollfd device = {.fd = fuse_session_fd(session_), .events = POLLIN, .revents = 0};
    return poll(&device, 1, 0) > 0 && (device.revents & POLLIN) != 0;
  }

  fuse_session* const session_;
  MountState& state_;
  PendingRequests* const pending_;
  const bool is_inherited_;
  const std::string mountpoint_;
  const std::string device_;
  std::atomic<bool> mounted_ = true;
  std::atomic<int> error_ = 0;
  RequestThreads threads_;
};

absl::StatusOr<fuse_session*> NewSession(MountState& state) {
  const MountOptions& options = state.options;
  fuse_set_log_func(LogLibfuse);
  struct sigaction wake = {};
  wake.sa_handler = [](int) {};
  // Install the handler without SA_RESTART, so that SIGUSR1 interrupts read(2).
  sigaction(SIGUSR1, &wake, nullptr);

  std::vector<std::string> arguments = Arguments(options);
  std::vector<char*> pointers;
  for (std::string& argument : arguments) pointers.push_back(argument.data());
  fuse_args args = FUSE_ARGS_INIT(static_cast<int>(pointers.size()), pointers.data());
  const fuse_lowlevel_ops operations = MakeOperations();
  fuse_session* session = fuse_session_new(&args, &operations, sizeof(operations), &state);
  fuse_opt_free_args(&args);
  if (session == nullptr)
    return MakeError(v1::INVALID, "the mount options were refused (the log says which)");
  return session;
}

// Makes `session` use `device`, and connects it to `state`.
absl::Status Attach(fuse_session* session, MountState& state, int device,
                    const std::string& device_number, SupervisedDaemon* supervised) {
  if (state.inherited != nullptr) state.inherited->SetDevice(device_number);
  fuse_custom_io io = {};
  io.read = ReadRequest;
  io.writev = WriteReply;
  if (const int refused = fuse_session_custom_io(session, &io, device); refused != 0)
    return ErrnoError("serve", state.options.mountpoint, -refused);
  state.session_has_ended = [session] { return fuse_session_exited(session) != 0; };
  state.invalidate_attributes = [session](uint64_t node) {
    return fuse_lowlevel_notify_inval_inode(session, node, /*off=*/-1, /*len=*/0);
  };
  KernelLeases::Kernel kernel{.invalidate_attributes = state.invalidate_attributes};
  if (supervised == nullptr) {
    kernel.invalidate_name = [session](uint64_t parent, const std::string& name) {
      return ExpireName(fuse_lowlevel_notify_expire_entry, session, parent, name);
    };
  } else if (EntryInvalidator* const invalidator = supervised->invalidator()) {
    invalidator->Attach(device);
    kernel.invalidate_name = [invalidator](uint64_t parent, const std::string& name) {
      invalidator->Add(parent, name);
      return 0;
    };
    kernel.flush_names = [invalidator] { return invalidator->Flush(); };
  }
  state.can_invalidate_entries = kernel.invalidate_name != nullptr;
  state.leases.Start(std::move(kernel));
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<Session>> Session::Mount(MountState& state, RequestFilter* filter,
                                                        SupervisedDaemon* supervised) {
  const MountOptions& options = state.options;
  APPENDFS_ASSIGN_OR_RETURN(fuse_session* const session, NewSession(state));
  if (access("/dev/fuse", F_OK) != 0) {
    fuse_session_destroy(session);
    return MakeError(v1::INPUT_OUTPUT,
                     "/dev/fuse is missing: load the kernel module (modprobe fuse)");
  }
  errno = 0;
  if (fuse_session_mount(session, options.mountpoint.c_str()) != 0) {
    const int error = errno == 0 ? EPERM : errno;
    fuse_session_destroy(session);
    if (error == EINVAL && !std::ranges::all_of(options.kernel_options, IsMountFlag))
      return MakeError(v1::INVALID, StrCat("mount ", options.mountpoint,
                                           ": the kernel refuses the SELinux label; check it, or "
                                           "remove the option if SELinux is off"));
    return ErrnoError("mount", options.mountpoint, error);
  }
  absl::Status set = SetOtherFlags(options);
  if (set.ok() && options.read_only && options.inotify) set = MarkMountReadOnly(options.mountpoint);
  std::string device_number = DeviceAt(options.mountpoint);
  if (set.ok()) set = Attach(session, state, fuse_session_fd(session), device_number, supervised);
  if (!set.ok()) {
    fuse_session_unmount(session);
    fuse_session_destroy(session);
    return set;
  }
  PendingRequests* const pending = supervised == nullptr ? nullptr : &supervised->requests();
  return std::make_unique<LibfuseSession>(session, state, filter, pending, std::move(device_number),
                                          /*is_inherited=*/false);
}

absl::StatusOr<std::unique_ptr<Session>> Session::Resume(MountState& state, RequestFilter* filter,
                                                         SupervisedDaemon& supervised) {
  const std::string device_number = supervised.inherited_mount()->device_number;
  APPENDFS_ASSIGN_OR_RETURN(fuse_session* const session, NewSession(state));
  if (absl::Status attached =
          Attach(session, state, supervised.device(), device_number, &supervised);
      !attached.ok()) {
    fuse_session_destroy(session);
    return attached;
  }
  return std::make_unique<LibfuseSession>(session, state, filter, &supervised.requests(),
                                          device_number, /*is_inherited=*/true);
}

}  // namespace appendfs::fuse
