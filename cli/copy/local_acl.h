#pragma once

#include <cstdint>
#include <optional>

namespace appendfs::cli {

// AppendFS has no ACLs. Returns the permission bits that give no user a right which the access ACL
// of the open file denies, or nullopt if it has no ACL. `fd` may be an O_PATH descriptor.
std::optional<uint32_t> ModeWithinAcl(int fd, uint32_t mode);

// Returns the permission bits for a copy that belongs to another group. Users may then move between
// the classes "group" and "others", so both get only the rights that both had.
inline uint32_t ModeForAnotherGroup(uint32_t mode) {
  const uint32_t both = mode & mode >> 3 & 7;
  return (mode & ~077u) | both << 3 | both;
}

}  // namespace appendfs::cli
