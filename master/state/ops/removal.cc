#include "master/state/ops/removal.h"

#include <algorithm>

#include "common/log_chain.h"
#include "master/state/archive_rules.h"
#include "master/state/late_ranges.h"
#include "master/state/lost_names.h"
#include "master/state/ops/directory_rules.h"
#include "master/state/ops/mutations.h"
#include "master/state/ops/trash_table.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// The least time for which the trash keeps MetaOp.kept_inodes, counted from their last close.
constexpr uint64_t kKeepRemovedSeconds = 7 * 24 * 3600;

// Returns the inode that loses its last link if (parent, name) is removed or replaced, if there is
// one.
absl::StatusOr<std::vector<InodeId>> LosingLastName(const KeyValueReader& tables, InodeId parent,
                                                    std::string_view name, InodeId except) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::DentryRecord> dentry,
                            FindDentry(tables, parent, name));
  if (!dentry || dentry->type() == v1::DIRECTORY || InodeId(dentry->inode()) == except)
    return std::vector<InodeId>();
  InodeId inode(dentry->inode());
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::InodeRecord> record, FindInode(tables, inode));
  if (!record || record->attributes().nlink() > 1) return std::vector<InodeId>();
  return std::vector<InodeId>{inode};
}

// Discards as many of the inode's chunks as this operation still may. The inode stays an orphan
// while any are left, with a HandleRecord that has the next index. A scan from index 0 would step
// over RocksDB's tombstones of all earlier steps, which is quadratic in the size of the file.
absl::Status DiscardChunksOf(Operation& operation, InodeId inode, uint32_t from_index = 0) {
  const int budget = kMaxDiscardedChunks - operation.result.garbage_size();
  std::vector<v1::Chunk> chunks;
  std::optional<v1::HandleRecord> next;
  APPENDFS_RETURN_IF_ERROR(
      ScanChunksOf(operation.tables, inode, from_index, [&](v1::ChunkRecord& record) {
        if (static_cast<int>(chunks.size()) < budget)
          chunks.push_back(std::move(*record.mutable_chunk()));
        else
          next.emplace().set_index(record.chunk().index());
        return !next;
      }));
  for (const v1::Chunk& chunk : chunks) {
    if (operation.result.garbage_size() >= kMaxDiscardedChunks) {
      next.emplace().set_index(chunk.index());
      break;
    }
    DiscardChunk(operation, chunk);
    APPENDFS_RETURN_IF_ERROR(DiscardMergedParts(operation, ChunkHandle(chunk.handle())));
  }
  if (next) PutRecord(operation.tables, Table::kOrphans, layout::IdKey(inode), *next);
  return absl::OkStatus();
}

// Continues after an earlier purge that removed the inode, but left some of its chunks.
absl::Status DiscardRemainingChunks(Operation& operation, InodeId inode) {
  const std::string key = layout::IdKey(inode);
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::HandleRecord> next,
                            GetRecord<v1::HandleRecord>(operation.tables, Table::kOrphans, key));
  operation.tables.Delete(Table::kOrphans, key);
  return DiscardChunksOf(operation, inode, next ? next->index() : 0);
}

// Returns the trash record for a file that loses its last link, or nullopt if it will never enter
// the trash. An open file under retention gets a record even if the trash is off, because it can
// still grow.
absl::StatusOr<std::optional<v1::TrashRecord>> DescribeRemoval(Operation& operation,
                                                               const v1::InodeRecord& record,
                                                               InodeId parent,
                                                               std::string_view name) {
  if (record.attributes().type() != v1::REGULAR) return std::nullopt;
  APPENDFS_ASSIGN_OR_RETURN(uint64_t keep_seconds, TrashKeepSeconds(operation.tables));
  if (record.unfinished_name() == name) keep_seconds = 0;  // an aborted copy is not worth restoring
  if (std::ranges::count(operation.op.kept_inodes(), record.attributes().inode()) != 0 &&
      record.unfinished_name() != name)
    keep_seconds = std::max(keep_seconds, kKeepRemovedSeconds);
  if (keep_seconds == 0) {
    if (!IsOpen(operation, InodeId(record.attributes().inode())) || IsPartialUpload(record, name))
      return std::nullopt;
    APPENDFS_ASSIGN_OR_RETURN(const Retention retention,
                              RetentionFrom(operation.tables, record.quota()));
    if (retention.keep_seconds == 0) return std::nullopt;
  }
  return DescribeForTrash(operation, parent, name, keep_seconds);
}

// Returns how long the trash keeps an orphan that is no longer open, or 0 to purge it. A file that
// was removed after its retention had expired is under retention again if it was appended to since.
absl::StatusOr<uint64_t> OrphanKeepSeconds(const KeyValueReader& tables,
                                           const v1::InodeRecord& record,
                                           const v1::TrashRecord& orphan) {
  if (orphan.path().empty()) return 0;
  APPENDFS_ASSIGN_OR_RETURN(const Retention retention, RetentionFrom(tables, record.quota()));
  if (retention.keep_seconds == 0) return orphan.keep_seconds();
  APPENDFS_ASSIGN_OR_RETURN(const v1::FileRetention file_status,
                            RetentionStatusOf(tables, record, retention));
  return std::max(orphan.keep_seconds(), file_status.left_seconds());
}

// See CountArchivedRemovals. Expiry moves no contents into another file.
absl::Status CountIfArchived(Operation& operation, InodeId parent, const v1::InodeRecord& record) {
  if (record.tail_handle() == 0 || operation.op.has_expire()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const bool is_archived, IsArchived(operation.tables, parent, record));
  if (!is_archived) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t count, CountArchivedRemovals(operation.tables));
  PutNumber(operation.tables, layout::kArchiveRemovalsKey, count + 1);
  return absl::OkStatus();
}

}  // namespace

bool IsOpen(const Operation& operation, InodeId inode) {
  const auto& open = operation.op.open_inodes();
  return std::find(open.begin(), open.end(), inode.value()) != open.end();
}

absl::Status Purge(Operation& operation, const v1::InodeRecord& inode_record) {
  InodeId inode(inode_record.attributes().inode());
  APPENDFS_RETURN_IF_ERROR(DiscardChunksOf(operation, inode));
  APPENDFS_RETURN_IF_ERROR(DiscardXattrs(operation, inode_record));
  APPENDFS_RETURN_IF_ERROR(PurgeLateRanges(operation.tables, inode_record));
  APPENDFS_RETURN_IF_ERROR(ReleaseQuota(operation.tables, inode_record));
  operation.tables.Delete(Table::kInodes, layout::IdKey(inode));
  if (const v1::Attributes& file = inode_record.attributes(); IsSuccessor(file) && !file.rotated())
    operation.tables.Delete(Table::kMeta, layout::LogKey(LogIdOf(file)));
  APPENDFS_ASSIGN_OR_RETURN(uint64_t count, GetNumber(operation.tables, layout::kInodeCountKey));
  PutNumber(operation.tables, layout::kInodeCountKey, count - 1);
  return absl::OkStatus();
}

absl::Status DropLink(Operation& operation, InodeId inode, InodeId parent, std::string_view name) {
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetInode(operation.tables, inode));
  v1::Attributes& attributes = *record.mutable_attributes();
  if (attributes.type() == v1::DIRECTORY) {
    APPENDFS_RETURN_IF_ERROR(NoteRemovedRules(operation, record, parent, name));
    return Purge(operation, record);
  }
  // Any name counts, because the other names may be under no rule.
  APPENDFS_RETURN_IF_ERROR(CountIfArchived(operation, parent, record));
  std::optional<v1::TrashRecord> trash;
  if (attributes.nlink() <= 1) {
    // The file may still be charged to the quota of another link, which has been removed.
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory,
                              GetDirectory(operation.tables, parent));
    APPENDFS_RETURN_IF_ERROR(ChargeByName(operation.tables, record, QuotaBelow(directory)));
    APPENDFS_ASSIGN_OR_RETURN(trash, DescribeRemoval(operation, record, parent, name));
    if (!IsOpen(operation, inode))
      return trash ? MoveToTrash(operation, record, *trash) : Purge(operation, record);
    v1::Removal& removal = *record.mutable_removal();
    if (const v1::MutationId* mutation = MutationOf(operation.op))
      removal.set_client_id(mutation->client_id());
    removal.set_time_ns(operation.now_ns());
    removal.set_name(std::string(name));
    removal.set_parent(parent.value());
  }
  attributes.set_nlink(attributes.nlink() - 1);
  attributes.set_ctime_ns(operation.now_ns());
  PutInode(operation.tables, record);
  if (attributes.nlink() == 0)
    operation.tables.Put(Table::kOrphans, layout::IdKey(inode),
                         trash ? trash->SerializeAsString() : "");
  return absl::OkStatus();
}

absl::Status RemoveOrphan(Operation& operation, const v1::InodeRecord& record) {
  operation.tables.Delete(Table::kOrphans, layout::IdKey(InodeId(record.attributes().inode())));
  const v1::Removal& removal = record.removal();
  if (removal.parent() == 0) return absl::OkStatus();
  return RecordLostName(operation.tables, InodeId(removal.parent()), removal.name(), record,
                        v1::LostName::CLOSED, operation.now_ns());
}

absl::Status CheckEmpty(const v1::InodeRecord& directory) {
  const v1::Attributes& attributes = directory.attributes();
  if (attributes.sealed_bytes() == 0) return absl::OkStatus();
  return MakeError(v1::DIRECTORY_NOT_EMPTY,
                   StrCat("inode ", attributes.inode(), ": a directory that is not empty (",
                          attributes.sealed_bytes(), " entries)"));
}

absl::StatusOr<std::vector<InodeId>> InodesLosingLastName(const v1::MetaOp& op,
                                                          const KeyValueReader& tables) {
  switch (op.op_case()) {
    case v1::MetaOp::kUnlink:
      return LosingLastName(tables, InodeId(op.unlink().parent()), op.unlink().name(), InodeId());
    case v1::MetaOp::kRename: {
      const v1::RenameRequest& rename = op.rename();
      if (rename.exchange() || rename.no_replace()) return std::vector<InodeId>();
      APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::DentryRecord> source,
                                FindDentry(tables, InodeId(rename.parent()), rename.name()));
      if (!source) return std::vector<InodeId>();
      return LosingLastName(tables, InodeId(rename.new_parent()), rename.new_name(),
                            InodeId(source->inode()));
    }
    case v1::MetaOp::kPurgeTrash:
    case v1::MetaOp::kPurgeOrphans: {
      std::vector<InodeId> losing;
      for (uint64_t number :
           op.has_purge_trash() ? op.purge_trash().inodes() : op.purge_orphans().inodes()) {
        const InodeId inode(number);
        APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> orphan,
                                  tables.Get(Table::kOrphans, layout::IdKey(inode)));
        if (orphan) losing.push_back(inode);
      }
      return losing;
    }
    default: return std::vector<InodeId>();
  }
}

absl::StatusOr<std::vector<InodeId>> FilesCheckedByRetention(const v1::MetaOp& op,
                                                             const KeyValueReader& tables) {
  std::vector<InodeId> files;
  if (!op.has_unlink() && !op.has_rename()) return files;
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t retained_time, RetentionTime(tables));
  if (retained_time == 0) return files;
  const auto add = [&](uint64_t parent, std::string_view name) -> absl::Status {
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::DentryRecord> dentry,
                              FindDentry(tables, InodeId(parent), name));
    if (dentry && dentry->type() == v1::REGULAR) files.emplace_back(dentry->inode());
    return absl::OkStatus();
  };
  if (op.has_unlink()) {
    APPENDFS_RETURN_IF_ERROR(add(op.unlink().parent(), op.unlink().name()));
  } else {
    APPENDFS_RETURN_IF_ERROR(add(op.rename().parent(), op.rename().name()));
    APPENDFS_RETURN_IF_ERROR(add(op.rename().new_parent(), op.rename().new_name()));
  }
  return files;
}

void DiscardChunk(Operation& operation, const v1::Chunk& chunk, uint64_t keep_until_ns) {
  ChunkHandle handle(chunk.handle());
  v1::GarbageRecord garbage;
  garbage.set_keep_until_ns(keep_until_ns);
  for (const v1::ServerAddress& replica : chunk.replicas())
    garbage.add_servers(replica.server_id());
  PutRecord(operation.tables, Table::kGarbage, layout::IdKey(handle), garbage);
  operation.tables.Delete(Table::kHandles, layout::IdKey(handle));
  operation.tables.Delete(Table::kChunks, layout::ChunkKey(InodeId(chunk.inode()), chunk.index()));
  operation.result.add_garbage(handle.value());
}

absl::Status ApplyPurgeOrphans(const v1::PurgeOrphansOp& request, Operation& operation) {
  size_t bytes = 0;
  int scanned = 0;
  for (; scanned < request.inodes_size() && bytes < kBytesPerStep; ++scanned) {
    InodeId inode(request.inodes(scanned));
    APPENDFS_ASSIGN_OR_RETURN(
        std::optional<v1::TrashRecord> orphan,
        GetRecord<v1::TrashRecord>(operation.tables, Table::kOrphans, layout::IdKey(inode)));
    if (!orphan || IsOpen(operation, inode)) continue;
    APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::InodeRecord> record,
                              FindInode(operation.tables, inode));
    if (!record) {
      APPENDFS_RETURN_IF_ERROR(DiscardRemainingChunks(operation, inode));
      continue;
    }
    APPENDFS_RETURN_IF_ERROR(RemoveOrphan(operation, *record));
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t keep_seconds,
                              OrphanKeepSeconds(operation.tables, *record, *orphan));
    if (keep_seconds != 0) {
      orphan->set_keep_seconds(keep_seconds);
      APPENDFS_RETURN_IF_ERROR(MoveToTrash(operation, *record, *orphan));
      bytes += record->ByteSizeLong();
    } else {
      APPENDFS_RETURN_IF_ERROR(Purge(operation, *record));
    }
  }
  operation.result.set_id(static_cast<uint64_t>(scanned));
  return absl::OkStatus();
}

}  // namespace appendfs
