#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "client/c/functions.h"
#include "client/c/handles.h"
#include "client/c/path_lookup.h"
#include "client/meta/path.h"
#include "common/os/umask.h"
#include "common/str_cat.h"

namespace appendfs::c {
namespace {

constexpr uint32_t kPage = 1000;  // directory entries per request

uint32_t TypeBits(v1::FileType type) {
  switch (type) {
    case v1::REGULAR: return S_IFREG;
    case v1::DIRECTORY: return S_IFDIR;
    case v1::SYMLINK: return S_IFLNK;
    default: return 0;
  }
}

// Copies as much as fits into the caller's struct, which may be from another release and have a
// different size.
void CopyStatus(const FileStatus& from, appendfs_status* to, size_t size) {
  const appendfs_status all{.inode = from.inode.value(),
                            .size = from.size,
                            .atime_ns = from.atime_ns,
                            .mtime_ns = from.mtime_ns,
                            .ctime_ns = from.ctime_ns,
                            .mode = TypeBits(from.type) | from.mode,
                            .nlink = from.nlink,
                            .uid = from.uid,
                            .gid = from.gid};
  std::memset(to, 0, size);
  std::memcpy(to, &all, std::min(size, sizeof all));
}

// Returns false for "/", "." and "..", which name a directory but no entry in its parent.
bool IsEntry(const ParentAndEntry& location) {
  return !location.name.empty() && !EndsInDots(location.name);
}

absl::Status Refuse(Reason reason, std::string_view path, std::string_view why) {
  return MakeError(reason, StrCat("'", path, "': ", why));
}

// Checks that the entry is a directory, as a trailing slash requires. A symlink is not followed, as
// in unlink(2).
absl::Status CheckIsDirectory(Client& client, const ParentAndEntry& location,
                              std::string_view path) {
  const absl::StatusOr<FileStatus> found = client.Lookup(location.parent, location.name);
  if (!found.ok()) return WithPath(path, found.status());
  return found->type == v1::DIRECTORY ? absl::OkStatus()
                                      : Refuse(v1::NOT_DIRECTORY, path, "not a directory");
}

absl::Status CheckMayRename(const ParentAndEntry& location, std::string_view path) {
  if (IsEntry(location)) return absl::OkStatus();
  return Refuse(v1::INVALID, path, "'/', '.' and '..' cannot be renamed or replaced");
}

}  // namespace

absl::Status LinkStat(appendfs_client* client, const char* path, appendfs_status* status,
                      size_t size) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus found, client->client->Resolve(path));
  CopyStatus(found, status, size);
  return absl::OkStatus();
}

absl::Status Stat(appendfs_client* client, const char* path, appendfs_status* status, size_t size) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus found, FollowLinks(*client->client, path));
  CopyStatus(found, status, size);
  return absl::OkStatus();
}

absl::StatusOr<appendfs_directory*> OpenDirectory(appendfs_client* client, const char* path) {
  if (*path == '\0') return Refuse(v1::INVALID, path, "is not an absolute path");
  // The trailing slash makes Resolve follow a symlink and reject a regular file.
  const absl::StatusOr<FileStatus> found = client->client->Resolve(StrCat(path, "/"));
  if (!found.ok()) return WithPath(path, found.status());
  return new appendfs_directory{.client = client->client, .path = path, .inode = found->inode};
}

absl::StatusOr<int> ReadDirectory(appendfs_directory* directory, const char** name,
                                  appendfs_status* status, size_t size) {
  while (true) {
    if (directory->entries.empty() && !directory->end) {
      absl::StatusOr<DirectoryPage> page = directory->client->ReadDirectory(
          directory->inode, directory->last, kPage, /*with_status=*/status != nullptr);
      if (!page.ok()) return WithPath(directory->path, page.status());
      directory->end = page->end;
      std::ranges::move(page->entries, std::back_inserter(directory->entries));
    }
    if (directory->entries.empty()) return 0;
    const DirectoryEntry next = std::move(directory->entries.front());
    directory->entries.pop_front();
    directory->last = next.name;
    *name = directory->last.c_str();
    if (status == nullptr) return 1;
    // The page has no status for a growing file if too few of its replicas responded.
    const absl::StatusOr<FileStatus> found =
        next.status ? *next.status : directory->client->Stat(next.inode);
    // The entry was removed after the listing.
    if (HasReason(found.status(), v1::NO_ENTRY)) continue;
    if (!found.ok())
      return WithPath(StrCat(directory->path, directory->path.ends_with('/') ? "" : "/", next.name),
                      found.status());
    CopyStatus(*found, status, size);
    return 1;
  }
}

absl::Status MakeDirectory(appendfs_client* client, const char* path, mode_t mode) {
  APPENDFS_ASSIGN_OR_RETURN(const ParentAndEntry location, ResolveParent(*client->client, path));
  if (!IsEntry(location)) return Refuse(v1::ENTRY_EXISTS, path, "file exists");
  const NodeSpec spec{
      .type = v1::DIRECTORY, .mode = mode & 07777 & ~Umask(), .uid = geteuid(), .gid = getegid()};
  return WithPath(path, client->client->MakeNode(location.parent, location.name, spec).status());
}

absl::Status MakeSymlink(appendfs_client* client, const char* target, const char* path) {
  APPENDFS_ASSIGN_OR_RETURN(const ParentAndEntry location, ResolveParent(*client->client, path));
  if (!IsEntry(location)) return Refuse(v1::ENTRY_EXISTS, path, "file exists");
  if (RequiresDirectory(path)) {
    const absl::Status found = client->client->Lookup(location.parent, location.name).status();
    return found.ok() ? Refuse(v1::ENTRY_EXISTS, path, "file exists") : WithPath(path, found);
  }
  const NodeSpec spec{.type = v1::SYMLINK,
                      .mode = 0777,
                      .uid = geteuid(),
                      .gid = getegid(),
                      .symlink_target = target};
  return WithPath(path, client->client->MakeNode(location.parent, location.name, spec).status());
}

absl::Status RemoveDirectory(appendfs_client* client, const char* path) {
  APPENDFS_ASSIGN_OR_RETURN(const ParentAndEntry location, ResolveParent(*client->client, path));
  if (!IsEntry(location))
    return Refuse(location.name == ".." ? v1::DIRECTORY_NOT_EMPTY : v1::INVALID, path,
                  "'/', '.' and '..' cannot be removed");
  return WithPath(path, client->client->RemoveDirectory(location.parent, location.name));
}

absl::Status Unlink(appendfs_client* client, const char* path) {
  APPENDFS_ASSIGN_OR_RETURN(const ParentAndEntry location, ResolveParent(*client->client, path));
  if (RequiresDirectory(path)) {
    if (IsEntry(location))
      APPENDFS_RETURN_IF_ERROR(CheckIsDirectory(*client->client, location, path));
    return Refuse(v1::IS_DIRECTORY, path, "is a directory");
  }
  return WithPath(path, client->client->Unlink(location.parent, location.name));
}

absl::Status Rename(appendfs_client* client, const char* from, const char* to) {
  APPENDFS_ASSIGN_OR_RETURN(const ParentAndEntry old_location,
                            ResolveParent(*client->client, from));
  APPENDFS_ASSIGN_OR_RETURN(const ParentAndEntry new_location, ResolveParent(*client->client, to));
  APPENDFS_RETURN_IF_ERROR(CheckMayRename(old_location, from));
  APPENDFS_RETURN_IF_ERROR(CheckMayRename(new_location, to));
  if (RequiresDirectory(from) || RequiresDirectory(to))
    APPENDFS_RETURN_IF_ERROR(CheckIsDirectory(*client->client, old_location, from));
  return WithPath(from, client->client->Rename(old_location.parent, old_location.name,
                                               new_location.parent, new_location.name, {}));
}

}  // namespace appendfs::c
