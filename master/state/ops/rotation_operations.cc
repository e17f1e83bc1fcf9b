// The operations that set rotation rules and rotate a file.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/log_chain.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "master/state/append_time.h"
#include "master/state/directory_policy.h"
#include "master/state/last_restore.h"
#include "master/state/log_index.h"
#include "master/state/ops/directories.h"
#include "master/state/ops/operation.h"
#include "master/state/ops/removal.h"
#include "master/state/quotas.h"
#include "master/state/reads.h"
#include "master/state/rotation_rules.h"
#include "master/state/rule_patterns.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

absl::Status RotationIsStale(const v1::RotateOp& request, std::string_view why) {
  return MakeError(v1::STALE_COMMAND, StrCat("'", request.name(), "' was not rotated: ", why));
}

// Without this key, a leader of release 0.6.0 refuses to rotate while a master is down.
void MarkRotationInUse(KeyValueTransaction& tables) {
  tables.Put(Table::kMeta, layout::kRotationKey, "");
}

absl::Status CheckNameAndRule(const KeyValueReader& tables, const v1::RotateOp& request) {
  const InodeId parent(request.parent());
  APPENDFS_ASSIGN_OR_RETURN(const auto dentry, FindDentry(tables, parent, request.name()));
  if (!dentry || dentry->inode() != request.inode())
    return RotationIsStale(request, "it has just been renamed, rotated or removed");
  if (request.rule_id() == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const auto nearest, NearestRotationRule(tables, parent));
  if (!nearest || nearest->rule.id() != request.rule_id())
    return RotationIsStale(request, "its rule has changed");
  return absl::OkStatus();
}

// Returns the dedup table for the successor of a file that begins at `log_offset`. Chunkservers
// take an outcome's offset and length for bytes of their own file, so those are cleared.
v1::DedupMemory InheritDedupTable(v1::DedupMemory table, uint64_t log_offset) {
  if (PLANTED(kRotateForgetsBatches)) return {};
  if (PLANTED(kRotateCopiesOffsets)) return table;
  for (v1::ClientMemory& client : *table.mutable_clients())
    for (v1::ClientMemory::Outcome& outcome : *client.mutable_outcomes()) {
      if (!outcome.has_log_offset()) outcome.set_log_offset(log_offset + outcome.offset());
      outcome.clear_offset();
      outcome.clear_length();
    }
  return table;
}

// Creates an empty file in the place of `file`, with the same owner, mode and extended attributes.
absl::StatusOr<v1::InodeRecord> CreateSuccessor(Operation& operation, const v1::InodeRecord& file) {
  KeyValueTransaction& tables = operation.tables;
  v1::MakeNodeRequest create;
  create.set_parent(operation.op.rotate().parent());
  create.set_name(operation.op.rotate().name());
  create.set_type(v1::REGULAR);
  create.set_exclusive(true);
  APPENDFS_RETURN_IF_ERROR(ApplyMakeNode(create, operation));
  const InodeId from(file.attributes().inode());
  const InodeId inode(operation.result.make_node().entry().attributes().inode());
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord successor, GetInode(tables, inode));
  v1::Attributes& attributes = *successor.mutable_attributes();
  attributes.set_mode(file.attributes().mode());
  attributes.set_uid(file.attributes().uid());
  attributes.set_gid(file.attributes().gid());
  if (!IsInFuture(LastAppendNs(file), operation.now_ns()))
    attributes.set_mtime_ns(std::max(attributes.mtime_ns(), LastAppendNs(file)));
  successor.set_name(layout::DentryKey(InodeId(create.parent()), create.name()));
  if (file.xattr_bytes() == 0) return successor;
  successor.set_xattr_bytes(file.xattr_bytes());
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> names, ListXattrs(tables, from));
  for (const std::string& name : names) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string value, GetXattr(tables, from, name));
    tables.Put(Table::kXattrs, layout::XattrKey(inode, name), value);
  }
  return successor;
}

}  // namespace

absl::Status ApplySetRotation(const v1::SetRotationOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  v1::RotationRule rule = request.rule();
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t restored_ns, LastRestoreNs(tables));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t id, TakeNumbers(tables, layout::kNextInodeKey, 1));
  rule.set_id(id);
  rule.set_restored_ns(restored_ns);
  MarkRotationInUse(tables);
  APPENDFS_ASSIGN_OR_RETURN(const InodeId owner,
                            PrepareRuleOwner(tables, InodeId(request.inode()), request.pattern()));
  return ChangePolicy(tables, owner, [&](v1::QuotaRecord& policy) {
    if (request.has_rule())
      *policy.mutable_rotation() = rule;
    else
      policy.clear_rotation();
  });
}

absl::Status ApplyRotate(const v1::RotateOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  const InodeId parent(request.parent()), inode(request.inode());
  APPENDFS_RETURN_IF_ERROR(CheckNameAndRule(tables, request));
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord file, GetInode(tables, inode));
  APPENDFS_RETURN_IF_ERROR(CheckIsLog(tables, file, request.name()));
  std::optional<v1::ChunkRecord> parked;
  if (file.tail_handle() != 0 && !file.tail_sealed()) {
    APPENDFS_ASSIGN_OR_RETURN(parked, FindChunk(tables, ChunkHandle(file.tail_handle())));
    if (!parked || (parked->chunk().state() != v1::PARKED && !PLANTED(kRotateBeforeSeal)))
      return RotationIsStale(request, "its last chunk is in use; try again");
  }
  v1::RotatedFile rotated;
  const uint64_t size = file.attributes().sealed_bytes() + (parked ? parked->chunk().length() : 0);
  if (size == 0) {
    *operation.result.mutable_rotated() = rotated;
    return absl::OkStatus();
  }
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(tables, parent));
  APPENDFS_ASSIGN_OR_RETURN(
      const RotatedName name,
      PlanRotatedName(tables, directory, request.name(), file, operation.now_ns()));
  APPENDFS_RETURN_IF_ERROR(RemoveName(operation, parent, request.name(), {inode, v1::REGULAR}));

  const InodeId log = LogIdOf(file.attributes());
  const uint64_t log_offset = file.attributes().log_offset();
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord successor, CreateSuccessor(operation, file));
  successor.mutable_attributes()->set_log_id(log.value());
  successor.mutable_attributes()->set_log_offset(log_offset + size);
  successor.mutable_attributes()->set_log_time_ns(LastAppendNs(file));
  successor.mutable_attributes()->set_log_delay_seconds(DelayOfLog(file.attributes()));
  successor.set_last_stamp(name.stamp);
  successor.set_directory(parent.value());
  file.set_directory(parent.value());
  *successor.mutable_memory() =
      InheritDedupTable(parked ? parked->memory() : file.memory(), log_offset);
  PutInode(tables, successor);
  PutNumber(tables, layout::LogKey(log), successor.attributes().inode());

  // Clients ask only the current file of a log for the outcomes of their batches.
  file.clear_memory();
  if (parked) {
    parked->clear_memory();
    PutChunk(tables, *parked);
  }
  file.set_sealed(true);
  file.mutable_attributes()->set_log_id(log.value());
  file.mutable_attributes()->set_rotated(true);
  file.mutable_attributes()->set_ctime_ns(operation.now_ns());
  PutInode(tables, file);
  // Only now do both files have the attributes by which their names are indexed.
  const Target current{InodeId(successor.attributes().inode()), v1::REGULAR};
  APPENDFS_RETURN_IF_ERROR(AddName(operation, parent, name.name, {inode, v1::REGULAR}));
  APPENDFS_RETURN_IF_ERROR(ReplaceName(operation, parent, request.name(), current, current));
  APPENDFS_RETURN_IF_ERROR(AdvanceLogIndex(tables, parent));
  MarkRotationInUse(tables);

  rotated.set_name(name.name);
  rotated.set_successor(successor.attributes().inode());
  if (parked) rotated.set_parked_handle(parked->chunk().handle());
  *operation.result.mutable_rotated() = std::move(rotated);
  return absl::OkStatus();
}

}  // namespace appendfs
