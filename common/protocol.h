#pragma once

#include <string_view>

#include "common/status.h"
#include "common/str_cat.h"
#include "proto/types.pb.h"

namespace appendfs {

// The range of protocol versions that this build supports (proto/types.proto). `lowest` increases
// when an old version is dropped, and `current` with every addition that peers must know about.
// common/protocol_emulation.cc lists the fields added in each version.
inline constexpr uint32_t kLowestProtocol = 1;
inline constexpr uint32_t kCurrentProtocol = 12;
// The first version with probes of links, positions of disks, and salvage of damaged replicas.
inline constexpr uint32_t kProtocolWithProbes = 12;

v1::ProtocolVersion OurProtocol();

// Returns VERSION_MISMATCH, with both version ranges in the message, unless the ranges overlap.
absl::Status CheckProtocol(const v1::ProtocolVersion& theirs, std::string_view peer);

}  // namespace appendfs
