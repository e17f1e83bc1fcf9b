#include "fuse/state/options.h"

#include <algorithm>
#include <array>
#include <filesystem>

#include "common/config/connection_values.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "common/util/units.h"

namespace appendfs::fuse {
namespace {

using Value = std::optional<std::string_view>;

// Flags of mount(2), which are passed through unchanged.
constexpr std::array<std::string_view, 14> kKernelOptions = {
    "suid", "nosuid",  "dev",        "nodev",      "exec",     "noexec",  "async",
    "sync", "noatime", "nodiratime", "norelatime", "lazytime", "dirsync", "nosymfollow"};

// SELinux's labels, which are passed through with their values.
constexpr std::array<std::string_view, 4> kLabelOptions = {"context", "fscontext", "defcontext",
                                                           "rootcontext"};

// Options in /etc/fstab that are meant for mount(8) and systemd, or that only restate the default
// behavior.
constexpr std::array<std::string_view, 22> kSkippedOptions = {
    "defaults",  "auto",        "noauto",        "user",      "nouser", "users",
    "group",     "owner",       "nofail",        "_netdev",   "loud",   "silent",
    "atime",     "relatime",    "diratime",      "nodirsync", "mand",   "nomand",
    "symfollow", "strictatime", "nostrictatime", "nolazytime"};

// Options that the kernel's mount table shows for every FUSE mount. Users copy lines from there,
// and mount(8) passes them on a remount.
constexpr std::array<std::string_view, 8> kMountTableOptions = {
    "user_id",  "group_id", "rootmode", "fd", "default_permissions",
    "max_read", "blksize",  "seclabel"};

absl::Status BadValue(std::string_view name, Value value, std::string_view expected) {
  return MakeError(v1::INVALID, value ? StrCat("option ", name, "=", *value, ": not ", expected)
                                      : StrCat("option ", name, " needs a value: ", expected));
}

absl::Status ReadDuration(std::string_view name, Value value, std::chrono::milliseconds& into) {
  constexpr std::string_view kExpected =
      "a duration like 30s, 500ms or 2m (a bare number: seconds)";
  if (!value || !ParseDuration(*value).ok()) return BadValue(name, value, kExpected);
  const std::optional<std::chrono::milliseconds> duration = ReadTimeLimit(*value);
  if (!duration) return BadValue(name, value, "between 1ms and 24h");
  into = *duration;
  return absl::OkStatus();
}

absl::Status ReadSeconds(std::string_view name, Value value, std::optional<double>& into) {
  const absl::StatusOr<std::chrono::milliseconds> duration = ParseDuration(value.value_or(""));
  if (!duration.ok())
    return BadValue(name, value, "a number of seconds, 0 or more, or a time like 500ms");
  into = std::chrono::duration<double>(*duration).count();
  return absl::OkStatus();
}

absl::Status ReadBytes(std::string_view name, Value value, std::optional<uint64_t>& into) {
  constexpr std::string_view kExpected = "a size like 64M (K, M or G), at least 1M";
  if (!value || value->empty()) return BadValue(name, std::nullopt, kExpected);
  const std::optional<uint64_t> bytes = ReadSize(*value);
  if (!bytes) return BadValue(name, value, kExpected);
  into = *bytes;
  return absl::OkStatus();
}

absl::Status ParseAck(std::string_view name, Value value, Ack& into) {
  if (value == "buffered") {
    into = Ack::kBuffered;
  } else if (value == "commit") {
    into = Ack::kCommit;
  } else if (value == "spool") {
    into = Ack::kSpool;
  } else {
    return BadValue(name, value, "buffered, commit or spool");
  }
  return absl::OkStatus();
}

template <size_t N>
bool Contains(const std::array<std::string_view, N>& names, std::string_view name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

bool IsSkipped(std::string_view name) {
  return Contains(kSkippedOptions, name) || Contains(kMountTableOptions, name) ||
         name.starts_with("x-") || name.starts_with("X-") || name == "comment";
}

// Returns the field of an option that is switched on by its name, and off by "no" and its name.
bool* FindFeature(std::string_view name, MountOptions& options) {
  if (name.starts_with("no")) name.remove_prefix(2);
  if (name == "offline") return &options.offline;
  if (name == "inotify") return &options.inotify;
  if (name == "lines") return &options.lines;
  if (name == "keep_removed") return &options.keep_removed;
  if (name == "local_lock") return &options.local_lock;
  return name == "logger" ? &options.logger : nullptr;
}

absl::StatusOr<std::string> FindMasters(std::string_view text, const SavedClusters& saved) {
  // An address with a port is not a cluster name, so it works even if the saved cluster files are
  // broken.
  if (CheckClusterName(text).ok()) {
    const absl::StatusOr<SavedCluster> cluster = saved.Find(text);
    if (cluster.ok()) return cluster->master;
    if (!HasReason(cluster.status(), v1::NO_ENTRY)) return cluster.status();
  }
  return ParseAddresses(text, kMasterPort);
}

}  // namespace

absl::Status ParseSource(std::string_view source, MountOptions& options,
                         const SavedClusters& saved) {
  // mount(8) makes the source absolute if it exists below the working directory, which is / at
  // boot.
  std::error_code error;
  const std::string here = std::filesystem::current_path(error) / "";
  if (source.starts_with(here)) {
    const std::string_view typed = source.substr(here.size());
    if (saved.Find(typed.substr(0, typed.find('/'))).ok()) source = typed;
  }
  const size_t slash = source.find('/');
  const std::string_view masters = source.substr(0, slash);
  if (masters.empty())
    return MakeError(v1::INVALID,
                     StrCat("source \"", source,
                            "\" is not host:port[/sub/directory]; mount(8) turns a source that "
                            "exists as a local path into that path, so add the port"));
  APPENDFS_ASSIGN_OR_RETURN(options.master, FindMasters(masters, saved));
  options.source = std::string(source);
  options.subdirectory = slash == std::string_view::npos ? "/" : std::string(source.substr(slash));
  while (options.subdirectory.size() > 1 && options.subdirectory.back() == '/')
    options.subdirectory.pop_back();
  return absl::OkStatus();
}

absl::Status ApplyOption(std::string_view name, Value value, MountOptions& options) {
  if (name == "max_read" || name == "blksize" || name == "mand")
    options.ineffective.emplace_back(name);
  if (IsSkipped(name)) return absl::OkStatus();
  options.applied.push_back(value ? StrCat(name, "=", *value) : std::string(name));
  if (name == "ack") return ParseAck(name, value, options.ack);
  options.has_own_timeout |= name == "timeout";
  if (name == "timeout") return ReadDuration(name, value, options.timeout);
  if (name == "connect_timeout") return ReadDuration(name, value, options.connect_timeout);
  if (name == "entry_timeout") return ReadSeconds(name, value, options.entry_timeout_seconds);
  if (name == "attr_timeout") return ReadSeconds(name, value, options.attr_timeout_seconds);
  if (name == "queue") return ReadBytes(name, value, options.queue_bytes);
  if (name == "readahead") return ReadBytes(name, value, options.readahead_bytes);
  if (name == "cache") {
    if (value != "0") return ReadBytes(name, value, options.cache_bytes);
    options.cache_bytes = 0;
    return absl::OkStatus();
  }
  if (name == "spool") {
    if (!value || !value->starts_with('/'))
      return BadValue(name, value, "the absolute path of a local directory");
    options.spool = std::string(*value);
    return absl::OkStatus();
  }
  if (name == "spool_size") return ReadBytes(name, value, options.spool_size);
  if (name == "cluster") {
    if (!value || value->empty()) return BadValue(name, std::nullopt, "the cluster's uuid");
    options.cluster_uuid = std::string(*value);
    return absl::OkStatus();
  }
  if (name == "identity") {
    if (!value || value->empty()) return BadValue(name, std::nullopt, "a file, or none");
    options.identity = std::string(*value);
    return absl::OkStatus();
  }
  if (Contains(kLabelOptions, name)) {
    if (!value || value->empty()) return BadValue(name, std::nullopt, "an SELinux label");
    options.kernel_options.push_back(options.applied.back());
    return absl::OkStatus();
  }
  if (name == "metrics") {
    if (!value || value->find(':') == std::string_view::npos)
      return BadValue(name, value, "host:port");
    options.metrics = std::string(*value);
    return absl::OkStatus();
  }

  const bool is_switch = name == "ro" || name == "rw" || name == "allow_other" ||
                         name == "noallow_other" || name == "debug" || name == "foreground" ||
                         name == "remount" || name == "keeper" || name == "nokeeper" ||
                         FindFeature(name, options) != nullptr || Contains(kKernelOptions, name);
  if (!is_switch && options.sloppy) return absl::OkStatus();
  if (!is_switch)
    return MakeError(v1::INVALID, StrCat("unknown mount option \"", name,
                                         "\" (see mount.appendfs(8) for the valid options)"));
  if (value) return MakeError(v1::INVALID, StrCat("option ", name, " takes no value"));
  if (name == "ro" || name == "rw") {
    options.read_only = name == "ro";
  } else if (name == "allow_other" || name == "noallow_other") {
    options.allow_other = name == "allow_other";
  } else if (name == "foreground") {
    options.foreground = true;
  } else if (name == "keeper" || name == "nokeeper") {
    options.keeper = options.requires_keeper = name == "keeper";
  } else if (bool* const feature = FindFeature(name, options)) {
    *feature = !name.starts_with("no");
  } else if (name == "remount") {
    options.remount = true;
  } else if (name == "debug") {
    options.debug = options.foreground = true;
  } else {
    options.kernel_options.emplace_back(name);
    // With "sync", every write behaves as with O_SYNC.
    if (name == "sync") options.ack = Ack::kCommit;
  }
  return absl::OkStatus();
}

absl::Status ApplyOptions(std::string_view list, MountOptions& options) {
  return ForEachOption(
      list, [&](std::string_view name, Value value) { return ApplyOption(name, value, options); });
}

absl::Status CheckConsistency(const MountOptions& options) {
  if (options.lines && options.ack == Ack::kCommit)
    return MakeError(v1::INVALID,
                     "option lines holds unfinished lines back, which ack=commit and sync forbid: "
                     "remove one of them");
  if (!options.spool.empty()) return absl::OkStatus();
  if (options.ack == Ack::kSpool)
    return MakeError(v1::INVALID, "option ack=spool needs a spool: add spool=DIR");
  if (options.offline) return MakeError(v1::INVALID, "option offline needs a spool: add spool=DIR");
  if (options.spool_size) return MakeError(v1::INVALID, "option spool_size needs spool=DIR");
  return absl::OkStatus();
}

}  // namespace appendfs::fuse
