#include "cli/copy/tree_transfer.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "cli/copy/local_acl.h"
#include "cli/copy/local_target.h"
#include "cli/support/access.h"
#include "cli/support/format.h"
#include "common/os/unique_fd.h"
#include "common/permissions.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr uint32_t kOwnerAccess = 0700;  // added to a directory's mode during the copy

absl::Status UnsupportedTypeError(const std::string& path, v1::FileType type) {
  return MakeError(v1::NOT_SUPPORTED,
                   StrCat(PrintableName(path), ": is a ",
                          type == v1::FILE_TYPE_UNSPECIFIED ? "device" : TypeName(type),
                          ": only files, directories and symbolic links are copied"));
}

// Splits a relative path at its last slash: "a/b" becomes "a" and "b".
std::pair<std::string, std::string> ParentAndName(const std::string& below) {
  const size_t slash = below.rfind('/');
  if (slash == std::string::npos) return {"", below};
  return {below.substr(0, slash), below.substr(slash + 1)};
}

// Returns the metadata for a new entry in the cluster.
FileMetadata MetadataOfCopy(FileMetadata metadata, const TreeCopy& options) {
  const Owner owner = options.preserve_metadata ? OwnerOfCopy(metadata.uid, metadata.gid)
                                                : Owner{geteuid(), getegid()};
  if (owner.gid != metadata.gid) metadata.mode = ModeForAnotherGroup(metadata.mode);
  metadata.uid = owner.uid;
  metadata.gid = owner.gid;
  if (!options.preserve_metadata) metadata.mode &= ~Umask();
  return metadata;
}

// Returns the directory's inode, creating the directory if necessary.
absl::StatusOr<InodeId> EnsureDirectory(Client& client, const ParentEntry& destination,
                                        const FileMetadata& metadata, CopyPool& pool) {
  const std::string path = Join(destination.parent_path, destination.name);
  APPENDFS_RETURN_IF_ERROR(MayLookUp(client, destination));
  const absl::StatusOr<FileStatus> there = client.Lookup(destination.parent, destination.name);
  if (there.ok() && there->type == v1::DIRECTORY) return there->inode;
  if (there.ok())
    return MakeError(v1::NOT_DIRECTORY,
                     StrCat(PrintableName(path), ": already exists and is not a directory"));
  if (!HasReason(there.status(), v1::NO_ENTRY)) return WithPath(path, there.status());
  APPENDFS_RETURN_IF_ERROR(MayCreate(client, destination));
  const NodeSpec spec{.type = v1::DIRECTORY,
                      .mode = metadata.mode | kOwnerAccess,
                      .uid = metadata.uid,
                      .gid = metadata.gid};
  const absl::StatusOr<Client::Made> made =
      client.MakeNode(destination.parent, destination.name, spec);
  if (!made.ok()) return WithPath(path, made.status());
  const InodeId inode = made->status.inode;
  // Set the times at the end, because each new entry updates the directory's mtime.
  pool.AtEnd([&client, path, inode, metadata] {
    return WithPath(path, SetMetadata(client, inode, metadata));
  });
  return inode;
}

absl::Status MakeLink(Client& client, const std::string& target, const ParentEntry& destination,
                      const FileMetadata& metadata) {
  APPENDFS_RETURN_IF_ERROR(MayCreate(client, destination));
  const NodeSpec spec{.type = v1::SYMLINK,
                      .mode = 0777,
                      .uid = metadata.uid,
                      .gid = metadata.gid,
                      .symlink_target = target};
  absl::StatusOr<Client::Made> made = client.MakeNode(destination.parent, destination.name, spec);
  absl::Status status = made.status();
  if (made.ok()) status = SetMetadata(client, made->status.inode, metadata);
  return WithPath(Join(destination.parent_path, destination.name), status);
}

// Sets the final metadata of a local directory. `made` is its stat from when the copy created it.
absl::Status FinishLocalDirectory(const LocalPath& target, const struct stat& made,
                                  const FileMetadata& metadata) {
  APPENDFS_ASSIGN_OR_RETURN(const UniqueFd directory, OpenLocal(target, O_RDONLY | O_DIRECTORY));
  struct stat st {};
  if (fstat(directory.get(), &st) != 0) return ErrnoError("stat", target.ToString(), errno);
  if (st.st_dev != made.st_dev || st.st_ino != made.st_ino)
    return MakeError(v1::NOT_PERMITTED,
                     StrCat(PrintableName(target.ToString()),
                            ": was replaced during the copy, so its owner and mode are not set"));
  SetMetadata(directory.get(), metadata);
  return absl::OkStatus();
}

absl::Status EnsureLocalDirectory(const LocalPath& target, const FileMetadata& metadata,
                                  CopyPool& pool) {
  APPENDFS_ASSIGN_OR_RETURN(const LocalEntry entry, OpenParent(target, "mkdir"));
  const int at = entry.directory.get();
  // Other users get write access to the directory only when the copy is complete.
  const mode_t mode = (metadata.mode | kOwnerAccess) & ~(S_IWGRP | S_IWOTH);
  const int error = mkdirat(at, entry.name.c_str(), mode) == 0 ? 0 : errno;
  if (error != 0 && error != EEXIST) return ErrnoError("mkdir", entry.path, error);
  const bool follows_link = error == EEXIST && target.below.empty();
  struct stat st {};
  if (fstatat(at, entry.name.c_str(), &st, follows_link ? 0 : AT_SYMLINK_NOFOLLOW) != 0)
    return ErrnoError("mkdir", entry.path, error != 0 ? error : errno);
  if (S_ISLNK(st.st_mode))
    return MakeError(v1::ENTRY_EXISTS,
                     StrCat(PrintableName(entry.path),
                            ": is a symbolic link, and links below the target are not followed; "
                            "remove it, or name it as the target"));
  if (!S_ISDIR(st.st_mode)) return ErrnoError("mkdir", entry.path, EEXIST);
  if (error == 0)
    pool.AtEnd([target, st, metadata] { return FinishLocalDirectory(target, st, metadata); });
  return absl::OkStatus();
}

absl::Status MakeLocalLink(const TreeItem& link, const LocalPath& target, bool replace) {
  APPENDFS_ASSIGN_OR_RETURN(const LocalEntry entry, OpenParent(target, "symlink"));
  const int at = entry.directory.get();
  const char* const name = entry.name.c_str();
  const auto make = [&] { return symlinkat(link.target.c_str(), at, name) == 0; };
  if (replace)
    APPENDFS_RETURN_IF_ERROR(CheckOverwriteInTree(entry, OverwritePolicy::kUnlessInMount));
  if (!make() && !(errno == EEXIST && replace && unlinkat(at, name, 0) == 0 && make()))
    return ErrnoError("symlink", entry.path, errno);
  SetLinkMetadata(entry, link.metadata);
  return absl::OkStatus();
}

absl::StatusOr<Transferred> PutFile(Client& client, const LocalPath& from,
                                    const ParentEntry& destination, const TreeCopy& options,
                                    Progress& progress) {
  APPENDFS_ASSIGN_OR_RETURN(const LocalSource source, from.below.empty()
                                                          ? LocalSource::Open(from.top)
                                                          : LocalSource::OpenBelow(from));
  // Do not use the metadata from the listing: the name may now refer to another user's file.
  std::optional<FileMetadata> metadata;
  if (options.preserve_metadata) {
    APPENDFS_ASSIGN_OR_RETURN(const FileMetadata original, MetadataOf(source));
    metadata = MetadataOfCopy(original, options);
  }
  absl::StatusOr<Transferred> done = PutAt(client, source, destination, progress, metadata);
  if (!HasReason(done.status(), v1::ENTRY_EXISTS)) return done;
  const absl::StatusOr<FileStatus> copy = client.Lookup(destination.parent, destination.name);
  if (!copy.ok()) return copy.status();
  const Resolved target{Join(destination.parent_path, destination.name), *copy};
  if (options.appends) {
    done = CatchUp(client, source, target, progress, metadata);
    if (done.ok() && done->has_lost_date && options.on_lost_date) options.on_lost_date(target.path);
    return done;
  }
  if (copy->type == v1::REGULAR && copy->size < source.size() && options.on_shorter_copy)
    options.on_shorter_copy(target.path);
  return done;
}

}  // namespace

void PutTree(Client& client, const std::string& local, const Tree& tree,
             const ParentEntry& destination, const TreeCopy& options, CopyPool& pool) {
  for (const absl::Status& failure : tree.failures) pool.ReportIfError(failure);
  std::unordered_map<std::string, InodeId> directories;  // directory inodes, keyed by relative path
  for (const TreeItem& item : tree.items) {
    if (pool.stopped()) return;
    ParentEntry at = destination;
    if (!item.below.empty()) {
      auto [parent, name] = ParentAndName(item.below);
      const auto directory = directories.find(parent);
      // Skip the entry if its parent could not be created; that failure has been reported.
      if (directory == directories.end()) continue;
      at = {directory->second, Join(destination.parent_path, destination.name), std::move(name)};
      if (!parent.empty()) at.parent_path = Join(at.parent_path, parent);
    }
    const std::string from = PathOf(local, item);
    const FileMetadata metadata = MetadataOfCopy(item.metadata, options);
    if (at.name.empty()) {
      directories[""] = at.parent;
    } else if (item.type == v1::DIRECTORY) {
      const auto directory = EnsureDirectory(client, at, metadata, pool);
      pool.ReportIfError(directory.status());
      if (directory.ok()) directories[item.below] = *directory;
    } else if (item.type == v1::SYMLINK) {
      pool.ReportCopyError(MakeLink(client, item.target, at, metadata));
    } else if (item.type != v1::REGULAR) {
      pool.ReportIfError(UnsupportedTypeError(from, item.type));
    } else {
      pool.Add(from,
               [&client, source = LocalPath{local, item.below}, at, options](Progress& progress) {
                 return PutFile(client, source, at, options, progress);
               });
    }
  }
}

absl::Status CheckNamesDiffer(const std::vector<std::pair<const Tree*, std::string>>& copies) {
  // Maps each target path to whether it is a directory.
  std::unordered_map<std::string, bool> directories;
  for (const auto& [tree, target] : copies)
    for (const TreeItem& item : tree->items) {
      const bool is_directory = item.type == v1::DIRECTORY;
      const std::string name =
          std::filesystem::path(PathOf(target, item)).lexically_normal().string();
      const auto [other, is_new] = directories.emplace(name, is_directory);
      if (!is_new && !(is_directory && other->second))
        return MakeError(v1::ENTRY_EXISTS,
                         StrCat(PrintableName(name),
                                ": two sources would be copied to this path, so nothing was "
                                "copied; copy them separately to different names"));
    }
  return absl::OkStatus();
}

void GetTree(Client& client, const std::string& path, const Tree& tree, const LocalPath& target,
             const TreeCopy& options, CopyPool& pool) {
  for (const absl::Status& failure : tree.failures) pool.ReportIfError(failure);
  std::unordered_set<std::string> directories;
  for (const TreeItem& item : tree.items) {
    if (pool.stopped()) return;
    if (!item.below.empty() && !directories.contains(ParentAndName(item.below).first)) continue;
    const std::string from = PathOf(path, item);
    const LocalPath to = target.Child(item.below);
    if (item.type == v1::DIRECTORY) {
      const absl::Status taken = EnsureLocalDirectory(to, item.metadata, pool);
      pool.ReportIfError(taken);
      if (taken.ok()) directories.insert(item.below);
    } else if (item.type == v1::SYMLINK) {
      pool.ReportCopyError(MakeLocalLink(item, to, options.replaces));
    } else if (item.type != v1::REGULAR) {
      pool.ReportIfError(UnsupportedTypeError(from, item.type));
    } else {
      LocalFile file{.mode = item.metadata.mode & 0777, .replace = options.replaces};
      if (options.preserve_metadata) file.metadata = item.metadata;
      pool.Add(to.ToString(),
               [&client, listed = Resolved{from, item.status}, to, file](Progress& progress) {
                 return GetTo(client, listed, to, file, progress);
               });
    }
  }
}

}  // namespace appendfs::cli
