#pragma once

#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "proto/types.pb.h"

namespace appendfs {

// The result of a chunk's recovery, or of its removal while open. The chunk manager passes it to
// every component that is affected.
struct RecoveryResult {
  enum class Outcome {
    kReopened,  // clients may append again
    kParked,    // the chunk is at rest until a client appends
    kSealed,    // the chunk's length is final; an empty chunk is dropped from its file
    kRemoved,   // no file refers to the chunk any more
    kDisputed,  // the log refused the recovery, which restarts from the logged state
  };

  v1::Chunk record;  // the chunk's latest record in the metadata log
  Outcome outcome = Outcome::kReopened;
  std::vector<ServerId> servers;  // for an empty chunk, the servers that have an empty replica
  absl::Status why;               // the cause of kRemoved or kDisputed
  // For an empty chunk, the servers that took no part in the recovery, and may have bytes.
  std::vector<ServerId> unconfirmed{};

  ChunkHandle handle() const { return ChunkHandle(record.handle()); }
  InodeId inode() const { return InodeId(record.inode()); }
};

}  // namespace appendfs
