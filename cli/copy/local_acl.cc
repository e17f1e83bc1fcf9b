#include "cli/copy/local_acl.h"

#include <endian.h>
#include <linux/limits.h>
#include <sys/xattr.h>
// These must follow <sys/xattr.h>.
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#include <cstring>
#include <string>

#include "common/str_cat.h"

namespace appendfs::cli {

std::optional<uint32_t> ModeWithinAcl(int fd, uint32_t mode) {
  const std::string path = StrCat("/proc/self/fd/", fd);
  constexpr char kName[] = "system.posix_acl_access";
  if (getxattr(path.c_str(), kName, nullptr, 0) <= 0) return std::nullopt;
  std::string acl(XATTR_SIZE_MAX, '\0');
  const ssize_t size = getxattr(path.c_str(), kName, acl.data(), acl.size());
  if (size < 0) return mode & ~077u;
  acl.resize(static_cast<size_t>(size));
  // With an ACL, the group's bits of the mode are the mask for all named entries.
  const uint32_t mask = mode >> 3 & 7;
  uint32_t group = mask, others = mode & 7;
  posix_acl_xattr_entry entry{};
  for (size_t at = sizeof(posix_acl_xattr_header); at + sizeof entry <= acl.size();
       at += sizeof entry) {
    std::memcpy(&entry, &acl[at], sizeof entry);
    const uint32_t tag = le16toh(entry.e_tag), rights = le16toh(entry.e_perm) & mask;
    if (tag == ACL_GROUP_OBJ || tag == ACL_USER) group &= rights;
    if (tag == ACL_GROUP || tag == ACL_USER) others &= rights;
  }
  return (mode & ~077u) | group << 3 | others;
}

}  // namespace appendfs::cli
