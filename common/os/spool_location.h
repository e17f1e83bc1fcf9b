#pragma once

#include <sys/types.h>

#include <string>
#include <string_view>

namespace appendfs {

// Returns the spool directory that `logger` chooses for this user and mount point, or an empty
// string for a user without a home directory.
std::string DefaultSpoolDirectory(std::string_view mountpoint);

// Returns true if a daemon is using the spool, but has no mount in this namespace. It may be
// exiting, or serving the files that were open at a lazy unmount.
bool IsSpoolOfUnmountedDaemon(const std::string& directory);

// Returns the path of the symbolic link to a mount's spool. A daemon that is killed or has
// undelivered records leaves it behind, so that `appendfs umount` can still look for them.
std::string SpoolLinkOf(uid_t owner, std::string_view mountpoint);
// The target of that link for a mount without a spool.
inline constexpr char kNoSpoolTarget[] = "/dev/null";
// A mount with another spool renames a link that was left behind, by appending this and a number.
inline constexpr char kEarlierSpoolInfix[] = "@";
// `appendfs umount` leaves a link with this suffix once all lines are delivered, so that --wait
// can be repeated. The next mount removes it.
inline constexpr char kDeliveredSpoolSuffix[] = "=";

}  // namespace appendfs
