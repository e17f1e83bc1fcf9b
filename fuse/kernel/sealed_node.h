#pragma once

#include <cstdint>

#include "common/ids.h"

namespace appendfs::fuse {

// The kernel knows a rotated file as two nodes (docs/design/rotation.md#in-a-mount). Its names lead
// to the sealed node, whose id is the inode number with this bit. Descriptors and bind mounts from
// before the rotation keep the plain id, which becomes the log node. Bit 62 marks provisional
// inodes.
inline constexpr uint64_t kSealedNodeBit = uint64_t{1} << 61;

constexpr bool IsSealedNode(InodeId node) { return (node.value() & kSealedNodeBit) != 0; }
constexpr InodeId SealedNodeOf(InodeId inode) { return InodeId(inode.value() | kSealedNodeBit); }
// Returns the inode number of either node.
constexpr InodeId InodeOfNode(InodeId node) { return InodeId(node.value() & ~kSealedNodeBit); }

}  // namespace appendfs::fuse
