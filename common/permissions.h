#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

// The rules by which Linux checks permissions and gives new files their group. The kernel applies
// them to the calls on a mount. This copy is for what the kernel has not seen: the CLI, and paths
// that were used during an outage. A `Node` is any struct with `mode`, `uid` and `gid`.
namespace appendfs {

inline constexpr uint32_t kMayRead = 4, kMayWrite = 2, kMaySearch = 1;
inline constexpr uint32_t kSetUid = 04000, kSetGid = 02000, kSticky = 01000;

struct UserCredentials {
  // The capabilities that override permissions, with their bits in capabilities(7).
  static constexpr uint32_t kChown = 1, kDacOverride = 2, kDacReadSearch = 4, kFowner = 8,
                            kAllCapabilities = 15;

  uint32_t uid = 0, gid = 0;
  std::vector<uint32_t> groups;  // supplementary groups
  uint32_t capabilities = uid == 0 ? kAllCapabilities : 0;

  bool Has(uint32_t capability) const { return (capabilities & capability) != 0; }
  bool IsInGroup(uint32_t group) const {
    return gid == group || std::ranges::count(groups, group) > 0;
  }
};

// `wanted` combines kMayRead, kMayWrite and, for a directory, kMaySearch.
template <class Node>
bool MayAccess(const UserCredentials& user, const Node& node, uint32_t wanted) {
  const int shift = node.uid == user.uid ? 6 : user.IsInGroup(node.gid) ? 3 : 0;
  return (node.mode >> shift & wanted) == wanted || user.Has(UserCredentials::kDacOverride) ||
         ((wanted & kMayWrite) == 0 && user.Has(UserCredentials::kDacReadSearch));
}

// Returns true if the user may set the node's mode and times.
template <class Node>
bool ActsAsOwner(const UserCredentials& user, const Node& node) {
  return node.uid == user.uid || user.Has(UserCredentials::kFowner);
}

template <class Node>
bool MayChangeOwner(const UserCredentials& user, const Node& node, std::optional<uint32_t> uid,
                    std::optional<uint32_t> gid) {
  if ((!uid && !gid) || user.Has(UserCredentials::kChown)) return true;
  return node.uid == user.uid && uid.value_or(node.uid) == node.uid &&
         (gid.value_or(node.gid) == node.gid || user.IsInGroup(*gid));
}

// Returns true if the directory's sticky bit keeps the user from removing or replacing `entry`.
template <class Node>
bool IsProtectedBySticky(const UserCredentials& user, const Node& directory, const Node& entry) {
  return (directory.mode & kSticky) != 0 && directory.uid != user.uid && !ActsAsOwner(user, entry);
}

// Returns the permission bits for a copy that belongs to another group. Users may then move between
// the classes "group" and "others", so both get only the rights that both had.
inline uint32_t ModeForAnotherGroup(uint32_t mode) {
  const uint32_t both = mode & mode >> 3 & 7;
  return (mode & ~077u) | both << 3 | both;
}

// Adjusts the mode and group of a new entry for a parent directory with the set-group-ID bit.
inline void InheritGroup(uint32_t parent_mode, uint32_t parent_gid, bool is_directory,
                         uint32_t& mode, uint32_t& gid) {
  if ((parent_mode & kSetGid) == 0) return;
  gid = parent_gid;
  if (is_directory) mode |= kSetGid;
}

}  // namespace appendfs
