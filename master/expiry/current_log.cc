#include "master/expiry/current_log.h"

#include <sys/stat.h>

#include "common/permissions.h"
#include "master/state/expiry_rules.h"
#include "master/state/host_directories.h"
#include "master/state/quotas.h"
#include "master/state/rotation_rules.h"

namespace appendfs {
namespace {

// Only time tells the empty log of a departed host from that of a quiet one. This outlasts the
// pause of a yearly job.
constexpr uint64_t kKeepEmptyLogNs = 400ull * 24 * 3600 * 1'000'000'000;

// Returns true if the file's writer has no right to create it, so another user has done that. The
// master does not know the writer's supplementary groups, and assumes none.
bool IsPrecreated(const v1::Attributes& directory, const v1::Attributes& file) {
  constexpr uint32_t kAnyId = UINT32_MAX;
  UserCredentials writer{file.uid(), file.gid()};
  // A file of root may be meant for a service that writes as its group, or as any user.
  if (file.uid() == 0 && (file.mode() & S_IWOTH) != 0)
    writer = {kAnyId, kAnyId};
  else if (file.uid() == 0 && file.gid() != 0 && (file.mode() & S_IWGRP) != 0)
    writer = {kAnyId, file.gid()};
  const struct {
    uint32_t mode, uid, gid;
  } parent{directory.mode(), directory.uid(), directory.gid()};
  return !MayAccess(writer, parent, kMayWrite | kMaySearch);
}

// Returns true if the mtime was set back after the last append, as `cp -p` and `rsync -a` do.
bool IsBackdatedCopy(const v1::InodeRecord& file) {
  return file.attributes().mtime_set_ns() != 0 &&
         file.attributes().mtime_ns() < file.first_chunk_ns();
}

}  // namespace

absl::StatusOr<ExpiryTreatment> ChooseExpiryTreatment(const KeyValueReader& tables,
                                                      const v1::InodeRecord& directory,
                                                      const std::string& name,
                                                      const v1::InodeRecord& file,
                                                      uint64_t time_ns) {
  using enum ExpiryTreatment::Kind;
  const v1::Attributes &attributes = file.attributes(), &parent = directory.attributes();
  const bool is_empty = BytesCharged(file) == 0;
  const bool is_successor = IsContinuedLog(file, InodeId(parent.inode()), name);
  const bool is_precreated = IsPrecreated(parent, attributes) && !IsBackdatedCopy(file);
  // A chown or chmod has prepared the file for a writer.
  const bool is_prepared = is_empty && attributes.ctime_ns() != attributes.mtime_ns();
  if (attributes.rotated() || !(is_successor || is_precreated || is_prepared))
    return ExpiryTreatment{kRemove};
  APPENDFS_ASSIGN_OR_RETURN(const bool is_retired,
                            BelongsToRetiredHost(tables, InodeId(parent.inode())));
  if (is_retired) return ExpiryTreatment{kRemove};

  APPENDFS_ASSIGN_OR_RETURN(const auto nearest,
                            NearestRotationRule(tables, InodeId(parent.inode())));
  const bool has_rule =
      nearest && HasRotationLimits(nearest->rule) && MatchesRotationRule(nearest->rule, name);
  // `rotate --now` leaves an empty successor without a rule.
  if (!has_rule && !(is_empty && is_successor)) return ExpiryTreatment{kRemove};
  const absl::Status is_log = CheckIsLog(tables, file, name);
  if (HasReason(is_log, v1::NOT_PERMITTED)) return ExpiryTreatment{kRemove};
  APPENDFS_RETURN_IF_ERROR(is_log);

  if (is_empty) {
    // In a group-writable directory, a job may have created its log through a supplementary group.
    const bool is_irreplaceable = is_precreated && (parent.mode() & S_IWGRP) == 0;
    const bool is_abandoned = time_ns > attributes.ctime_ns() + kKeepEmptyLogNs;
    return ExpiryTreatment{is_abandoned && !is_irreplaceable ? kRemove : kKeep};
  }
  absl::Status may_rotate = PlanRotatedName(tables, directory, name, file, time_ns).status();
  if (may_rotate.ok()) return ExpiryTreatment{kRotateFirst, nearest->rule.id()};
  if (HasReason(may_rotate, v1::INPUT_OUTPUT)) return may_rotate;
  // Unlike a used-up quota, a name that is too long would keep the old lines forever.
  return ExpiryTreatment{HasReason(may_rotate, v1::NAME_TOO_LONG) ? kRemove : kKeep};
}

}  // namespace appendfs
