#include "cli/admin/host_setup.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <map>
#include <optional>
#include <sstream>
#include <string_view>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "cli/mounts/local_mounts.h"
#include "cli/support/local_io.h"
#include "common/link/join.h"
#include "common/os/mount_point_guard.h"
#include "common/os/mount_table.h"
#include "common/os/run_program.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"
#include "common/util/address_list.h"
#include "common/util/path_prefix.h"

namespace appendfs::cli {
namespace {

constexpr const char* kFstab = "/etc/fstab";
// A mount first reads its whole spool. After a long outage, that can take more than the 90 seconds
// after which systemd would kill it, at every attempt. Nothing else orders a network mount after a
// separate /var, without which it would start with an empty spool on the root filesystem.
constexpr const char* kFstabOptions =
    "_netdev,nosuid,logger,x-systemd.mount-timeout=10m,"
    "x-systemd.requires-mounts-for=/var/spool/appendfs-logger";

bool IsSystemdRunning() { return access("/run/systemd/system", F_OK) == 0; }

absl::Status WriteAndSync(const UniqueFd& file, std::string_view text, const std::string& path) {
  APPENDFS_RETURN_IF_ERROR(WriteAll(file.get(), text, path));
  return fsync(file.get()) == 0 ? absl::OkStatus() : ErrnoError("sync", path, errno);
}

// An older file is not unlinked first: a master refuses an empty file, but without one it would
// create a new cluster.
absl::Status SaveServerToken(const JoinToken& token, std::string_view program) {
  std::error_code reported_below;
  std::filesystem::create_directory("/etc/appendfs", reported_below);
  const std::string path = StrCat("/etc/appendfs/", program, ".join");
  const UniqueFd file(open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (file.get() < 0 || fchmod(file.get(), 0600) != 0) return ErrnoError("create", path, errno);
  return WriteAndSync(file, StrCat(ToText(token), "\n"), path);
}

// Resolves symlinks only in the parent, because the mount of a revoked host refuses stat(2).
std::string NormalMountPoint(const std::string& directory) {
  std::error_code error;
  std::filesystem::path path = std::filesystem::absolute(directory, error).lexically_normal();
  if (!path.has_filename()) path = path.parent_path();
  const std::filesystem::path parent = std::filesystem::weakly_canonical(path.parent_path(), error);
  return error ? path : parent / path.filename();
}

absl::StatusOr<bool> HasAppendfsMount(const std::string& mount_point) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> table, ReadMountTable());
  return FindMount(table, mount_point).has_value();
}

struct Fstab {
  UniqueFd file;
  std::string text;
};

absl::StatusOr<Fstab> OpenFstab() {
  constexpr size_t kReadBytes = 4096;
  Fstab fstab{UniqueFd(open(kFstab, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0644)), ""};
  if (fstab.file.get() < 0) return ErrnoError("open", kFstab, errno);
  while (true) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string part,
                              ReadSome(fstab.file.get(), kReadBytes, kFstab));
    if (part.empty()) return fstab;
    fstab.text += part;
  }
}

struct FstabLine {
  std::string source, options;
};

// Fails if the mount point has a line for another type of filesystem.
absl::StatusOr<std::optional<FstabLine>> FindAppendfsLine(const Fstab& fstab,
                                                          const std::string& mount_point) {
  std::istringstream lines(fstab.text);
  for (std::string line; std::getline(lines, line);) {
    std::string source, target, type, options;
    std::istringstream(line) >> source >> target >> type >> options;
    if (source.starts_with('#') || !target.starts_with('/') ||
        NormalMountPoint(UnescapeMountField(target)) != mount_point)
      continue;
    if (type == "appendfs" || type == "fuse.appendfs")
      return FstabLine{UnescapeMountField(source), options};
    return MakeError(v1::ENTRY_EXISTS, StrCat(kFstab, " already mounts ", type, " on ", mount_point,
                                              ": remove that line, or choose another directory"));
  }
  return std::nullopt;
}

// Appends instead of replacing the file, which keeps its owner, mode and security label.
absl::Status AddLoggerLine(const Fstab& fstab, const std::string& masters,
                           const std::string& mount_point, const std::string& options) {
  const auto escape = [](const std::string& field) {
    return absl::StrReplaceAll(field,
                               {{" ", "\\040"}, {"\t", "\\011"}, {"\n", "\\012"}, {"\\", "\\134"}});
  };
  const std::string line =
      StrCat(fstab.text.empty() || fstab.text.ends_with('\n') ? "" : "\n", escape(masters), "  ",
             escape(mount_point), "  appendfs  ", options, "  0  0\n");
  absl::Status written = WriteAndSync(fstab.file, line, kFstab);
  // Half a line, without _netdev, could stop the next boot.
  if (!written.ok() && ftruncate(fstab.file.get(), static_cast<off_t>(fstab.text.size())) != 0)
    return ErrnoError("remove the unfinished last line of", kFstab, errno);
  return written;
}

// Through systemd, the mount's processes do not belong to the caller's service or login session,
// whose end would kill them.
absl::Status MountFromFstab(const std::string& mount_point) {
  if (IsSystemdRunning()) return RunProgram({"systemctl", "start", mount_point});
  return RunProgram({"mount", mount_point});
}

// An existing line or mount may stem from an earlier setup.
absl::Status CheckIsLoggerOf(const std::string& cluster_uuid, const std::string& mount_point) {
  APPENDFS_ASSIGN_OR_RETURN(const MountEntry mount, FindMountAt(mount_point));
  const MountReport report = ReportMount(mount, kShutdownTimeout);
  std::string problem;
  if (!report.stats)
    problem = "does not respond";
  else if (report.stats->cluster_uuid() != cluster_uuid)
    problem = StrCat("is a mount of another cluster, at ", mount.source);
  else if (report.stats->spool().directory().empty())
    problem = "is mounted without the option logger";
  else
    return absl::OkStatus();
  return MakeError(v1::ENTRY_EXISTS,
                   StrCat("the host has joined, but ", mount_point, " ", problem,
                          ": unmount it, check its line in ", kFstab, ", and mount it again"));
}

// The running mount may have been made by hand, but the next boot uses the line.
absl::Status CheckKeptLine(const FstabLine& line, const std::string& masters,
                           const std::string& mount_point) {
  APPENDFS_ASSIGN_OR_RETURN(const MountEntry mount, FindMountAt(mount_point));
  const auto masters_in = [](const std::string& source) {
    return SplitAddressList(source.substr(0, source.find('/')));
  };
  std::string problem;
  if (!HaveCommonAddress(masters_in(line.source),
                         MergeAddresses(masters_in(mount.source), SplitAddressList(masters))))
    problem = StrCat("names ", line.source, " instead of ", masters);
  else if (StrCat(",", line.options, ",").find(",logger,") == std::string::npos)
    problem = "lacks the option logger";
  else
    return absl::OkStatus();
  return MakeError(v1::ENTRY_EXISTS,
                   StrCat("the host has joined, but the line for ", mount_point, " in ", kFstab,
                          " ", problem, ": correct it before the next boot"));
}

// Returns the options of `wanted` that the line does not name. The mount may wait for several
// paths, of which one must be the spool.
std::string MissingOptions(const FstabLine& line, const std::string& wanted) {
  const auto split = [](const std::string& options) {
    std::multimap<std::string, std::string> values;
    for (const absl::string_view option : absl::StrSplit(options, ','))
      values.insert(
          std::pair<std::string, std::string>(absl::StrSplit(option, absl::MaxSplits('=', 1))));
    return values;
  };
  const auto present = split(line.options);
  std::vector<std::string> missing;
  for (auto [name, value] : split(wanted)) {
    const bool is_wait = name == "x-systemd.requires-mounts-for";
    if (const auto spool = present.find("spool"); is_wait && spool != present.end())
      value = spool->second;
    const auto [begin, end] = present.equal_range(name);
    if (std::none_of(begin, end, [is_wait, &path = value](const auto& one) {
          return !is_wait || IsAtOrBelow(one.second, path);
        }))
      missing.push_back(value.empty() ? name : StrCat(name, "=", value));
  }
  return absl::StrJoin(missing, ",");
}

}  // namespace

absl::StatusOr<StartedServer> StartInvitedServer(const JoinToken& token, Duration timeout) {
  const v1::Role role = InvitedRole(token);
  if (role != v1::ROLE_MASTER && role != v1::ROLE_SERVER)
    return MakeError(v1::INVALID,
                     "--start needs a token from 'appendfs admin invite server' or 'appendfs admin "
                     "invite master'");
  if (geteuid() != 0) return MakeError(v1::NOT_PERMITTED, "--start needs root");
  const std::string_view program = role == v1::ROLE_MASTER ? "master" : "chunkserver";
  const std::string unit = StrCat("appendfs-", program);
  if (!IsSystemdRunning())
    return MakeError(v1::INVALID,
                     StrCat("--start needs systemd: save the token in a file, and run '", unit,
                            " --join FILE'"));
  // systemd passes the token only at a start, and a restart could cost the cluster its quorum.
  if (RunProgram({"systemctl", "--quiet", "is-active", unit}).ok())
    return MakeError(v1::ENTRY_EXISTS, StrCat(unit, " is already running: to give it a new token, ",
                                              "run 'systemctl stop ", unit, "' first"));
  // The server would retry an unknown host name or an expired token, and report that only in its
  // log.
  APPENDFS_ASSIGN_OR_RETURN(const std::string cluster_uuid, FindInvitingCluster(token, timeout));
  APPENDFS_RETURN_IF_ERROR(CheckJoinToken(token, timeout));

  APPENDFS_RETURN_IF_ERROR(SaveServerToken(token, program));
  if (!RunProgram({"systemctl", "--quiet", "enable", unit}).ok())
    return MakeError(v1::NO_ENTRY, StrCat("cannot enable ", unit, ": install that package"));
  // "start" would wait for an earlier attempt that is still trying its old token.
  if (!RunProgram({"systemctl", "restart", unit}).ok())
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat(unit, " has not started: 'journalctl -u ", unit, "' shows the cause"));
  return StartedServer{cluster_uuid, unit};
}

absl::StatusOr<std::string> PrepareLoggerMount(const std::string& directory, v1::Role role) {
  if (role != v1::ROLE_MOUNT && role != v1::ROLE_GUEST && role != v1::ROLE_UNSPECIFIED)
    return MakeError(v1::INVALID, "--mount needs a token from 'appendfs admin invite mount'");
  if (geteuid() != 0) return MakeError(v1::NOT_PERMITTED, "--mount needs root");
  std::string mount_point = NormalMountPoint(directory);
  APPENDFS_ASSIGN_OR_RETURN(const Fstab fstab, OpenFstab());
  APPENDFS_RETURN_IF_ERROR(FindAppendfsLine(fstab, mount_point).status());
  APPENDFS_ASSIGN_OR_RETURN(const bool is_mounted, HasAppendfsMount(mount_point));
  // A covered filesystem cannot be write-protected, and systemd does not mount over a visible one.
  if (HasForeignMount(mount_point) && (is_mounted || IsSystemdRunning()))
    return MakeError(v1::ENTRY_EXISTS,
                     StrCat("another filesystem is mounted on ", mount_point,
                            ": unmount everything there, or choose another directory"));
  if (is_mounted) return mount_point;

  std::error_code error;
  if (std::filesystem::is_symlink(mount_point, error))
    return MakeError(v1::NOT_DIRECTORY,
                     StrCat(mount_point, " is a symlink: give --mount the directory itself"));
  // A script that handles a token may have a strict umask, but services must reach the mount.
  const mode_t mask = umask(022);
  std::filesystem::create_directories(mount_point, error);
  umask(mask);
  if (error) return ErrnoError("create", mount_point, error.value());
  const bool is_empty = std::filesystem::is_empty(mount_point, error);
  if (error) return ErrnoError("list", mount_point, error.value());
  // A service that has started too early would keep writing to its hidden local file.
  if (!is_empty)
    return MakeError(v1::DIRECTORY_NOT_EMPTY,
                     StrCat(mount_point,
                            " is not empty, and the mount would hide its files: stop the programs "
                            "that write there, and move the files away"));
  return mount_point;
}

absl::Status ProtectMountPoint(const std::string& mount_point) {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_mounted, HasAppendfsMount(mount_point));
  const UniqueFd directory =
      is_mounted ? OpenCoveredDirectory(mount_point) : OpenMountPoint(mount_point);
  if (directory.get() < 0) return ErrnoError("open the local directory", mount_point, errno);
  // An automount may have mounted the cluster just now, and its root must keep its mode.
  APPENDFS_ASSIGN_OR_RETURN(const bool is_mounted_now, HasAppendfsMount(mount_point));
  if (is_mounted_now && !is_mounted) return ProtectMountPoint(mount_point);
  return GuardMountPointPermanently(directory, mount_point);
}

absl::StatusOr<InstalledMount> InstallLoggerMount(const std::string& cluster_uuid,
                                                  const std::string& masters,
                                                  const std::string& mount_point) {
  APPENDFS_ASSIGN_OR_RETURN(const Fstab fstab, OpenFstab());
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<FstabLine> kept,
                            FindAppendfsLine(fstab, mount_point));
  if (!kept) APPENDFS_RETURN_IF_ERROR(AddLoggerLine(fstab, masters, mount_point, kFstabOptions));
  if (IsSystemdRunning()) APPENDFS_RETURN_IF_ERROR(RunProgram({"systemctl", "daemon-reload"}));
  APPENDFS_ASSIGN_OR_RETURN(const bool was_mounted, HasAppendfsMount(mount_point));
  if (!was_mounted && !MountFromFstab(mount_point).ok())
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat("the host has joined and ", kFstab, " has its line, but the mount has ",
                            "failed: run 'mount ", mount_point, "' to retry and see the cause"));
  APPENDFS_RETURN_IF_ERROR(CheckIsLoggerOf(cluster_uuid, mount_point));
  if (kept) APPENDFS_RETURN_IF_ERROR(CheckKeptLine(*kept, masters, mount_point));
  return InstalledMount{
      StrCat(mount_point, was_mounted ? " was already mounted; " : " is mounted; ",
             kept ? "kept its line in " : "added it to ", kFstab),
      kept ? MissingOptions(*kept, kFstabOptions) : ""};
}

}  // namespace appendfs::cli
