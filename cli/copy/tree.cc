#include "cli/copy/tree.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <utility>

#include "cli/copy/local_acl.h"
#include "cli/support/entries.h"
#include "cli/support/format.h"
#include "common/os/directory_names.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// The mode bits that a copy preserves. Files lose set-user-ID and set-group-ID, because another
// user may have written them. On a directory set-group-ID is harmless: it only selects the group of
// new files.
constexpr uint32_t kPreservedFileBits = 01777, kPreservedDirectoryBits = 03777;

uint32_t PreservedMode(v1::FileType type, uint32_t mode) {
  return mode & (type == v1::DIRECTORY ? kPreservedDirectoryBits : kPreservedFileBits);
}

// Converts a time to nanoseconds since the epoch. Earlier times become 0, because AppendFS cannot
// store times before 1970.
uint64_t ToNs(const timespec& time) {
  if (time.tv_sec < 0) return 0;
  return static_cast<uint64_t>(time.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(time.tv_nsec);
}

v1::FileType TypeOf(mode_t mode) {
  if (S_ISREG(mode)) return v1::REGULAR;
  if (S_ISDIR(mode)) return v1::DIRECTORY;
  if (S_ISLNK(mode)) return v1::SYMLINK;
  if (S_ISFIFO(mode)) return v1::FIFO;
  return S_ISSOCK(mode) ? v1::SOCKET : v1::FILE_TYPE_UNSPECIFIED;
}

FileMetadata MetadataFromStat(int fd, const struct stat& st) {
  const std::optional<uint32_t> narrowed =
      S_ISLNK(st.st_mode) ? std::nullopt : ModeWithinAcl(fd, st.st_mode);
  return {.mode = PreservedMode(TypeOf(st.st_mode), narrowed.value_or(st.st_mode)),
          .uid = st.st_uid,
          .gid = st.st_gid,
          .atime_ns = ToNs(st.st_atim),
          .mtime_ns = ToNs(st.st_mtim),
          .had_acl = narrowed.has_value()};
}

absl::StatusOr<TreeItem> StatLocalItem(const LocalPath& path) {
  APPENDFS_ASSIGN_OR_RETURN(const UniqueFd fd, OpenLocal(path, O_PATH));
  struct stat st {};
  if (fstat(fd.get(), &st) != 0) return ErrnoError("stat", path.ToString(), errno);
  TreeItem item{
      .below = path.below, .type = TypeOf(st.st_mode), .metadata = MetadataFromStat(fd.get(), st)};
  if (item.type == v1::REGULAR) item.size = static_cast<uint64_t>(st.st_size);
  if (item.type != v1::SYMLINK) return item;
  item.target.resize(PATH_MAX);
  const ssize_t length = readlinkat(fd.get(), "", item.target.data(), item.target.size());
  if (length < 0) return ErrnoError("readlink", path.ToString(), errno);
  item.target.resize(static_cast<size_t>(length));
  item.target.shrink_to_fit();
  return item;
}

absl::StatusOr<std::vector<std::string>> LocalNames(const LocalPath& directory) {
  APPENDFS_ASSIGN_OR_RETURN(UniqueFd fd, OpenLocal(directory, O_RDONLY | O_DIRECTORY));
  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> names,
                            ListDirectoryNames(std::move(fd), directory.ToString()));
  std::ranges::sort(names);
  return names;
}

std::string Below(const TreeItem& directory, const std::string& name) {
  return directory.below.empty() ? name : Join(directory.below, name);
}

void Add(absl::StatusOr<TreeItem> item, Tree& tree) {
  if (!item.ok()) return tree.failures.push_back(item.status());
  tree.bytes += item->size;
  tree.items.push_back(*std::move(item));
}

absl::StatusOr<TreeItem> ItemOf(Client& client, const FileStatus& status, std::string below) {
  TreeItem item{.below = std::move(below),
                .type = status.type,
                .metadata = {.mode = PreservedMode(status.type, status.mode),
                             .uid = status.uid,
                             .gid = status.gid,
                             .atime_ns = status.atime_ns,
                             .mtime_ns = status.mtime_ns},
                .status = status};
  if (item.type == v1::REGULAR) item.size = status.size;
  if (item.type == v1::SYMLINK) {
    APPENDFS_ASSIGN_OR_RETURN(item.target, client.ReadLink(status.inode));
  }
  return item;
}

}  // namespace

absl::StatusOr<FileMetadata> MetadataOf(const LocalSource& source) {
  struct stat st {};
  if (fstat(source.fd(), &st) != 0) return ErrnoError("stat", source.name(), errno);
  return MetadataFromStat(source.fd(), st);
}

std::string PathOf(const std::string& top, const TreeItem& item) {
  return item.below.empty() ? top : Join(top, item.below);
}

Tree ListLocalTree(const std::string& top) {
  Tree tree;
  Add(StatLocalItem({.top = top}), tree);
  for (size_t i = 0; i < tree.items.size(); ++i) {
    if (tree.items[i].type != v1::DIRECTORY) continue;
    const TreeItem directory = tree.items[i];
    const auto names = LocalNames({top, directory.below});
    if (!names.ok()) {
      tree.failures.push_back(names.status());
      continue;
    }
    for (const std::string& name : *names) Add(StatLocalItem({top, Below(directory, name)}), tree);
  }
  return tree;
}

Tree ListTree(Client& client, const Resolved& top) {
  Tree tree;
  Add(ItemOf(client, top.status, ""), tree);
  for (size_t i = 0; i < tree.items.size(); ++i) {
    if (tree.items[i].type != v1::DIRECTORY) continue;
    const TreeItem directory = tree.items[i];
    const std::string path = PathOf(top.path, directory);
    const auto entries = ListForReading(client, directory.status, path);
    if (!entries.ok()) {
      tree.failures.push_back(entries.status());
      continue;
    }
    for (const Entry& entry : *entries) {
      if (!IsPlainName(entry.name)) {
        tree.failures.push_back(MakeError(
            v1::INPUT_OUTPUT, StrCat(PrintableName(path), ": the master lists the invalid name '",
                                     PrintableName(entry.name), "' in it, which is skipped")));
        continue;
      }
      std::string below = Below(directory, entry.name);
      absl::StatusOr<TreeItem> item = ItemOf(client, entry.status, below);
      if (!item.ok()) item = WithPath(Join(top.path, below), item.status());
      Add(std::move(item), tree);
    }
  }
  return tree;
}

}  // namespace appendfs::cli
