#include "cli/mounts/undelivered.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>
#include <vector>

#include "client/spool/spool_reader.h"
#include "common/os/spool_location.h"
#include "common/os/trusted_directory.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

Undelivered FromSpoolReport(const v1::MountSpool& spool) {
  return {.directory = spool.directory(),
          .spooled_bytes = spool.bytes(),
          .refused_bytes = spool.refused_bytes(),
          .has_refused = spool.refused_files() != 0,
          .cause = spool.unavailable().empty() ? spool.trouble() : spool.unavailable()};
}

absl::StatusOr<Undelivered> ReadUndelivered(uid_t owner, const std::string& directory) {
  APPENDFS_RETURN_IF_ERROR(OpenTrustedDirectory(directory, owner).status());
  APPENDFS_ASSIGN_OR_RETURN(const SpoolReader spool, SpoolReader::Open(directory));
  Undelivered left{.directory = directory, .has_open_session = spool.has_open_session()};
  for (const SpoolReader::PendingFile& file : spool.files()) left.spooled_bytes += file.bytes;
  for (const SpoolReader::RefusedFile& file : spool.refused()) left.refused_bytes += file.bytes;
  left.has_refused =
      left.refused_bytes != 0 || std::ranges::any_of(spool.refused(), [](const auto& file) {
        return file.name == "lost" || file.name == "duplicates";
      });
  if (spool.damaged_bytes() != 0) left.doubt = StrCat("a part of ", directory, " is corrupt");
  return left;
}

Undelivered ReadIfPresent(uid_t owner, const std::string& directory) {
  if (directory.empty()) return {};
  absl::StatusOr<Undelivered> left = ReadUndelivered(owner, directory);
  if (left.ok()) return *std::move(left);
  if (HasReason(left.status(), v1::NO_ENTRY)) return {};
  return {.directory = directory, .doubt = std::string(left.status().message())};
}

// Reads the spool of a daemon that has exited. `last` is its report from before the unmount, which
// misses the records that it spooled or delivered while it shut down.
Undelivered ReadAfterExit(uid_t owner, const v1::GetMountStatsResponse& last) {
  Undelivered reported = FromSpoolReport(last.spool());
  if (reported.directory.empty()) return reported;
  if (last.spool().hidden())
    reported.cause = "a later mount hides the spool: unmount that filesystem first";
  absl::StatusOr<Undelivered> left = last.spool().hidden()
                                         ? MakeError(v1::NO_ENTRY, reported.cause)
                                         : ReadUndelivered(owner, reported.directory);
  if (!left.ok()) {
    // The directory may be in the daemon's container. The report suffices if nothing was in
    // transit.
    if (last.queued_bytes() + last.held_bytes() != 0 || !last.spool().unavailable().empty())
      reported.doubt = std::string(left.status().message());
    return reported;
  }
  left->cause = reported.cause;
  if (last.spool().disk_failing() && last.spool().bytes() != 0)
    left->doubt = StrCat("the spool's disk was failing (", reported.cause, ")");
  return *std::move(left);
}

// Returns an empty string if there is no such link, or another user may have made it.
std::string TargetOf(uid_t owner, const std::string& link) {
  std::error_code no_link;
  if (!OpenTrustedDirectory(RunDirectory(owner), owner).ok()) return "";
  return std::filesystem::read_symlink(link, no_link);
}

// Finds and reads the spool of a daemon that has not reported it.
Undelivered ReadAbandoned(uid_t owner, const std::string& mountpoint) {
  const std::string directory = TargetOf(owner, SpoolLinkOf(owner, mountpoint));
  if (directory == kNoSpoolTarget) return {};
  if (!directory.empty()) return ReadIfPresent(owner, directory);
  // The daemon may have failed to create the link, or have had another run directory.
  Undelivered left =
      ReadIfPresent(owner, owner == geteuid() ? DefaultSpoolDirectory(mountpoint) : "");
  if (left.doubt.empty())
    left.doubt =
        "its daemon has not recorded where its spool is; if it had the option spool=DIR, check "
        "'appendfs spool ls DIR'";
  return left;
}

Undelivered ReadLastDaemon(const MountEnd& end) {
  using enum MountEnd::Daemon;
  const MountReport& report = end.report;
  Undelivered left = end.daemon == kRunning ? UndeliveredOf(report)
                     : report.stats         ? ReadAfterExit(report.mount.owner, *report.stats)
                                    : ReadAbandoned(report.mount.owner, report.mount.mountpoint);
  if (end.daemon == kUnresponsive && !left.directory.empty())
    left.doubt = UndeliveredOf(report).doubt;
  if (end.is_final && end.daemon == kKilled)
    left.doubt = "its daemon was killed, possibly with lines in its memory";
  if (end.is_final && !end.writable_at.empty())
    left.doubt = StrCat("programs can still write to ", end.writable_at);
  return left;
}

// Adds the spools that the mount point has stopped using since the boot.
void AddEarlierSpools(const std::string& mountpoint, std::vector<Undelivered>& spools) {
  const uid_t owner = geteuid();
  if (!OpenTrustedDirectory(RunDirectory(owner), owner).ok()) return;
  const std::filesystem::path link = SpoolLinkOf(owner, mountpoint);
  const std::string prefix = link.filename().string() + kEarlierSpoolInfix;
  std::error_code error, ignored;
  for (std::filesystem::directory_iterator entry(link.parent_path(), error), end;
       !error && entry != end; entry.increment(error)) {
    // An operator who moves a spool may leave its empty directory.
    if (!entry->path().filename().string().starts_with(prefix) ||
        std::filesystem::is_empty(entry->path(), ignored))
      continue;
    Undelivered left = ReadIfPresent(owner, std::filesystem::read_symlink(entry->path(), ignored));
    left.cause = "an earlier mount had another spool";
    if (IsSpoolOfUnmountedDaemon(entry->path()))
      left.doubt = StrCat("the daemon of an earlier mount still uses ", left.directory,
                          "; stop the programs that have its files open");
    spools.push_back(std::move(left));
  }
}

}  // namespace

Undelivered UndeliveredOf(const MountReport& report) {
  if (!report.stats)
    return {.doubt =
                StrCat("its daemon is not responding (", FromAbsl(report.error.message()), ")")};
  Undelivered left = FromSpoolReport(report.stats->spool());
  left.memory_bytes = report.stats->queued_bytes() + report.stats->held_bytes();
  left.is_running = true;
  if (left.cause.empty() && report.stats->held_bytes() != 0)
    left.cause = "a program has written an incomplete line, and still has the file open";
  return left;
}

Undelivered FindUndelivered(const MountEnd& end) {
  const std::string& mountpoint = end.report.mount.mountpoint;
  const v1::GetMountStatsResponse last = end.report.stats.value_or(v1::GetMountStatsResponse());
  std::vector<Undelivered> spools = {ReadLastDaemon(end)};
  const std::string own = spools.front().directory;
  // An earlier boot may have used the directory that now hides the spool, or had other options.
  if (last.spool().hidden()) spools.push_back(ReadIfPresent(end.report.mount.owner, own));
  if (const std::string standard = DefaultSpoolDirectory(mountpoint); standard != own)
    spools.push_back(ReadIfPresent(geteuid(), standard));
  AddEarlierSpools(mountpoint, spools);
  // `mountpoint` may be a bind mount.
  if (!last.mountpoint().empty() && last.mountpoint() != mountpoint)
    AddEarlierSpools(last.mountpoint(), spools);
  const auto found = std::ranges::find_if(
      spools, [&](const Undelivered& one) { return !CheckDelivered(mountpoint, one).ok(); });
  return found == spools.end() ? spools.front() : *found;
}

void RecordDelivery(const std::string& mountpoint, const std::string& spool) {
  if (!OpenTrustedDirectory(RunDirectory(geteuid()), geteuid()).ok()) return;
  std::error_code ignored;  // without the record, only a second --wait fails
  std::filesystem::create_symlink(spool.empty() ? kNoSpoolTarget : spool,
                                  SpoolLinkOf(geteuid(), mountpoint) + kDeliveredSpoolSuffix,
                                  ignored);
}

std::optional<MountEnd> FindRecordedDelivery(const std::string& mountpoint) {
  const std::string spool =
      TargetOf(geteuid(), SpoolLinkOf(geteuid(), mountpoint) + kDeliveredSpoolSuffix);
  if (spool.empty()) return std::nullopt;
  MountEnd end{.daemon = MountEnd::Daemon::kExited, .report = {}};
  end.report.mount.owner = geteuid();
  end.report.mount.mountpoint = mountpoint;
  end.report.stats.emplace().mutable_spool()->set_directory(spool == kNoSpoolTarget ? "" : spool);
  return end;
}

absl::Status CheckDelivered(const std::string& mountpoint, const Undelivered& left) {
  if (left.waiting_bytes() != 0)
    return MakeError(
        v1::TIMED_OUT,
        StrCat(mountpoint, ": ", BytesToString(left.waiting_bytes()), " are only on this host",
               left.cause.empty() ? "" : StrCat(" (", left.cause, ")"),
               left.is_running
                   ? "; the daemon keeps trying to deliver them"
                   : StrCat("; keep ", left.directory, ", and mount again to deliver them")));
  if (left.has_refused)
    return MakeError(
        v1::NOT_PERMITTED,
        StrCat(mountpoint, ": records that could not be appended are only in ", left.directory,
               "/refused, or are listed there as lost or as duplicates; append those that the log "
               "or its copy in "
               "the trash lacks, and remove these files"));
  if (left.doubt.empty()) return absl::OkStatus();
  return MakeError(
      v1::IN_DOUBT,
      StrCat(mountpoint, ": cannot tell whether all lines were delivered: ", left.doubt));
}

}  // namespace appendfs::cli
