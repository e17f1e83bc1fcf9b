#pragma once

#include <cstdint>
#include <span>

#include "proto/types.pb.h"

namespace appendfs {

// The fields added since the previous release, used to test compatibility between releases. A
// program that links this module and has APPENDFS_PROTOCOL=LOWEST-CURRENT in its environment
// advertises that version range. With an older `current` it neither sends nor sees the fields added
// later. With a newer one it adds an unknown field to every message that it sends.

struct ProtocolAddition {
  const char* field;  // the fully qualified name of the protobuf field
  uint32_t since;
};
std::span<const ProtocolAddition> ProtocolAdditions();

// Rewrites `message` to what a process with the `advertised` versions would have sent, or would
// have understood on receiving it.
void EmulateProtocolVersion(google::protobuf::MessageLite& message,
                            const v1::ProtocolVersion& advertised);

}  // namespace appendfs
