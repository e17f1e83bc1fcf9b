#include "csi/base/mount_options.h"

#include <algorithm>
#include <set>
#include <span>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/str_cat.h"
#include "fuse/state/options.h"

namespace appendfs::csi {
namespace {

// The other options of mount.appendfs are set by the driver, or name a port or a directory that
// the volumes of a node cannot share.
constexpr const char* kSupportedOptions[] = {
    "ack",     "attr_timeout", "cache",          "entry_timeout",
    "inotify", "keep_removed", "lines",          "nodev",
    "noexec",  "noinotify",    "nokeep_removed", "nolines",
    "nosuid",  "nosymfollow",  "queue",          "readahead",
    "ro",      "sync",         "timeout"};
// These restate a default, or concern access times, which AppendFS does not update.
constexpr const char* kIneffectiveOptions[] = {"async",      "atime",      "defaults", "exec",
                                               "noatime",    "nodiratime", "relatime", "rw",
                                               "norelatime", "strictatime"};

bool IsAmong(std::span<const char* const> names, absl::string_view name) {
  return std::ranges::any_of(names, [&](const char* one) { return name == one; });
}

// Omits "ro", which a pod's bind mount can apply by itself.
std::set<std::string> EffectiveOptions(const std::string& options) {
  std::set<std::string> effective = absl::StrSplit(options, ',', absl::SkipEmpty());
  std::erase_if(effective, [](const std::string& option) {
    return option == "ro" || IsAmong(kIneffectiveOptions, option);
  });
  return effective;
}

}  // namespace

absl::Status CheckOptionNames(const std::string& options) {
  for (const auto option : absl::StrSplit(options, ',', absl::SkipEmpty())) {
    const auto name = option.substr(0, option.find('='));
    if (!IsAmong(kSupportedOptions, name) && !IsAmong(kIneffectiveOptions, name))
      return absl::InvalidArgumentError(StrCat("mount option '", name,
                                               "' is not supported for volumes: use ",
                                               absl::StrJoin(kSupportedOptions, ", ")));
  }
  return absl::OkStatus();
}

absl::Status CheckOptionValues(const std::string& options) {
  fuse::MountOptions parsed;
  absl::Status status = fuse::ApplyOptions(options, parsed);
  if (status.ok() && parsed.ack == fuse::Ack::kSpool)
    return absl::InvalidArgumentError("volumes have no spool: use ack=buffered or ack=commit");
  if (status.ok()) status = fuse::CheckConsistency(parsed);
  return status.ok() ? status : absl::InvalidArgumentError(status.message());
}

bool HasReadOnlyOption(const std::string& options) {
  bool read_only = false;
  for (const auto option : absl::StrSplit(options, ','))
    if (option == "ro" || option == "rw") read_only = option == "ro";
  return read_only;
}

bool OptionsSuit(const std::string& mounted, const std::string& wanted, bool only_reads) {
  if (only_reads) return std::ranges::includes(EffectiveOptions(mounted), EffectiveOptions(wanted));
  return !HasReadOnlyOption(mounted) && EffectiveOptions(mounted) == EffectiveOptions(wanted);
}

}  // namespace appendfs::csi
