#pragma once

#include <cstdint>
#include <optional>

namespace appendfs::cli {

// AppendFS has no ACLs. Returns the permission bits that give no user a right which the access ACL
// of the open file denies, or nullopt if it has no ACL. `fd` may be an O_PATH descriptor.
std::optional<uint32_t> ModeWithinAcl(int fd, uint32_t mode);

}  // namespace appendfs::cli
