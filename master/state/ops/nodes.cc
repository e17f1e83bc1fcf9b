// The operations that create inodes, and add and remove their links.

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
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint32_t kMaxLinks = 65000;

absl::Status CheckRequest(const v1::MakeNodeRequest& request) {
  APPENDFS_RETURN_IF_ERROR(CheckName(request.name()));
  switch (request.type()) {
    case v1::REGULAR:
    case v1::DIRECTORY:
    case v1::SYMLINK:
    case v1::FIFO:
    case v1::SOCKET: break;
    default:
      return MakeError(v1::INVALID, StrCat("'", request.name(), "': unknown file type ",
                                           static_cast<int>(request.type())));
  }
  if (request.type() == v1::SYMLINK) {
    APPENDFS_RETURN_IF_ERROR(CheckSymlinkTarget(request.symlink_target()));
  } else if (!request.symlink_target().empty()) {
    return MakeError(v1::INVALID, StrCat("'", request.name(), "': only a symlink has a target"));
  }
  if (request.mode() & ~kPermissionBits)
    return MakeError(v1::INVALID, StrCat("'", request.name(), "': mode ", request.mode(),
                                         " contains more than permission bits"));
  if (request.open() && request.type() != v1::REGULAR)
    return MakeError(v1::INVALID, StrCat("'", request.name(), "': only a regular file is opened"));
  if (request.unnamed() && !request.open())
    return MakeError(v1::INVALID, StrCat("'", request.name(), "': an unnamed file must be opened"));
  return absl::OkStatus();
}

// Handles a create of a name that exists. Only a non-exclusive open(2) with O_CREAT of a regular
// file succeeds.
absl::Status AnswerExisting(const v1::MakeNodeRequest& request, const v1::DentryRecord& dentry,
                            Operation& operation) {
  if (request.exclusive() || request.type() != v1::REGULAR || dentry.type() != v1::REGULAR)
    return MakeError(v1::ENTRY_EXISTS,
                     StrCat("'", request.name(), "' in inode ", request.parent(), ": file exists"));
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record,
                            GetInode(operation.tables, InodeId(dentry.inode())));
  APPENDFS_ASSIGN_OR_RETURN(*operation.result.mutable_make_node()->mutable_entry(),
                            EntryOf(operation.tables, record));
  return absl::OkStatus();
}

v1::InodeRecord MakeRecord(const v1::MakeNodeRequest& request, const v1::Attributes& parent,
                           InodeId inode, uint64_t now_ns) {
  v1::InodeRecord record;
  v1::Attributes& attributes = *record.mutable_attributes();
  attributes.set_inode(inode.value());
  attributes.set_type(request.type());
  attributes.set_mode(request.mode());
  attributes.set_nlink(request.unnamed() ? 0 : 1);
  attributes.set_uid(request.uid());
  attributes.set_gid(request.gid());
  attributes.set_atime_ns(now_ns);
  attributes.set_mtime_ns(now_ns);
  attributes.set_ctime_ns(now_ns);
  if (request.type() == v1::DIRECTORY) {
    attributes.set_nlink(2);
    attributes.set_parent(parent.inode());
    record.set_name(request.name());
  } else {
    record.set_directory(parent.inode());
  }
  uint32_t mode = attributes.mode(), gid = attributes.gid();
  InheritGroup(parent.mode(), parent.gid(), request.type() == v1::DIRECTORY, mode, gid);
  attributes.set_mode(mode);
  attributes.set_gid(gid);
  if (request.type() == v1::SYMLINK) {
    record.set_symlink_target(request.symlink_target());
    attributes.set_sealed_bytes(request.symlink_target().size());
  }
  if (request.unfinished()) record.set_unfinished_name(request.name());
  record.set_unnamed(request.unnamed());
  return record;
}

// Near a quota, the chunk must be smaller. Under retention, it would keep an empty file from being
// removed.
absl::Status AddFirstChunk(const v1::InodeRecord& file, Operation& operation) {
  const v1::AllocateChunkOp& chunk = operation.op.first_chunk();
  APPENDFS_ASSIGN_OR_RETURN(const Retention retention,
                            RetentionFrom(operation.tables, file.quota()));
  if (file.attributes().type() != v1::REGULAR || retention.keep_seconds != 0 ||
      (file.quota() != 0 &&
       BytesLeft(operation.tables, file.quota()).value_or(0) < chunk.capacity()))
    return absl::OkStatus();
  v1::MetaResult allocated;
  Operation allocation{operation.op, operation.tables, allocated};
  APPENDFS_RETURN_IF_ERROR(ApplyAllocateChunk(chunk, allocation));
  *operation.result.mutable_make_node()->mutable_entry()->mutable_tail() =
      allocated.chunk().chunk();
  return absl::OkStatus();
}

}  // namespace

absl::Status ApplyMakeNode(const v1::MakeNodeRequest& request, Operation& operation) {
  APPENDFS_RETURN_IF_ERROR(CheckRequest(request));
  KeyValueTransaction& tables = operation.tables;
  InodeId parent(request.parent());
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord directory, GetDirectory(tables, parent));
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::DentryRecord> existing,
                            FindDentry(tables, parent, request.name()));
  if (existing) return AnswerExisting(request, *existing, operation);

  const uint64_t quota = QuotaBelow(directory);
  if (quota != 0) {
    APPENDFS_RETURN_IF_ERROR(CheckQuota(tables, quota, {.files = 1}));
    APPENDFS_RETURN_IF_ERROR(Charge(tables, quota, {.files = 1}));
  }
  APPENDFS_ASSIGN_OR_RETURN(uint64_t number, TakeNumbers(tables, layout::kNextInodeKey, 1));
  APPENDFS_ASSIGN_OR_RETURN(uint64_t count, GetNumber(tables, layout::kInodeCountKey));
  PutNumber(tables, layout::kInodeCountKey, count + 1);
  InodeId inode(number);
  v1::InodeRecord record = MakeRecord(request, directory.attributes(), inode, operation.now_ns());
  record.set_quota(quota);
  PutInode(tables, record);
  if (request.unnamed())
    tables.Put(Table::kOrphans, layout::IdKey(inode), "");
  else
    APPENDFS_RETURN_IF_ERROR(AddName(operation, parent, request.name(), {inode, request.type()}));
  if (request.type() == v1::DIRECTORY) APPENDFS_RETURN_IF_ERROR(RetainByPatterns(tables, record));

  v1::MakeNodeResponse& response = *operation.result.mutable_make_node();
  response.set_created(true);
  *response.mutable_entry()->mutable_attributes() = record.attributes();
  return operation.op.first_chunk().inode() == number ? AddFirstChunk(record, operation)
                                                      : absl::OkStatus();
}

absl::Status ApplyLink(const v1::LinkRequest& request, Operation& operation) {
  APPENDFS_RETURN_IF_ERROR(CheckName(request.name()));
  KeyValueTransaction& tables = operation.tables;
  InodeId inode(request.inode()), parent(request.parent());
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetInode(tables, inode));
  v1::Attributes& attributes = *record.mutable_attributes();
  if (attributes.type() == v1::DIRECTORY)
    return MakeError(v1::NOT_PERMITTED,
                     StrCat("inode ", inode, ": a directory cannot have hard links"));
  if (attributes.nlink() == 0 && !record.unnamed())
    return MakeError(v1::NO_ENTRY, StrCat("inode ", inode, " has been removed"));
  if (attributes.nlink() >= kMaxLinks)
    return MakeError(v1::TOO_MANY_LINKS,
                     StrCat("inode ", inode, " already has ", kMaxLinks, " hard links"));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(tables, parent));
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::DentryRecord> existing,
                            FindDentry(tables, parent, request.name()));
  if (existing)
    return MakeError(v1::ENTRY_EXISTS,
                     StrCat("'", request.name(), "' in inode ", parent, ": file exists"));

  if (record.unnamed() || record.directory() != parent.value())
    APPENDFS_RETURN_IF_ERROR(
        RecordArrival(tables, QuotaBelow(directory), operation.now_ns(), record));
  if (record.unnamed()) {
    // A rule that was set during the upload has not found the file.
    APPENDFS_RETURN_IF_ERROR(ChargeByName(tables, record, QuotaBelow(directory)));
    tables.Delete(Table::kOrphans, layout::IdKey(inode));
    record.clear_unnamed();
    record.clear_unfinished_name();
  } else {
    APPENDFS_RETURN_IF_ERROR(CheckSameGuests(tables, record.quota(), QuotaBelow(directory)));
    APPENDFS_RETURN_IF_ERROR(CheckMayLink(tables, record.quota(), QuotaBelow(directory)));
  }
  record.set_directory(parent.value());
  attributes.set_nlink(attributes.nlink() + 1);
  attributes.set_ctime_ns(operation.now_ns());
  PutInode(tables, record);
  APPENDFS_RETURN_IF_ERROR(AddName(operation, parent, request.name(), {inode, attributes.type()}));
  APPENDFS_ASSIGN_OR_RETURN(*operation.result.mutable_entry(), EntryOf(tables, record));
  return absl::OkStatus();
}

absl::Status ApplyUnlink(const v1::UnlinkRequest& request, Operation& operation) {
  APPENDFS_RETURN_IF_ERROR(CheckName(request.name()));
  KeyValueTransaction& tables = operation.tables;
  InodeId parent(request.parent());
  // Retention must apply immediately, even if the background count has not reached this directory.
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t retained_time, RetentionTime(tables));
  if (retained_time != 0) APPENDFS_RETURN_IF_ERROR(SettleQuotas(tables, parent));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(tables, parent));
  APPENDFS_ASSIGN_OR_RETURN(v1::DentryRecord dentry, GetDentry(tables, parent, request.name()));
  InodeId inode(dentry.inode());
  bool is_directory = dentry.type() == v1::DIRECTORY;
  if (is_directory && !request.directory())
    return MakeError(v1::IS_DIRECTORY, StrCat("'", request.name(), "' is a directory"));
  if (!is_directory && request.directory())
    return MakeError(v1::NOT_DIRECTORY, StrCat("'", request.name(), "' is not a directory"));
  if (is_directory) {
    APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetDirectory(tables, inode));
    APPENDFS_RETURN_IF_ERROR(CheckEmpty(record));
    APPENDFS_RETURN_IF_ERROR(CheckNoGuests(tables, record));
    APPENDFS_RETURN_IF_ERROR(CheckMayMove(tables, inode));
  }
  APPENDFS_RETURN_IF_ERROR(CheckMayRemove(tables, inode, request.name(), QuotaBelow(directory),
                                          IsOpen(operation, inode)));
  APPENDFS_RETURN_IF_ERROR(RemoveName(operation, parent, request.name(), {inode, dentry.type()}));
  operation.result.mutable_unlink()->set_inode(inode.value());
  return DropLink(operation, inode, parent, request.name());
}

}  // namespace appendfs
