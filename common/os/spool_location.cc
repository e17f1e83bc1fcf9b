#include "common/os/spool_location.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "common/os/mount_table.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr size_t kMaxSpoolNameBytes = 200;

// Returns "mnt-logs" for "/mnt/logs", and different names for different paths.
std::string EscapeMountpoint(std::string_view mountpoint) {
  std::string name;
  for (const char c : mountpoint.substr(1)) {
    if (c == '/' || absl::ascii_isalnum(c) || c == '_' || c == '.')
      name += c == '/' ? '-' : c;
    else
      name += absl::StrFormat("%%%02x", static_cast<unsigned char>(c));
  }
  if (!name.empty() && name.size() <= kMaxSpoolNameBytes) return name;
  return absl::StrFormat("%s+%08x", name.substr(0, kMaxSpoolNameBytes), Crc32c(mountpoint));
}

bool IsSpoolLocked(const std::string& directory) {
  const UniqueFd lock(
      open((directory + "/lock").c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  return lock.get() >= 0 && flock(lock.get(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

bool IsSpoolOfAMount(const std::string& directory) {
  std::error_code ignored;
  for (const MountEntry& mount : ReadMountTable().value_or(std::vector<MountEntry>()))
    if (std::filesystem::equivalent(SpoolLinkOf(mount.owner, mount.mountpoint), directory, ignored))
      return true;
  return false;
}

}  // namespace

bool IsSpoolOfUnmountedDaemon(const std::string& directory) {
  return IsSpoolLocked(directory) && !IsSpoolOfAMount(directory);
}

std::string DefaultSpoolDirectory(std::string_view mountpoint) {
  const auto absolute = [](const char* variable) {
    const char* const value = std::getenv(variable);
    return value != nullptr && value[0] == '/' ? std::string(value) : "";
  };
  std::string parent = geteuid() == 0 ? "/var/spool" : absolute("XDG_STATE_HOME");
  if (parent.empty() && !absolute("HOME").empty()) parent = absolute("HOME") + "/.local/state";
  return parent.empty() ? "" : StrCat(parent, "/appendfs-logger/", EscapeMountpoint(mountpoint));
}

std::string SpoolLinkOf(uid_t owner, std::string_view mountpoint) {
  return StrCat(RunDirectory(owner), "/spool-", EscapeMountpoint(mountpoint));
}

}  // namespace appendfs
