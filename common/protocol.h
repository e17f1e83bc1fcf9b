#pragma once

#include <string_view>

#include "common/status.h"
#include "common/str_cat.h"
#include "proto/types.pb.h"

namespace appendfs {

// The protocol versions this build speaks (proto/types.proto). `lowest` rises
// when an old version is dropped, `current` with every addition peers must
// know about; common/protocol_history.cc has what came with each.
inline constexpr uint32_t kLowestProtocol = 1;
inline constexpr uint32_t kCurrentProtocol = 8;

v1::ProtocolVersion OurProtocol();

// VERSION_MISMATCH, naming both ranges, unless the ranges overlap.
absl::Status CheckProtocol(const v1::ProtocolVersion& theirs, std::string_view peer);

}  // namespace appendfs
