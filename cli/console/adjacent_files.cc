#include "cli/console/adjacent_files.h"

#include <algorithm>

#include "cli/files/log_reader.h"
#include "cli/support/access.h"
#include "cli/support/paths.h"

namespace appendfs::cli {

absl::StatusOr<AdjacentFiles> AdjacentFiles::Find(Client& client, const ReadSource& source,
                                                  uint64_t from_offset) {
  const File& own = *source.file;
  APPENDFS_ASSIGN_OR_RETURN(const ParentEntry at, ResolveParent(client, source.path));
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus named, client.Lookup(at.parent, at.name));
  NameCache names(client, {});
  APPENDFS_ASSIGN_OR_RETURN(
      const std::vector<LogFiles> logs,
      ListLogFiles(names, at.parent, {{own.log(), /*is_rotated=*/bool(named.log), from_offset}}));
  AdjacentFiles adjacent(client);
  adjacent.log_path_ = source.path;
  std::vector<SelectedFile>& files = adjacent.files_;
  bool has_own = false;
  for (const DirectoryEntry& entry : logs.front().files) {
    const SelectedFile file{Join(at.parent_path, entry.name), *entry.status};
    if (!file.status.rotated) adjacent.log_path_ = file.path;
    if (!MayOpen(file.status, Access::kRead, file.path).ok()) continue;
    if (!files.empty() && GapBefore(file.status, &files.back().status)) {
      if (has_own) continue;
      files.clear();
    }
    files.push_back(file);
    has_own |= entry.inode == own.inode();
  }
  if (!has_own)
    files = {{.path = source.path,
              .status = {.inode = own.inode(), .log_offset = own.log_offset()},
              .max_size = source.size,
              .open = source.file}};
  return adjacent;
}

const SelectedFile& AdjacentFiles::FileAt(uint64_t offset) const {
  size_t index = files_.size() - 1;
  while (index > 0 && files_[index].status.log_offset > offset) --index;
  return files_[index];
}

absl::StatusOr<std::string> AdjacentFiles::Read(uint64_t begin, uint64_t end) const {
  std::string bytes;
  const auto keep = [&bytes](std::string_view more) {
    bytes += more;
    return absl::OkStatus();
  };
  for (uint64_t at = begin; at < end; at = begin + bytes.size()) {
    const SelectedFile& file = FileAt(at);
    const uint64_t base = file.status.log_offset;
    APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, OpenSelectedFile(*client_, file));
    if (at - base >= source.size) break;
    APPENDFS_RETURN_IF_ERROR(
        CopyRange(source, {at - base, std::min(end - base, source.size)}, keep));
  }
  return bytes;
}

}  // namespace appendfs::cli
