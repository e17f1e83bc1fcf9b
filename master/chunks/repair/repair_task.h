#pragma once

#include <vector>

#include "common/ids.h"

namespace appendfs {

// One step towards three good replicas of a sealed or parked chunk.
struct RepairTask {
  enum class Kind {
    kConform,  // correct an existing replica, and seal it
    kCopy,     // build a replica where there is none, or a damaged one
    kDelete,   // delete an excess replica
    kSeal,     // seal a parked chunk, because only sealed chunks are copied
  };
  Kind kind = Kind::kConform;
  ChunkHandle handle;
  ServerId server;
  std::vector<ServerId> sources;  // live servers that have the chunk's bytes, preferred one first
  bool salvage = false;  // for kConform: all replicas are bad, so combine their intact blocks
};

}  // namespace appendfs
