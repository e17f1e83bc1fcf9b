// An LD_PRELOAD library that simulates a slow disk: opening a file takes one second if its name
// ends with $SLOW_OPEN.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

static void delay(const char* path) {
  const char* slow = getenv("SLOW_OPEN");
  const size_t length = strlen(path), end = slow ? strlen(slow) : 0;
  if (end != 0 && length >= end && strcmp(path + length - end, slow) == 0) sleep(1);
}

int openat64(int directory, const char* path, int flags, ...) {
  static int (*real)(int, const char*, int, ...);
  if (!real) real = (int (*)(int, const char*, int, ...))dlsym(RTLD_NEXT, "openat64");
  delay(path);
  va_list passed;
  va_start(passed, flags);
  const mode_t mode = flags & (O_CREAT | O_TMPFILE) ? va_arg(passed, mode_t) : 0;
  va_end(passed);
  return real(directory, path, flags, mode);
}

int open64(const char* path, int flags, ...) {
  static int (*real)(const char*, int, ...);
  if (!real) real = (int (*)(const char*, int, ...))dlsym(RTLD_NEXT, "open64");
  delay(path);
  va_list passed;
  va_start(passed, flags);
  const mode_t mode = flags & (O_CREAT | O_TMPFILE) ? va_arg(passed, mode_t) : 0;
  va_end(passed);
  return real(path, flags, mode);
}
