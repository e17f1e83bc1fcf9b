#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/escape.h"
#include "common/utf8.h"
#include "master/state/directory_policy.h"
#include "master/state/expiry_rules.h"
#include "master/state/names.h"
#include "master/state/ops/directories.h"
#include "master/state/ops/directory_rules.h"
#include "master/state/ops/operation.h"
#include "master/state/ops/removal.h"
#include "master/state/ops/trash_table.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint64_t kMaxKeepSeconds = 100ull * 366 * 24 * 3600;

// Returns the components of `path`, or an error unless it is absolute and every component is a
// valid name.
absl::StatusOr<std::vector<std::string>> SplitPath(std::string_view path) {
  if (!path.starts_with('/'))
    return MakeError(v1::INVALID, StrCat("'", path, "': a path starts with '/'"));
  std::vector<std::string> parts;
  while (!path.empty()) {
    path.remove_prefix(1);
    std::string_view part = path.substr(0, path.find('/'));
    path.remove_prefix(part.size());
    if (part.empty()) continue;
    APPENDFS_RETURN_IF_ERROR(CheckName(part));
    parts.emplace_back(part);
  }
  return parts;
}

// Walks down to the directory into which a file is restored, and creates missing directories.
class RestorePath {
 public:
  // The rules of a removed directory return only if `is_original_path`.
  RestorePath(Operation& operation, const v1::InodeRecord& file, const v1::TrashRecord& trash,
              bool is_original_path)
      : operation_(operation), file_(file), trash_(trash), is_original_path_(is_original_path) {}

  InodeId at() const { return at_; }
  const std::string& path() const { return path_; }
  const std::vector<InodeId>& changed() const { return changed_; }
  const std::vector<std::string>& notes() const { return notes_; }

  absl::StatusOr<std::optional<v1::DentryRecord>> Find(const std::string& name) const {
    return FindDentry(operation_.tables, at_, name);
  }
  // `height` is the number of directories between this one and the file.
  absl::Status Enter(const std::string& name, size_t height) {
    APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::DentryRecord> there, Find(name));
    if (there && there->type() != v1::DIRECTORY)
      return MakeError(v1::NOT_DIRECTORY, StrCat("'", path_, "/", name,
                                                 "' is not a directory: restore the file to "
                                                 "another place with --to"));
    if (there) {
      at_ = InodeId(there->inode());
    } else {
      APPENDFS_RETURN_IF_ERROR(Make(name, height));
    }
    path_ += StrCat("/", name);
    return absl::OkStatus();
  }

 private:
  // Creates a directory like the one that was as far above the file. If there was none, it belongs
  // to the file's owner.
  absl::Status Make(const std::string& name, size_t height) {
    const bool is_known = height < static_cast<size_t>(trash_.directories_size());
    v1::MakeNodeRequest request;
    request.set_parent(at_.value());
    request.set_name(name);
    request.set_type(v1::DIRECTORY);
    request.set_mode(0755);
    request.set_uid(file_.attributes().uid());
    request.set_gid(file_.attributes().gid());
    request.set_exclusive(true);
    APPENDFS_RETURN_IF_ERROR(ApplyMakeNode(request, operation_));
    changed_.push_back(at_);
    at_ = InodeId(operation_.result.make_node().entry().attributes().inode());
    return is_known ? Imitate(trash_.directories(static_cast<int>(height)), name)
                    : absl::OkStatus();
  }

  absl::Status Imitate(const v1::TrashRecord::Directory& original, const std::string& name) {
    APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetDirectory(operation_.tables, at_));
    record.mutable_attributes()->set_mode(original.mode());
    record.mutable_attributes()->set_uid(original.uid());
    record.mutable_attributes()->set_gid(original.gid());
    PutInode(operation_.tables, record);
    if (!is_original_path_) return absl::OkStatus();
    APPENDFS_ASSIGN_OR_RETURN(const std::string rules,
                              RestoreRules(operation_, file_, InodeId(original.inode()), at_));
    if (!rules.empty())
      notes_.push_back(
          StrCat(EscapeControls(StrCat(path_, "/", name)), " has its ", rules, " again"));
    return absl::OkStatus();
  }

  Operation& operation_;
  const v1::InodeRecord& file_;
  const v1::TrashRecord& trash_;
  const bool is_original_path_;
  std::vector<std::string> notes_;
  InodeId at_ = kRootInode;
  std::string path_;
  std::vector<InodeId> changed_;
};

}  // namespace

absl::Status ApplySetTrash(const v1::SetTrashOp& request, Operation& operation) {
  if (request.keep_seconds() > kMaxKeepSeconds)
    return MakeError(v1::INVALID, "the trash cannot keep files for more than a hundred years");
  if (request.keep_seconds() == 0)
    operation.tables.Delete(Table::kMeta, layout::kTrashKeepKey);
  else
    PutNumber(operation.tables, layout::kTrashKeepKey, request.keep_seconds());
  return absl::OkStatus();
}

absl::Status ApplyRestoreTrash(const v1::RestoreTrashOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  const InodeId inode(request.inode());
  const auto not_in_trash = [inode] {
    return MakeError(v1::NO_ENTRY, StrCat("inode ", inode, " is not in the trash"));
  };
  absl::StatusOr<v1::InodeRecord> found = GetInodeOrTrashed(tables, inode);
  if (HasReason(found.status(), v1::NO_ENTRY)) return not_in_trash();
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, std::move(found));
  // A removed file that is still open waits for the trash among the orphans.
  const bool is_trashed = record.trash_until_ns() != 0;
  const Table table = is_trashed ? Table::kTrash : Table::kOrphans;
  const std::string key =
      is_trashed ? layout::TrashKey(record.trash_until_ns(), inode) : layout::IdKey(inode);
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::TrashRecord> trash,
                            GetRecord<v1::TrashRecord>(tables, table, key));
  if (!is_trashed && (!trash || trash->path().empty())) return not_in_trash();
  if (!trash)
    return MakeError(
        v1::INPUT_OUTPUT,
        StrCat("the metadata tables are damaged: no record of inode ", inode, " in the trash"));

  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> parts,
                            SplitPath(request.path().empty() ? trash->path() : request.path()));
  RestorePath destination(operation, record, *trash,
                          request.path().empty() || request.path() == trash->path());
  for (size_t i = 0; i + 1 < parts.size(); ++i)
    APPENDFS_RETURN_IF_ERROR(destination.Enter(parts[i], parts.size() - 2 - i));
  std::string name = parts.empty() ? "" : parts.back();
  if (!request.path().empty()) {
    bool into = parts.empty();
    if (!into) {
      APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::DentryRecord> there, destination.Find(name));
      into = there && there->type() == v1::DIRECTORY;
      if (into) APPENDFS_RETURN_IF_ERROR(destination.Enter(name, 0));
    }
    if (into) name = trash->path().substr(trash->path().rfind('/') + 1);
  }
  const std::string path = StrCat(destination.path(), "/", name);
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::DentryRecord> taken, destination.Find(name));
  if (taken)
    return MakeError(v1::ENTRY_EXISTS,
                     StrCat("'", path, "' exists: restore the file to another name with --to"));

  // The policies of ancestors apply immediately, even while their subtree is still being counted.
  APPENDFS_RETURN_IF_ERROR(SettleQuotas(tables, destination.at()));
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord directory, GetDirectory(tables, destination.at()));
  APPENDFS_ASSIGN_OR_RETURN(const std::string lost,
                            DescribeLostProtection(tables, record.quota(), destination.at()));
  if (const uint64_t quota = QuotaBelow(directory); record.quota() != quota) {
    APPENDFS_RETURN_IF_ERROR(CheckRestoredWithin(tables, trash->path(), record.quota(), quota));
    APPENDFS_RETURN_IF_ERROR(CheckMayLeave(tables, inode, name, record.quota(), quota));
    APPENDFS_RETURN_IF_ERROR(CheckMoveToQuota(tables, inode, quota));
    APPENDFS_RETURN_IF_ERROR(MoveToQuota(tables, record, quota));
  }
  record.clear_trash_until_ns();
  APPENDFS_RETURN_IF_ERROR(RecordArrival(tables, record.quota(), operation.now_ns(), record));
  record.set_directory(destination.at().value());
  record.clear_removal();
  record.clear_unfinished_name();  // a restored partial upload counts as a normal file
  record.mutable_attributes()->set_nlink(1);
  record.mutable_attributes()->set_ctime_ns(operation.now_ns());
  PutInode(tables, record);
  tables.Delete(table, key);
  APPENDFS_RETURN_IF_ERROR(AddName(operation, destination.at(), name, {inode, v1::REGULAR}));
  v1::RestoredFile& restored = *operation.result.mutable_restored();
  restored.set_inode(inode.value());
  restored.set_path(path);
  restored.add_changed(inode.value());
  restored.add_changed(destination.at().value());
  for (InodeId directory : destination.changed()) restored.add_changed(directory.value());
  for (const std::string& note : destination.notes()) restored.add_notes(ToValidUtf8(note));
  if (!lost.empty())
    restored.add_notes(ToValidUtf8(
        StrCat("the files restored into ",
               destination.path().empty() ? "/" : EscapeControls(destination.path()), " ", lost)));
  return absl::OkStatus();
}

absl::Status ApplyPurgeTrash(const v1::PurgeTrashOp& request, Operation& operation) {
  if (request.inodes().empty())
    PutNumber(operation.tables, layout::kTrashTimeKey, operation.now_ns());
  uint64_t purged = 0;
  for (uint64_t number : request.inodes()) {
    absl::StatusOr<v1::InodeRecord> record = GetInodeOrTrashed(operation.tables, InodeId(number));
    if (HasReason(record.status(), v1::NO_ENTRY)) continue;
    APPENDFS_RETURN_IF_ERROR(record.status());
    if (record->attributes().nlink() != 0 || IsOpen(operation, InodeId(number))) continue;
    APPENDFS_ASSIGN_OR_RETURN(const bool retained, IsRetained(operation.tables, InodeId(number)));
    if (retained) continue;
    if (record->trash_until_ns() == 0)
      APPENDFS_RETURN_IF_ERROR(RemoveOrphan(operation, *record));
    else
      operation.tables.Delete(Table::kTrash,
                              layout::TrashKey(record->trash_until_ns(), InodeId(number)));
    APPENDFS_RETURN_IF_ERROR(Purge(operation, *record));
    ++purged;
  }
  operation.result.set_id(purged);
  return absl::OkStatus();
}

}  // namespace appendfs
