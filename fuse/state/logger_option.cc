#include "fuse/state/logger_option.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "client/appendfs.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs::fuse {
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

// Returns half the size of the disk that `directory` will be on, if that is below the default
// limit.
std::optional<uint64_t> SizeForSmallDisk(std::filesystem::path directory) {
  struct statvfs disk = {};
  for (; statvfs(directory.c_str(), &disk) != 0; directory = directory.parent_path())
    if (!directory.has_relative_path()) return std::nullopt;
  const uint64_t half = uint64_t{disk.f_blocks} * disk.f_frsize / 2;
  if (half >= ClientOptions().spool_bytes) return std::nullopt;
  return std::max<uint64_t>(half >> 20, 1) << 20;
}

}  // namespace

std::string DefaultSpoolDirectory(std::string_view mountpoint) {
  const auto absolute = [](const char* variable) {
    const char* const value = std::getenv(variable);
    return value != nullptr && value[0] == '/' ? std::string(value) : "";
  };
  std::string parent = geteuid() == 0 ? "/var/spool" : absolute("XDG_STATE_HOME");
  if (parent.empty() && !absolute("HOME").empty()) parent = absolute("HOME") + "/.local/state";
  return parent.empty() ? "" : StrCat(parent, "/appendfs-logger/", EscapeMountpoint(mountpoint));
}

absl::Status ExpandLoggerOption(MountOptions& options, bool can_notify) {
  if (!options.logger) return absl::OkStatus();
  const auto is_given = [&options](std::string_view name) {
    return std::ranges::any_of(options.applied, [name](std::string_view option) {
      option = option.substr(0, option.find('='));
      return option == name || option == StrCat("no", name);
    });
  };
  if (can_notify && !is_given("inotify"))
    APPENDFS_RETURN_IF_ERROR(ApplyOption("inotify", std::nullopt, options));
  if (options.read_only) return absl::OkStatus();
  if (options.spool.empty()) {
    const std::string directory = DefaultSpoolDirectory(options.mountpoint);
    if (directory.empty())
      return MakeError(
          v1::INVALID,
          "option logger needs a home directory for its spool: set HOME, or add spool=DIR");
    APPENDFS_RETURN_IF_ERROR(ApplyOption("spool", directory, options));
  }
  if (const auto bytes = options.spool_size ? std::nullopt : SizeForSmallDisk(options.spool))
    APPENDFS_RETURN_IF_ERROR(ApplyOption("spool_size", StrCat(*bytes >> 20, "M"), options));
  if (!is_given("ack") && !is_given("sync"))
    APPENDFS_RETURN_IF_ERROR(ApplyOption("ack", "spool", options));
  if (!is_given("lines") && options.ack != Ack::kCommit)
    APPENDFS_RETURN_IF_ERROR(ApplyOption("lines", std::nullopt, options));
  for (const std::string_view name : {"offline", "keep_removed"})
    if (!is_given(name)) APPENDFS_RETURN_IF_ERROR(ApplyOption(name, std::nullopt, options));
  return absl::OkStatus();
}

}  // namespace appendfs::fuse
