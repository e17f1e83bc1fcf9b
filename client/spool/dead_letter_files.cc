#include "client/spool/dead_letter_files.h"

#include "common/str_cat.h"

namespace appendfs {

std::string DeadLetterFiles::PathOf(InodeId inode) const {
  const std::string name = paths_.NameOf(inode);
  return StrCat(Directory(), "/", name, name.empty() ? "" : ".", "inode-", inode);
}

absl::Status DeadLetterFiles::Save(InodeId inode, std::string_view bytes) {
  absl::Status saved = Write(inode, bytes);
  if (!HasReason(saved, v1::NO_SPACE) || !reserve_.Release()) return saved;
  saved = Write(inode, bytes);
  ReserveSpace();
  return saved;
}

absl::Status DeadLetterFiles::Write(InodeId inode, std::string_view bytes) {
  APPENDFS_RETURN_IF_ERROR(disk_.MakeDirectory(Directory()));
  APPENDFS_RETURN_IF_ERROR(disk_.SyncDirectory(spool_));
  APPENDFS_ASSIGN_OR_RETURN(const auto file,
                            disk_.Open(PathOf(inode), FileSystem::OpenMode::kCreateOrOpen));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t end, file->Size());
  absl::Status status = file->Write(end, bytes);
  if (status.ok()) status = file->Sync();
  if (!status.ok()) {
    file->Truncate(end).IgnoreError();  // the retry writes these bytes again
    return status;
  }
  return disk_.SyncDirectory(Directory());
}

uint64_t DeadLetterFiles::files() const {
  const auto names = disk_.List(Directory());
  return names.ok() ? names->size() : 0;
}

}  // namespace appendfs
