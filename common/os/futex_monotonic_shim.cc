// Makes timed waits immune to changes of the wall clock.
//
// Debian's Abseil implements the timeouts of Mutex, CondVar and Notification as wall clock
// deadlines, and gRPC inherits this. When NTP sets the clock back by 30 seconds, a wait of 100 ms
// takes 30 seconds. All these waits go through syscall(2) for a futex. This file overrides that
// function, for shared libraries too, and converts each wall clock deadline to the equivalent
// monotonic one. Newer Abseil releases use the monotonic clock themselves and are not affected.
//
// Only AppendFS's own executables link this file (`program` in meson.build). The client libraries
// must not replace a libc function in an application.

#include <dlfcn.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdarg>
#include <cstdint>
#include <cstdlib>

#include "common/clock.h"

// A static program has no dynamic symbols to override. It is linked with --wrap=syscall instead.
#ifdef APPENDFS_STATIC
extern "C" long __real_syscall(long number, ...) noexcept;
#define syscall __wrap_syscall
#endif

namespace appendfs {
namespace {

using SystemCall = long (*)(long number, ...) noexcept;

// Returns libc's `syscall`. The pointer is constant-initialized, because the guard of a dynamically
// initialized static may itself make this call.
SystemCall RealSyscall() {
#ifdef APPENDFS_STATIC
  return __real_syscall;
#else
  static constinit std::atomic<SystemCall> known = nullptr;
  SystemCall call = known.load(std::memory_order_relaxed);
  if (call != nullptr) return call;
  call = reinterpret_cast<SystemCall>(dlsym(RTLD_NEXT, "syscall"));
  if (call == nullptr) std::abort();
  known.store(call, std::memory_order_relaxed);
  return call;
#endif
}

// The last converted deadline. After a spurious wakeup the wait is restarted with the same wall
// clock deadline, and the wall clock may have changed meanwhile, so the first conversion is reused.
struct ConvertedDeadline {
  Duration wall;
  Duration monotonic;
};
constinit thread_local ConvertedDeadline last_deadline = {Duration::min(), Duration::min()};

timespec ToMonotonic(const timespec& wall) {
  const Duration until = std::chrono::seconds(wall.tv_sec) + Duration(wall.tv_nsec);
  if (until != last_deadline.wall) {
    const SystemClock clock;
    const Duration left = until - Duration(static_cast<int64_t>(clock.WallNanos()));
    last_deadline = {until, std::max(clock.Monotonic() + left, Duration::zero())};
  }
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(last_deadline.monotonic);
  return {seconds.count(), (last_deadline.monotonic - seconds).count()};
}

bool WaitsForWallClock(long number, long operation, long until) {
  return number == SYS_futex && (operation & FUTEX_CLOCK_REALTIME) != 0 &&
         (operation & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET && until != 0;
}

}  // namespace
}  // namespace appendfs

extern "C" __attribute__((visibility("default"))) long syscall(long number, ...) noexcept {
  // As libc does, read and forward all six arguments. The kernel ignores those that the caller did
  // not pass.
  long arguments[6];
  va_list passed;
  va_start(passed, number);
  for (long& argument : arguments) argument = va_arg(passed, long);
  va_end(passed);
  timespec until;
  if (appendfs::WaitsForWallClock(number, arguments[1], arguments[3])) {
    until = appendfs::ToMonotonic(*reinterpret_cast<const timespec*>(arguments[3]));
    arguments[1] &= ~FUTEX_CLOCK_REALTIME;
    arguments[3] = reinterpret_cast<long>(&until);
  }
  return appendfs::RealSyscall()(number, arguments[0], arguments[1], arguments[2], arguments[3],
                                 arguments[4], arguments[5]);
}
