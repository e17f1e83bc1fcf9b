#pragma once

#include <string_view>

#include "common/status.h"
#include "common/str_cat.h"

namespace appendfs {

// Under retention, the master refuses to remove an empty file while a client has it open. Clients
// report a close asynchronously, so this is the only NOT_PERMITTED that is worth a retry. It has no
// Reason of its own, because clients of every release must map it to EPERM.
inline constexpr std::string_view kOpenFileRefusal = "is empty but may be open on a client";

inline bool IsOpenFileRefusal(const absl::Status& status) {
  return HasReason(status, v1::NOT_PERMITTED) &&
         FromAbsl(status.message()).find(kOpenFileRefusal) != std::string_view::npos;
}

}  // namespace appendfs
