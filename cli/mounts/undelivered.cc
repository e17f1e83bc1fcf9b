#include "cli/mounts/undelivered.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>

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
  Undelivered left{.directory = directory};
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

Undelivered FindAfterExit(uid_t owner, const v1::GetMountStatsResponse& last) {
  Undelivered reported = FromSpoolReport(last.spool());
  if (reported.directory.empty()) return reported;
  absl::StatusOr<Undelivered> left = ReadUndelivered(owner, reported.directory);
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

Undelivered FindInDefaultSpool(uid_t owner, const std::string& mountpoint,
                               const std::string& current) {
  const std::string directory = owner == geteuid() ? DefaultSpoolDirectory(mountpoint) : "";
  return directory == current ? Undelivered() : ReadIfPresent(owner, directory);
}

Undelivered FindInEarlierSpools(uid_t owner, const std::string& mountpoint) {
  if (!OpenTrustedDirectory(RunDirectory(owner), owner).ok()) return {};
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
    if (!CheckDelivered(mountpoint, left).ok()) return left;
  }
  return {};
}

Undelivered FindAbandoned(uid_t owner, const std::string& mountpoint) {
  std::error_code no_link;
  std::string directory;
  if (OpenTrustedDirectory(RunDirectory(owner), owner).ok())
    directory = std::filesystem::read_symlink(SpoolLinkOf(owner, mountpoint), no_link);
  if (directory == kNoSpoolTarget) return {};
  if (!directory.empty()) return ReadIfPresent(owner, directory);
  // An older daemon leaves no link.
  Undelivered left = FindInDefaultSpool(owner, mountpoint, /*current=*/"");
  if (left.doubt.empty())
    left.doubt =
        "its daemon has not recorded where its spool is; if it had the option spool=DIR, check "
        "'appendfs spool ls DIR'";
  return left;
}

absl::Status CheckDelivered(const std::string& mountpoint, const Undelivered& left) {
  if (left.waiting_bytes() != 0)
    return MakeError(
        v1::TIMED_OUT,
        StrCat(mountpoint, ": ", BytesWithUnit(left.waiting_bytes()), " are only on this host",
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
