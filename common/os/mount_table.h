#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"

namespace appendfs {

// One AppendFS mount in the kernel's mount table. Reading the table sends no request to the mounts,
// so it works even if they are hung or dead.
struct MountEntry {
  std::string device;      // the device number, such as "0:53"; unique on the machine
  std::string mountpoint;  // the absolute path in this process's mount namespace
  std::string source;
  std::string options;  // the per-mount options, such as "rw,nosuid,nodev,relatime"
  uid_t owner = 0;      // the user that mounted the filesystem
  // The superblock's options, shared by all its mounts: "rw,sync,user_id=0".
  std::string all_options;
};

// Decodes a mountinfo field, in which space, tab, newline and backslash are written as \ooo.
std::string UnescapeMountField(std::string_view text);

// Parses the text of a mountinfo file (proc(5)). Returns the AppendFS mounts in mount order,
// without those that a later mount hides.
std::vector<MountEntry> ParseMountTable(std::string_view mountinfo);
absl::StatusOr<std::vector<MountEntry>> ReadMountTable();
// Returns the topmost mount at this absolute path, if it is an AppendFS mount.
std::optional<MountEntry> FindMount(const std::vector<MountEntry>& table,
                                    std::string_view mountpoint);
// Returns true if another type of filesystem is mounted at this absolute path, even if it is
// hidden. An automount point does not count.
bool HasForeignMount(std::string_view mountpoint);

// Returns the directory for the control sockets of a user's mounts. This is $APPENDFS_RUN_DIR if
// set. Otherwise it is /run/appendfs for root, and $XDG_RUNTIME_DIR/appendfs for other users
// (/tmp/appendfs-UID if that variable is unset).
std::string RunDirectory(uid_t owner);
std::string ControlSocketOf(const std::string& run_directory, const MountEntry& mount);

}  // namespace appendfs
