#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace appendfs {

// Every user on a guest's host has the permissions of the guest's configured owner. The kernel on
// that host checks permissions by user id, so the owner's files are reported with the owner's bits
// copied to group and others.

inline constexpr uint32_t kOwnersBits = 0700;

inline uint32_t GuestMode(uint32_t mode) {
  const uint32_t bits = (mode & kOwnersBits) >> 6;
  return bits << 6 | bits << 3 | bits;
}
// Returns the new mode of a file that had mode `before`, after the guest requests mode `shown`. The
// owner's bits are set as requested. All other bits can only be cleared: `chmod u+x` sends back the
// bits that were shown for group and others, and must not grant them. A directory keeps its
// set-group-ID and sticky bits, which the guest never sees.
inline uint32_t ModeFromGuest(uint32_t shown, uint32_t before, bool is_directory) {
  constexpr uint32_t kSpecialBits = 07000;
  const uint32_t kept = is_directory ? shown | kSpecialBits : shown;
  return (shown & kOwnersBits) | (before & kept & ~kOwnersBits);
}

// Returns true unless a symlink leads downwards. Every user of the host may put a link in the place
// of another user's log, so a guest with an owner can neither create nor follow one that is
// absolute or has "..". A link to "." would let the ".." in another user's path leave the mount.
inline bool MayLeaveMount(std::string_view target) {
  const std::string path = "/" + std::string(target) + "/";
  const bool has_name =
      target.find_first_not_of("./") != target.npos || target.find("...") != target.npos;
  return !target.empty() &&
         (target.starts_with('/') || path.find("/../") != path.npos || !has_name);
}

}  // namespace appendfs
