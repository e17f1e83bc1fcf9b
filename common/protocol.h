#pragma once

#include <string>
#include <string_view>

#include "common/status.h"
#include "common/str_cat.h"
#include "proto/types.pb.h"

namespace appendfs {

// The range of protocol versions that this build supports (proto/types.proto): those of the
// previous release and of this one. Raise both once per release.
// A master or chunkserver of the previous release holds back the cluster version.
inline constexpr uint32_t kLowestProtocol = 14;
inline constexpr uint32_t kCurrentProtocol = 15;

// Lets a test program speak another protocol version (tests/emulation).
struct ProtocolEmulator {
  uint32_t lowest = 0, current = 0;  // the versions to advertise
  // Rewrites a message that is about to be sent on a link.
  void (*rewrite)(google::protobuf::MessageLite& message) = nullptr;
};
// Null in the installed programs. A test program sets it before main().
inline constinit const ProtocolEmulator* protocol_emulator = nullptr;

v1::ProtocolVersion OurProtocol();

// Returns VERSION_MISMATCH, with both releases and the remedy, unless the ranges overlap.
absl::Status CheckProtocol(const v1::ProtocolVersion& theirs, std::string_view peer);

// Returns a peer's VERSION_MISMATCH. The message of a release before 0.6.0 has only protocol
// versions, so it is replaced by that of CheckProtocol.
absl::Status ExplainVersionRefusal(const std::string& message);

}  // namespace appendfs
