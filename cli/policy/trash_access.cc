#include "cli/policy/trash_access.h"

#include <unistd.h>

#include "cli/support/access.h"
#include "cli/support/paths.h"
#include "client/meta/path.h"

namespace appendfs::cli {

absl::StatusOr<std::vector<FileStatus>> TrashAccess::ExistingDirectories(const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus root, client_->Stat(client_->root()));
  std::vector<FileStatus> directories{root};
  for (const std::string& name : PathComponents(path)) {
    const absl::StatusOr<FileStatus> next = client_->Lookup(directories.back().inode, name);
    if (!next.ok() && !HasReason(next.status(), v1::NO_ENTRY)) return next.status();
    if (!next.ok() || next->type != v1::DIRECTORY) break;
    directories.push_back(*next);
  }
  return directories;
}

absl::StatusOr<std::vector<TrashAccess::Versions>> TrashAccess::DirectoriesAbove(
    const v1::TrashedFile& file) {
  const std::string parent = Split(file.path()).parent;
  if (!existing_.contains(parent)) {
    APPENDFS_ASSIGN_OR_RETURN(existing_[parent], ExistingDirectories(parent));
  }
  const std::vector<FileStatus>& existing = existing_[parent];
  std::vector<Versions> levels(PathComponents(parent).size() + 1);
  for (size_t i = 0; i < existing.size(); ++i) levels[i].push_back(existing[i]);
  auto level = levels.rbegin();
  for (const v1::TrashedModes::Directory& recorded : file.modes().directories()) {
    if (level == levels.rend()) break;
    FileStatus& directory = (level++)->emplace_back();
    directory.mode = recorded.mode();
    directory.uid = recorded.uid();
    directory.gid = recorded.gid();
  }
  return levels;
}

absl::StatusOr<bool> TrashAccess::MaySee(const v1::TrashedFile& file, const std::string& typed) {
  const bool is_own = file.has_modes() && file.modes().uid() == geteuid();
  if (!file.path().starts_with('/')) return is_own;  // the master no longer knows its directory
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Versions> levels, DirectoriesAbove(file));
  // Only a name that the user does not know yet needs read permission on its directory.
  const size_t known_names = is_own ? levels.size() : PathComponents(typed).size();
  for (size_t i = 0; i < levels.size(); ++i) {
    // The trash has not recorded the mode of this removed directory, which may have been private.
    if (levels[i].empty()) return false;
    for (const FileStatus& directory : levels[i])
      if (!MayOpen(directory, Access::kSearch, "").ok() ||
          (i >= known_names && !MayOpen(directory, Access::kRead, "").ok()))
        return false;
  }
  return true;
}

absl::Status TrashAccess::MayRestore(const v1::TrashedFile& file, const std::string& target) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Versions> levels, DirectoriesAbove(file));
  // A file whose owner the trash has not recorded counts as root's.
  for (const FileStatus& directory : levels.back())
    APPENDFS_RETURN_IF_ERROR(MayRemoveFrom(directory, file.modes().uid(), file.path()));

  // The innermost existing directory gets the new entry: the file, or a missing parent of it.
  const std::string& path = target.empty() ? file.path() : target;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<FileStatus> existing,
                            ExistingDirectories(target.empty() ? Split(path).parent : path));
  for (const FileStatus& directory : existing)
    APPENDFS_RETURN_IF_ERROR(MayOpen(directory, Access::kSearch, path));
  return MayOpen(existing.back(), Access::kWrite, path);
}

}  // namespace appendfs::cli
