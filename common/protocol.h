#pragma once

#include <string_view>

#include "common/status.h"
#include "common/str_cat.h"
#include "proto/types.pb.h"

namespace appendfs {

// The range of protocol versions that this build supports (proto/types.proto). `lowest` increases
// when an old version is dropped, and `current` with every addition that peers must know about.
// Raise it once per release. tests/emulation/protocol_emulation.cc lists the fields of each
// version.
inline constexpr uint32_t kLowestProtocol = 1;
inline constexpr uint32_t kCurrentProtocol = 14;

// The first version of each feature that depends on the peer.
// Clients process earlier invalidations before they use a new tail chunk.
inline constexpr uint32_t kProtocolInvalidatesFirst = 3;
// Clients follow NOT_LEADER to the leader. Older ones would treat it as an I/O error, so they get
// NOT_READY, which makes them try their next address.
inline constexpr uint32_t kProtocolWithLeaders = 4;
inline constexpr uint32_t kProtocolWithFailover = 4;  // chunkservers follow a new leader
inline constexpr uint32_t kProtocolWithAutoJoin = 5;
inline constexpr uint32_t kProtocolWithGuests = 6;
inline constexpr uint32_t kProtocolWithKeyRotation = 7;
inline constexpr uint32_t kProtocolWithSpools = 7;  // older masters open a regular session instead
inline constexpr uint32_t kProtocolWithCommandLinks = 7;
inline constexpr uint32_t kProtocolWithSha256 = 7;
inline constexpr uint32_t kProtocolWithExpiry = 10;
inline constexpr uint32_t kProtocolWithArchive = 11;
// Probes of links, positions of disks, and salvage of damaged replicas.
inline constexpr uint32_t kProtocolWithProbes = 12;
inline constexpr uint32_t kProtocolWithEndedRanges = 12;  // SecurityState.ended_ranges
inline constexpr uint32_t kProtocolWithRotation = 12;
inline constexpr uint32_t kProtocolWithDormantSpools = 13;
// Size limits for each directory, the retirement of hosts, and files that get their name last.
inline constexpr uint32_t kProtocolWithHostRules = 14;

// Lets a test program speak another protocol version (tests/emulation).
struct ProtocolEmulator {
  uint32_t lowest = 0, current = 0;  // the versions to advertise
  // Rewrites a message that is about to be sent, or was just received.
  void (*rewrite)(google::protobuf::MessageLite& message) = nullptr;
};
// Null in the installed programs. A test program sets it before main().
inline constinit const ProtocolEmulator* protocol_emulator = nullptr;

v1::ProtocolVersion OurProtocol();

// Returns VERSION_MISMATCH, with both version ranges in the message, unless the ranges overlap.
absl::Status CheckProtocol(const v1::ProtocolVersion& theirs, std::string_view peer);

}  // namespace appendfs
