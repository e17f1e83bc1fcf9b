#include "cli/support/path_walk.h"

#include <utility>

#include "cli/support/access.h"
#include "common/str_cat.h"

namespace appendfs::cli {

absl::StatusOr<std::vector<std::string>> SplitComponents(std::string_view path) {
  if (path.empty()) return MakeError(v1::INVALID, "the path is empty: write /DIR/FILE");
  if (path.find('\0') != path.npos) return MakeError(v1::INVALID, "the path has a NUL byte in it");
  std::vector<std::string> parts;
  for (std::string& name : PathComponents(path))
    if (name != ".") parts.push_back(std::move(name));
  if (RequiresDirectory(path) && !parts.empty() && parts.back() != "..") parts.emplace_back(".");
  return parts;
}

absl::Status PathWalk::Walk(const std::vector<std::string>& parts, bool follow_last) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus root, client_.Stat(client_.root()));
  return WalkFrom(root, {parts.begin(), parts.end()}, follow_last);
}

absl::StatusOr<FileStatus> PathWalk::Lookup(const FileStatus& directory, const std::string& name,
                                            size_t) {
  if (!MayOpen(directory, Access::kSearch, name).ok())
    return MakeError(v1::ACCESS_DENIED, "permission denied");
  absl::StatusOr<FileStatus> found = client_.Lookup(directory.inode, name);
  if (HasReason(found.status(), v1::NO_ENTRY))
    return MakeError(v1::NO_ENTRY, "no such file or directory");
  return found;
}

std::string PathWalk::PathTo(size_t count) const {
  std::string path;
  for (size_t i = 1; i < count; ++i) path += StrCat("/", steps()[i].name);
  return path.empty() ? "/" : path;
}

}  // namespace appendfs::cli
