#pragma once

#include "common/status.h"

// For the CheckInvariants method of a state machine, which returns the first condition that is
// false. The drivers pass their cores to CheckIfEnabled after each event.
#define APPENDFS_INVARIANT(condition) \
  if (!(condition)) return absl::InternalError(__FILE__ ": broken invariant: " #condition)

namespace appendfs {

// Only the simulator sets this, because a check visits all that a core holds.
inline void (*on_broken_invariant)(const absl::Status&) = nullptr;

template <class Core>
void CheckIfEnabled(const Core& core) {
  if (on_broken_invariant == nullptr) return;
  if (const absl::Status status = core.CheckInvariants(); !status.ok()) on_broken_invariant(status);
}

}  // namespace appendfs
