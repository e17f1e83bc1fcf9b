#pragma once

#include "common/status.h"

namespace appendfs {

// The error with which a mount interrupts a call whose program has received a signal. Waits that
// end in an answer from this host ignore it, or a program with a timer would never get that answer.
inline absl::Status SignalError() { return MakeError(v1::INTERRUPTED, "interrupted by a signal"); }

}  // namespace appendfs
