#include "fuse/state/logger_option.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>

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

}  // namespace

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
