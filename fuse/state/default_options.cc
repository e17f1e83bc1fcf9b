#include "fuse/state/default_options.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "client/appendfs.h"
#include "common/os/spool_location.h"
#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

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

bool IsGiven(std::string_view name, const MountOptions& options) {
  return std::ranges::any_of(options.applied, [name](std::string_view option) {
    option = option.substr(0, option.find('='));
    return option == name || option == StrCat("no", name);
  });
}

absl::Status EnableUnlessGiven(std::string_view name, MountOptions& options) {
  return IsGiven(name, options) ? absl::OkStatus() : ApplyOption(name, std::nullopt, options);
}

absl::Status ApplyLoggerOptions(MountOptions& options) {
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
  if (!IsGiven("ack", options) && !IsGiven("sync", options))
    APPENDFS_RETURN_IF_ERROR(ApplyOption("ack", "spool", options));
  return EnableUnlessGiven("offline", options);
}

}  // namespace

absl::Status ApplyDefaultOptions(MountOptions& options, bool can_notify) {
  if (options.logger && !options.read_only) APPENDFS_RETURN_IF_ERROR(ApplyLoggerOptions(options));
  if (can_notify) APPENDFS_RETURN_IF_ERROR(EnableUnlessGiven("inotify", options));
  // A read-only mount gets these too, because a remount can make it writable.
  if (options.ack != Ack::kCommit) APPENDFS_RETURN_IF_ERROR(EnableUnlessGiven("lines", options));
  return EnableUnlessGiven("keep_removed", options);
}

}  // namespace appendfs::fuse
