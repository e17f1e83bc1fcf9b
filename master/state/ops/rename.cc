// The rename operation: rename(2), including RENAME_NOREPLACE and RENAME_EXCHANGE.

#include "master/state/directory_policy.h"
#include "master/state/expiry_rules.h"
#include "master/state/export_table.h"
#include "master/state/names.h"
#include "master/state/ops/directories.h"
#include "master/state/ops/operation.h"
#include "master/state/ops/removal.h"
#include "master/state/pattern_retention.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/state/rule_patterns.h"
#include "master/state/sealed_paths.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// The source or the destination of a rename.
struct RenameSide {
  InodeId parent;
  const std::string& name;
  uint64_t quota = 0;  // the quota that entries of `parent` are charged to
};

Target TargetOf(const v1::DentryRecord& dentry) { return {InodeId(dentry.inode()), dentry.type()}; }

// Returns INVALID if `directory` is `moved` or is below it.
absl::Status CheckNotBelow(const KeyValueReader& tables, InodeId moved, InodeId directory) {
  for (InodeId at = directory;;) {
    if (at == moved)
      return MakeError(v1::INVALID, StrCat("inode ", moved, " cannot move into its own subtree"));
    if (at == kRootInode) return absl::OkStatus();
    APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetDirectory(tables, at));
    at = InodeId(record.attributes().parent());
  }
}

absl::Status CheckMove(const KeyValueReader& tables, Target moved, InodeId from, InodeId to) {
  if (moved.type != v1::DIRECTORY || from == to) return absl::OkStatus();
  return CheckNotBelow(tables, moved.inode, to);
}

// Updates a moved inode: its ctime and quota, and for a directory also its parent and name.
absl::Status UpdateMoved(Operation& operation, InodeId inode, const RenameSide& side) {
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetInode(operation.tables, inode));
  v1::Attributes& attributes = *record.mutable_attributes();
  attributes.set_ctime_ns(operation.now_ns());
  record.clear_unfinished_name();
  const v1::RenameRequest& request = operation.op.rename();
  const bool is_directory = attributes.type() == v1::DIRECTORY;
  bool changes_rules = request.parent() != request.new_parent();
  if (is_directory) {
    attributes.set_parent(side.parent.value());
    // Its name decides which pattern it matches.
    for (const std::string& name : {request.name(), request.new_name()}) {
      record.set_name(name);
      APPENDFS_ASSIGN_OR_RETURN(const InodeId pattern, PatternOf(operation.tables, record));
      changes_rules |= bool(pattern);
    }
    record.set_name(side.name);
  } else {
    record.set_directory(side.parent.value());
  }
  if (changes_rules)
    APPENDFS_RETURN_IF_ERROR(
        RecordArrival(operation.tables, side.quota, operation.now_ns(), record));
  APPENDFS_RETURN_IF_ERROR(ChargeByName(operation.tables, record, side.quota));
  PutInode(operation.tables, record);
  return is_directory ? RetainByPatterns(operation.tables, record) : absl::OkStatus();
}

// Checks that retention allows the move from `from` to `to`.
absl::Status CheckRetention(const Operation& operation, Target moved, const RenameSide& from,
                            const RenameSide& to) {
  if (from.quota == to.quota) return absl::OkStatus();
  const KeyValueReader& tables = operation.tables;
  APPENDFS_RETURN_IF_ERROR(CheckMayLeave(tables, moved.inode, from.name, from.quota, to.quota,
                                         IsOpen(operation, moved.inode)));
  if (moved.type == v1::DIRECTORY) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetInode(tables, moved.inode));
  if (record.attributes().nlink() <= 1) return absl::OkStatus();
  return CheckMayLink(tables, from.quota, to.quota);
}

absl::Status CheckSpace(const KeyValueReader& tables, InodeId moved, const RenameSide& from,
                        const RenameSide& to, InodeId leaving = InodeId()) {
  if (from.quota == to.quota) return absl::OkStatus();
  return CheckMoveToQuota(tables, moved, to.quota, leaving);
}

absl::Status Exchange(Operation& operation, const RenameSide& from, Target source,
                      const RenameSide& to, Target target) {
  APPENDFS_RETURN_IF_ERROR(CheckMove(operation.tables, source, from.parent, to.parent));
  APPENDFS_RETURN_IF_ERROR(CheckMove(operation.tables, target, to.parent, from.parent));
  APPENDFS_RETURN_IF_ERROR(CheckRetention(operation, source, from, to));
  APPENDFS_RETURN_IF_ERROR(CheckRetention(operation, target, to, from));
  APPENDFS_RETURN_IF_ERROR(CheckSpace(operation.tables, source.inode, from, to, target.inode));
  APPENDFS_RETURN_IF_ERROR(CheckSpace(operation.tables, target.inode, to, from, source.inode));
  APPENDFS_RETURN_IF_ERROR(ReplaceName(operation, from.parent, from.name, source, target));
  APPENDFS_RETURN_IF_ERROR(ReplaceName(operation, to.parent, to.name, target, source));
  APPENDFS_RETURN_IF_ERROR(UpdateMoved(operation, source.inode, to));
  return UpdateMoved(operation, target.inode, from);
}

absl::Status CheckReplaceable(Operation& operation, Target source, const RenameSide& to,
                              Target target) {
  if (source.type == v1::DIRECTORY && target.type != v1::DIRECTORY)
    return MakeError(v1::NOT_DIRECTORY,
                     StrCat("'", to.name, "' is not a directory and cannot become one"));
  if (source.type != v1::DIRECTORY && target.type == v1::DIRECTORY)
    return MakeError(v1::IS_DIRECTORY, StrCat("'", to.name, "' is a directory"));
  if (target.type != v1::DIRECTORY) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetDirectory(operation.tables, target.inode));
  APPENDFS_RETURN_IF_ERROR(CheckEmpty(record));
  return CheckNoGuests(operation.tables, record);
}

absl::Status Move(Operation& operation, const RenameSide& from, Target source, const RenameSide& to,
                  std::optional<Target> target) {
  APPENDFS_RETURN_IF_ERROR(CheckMove(operation.tables, source, from.parent, to.parent));
  if (target) APPENDFS_RETURN_IF_ERROR(CheckReplaceable(operation, source, to, *target));
  APPENDFS_RETURN_IF_ERROR(CheckRetention(operation, source, from, to));
  if (target)
    APPENDFS_RETURN_IF_ERROR(CheckMayRemove(operation.tables, target->inode, to.name, to.quota,
                                            IsOpen(operation, target->inode)));
  APPENDFS_RETURN_IF_ERROR(RemoveName(operation, from.parent, from.name, source));
  if (target) {
    APPENDFS_RETURN_IF_ERROR(ReplaceName(operation, to.parent, to.name, *target, source));
    APPENDFS_RETURN_IF_ERROR(DropLink(operation, target->inode, to.parent, to.name));
  } else {
    APPENDFS_RETURN_IF_ERROR(AddName(operation, to.parent, to.name, source));
  }
  // Check the quota last, because replacing the target may have freed space.
  APPENDFS_RETURN_IF_ERROR(CheckSpace(operation.tables, source.inode, from, to));
  return UpdateMoved(operation, source.inode, to);
}

}  // namespace

absl::Status ApplyRename(const v1::RenameRequest& request, Operation& operation) {
  if (request.no_replace() && request.exchange())
    return MakeError(v1::INVALID, "a rename cannot both exchange and not replace");
  APPENDFS_RETURN_IF_ERROR(CheckName(request.name()));
  APPENDFS_RETURN_IF_ERROR(CheckName(request.new_name()));
  KeyValueTransaction& tables = operation.tables;
  RenameSide from{InodeId(request.parent()), request.name()};
  RenameSide to{InodeId(request.new_parent()), request.new_name()};
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord from_directory, GetDirectory(tables, from.parent));
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord to_directory, GetDirectory(tables, to.parent));
  APPENDFS_ASSIGN_OR_RETURN(v1::DentryRecord dentry, GetDentry(tables, from.parent, from.name));
  Target source = TargetOf(dentry);
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::DentryRecord> existing,
                            FindDentry(tables, to.parent, to.name));
  std::optional<Target> target;
  if (existing) target = TargetOf(*existing);
  const bool moves_directory =
      from.parent != to.parent &&
      (source.type == v1::DIRECTORY || (target && target->type == v1::DIRECTORY));
  // With retention, call SettleQuotas when a file is renamed too: retention must apply immediately,
  // even if the background count has not reached these directories.
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t retained_time, RetentionTime(tables));
  if (moves_directory || retained_time != 0) {
    for (const auto& [parent, directory] :
         {std::pair{from.parent, &from_directory}, std::pair{to.parent, &to_directory}}) {
      APPENDFS_RETURN_IF_ERROR(SettleQuotas(tables, parent));
      APPENDFS_ASSIGN_OR_RETURN(*directory, GetDirectory(tables, parent));
    }
  }
  from.quota = QuotaBelow(from_directory);
  to.quota = QuotaBelow(to_directory);

  if (target && request.no_replace())
    return MakeError(v1::ENTRY_EXISTS,
                     StrCat("'", to.name, "' in inode ", to.parent, ": file exists"));
  if (!target && request.exchange())
    return MakeError(v1::NO_ENTRY,
                     StrCat("'", to.name, "' in inode ", to.parent, ": no such file or directory"));
  v1::RenameResponse& response = *operation.result.mutable_rename();
  response.set_inode(source.inode.value());
  if (target) response.set_replaced_inode(target->inode.value());
  // If both names are links to the same inode, POSIX requires that nothing happens.
  if (target && target->inode == source.inode) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(CheckSameGuests(tables, from.quota, to.quota));
  if (source.type == v1::DIRECTORY) APPENDFS_RETURN_IF_ERROR(CheckMayMove(tables, source.inode));
  if (target && target->type == v1::DIRECTORY)
    APPENDFS_RETURN_IF_ERROR(CheckMayMove(tables, target->inode));
  if (retained_time != 0) {
    APPENDFS_RETURN_IF_ERROR(CheckNoSealedPathChanges(tables, source.inode, from.name, from.quota));
    if (request.exchange())
      APPENDFS_RETURN_IF_ERROR(CheckNoSealedPathChanges(tables, target->inode, to.name, to.quota));
  }
  if (request.exchange()) return Exchange(operation, from, source, to, *target);
  return Move(operation, from, source, to, target);
}

}  // namespace appendfs
