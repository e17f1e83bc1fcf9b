#include "master/state/ops/directories.h"

#include <optional>

#include "master/state/log_index.h"
#include "master/state/lost_names.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

int Subdirectories(std::optional<Target> target) {
  return target && target->type == v1::DIRECTORY ? 1 : 0;
}

// Returns what `op` does to the file that has the name.
v1::LostName::Kind KindOfLoss(const v1::MetaOp& op, InodeId parent, std::string_view name) {
  const v1::RenameRequest& rename = op.rename();
  const bool is_source = InodeId(rename.parent()) == parent && rename.name() == name;
  if (!is_source && !rename.exchange()) return v1::LostName::REMOVED;
  return rename.parent() == rename.new_parent() ? v1::LostName::RENAMED : v1::LostName::MOVED;
}

absl::Status ChangeEntry(Operation& operation, InodeId parent, std::string_view name,
                         std::optional<Target> before, std::optional<Target> after) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord directory, GetDirectory(tables, parent));
  if (before && directory.has_log_index())
    APPENDFS_RETURN_IF_ERROR(RemoveFromLogIndex(tables, directory, name, before->inode));
  if (before && !operation.op.has_rotate()) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(tables, before->inode));
    APPENDFS_RETURN_IF_ERROR(RecordLostName(
        tables, parent, name, file, KindOfLoss(operation.op, parent, name), operation.now_ns()));
  }
  if (after) {
    v1::DentryRecord entry;
    entry.set_inode(after->inode.value());
    entry.set_type(after->type);
    PutRecord(tables, Table::kDentries, layout::DentryKey(parent, name), entry);
    if (directory.has_log_index())
      APPENDFS_RETURN_IF_ERROR(AddToLogIndex(tables, directory, name, entry));
  } else {
    tables.Delete(Table::kDentries, layout::DentryKey(parent, name));
  }

  v1::Attributes& attributes = *directory.mutable_attributes();
  attributes.set_sealed_bytes(attributes.sealed_bytes() + (after ? 1 : 0) - (before ? 1 : 0));
  attributes.set_nlink(attributes.nlink() + Subdirectories(after) - Subdirectories(before));
  attributes.set_mtime_ns(operation.now_ns());
  attributes.set_ctime_ns(operation.now_ns());
  PutInode(tables, directory);
  return absl::OkStatus();
}

}  // namespace

absl::Status AddName(Operation& operation, InodeId parent, std::string_view name, Target target) {
  return ChangeEntry(operation, parent, name, std::nullopt, target);
}

absl::Status RemoveName(Operation& operation, InodeId parent, std::string_view name,
                        Target target) {
  return ChangeEntry(operation, parent, name, target, std::nullopt);
}

absl::Status ReplaceName(Operation& operation, InodeId parent, std::string_view name, Target before,
                         Target after) {
  return ChangeEntry(operation, parent, name, before, after);
}

}  // namespace appendfs
