#pragma once

#include <cstdint>
#include <utility>

#include "absl/functional/function_ref.h"
#include "client/read/time_range.h"

namespace appendfs::cli {

inline constexpr uint64_t kLongestNewestWindowNs = uint64_t{30} * 86'400 * 1'000'000'000;

// Finds the newest `wanted` matches without touching older days. It calls `search` with ever
// earlier starts, from a minute before `end_ns` on, and each call returns how many matches it has
// found from its start on. Returns true as soon as those are enough, and false if the caller must
// search all of the time range that begins at `since_ns`.
//
// Each call covers the previous one again, because late lines and compressed copies belong
// to several adjacent ranges.
inline absl::StatusOr<bool> SearchNewest(
    uint64_t wanted, uint64_t since_ns, uint64_t end_ns,
    absl::FunctionRef<absl::StatusOr<uint64_t>(uint64_t since_ns)> search) {
  constexpr uint64_t kSecond = 1'000'000'000;
  uint64_t found_before = 0;
  for (uint64_t window = 60 * kSecond;
       window <= kLongestNewestWindowNs && since_ns + window < end_ns;) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t found, search((end_ns - window) / kSecond * kSecond));
    if (found >= wanted) return true;
    window *= found == std::exchange(found_before, found) ? 16 : 4;
  }
  return false;
}

}  // namespace appendfs::cli
