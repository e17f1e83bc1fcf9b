#include "master/state/ops/trash_table.h"

#include <vector>

#include "master/state/directory_policy.h"
#include "master/state/names.h"
#include "master/state/ops/directories.h"
#include "master/state/ops/removal.h"
#include "master/state/paths.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint64_t kNanos = 1'000'000'000;

absl::StatusOr<std::string> DescribeClient(const Operation& operation) {
  const v1::MetaOp& op = operation.op;
  if (op.has_expire()) return "expiry";
  const ClientId client(op.has_unlink() ? op.unlink().mutation().client_id()
                                        : op.rename().mutation().client_id());
  APPENDFS_ASSIGN_OR_RETURN(
      std::optional<v1::SessionRecord> session,
      GetRecord<v1::SessionRecord>(operation.tables, Table::kSessions, layout::IdKey(client)));
  return session ? session->description() : std::string();
}

// Adds the path and time to an orphan that has no trash record. Returns false if it is not a
// regular file, or is being purged (removal.cc).
absl::StatusOr<bool> DescribeUnrestorable(const KeyValueReader& tables, TrashEntry& entry) {
  APPENDFS_ASSIGN_OR_RETURN(const auto file, FindInode(tables, entry.inode));
  if (!file || file->attributes().type() != v1::REGULAR) return false;
  const v1::Removal& removal = file->removal();
  // The directory may have been removed too.
  const std::string directory =
      removal.parent() == 0 ? "?"
                            : PathOfDirectory(tables, InodeId(removal.parent())).value_or("?");
  entry.record.set_path(removal.name().empty() ? directory
                                               : StrCat(directory, "/", removal.name()));
  entry.record.set_deleted_ns(file->has_removal() ? removal.time_ns()
                                                  : file->attributes().ctime_ns());
  return true;
}

}  // namespace

absl::StatusOr<v1::TrashRecord> DescribeForTrash(Operation& operation, InodeId parent,
                                                 std::string_view name, uint64_t keep_seconds) {
  v1::TrashRecord trash;
  APPENDFS_ASSIGN_OR_RETURN(std::string path,
                            PathOfDirectory(operation.tables, parent, &operation.tables));
  trash.set_path(StrCat(path, "/", name));
  APPENDFS_ASSIGN_OR_RETURN(*trash.mutable_deleted_by(), DescribeClient(operation));
  trash.set_deleted_ns(operation.now_ns());
  trash.set_keep_seconds(keep_seconds);
  for (InodeId at = parent; at != kRootInode;) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(operation.tables, at));
    v1::TrashRecord::Directory& directory = *trash.add_directories();
    directory.set_inode(at.value());
    directory.set_mode(record.attributes().mode());
    directory.set_uid(record.attributes().uid());
    directory.set_gid(record.attributes().gid());
    at = InodeId(record.attributes().parent());
  }
  return trash;
}

absl::Status MoveToTrash(Operation& operation, v1::InodeRecord& record,
                         const v1::TrashRecord& trash) {
  const uint64_t until_ns = operation.now_ns() + trash.keep_seconds() * kNanos;
  record.mutable_attributes()->set_nlink(0);
  record.set_trash_until_ns(until_ns);
  PutInode(operation.tables, record);
  PutRecord(operation.tables, Table::kTrash,
            layout::TrashKey(until_ns, InodeId(record.attributes().inode())), trash);
  return absl::OkStatus();
}

// --- reading -------------------------------------------------------------------

absl::StatusOr<uint64_t> TrashKeepSeconds(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<std::string> value,
                            tables.Get(Table::kMeta, layout::kTrashKeepKey));
  return value ? layout::DecodeNumber(*value).value_or(0) : 0;
}

absl::Status ScanTrash(const KeyValueReader& tables, std::string_view after,
                       const std::function<bool(TrashEntry&)>& visit) {
  bool parsed = true;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kTrash, "", after, [&](std::string_view key, std::string_view value) {
        if (key == after) return true;
        TrashEntry entry;
        const auto key_parts = layout::DecodeTrashKey(key);
        parsed =
            key_parts && entry.record.ParseFromArray(value.data(), static_cast<int>(value.size()));
        if (!parsed) return false;
        entry.key = key;
        entry.inode = key_parts->inode;
        entry.until_ns = key_parts->until_ns;
        return visit(entry);
      }));
  if (!parsed) return MakeError(v1::INPUT_OUTPUT, "the metadata tables are damaged: the trash");
  return absl::OkStatus();
}

absl::Status ScanOpenRemovedFiles(const KeyValueReader& tables, std::string_view after,
                                  const std::function<bool(TrashEntry&)>& visit) {
  absl::StatusOr<bool> is_file = true;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kOrphans, "", after, [&](std::string_view key, std::string_view value) {
        const std::optional<InodeId> inode = layout::DecodeIdKey<InodeId>(key);
        TrashEntry entry;
        if (key == after || !inode ||
            !entry.record.ParseFromArray(value.data(), static_cast<int>(value.size())))
          return true;
        entry.key = key;
        entry.inode = *inode;
        entry.is_restorable = !entry.record.path().empty();
        if (entry.is_restorable) return visit(entry);
        is_file = DescribeUnrestorable(tables, entry);
        return is_file.ok() && (!*is_file || visit(entry));
      }));
  return is_file.status();
}

absl::StatusOr<bool> IsRetained(const KeyValueReader& tables, InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetInodeOrTrashed(tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(const Retention retention, RetentionFrom(tables, record.quota()));
  if (retention.keep_seconds == 0) return false;
  APPENDFS_ASSIGN_OR_RETURN(const v1::FileRetention file_status,
                            RetentionStatusOf(tables, record, retention));
  return file_status.open() || file_status.left_seconds() != 0;
}

absl::StatusOr<TrashedBytes> BytesOfTrashed(const KeyValueReader& tables, InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetInodeOrTrashed(tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(v1::Entry entry, EntryOf(tables, record));
  TrashedBytes bytes{entry.attributes().sealed_bytes(), std::nullopt};
  if (!entry.has_tail()) return bytes;
  if (entry.tail().state() == v1::PARKED)
    bytes.bytes += entry.tail().length();
  else
    bytes.open_tail = std::move(*entry.mutable_tail());
  return bytes;
}

}  // namespace appendfs
