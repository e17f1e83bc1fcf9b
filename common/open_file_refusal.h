#pragma once

#include <string_view>

#include "common/status.h"

namespace appendfs {

// Under retention, the master refuses to remove an empty file while a client has it open. Clients
// report a close asynchronously, so this is the only NOT_PERMITTED that is worth a retry. It has no
// Reason of its own, because clients map it to EPERM like the others.
inline constexpr std::string_view kOpenFileRefusal = "is empty but may be open on a client";

inline bool IsOpenFileRefusal(const absl::Status& status) {
  return HasReason(status, v1::NOT_PERMITTED) && DetailOf(status) == v1::Error::OPEN_FILE;
}

}  // namespace appendfs
