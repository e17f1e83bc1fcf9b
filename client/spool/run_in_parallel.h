#pragma once

#include <cstddef>
#include <thread>
#include <vector>

#include "absl/functional/function_ref.h"

namespace appendfs {

// How many files of a spool wait for the masters at a time. Their requests share commits.
inline constexpr size_t kMaxParallelFiles = 32;

// Calls `task` for each index below `count`, and waits for all. A single task needs no thread.
inline void RunInParallel(size_t count, absl::FunctionRef<void(size_t)> task) {
  std::vector<std::jthread> threads;
  for (size_t i = 1; i < count; ++i) threads.emplace_back(task, i);
  if (count > 0) task(0);
}

}  // namespace appendfs
