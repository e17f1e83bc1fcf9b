// The operations that set expiry rules and remove the files that are due.

#include <algorithm>
#include <optional>
#include <string>

#include "common/planted.h"
#include "master/state/archive_rules.h"
#include "master/state/directory_policy.h"
#include "master/state/expiry_rules.h"
#include "master/state/host_directories.h"
#include "master/state/last_restore.h"
#include "master/state/late_ranges.h"
#include "master/state/ops/directories.h"
#include "master/state/ops/operation.h"
#include "master/state/ops/removal.h"
#include "master/state/ops/trash_table.h"
#include "master/state/pattern_retention.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/state/rule_patterns.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Returns the file's record if everything for which the scan chose the entry is still true.
absl::StatusOr<std::optional<v1::InodeRecord>> FindStillDue(Operation& operation,
                                                            const v1::ExpiryRule& rule,
                                                            const v1::ExpireOp::File& entry) {
  KeyValueTransaction& tables = operation.tables;
  const v1::ExpireOp& request = operation.op.expire();
  const InodeId parent(entry.parent()), inode(entry.inode());
  APPENDFS_ASSIGN_OR_RETURN(const auto dentry, FindDentry(tables, parent, entry.name()));
  if (!dentry || dentry->inode() != entry.inode() || dentry->type() != v1::REGULAR)
    return std::nullopt;
  if (IsOpen(operation, inode) && !PLANTED(kExpireOpen)) return std::nullopt;
  APPENDFS_ASSIGN_OR_RETURN(
      const auto limit,
      FindLimit(tables, parent, entry.by_size() ? ExpiryLimit::kSize : ExpiryLimit::kAge));
  if (!limit || limit->rule.directory != InodeId(request.directory())) return std::nullopt;

  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord file, GetInode(tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(const auto tail, GrowingTail(tables, file));
  const bool is_due =
      entry.by_size() || (IsDueByAge(file, rule, request.time_ns()) &&
                          IsAgeExceeded(limit->arrived_ns, rule, request.time_ns()));
  if ((tail || BytesCharged(file) != entry.bytes() || !is_due) && !PLANTED(kExpireGrown))
    return std::nullopt;

  APPENDFS_ASSIGN_OR_RETURN(const bool awaits_upload, AwaitsUpload(tables, parent, inode));
  if (awaits_upload) return std::nullopt;

  // Retention must apply immediately, even if the background count has not reached this directory.
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t retained_time, RetentionTime(tables));
  if (retained_time == 0) return std::optional(std::move(file));
  APPENDFS_RETURN_IF_ERROR(SettleQuotas(tables, parent));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(tables, parent));
  APPENDFS_ASSIGN_OR_RETURN(const bool retained,
                            IsRetainedEntry(tables, directory, entry.name(), file));
  if (retained) return std::nullopt;
  return std::optional(std::move(file));
}

// Removes the entry if it is still an empty directory of a retired host. Returns whether it has.
absl::StatusOr<bool> RemoveIfEmptied(Operation& operation, const v1::ExpireOp::File& entry) {
  KeyValueTransaction& tables = operation.tables;
  const InodeId parent(entry.parent()), inode(entry.inode());
  APPENDFS_ASSIGN_OR_RETURN(const auto dentry, FindDentry(tables, parent, entry.name()));
  if (!dentry || dentry->inode() != entry.inode() || dentry->type() != v1::DIRECTORY) return false;
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(const bool is_retired, BelongsToRetiredHost(tables, inode));
  if (!is_retired || !CheckEmpty(directory).ok()) return false;
  // A pattern gives its retention to the next directory of this name too.
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, directory));
  const bool is_replaceable = IsRetainedByPatternOnly(policy) && policy.patterns().empty();
  if (!is_replaceable && !CheckMayMove(tables, inode).ok()) return false;
  APPENDFS_RETURN_IF_ERROR(RemoveName(operation, parent, entry.name(), {inode, v1::DIRECTORY}));
  APPENDFS_RETURN_IF_ERROR(DropLink(operation, inode, parent, entry.name()));
  return true;
}

absl::Status RemoveExpiredEntry(Operation& operation, const v1::ExpireOp::File& entry,
                                v1::InodeRecord file) {
  const InodeId parent(entry.parent()), inode(entry.inode());
  APPENDFS_RETURN_IF_ERROR(RemoveName(operation, parent, entry.name(), {inode, v1::REGULAR}));
  if (file.attributes().nlink() > 1) return DropLink(operation, inode, parent, entry.name());
  operation.result.mutable_expired()->add_unlinked(inode.value());
  APPENDFS_RETURN_IF_ERROR(ExpireLateRanges(operation.tables, file));
  if (!entry.by_size()) return DropLink(operation, inode, parent, entry.name());
  // A size limit is meant to free space, which the trash would not do.
  if (!entry.has_reader()) return Purge(operation, file);
  file.mutable_attributes()->set_nlink(0);
  file.mutable_attributes()->set_ctime_ns(operation.now_ns());
  PutInode(operation.tables, file);
  operation.tables.Put(Table::kOrphans, layout::IdKey(inode), "");
  return absl::OkStatus();
}

}  // namespace

absl::Status ApplySetExpiry(const v1::SetExpiryOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  if (request.inode() != 0) {
    v1::ExpiryRule rule = request.rule();
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t restored_ns, LastRestoreNs(tables));
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t id, TakeNumbers(tables, layout::kNextInodeKey, 1));
    rule.set_id(id);
    rule.set_restored_ns(restored_ns);
    rule.set_time_ns(operation.now_ns());
    APPENDFS_ASSIGN_OR_RETURN(
        const InodeId owner, PrepareRuleOwner(tables, InodeId(request.inode()), request.pattern()));
    APPENDFS_RETURN_IF_ERROR(ChangePolicy(tables, owner, [&](v1::QuotaRecord& policy) {
      if (request.has_rule())
        *policy.mutable_expiry() = rule;
      else
        policy.clear_expiry();
    }));
  }
  bool any = false;
  APPENDFS_RETURN_IF_ERROR(ForEachPolicy(
      tables, [&any](uint64_t, const v1::QuotaRecord& policy) { any |= policy.has_expiry(); }));
  if (any)
    tables.Put(Table::kMeta, layout::kExpiryKey, "");
  else
    tables.Delete(Table::kMeta, layout::kExpiryKey);
  return absl::OkStatus();
}

absl::Status ApplyExpire(const v1::ExpireOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  const InodeId top(request.directory());
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(tables, top));
  APPENDFS_ASSIGN_OR_RETURN(const auto rule, OwnExpiryRule(tables, directory));
  APPENDFS_ASSIGN_OR_RETURN(const bool paused,
                            IsRulePaused(tables, rule.value_or(v1::ExpiryRule())));
  if (!rule || rule->id() != request.rule_id() || paused)
    return MakeError(v1::STALE_COMMAND,
                     StrCat("the expiry rule of inode ", top, " has changed since its scan"));
  if (request.time_ns() > rule->time_ns())
    APPENDFS_RETURN_IF_ERROR(ChangePolicy(tables, top, [&request](v1::QuotaRecord& policy) {
      policy.mutable_expiry()->set_time_ns(request.time_ns());
    }));

  v1::ExpiredFiles& expired = *operation.result.mutable_expired();
  size_t bytes = 0;
  for (const v1::ExpireOp::File& entry : request.files()) {
    if (bytes >= kBytesPerStep || operation.result.garbage_size() >= kMaxDiscardedChunks) break;
    const uint32_t index = expired.examined();
    expired.set_examined(index + 1);
    APPENDFS_ASSIGN_OR_RETURN(const auto file, FindStillDue(operation, *rule, entry));
    if (!file) {
      APPENDFS_ASSIGN_OR_RETURN(const bool is_removed, RemoveIfEmptied(operation, entry));
      if (is_removed) expired.add_removed(index);
      continue;
    }
    APPENDFS_RETURN_IF_ERROR(RemoveExpiredEntry(operation, entry, *file));
    expired.add_removed(index);
    bytes += file->ByteSizeLong() + file->xattr_bytes();
  }
  return absl::OkStatus();
}

}  // namespace appendfs
