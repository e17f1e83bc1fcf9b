#pragma once

#include <sys/stat.h>

#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <string>

#include "absl/synchronization/mutex.h"

namespace appendfs {

// Returns the current umask. Thread-safe.
inline uint32_t Umask() {
  std::ifstream status("/proc/thread-self/status");
  for (std::string line; std::getline(status, line);)
    if (line.starts_with("Umask:"))
      return static_cast<uint32_t>(std::strtoul(line.c_str() + line.find(':') + 1, nullptr, 8));
  // Without /proc, reading it takes setting it. A file that another thread creates at that moment
  // is private rather than open to all.
  static absl::Mutex mutex(absl::kConstInit);
  absl::MutexLock lock(&mutex);
  const mode_t mask = umask(077);
  umask(mask);
  return mask;
}

}  // namespace appendfs
