#pragma once

#include "client/append_types.h"
#include "common/status.h"
#include "common/str_cat.h"

namespace appendfs {

// Converts the master's description of an open chunk. Returns NOT_READY if its primary is not
// connected.
inline absl::StatusOr<AppendTail> ToTail(const v1::Chunk& chunk) {
  AppendTail tail{ChunkHandle(chunk.handle()), Epoch(chunk.epoch()), ServerId(chunk.primary_id())};
  for (const v1::ServerAddress& replica : chunk.replicas())
    if (replica.server_id() == chunk.primary_id()) tail.address = replica.address();
  tail.log_offset = chunk.log_offset();
  tail.begins_at = chunk.log_offset() + chunk.base_offset();
  if (chunk.capacity() > 0) tail.file_bytes = tail.begins_at + chunk.capacity();
  tail.grant = chunk.grant();
  if (tail.address.empty())
    return MakeError(v1::NOT_READY, StrCat("the primary of chunk=", tail.handle, ", server ",
                                           tail.primary, ", has no address now"));
  return tail;
}

}  // namespace appendfs
