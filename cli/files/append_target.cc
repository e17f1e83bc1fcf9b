#include "cli/files/append_target.h"

#include <unistd.h>

#include <chrono>
#include <utility>

#include "cli/support/access.h"
#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "client/meta/path.h"
#include "common/log_chain.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr Duration kTargetCheckInterval = std::chrono::milliseconds(100);
constexpr Duration kTargetCheckWait = std::chrono::milliseconds(250);
constexpr Duration kLastTargetCheckWait = std::chrono::seconds(2);

absl::StatusOr<std::shared_ptr<File>> OpenForAppend(Client& client, const std::string& path,
                                                    bool create) {
  for (int attempt = 1;; ++attempt) {
    const absl::StatusOr<Resolved> there = FollowWithoutSize(client, path);
    if (create && HasReason(there.status(), v1::NO_ENTRY)) break;
    if (!there.ok()) return there.status();
    if (there->status.type == v1::DIRECTORY)
      return MakeError(v1::IS_DIRECTORY, StrCat(PrintableName(path), ": is a directory"));
    APPENDFS_RETURN_IF_ERROR(MayOpen(there->status, Access::kWrite, path));
    absl::StatusOr<std::shared_ptr<File>> file = client.OpenToAppend(there->status.inode);
    const bool lost_race =
        file.ok() ? !there->status.rotated && IsRotatedError((*file)->CheckAppendable())
                  : HasReason(file.status(), v1::NO_ENTRY);
    if (!lost_race || attempt == kMaxLookupAttempts) return file;
  }
  APPENDFS_ASSIGN_OR_RETURN(ParentEntry entry, ResolveFileParent(client, path));
  APPENDFS_RETURN_IF_ERROR(MayCreate(client, entry));
  NodeSpec spec{.mode = 0666 & ~Umask(),
                .uid = geteuid(),
                .gid = getegid(),
                .exclusive = false,
                .open = true,
                .appends = true};
  APPENDFS_ASSIGN_OR_RETURN(Client::Made made, client.MakeNode(entry.parent, entry.name, spec));
  return client.OpenInode(made.status.inode, true);
}

}  // namespace

absl::StatusOr<std::unique_ptr<AppendTarget>> AppendTarget::Open(Client& client, std::string path,
                                                                 const AppendOptions& options) {
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file,
                            OpenForAppend(client, path, !options.no_create));
  std::unique_ptr<AppendTarget> target(
      new AppendTarget(client, std::move(path), options, std::move(file)));
  target->next_check_ = target->clock_.Monotonic() + kTargetCheckInterval;
  return target;
}

AppendTarget::~AppendTarget() { stop_.Fire(MakeError(v1::INTERRUPTED, "the command has ended")); }

AppendTarget::Finding AppendTarget::Inspect(File& file) const {
  Finding finding;
  const absl::StatusOr<FileStatus> current = file.StatCurrent();
  finding.is_removed = current.ok() && current->nlink == 0;
  if (finding.is_removed) {
    // The removal has set the ctime, and an append sets both times.
    const absl::StatusOr<FileStatus> exact = client_.Stat(current->inode);
    finding.has_late_records = !exact.ok() || exact->mtime_ns == exact->ctime_ns;
  }
  if (!options_.follow_name) return finding;
  const absl::StatusOr<Resolved> there = FollowWithoutSize(client_, path_);
  finding.is_replaced = there.ok()
                            ? there->status.inode != file.inode() && there->status.log != file.log()
                            : HasReason(there.status(), v1::NO_ENTRY) && !options_.no_create;
  return finding;
}

std::optional<AppendTarget::Finding> AppendTarget::Check(Duration wait) {
  if (check_.valid())
    wait = Duration::zero();  // the master is slow, and the caller has waited for it once
  else
    check_ = std::async(std::launch::async, [this, file = file_] {
      const InterruptionScope scope(&stop_);
      return Inspect(*file);
    });
  if (check_.wait_for(wait) != std::future_status::ready) return std::nullopt;
  return check_.get();
}

void AppendTarget::ReportRemoved() {
  if (!removed_.ok()) return;
  removed_ =
      MakeError(v1::NO_ENTRY,
                options_.follow_name
                    ? "some lines went to the file just after its removal: 'appendfs trash' has it"
                    : "the file was removed while lines were appended to it: they are lost, unless "
                      "'appendfs trash' has it; use --follow-name");
}

absl::Status AppendTarget::BeforeAppends() {
  const bool has_records = std::exchange(has_records_, true);
  if (clock_.Monotonic() < next_check_) return absl::OkStatus();
  const Finding finding = Check(kTargetCheckWait).value_or(Finding());
  next_check_ = clock_.Monotonic() + kTargetCheckInterval;
  const bool had_warned = !removed_.ok();
  if (finding.is_removed && ((has_records && finding.has_late_records) || !finding.is_replaced))
    ReportRemoved();
  if (!had_warned && !removed_.ok() && options_.warn)
    options_.warn(StrCat(PrintableName(path_), ": ", FromAbsl(removed_.message())));
  if (!finding.is_replaced) return absl::OkStatus();
  const absl::Status flushed = file_->Flush();
  if (file_->queued_bytes() > 0) return absl::OkStatus();  // an outage; the next check tries again
  APPENDFS_RETURN_IF_ERROR(flushed);
  absl::StatusOr<std::shared_ptr<File>> next = OpenForAppend(client_, path_, !options_.no_create);
  if (next.ok()) file_ = *next;
  // The producer would die of SIGPIPE, so keep the old file until the path can be opened.
  if (!next.ok() && !has_failed_to_reopen_ && options_.warn)
    options_.warn(StrCat(FromAbsl(next.status().message()), "; appending to the old file until ",
                         PrintableName(path_), " can be opened"));
  has_failed_to_reopen_ = !next.ok();
  if (!next.ok() && finding.is_removed) ReportRemoved();
  return absl::OkStatus();
}

absl::Status AppendTarget::Finish() {
  APPENDFS_RETURN_IF_ERROR(file_->Flush());
  if (has_records_ && Check(kLastTargetCheckWait).value_or(Finding()).has_late_records)
    ReportRemoved();
  return removed_;
}

}  // namespace appendfs::cli
