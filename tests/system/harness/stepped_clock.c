// An LD_PRELOAD library that lets a test step the wall clock. The clock shows the machine's time
// plus the first number, in nanoseconds, in the file $STEPPED_CLOCK. Waits with a wall clock
// deadline use this clock, and react to a step as they would in the kernel. The file's second
// number is the time in nanoseconds for which the machine was suspended, which is added to
// CLOCK_BOOTTIME.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define NANOS 1000000000LL
#define LOOK_AGAIN (20 * 1000 * 1000LL)  // maximum delay until a step is noticed

static const int64_t none[2] = {0, 0};
static volatile const int64_t* step = none;  // [0] is the step, [1] the time suspended

__attribute__((constructor)) static void begin(void) {
  const char* path = getenv("STEPPED_CLOCK");
  const int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  if (file < 0) return;
  void* mapped = mmap(NULL, sizeof(none), PROT_READ, MAP_SHARED, file, 0);
  if (mapped != MAP_FAILED) step = mapped;
  close(file);
}

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static int real_clock(clockid_t clock, struct timespec* now) {
  static __typeof__(&clock_gettime) real;
  if (!real) real = REAL(clock_gettime);
  return real(clock, now);
}

static int64_t nanos(const struct timespec* time) { return time->tv_sec * NANOS + time->tv_nsec; }
static struct timespec as_time(int64_t ns) {
  return (struct timespec){.tv_sec = ns / NANOS, .tv_nsec = ns % NANOS};
}

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = real_clock(clock, now);
  if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
    *now = as_time(nanos(now) + *step);
  if (result == 0 && clock == CLOCK_BOOTTIME) *now = as_time(nanos(now) + step[1]);
  return result;
}

static int64_t wall(void) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  return nanos(&now);
}

int gettimeofday(struct timeval* restrict now, void* restrict zone) {
  (void)zone;
  const int64_t ns = wall();
  now->tv_sec = ns / NANOS;
  now->tv_usec = ns % NANOS / 1000;
  return 0;
}

time_t time(time_t* result) {
  const time_t now = wall() / NANOS;
  if (result) *result = now;
  return now;
}

// Sets `look` to the monotonic time of the next poll of the wall clock. Returns 0 if `until` has
// passed.
static int next_look(const struct timespec* until, struct timespec* look) {
  const int64_t left = nanos(until) - wall();
  if (left <= 0) return 0;
  real_clock(CLOCK_MONOTONIC, look);
  *look = as_time(nanos(look) + (left < LOOK_AGAIN ? left : LOOK_AGAIN));
  return 1;
}

int pthread_cond_timedwait(pthread_cond_t* restrict condition, pthread_mutex_t* restrict mutex,
                           const struct timespec* restrict until) {
  const int is_monotonic = (condition->__data.__wrefs & 2) != 0;  // pthread_condattr_setclock
  if (is_monotonic) return pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, until);
  struct timespec look;
  while (next_look(until, &look)) {
    const int result = pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, &look);
    if (result != ETIMEDOUT) return result;
  }
  return ETIMEDOUT;
}

long syscall(long number, ...) {
  static __typeof__(&syscall) real;
  if (!real) real = REAL(syscall);
  long a[6];
  va_list passed;
  va_start(passed, number);
  for (int i = 0; i < 6; ++i) a[i] = va_arg(passed, long);
  va_end(passed);
  const int waits_for_wall_clock = number == SYS_futex && (a[1] & FUTEX_CLOCK_REALTIME) &&
                                   (a[1] & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET && a[3];
  if (!waits_for_wall_clock) return real(number, a[0], a[1], a[2], a[3], a[4], a[5]);
  struct timespec look;
  while (next_look((const struct timespec*)a[3], &look)) {
    const long result = real(number, a[0], a[1] & ~FUTEX_CLOCK_REALTIME, a[2], &look, a[4], a[5]);
    if (result == 0 || errno != ETIMEDOUT) return result;
  }
  errno = ETIMEDOUT;
  return -1;
}
