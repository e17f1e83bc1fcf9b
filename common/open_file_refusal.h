#pragma once

#include <string_view>

#include "common/status.h"
#include "common/str_cat.h"

namespace appendfs {

// Under retention, the master refuses to remove an empty file while a client has it open. Clients
// report a close asynchronously, so this is the only NOT_PERMITTED that is worth a retry. It has no
// Reason of its own, because clients of every release must map it to EPERM. Releases before
// wire version 12 recognize it by this phrase, which the message must therefore keep.
inline constexpr std::string_view kOpenFileRefusal = "is empty but may be open on a client";

inline bool IsOpenFileRefusal(const absl::Status& status) {
  if (!HasReason(status, v1::NOT_PERMITTED)) return false;
  if (const v1::Error::Detail detail = DetailOf(status); detail != v1::Error::DETAIL_UNSPECIFIED)
    return detail == v1::Error::OPEN_FILE;
  // An older master sends no detail.
  return FromAbsl(status.message()).find(kOpenFileRefusal) != std::string_view::npos;
}

}  // namespace appendfs
