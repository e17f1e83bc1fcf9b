#include "fuse/kernel/kernel_flags.h"

#include <sys/mount.h>

#include <array>
#include <cerrno>
#include <optional>
#include <vector>

#include "absl/strings/str_split.h"
#include "common/os/mount_table.h"
#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

struct KernelFlag {
  std::string_view name;
  unsigned long set, clear;
};

constexpr std::array<KernelFlag, 23> kKernelFlags = {{
    {"ro", MS_RDONLY, 0},
    {"rw", 0, MS_RDONLY},
    {"nosuid", MS_NOSUID, 0},
    {"suid", 0, MS_NOSUID},
    {"nodev", MS_NODEV, 0},
    {"dev", 0, MS_NODEV},
    {"noexec", MS_NOEXEC, 0},
    {"exec", 0, MS_NOEXEC},
    {"sync", MS_SYNCHRONOUS, 0},
    {"async", 0, MS_SYNCHRONOUS},
    {"dirsync", MS_DIRSYNC, 0},
    {"nosymfollow", MS_NOSYMFOLLOW, 0},
    {"symfollow", 0, MS_NOSYMFOLLOW},
    {"noatime", MS_NOATIME, MS_RELATIME | MS_STRICTATIME},
    {"atime", 0, MS_NOATIME},
    {"relatime", MS_RELATIME, MS_NOATIME | MS_STRICTATIME},
    {"norelatime", 0, MS_RELATIME},
    {"strictatime", MS_STRICTATIME, MS_NOATIME | MS_RELATIME},
    {"nostrictatime", 0, MS_STRICTATIME},
    {"nodiratime", MS_NODIRATIME, 0},
    {"diratime", 0, MS_NODIRATIME},
    {"lazytime", MS_LAZYTIME, 0},
    {"nolazytime", 0, MS_LAZYTIME},
}};

KernelFlag FlagNamed(std::string_view name) {
  for (const KernelFlag& flag : kKernelFlags)
    if (flag.name == name) return flag;
  return {};
}

unsigned long FlagsNow(const MountEntry& mount) {
  unsigned long flags = 0;
  for (const std::string* options : {&mount.options, &mount.all_options})
    for (absl::string_view name : absl::StrSplit(*options, ','))
      flags |= FlagNamed(FromAbsl(name)).set;
  return flags;
}

absl::Status RemountWith(const std::string& mountpoint, std::string_view options,
                         unsigned long mode) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> table, ReadMountTable());
  const std::optional<MountEntry> mount = FindMount(table, mountpoint);
  if (!mount)
    return MakeError(
        v1::NO_ENTRY,
        StrCat(mountpoint,
               ": no AppendFS mount to remount; `appendfs mounts` lists the existing ones"));
  unsigned long flags = FlagsNow(*mount);
  for (absl::string_view name : absl::StrSplit(ToAbsl(options), ',')) {
    const KernelFlag flag = FlagNamed(FromAbsl(name));
    flags = (flags & ~flag.clear) | flag.set;
  }
  if (::mount(nullptr, mountpoint.c_str(), nullptr, mode | flags, nullptr) == 0)
    return absl::OkStatus();
  const int error = errno;
  if (error == EBUSY)
    return MakeError(v1::NOT_PERMITTED,
                     StrCat(mountpoint, ": files are open for writing there; `fuser -vm ",
                            mountpoint, "` lists the processes"));
  if (error == EPERM)
    return MakeError(v1::ACCESS_DENIED,
                     StrCat(mountpoint, ": only root may change how it is mounted"));
  return ErrnoError("remount", mountpoint, error);
}

}  // namespace

bool IsMountFlag(std::string_view option) { return !FlagNamed(option).name.empty(); }

absl::Status ChangeMountFlags(const std::string& mountpoint, std::string_view options) {
  return RemountWith(mountpoint, options, MS_REMOUNT);
}

absl::Status MarkMountReadOnly(const std::string& mountpoint) {
  return RemountWith(mountpoint, "ro", MS_REMOUNT | MS_BIND);
}

}  // namespace appendfs::fuse
