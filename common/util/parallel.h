#pragma once

#include <atomic>
#include <cstddef>
#include <system_error>
#include <thread>
#include <vector>

#include "common/status.h"

namespace appendfs {

// Calls `work` for every index below `count` on up to `threads` threads, and returns when all calls
// have finished. With one thread, the calls run in order on the caller's thread.
template <class Work>
void ForEachIndex(size_t count, int threads, const Work& work) {
  std::atomic<size_t> next{0};
  const auto run = [&] {
    for (size_t i = next++; i < count; i = next++) work(i);
  };
  std::vector<std::thread> others;
  try {
    for (int i = 1; i < threads && static_cast<size_t>(i) < count; ++i) others.emplace_back(run);
  } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): continue with fewer threads
  }
  run();
  for (std::thread& other : others) other.join();
}

// Like ForEachIndex, for work that can fail. No new work starts after a failure. Returns the error
// of the lowest failed index.
template <class Work>
absl::Status TryEachIndex(size_t count, int threads, const Work& work) {
  std::vector<absl::Status> outcomes(count);
  std::atomic<bool> failed{false};
  ForEachIndex(count, threads, [&](size_t i) {
    if (failed) return;
    outcomes[i] = work(i);
    if (!outcomes[i].ok()) failed = true;
  });
  for (const absl::Status& outcome : outcomes) APPENDFS_RETURN_IF_ERROR(outcome);
  return absl::OkStatus();
}

}  // namespace appendfs
