#pragma once

#include <cstdint>

#include "common/ids.h"

namespace appendfs {

// A provisional inode number stands for a path that was opened while the cluster was unreachable
// (docs/design/offline.md). It is local to one spool and is never sent to a server. Its batches are
// numbered from 1, and stay in the spool until they are moved to a real inode.
//
// The marker is bit 62, so that the number stays positive in languages without unsigned integers.
inline constexpr uint64_t kProvisionalInodeBit = uint64_t{1} << 62;

constexpr bool IsProvisional(InodeId inode) { return (inode.value() & kProvisionalInodeBit) != 0; }

// Returns the first of the 2^32 numbers that belong to this generation of a spool. Each mount has a
// new generation, so a number is never reused.
constexpr InodeId FirstProvisionalInode(uint64_t generation) {
  return InodeId(kProvisionalInodeBit | generation << 32);
}

}  // namespace appendfs
