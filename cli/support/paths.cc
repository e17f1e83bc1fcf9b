#include "cli/support/paths.h"

#include <utility>
#include <vector>

#include "cli/support/access.h"
#include "cli/support/format.h"
#include "cli/support/path_walk.h"
#include "client/follow/path_pattern.h"
#include "client/meta/path.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

std::string JoinParts(const std::vector<std::string>& parts) {
  std::string path;
  for (const std::string& part : parts) path += StrCat("/", part);
  return path.empty() ? "/" : path;
}

absl::StatusOr<Resolved> Reach(Client& client, std::string_view path, bool follow_last) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> parts, SplitComponents(path));
  PathWalk walk(client);
  const absl::Status walked = walk.Walk(parts, follow_last);
  if (!walked.ok()) return WithPath(path, walked);
  return Resolved{walk.path(), walk.status()};
}

absl::StatusOr<Resolved> ReachWithSize(Client& client, std::string_view path, bool follow_last) {
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<Resolved> found = Reach(client, path, follow_last);
    if (!found.ok() || !found->status.growing) return found;
    absl::StatusOr<FileStatus> status = client.Stat(found->status.inode);
    if (HasReason(status.status(), v1::NO_ENTRY) && attempt < kMaxLookupAttempts) continue;
    if (!status.ok()) return WithPath(path, status.status());
    found->status = *std::move(status);
    return found;
  }
}

}  // namespace

absl::StatusOr<std::string> NormalizePath(std::string_view path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> parts, SplitComponents(path));
  std::vector<std::string> left;
  for (const std::string& part : parts) {
    if (part == ".") continue;
    if (part != "..")
      left.push_back(part);
    else if (!left.empty())
      left.pop_back();
  }
  return JoinParts(left);
}

SplitPath Split(std::string_view normalized) {
  size_t slash = normalized.rfind('/');
  return {std::string(slash == 0 ? "/" : normalized.substr(0, slash)),
          std::string(normalized.substr(slash + 1))};
}

std::string Join(std::string_view parent, std::string_view name) {
  return StrCat(parent, parent.ends_with('/') ? "" : "/", name);
}

absl::StatusOr<Resolved> Follow(Client& client, std::string_view path) {
  return ReachWithSize(client, path, /*follow_last=*/true);
}

absl::StatusOr<Resolved> FollowButLast(Client& client, std::string_view path) {
  return ReachWithSize(client, path, /*follow_last=*/false);
}

absl::StatusOr<Resolved> FollowWithoutSize(Client& client, std::string_view path) {
  return Reach(client, path, /*follow_last=*/true);
}

absl::StatusOr<Resolved> FollowButLastWithoutSize(Client& client, std::string_view path) {
  return Reach(client, path, /*follow_last=*/false);
}

absl::StatusOr<ParentEntry> ResolveParent(Client& client, std::string_view path) {
  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> parts, SplitComponents(path));
  PathWalk walk(client);
  // For the root, or a path that ends in "." or "..", the entry's name is known only after
  // resolving.
  if (parts.empty() || EndsInDots(path)) {
    const absl::Status walked = walk.Walk(parts);
    if (!walked.ok()) return WithPath(path, walked);
    if (walk.name().empty()) return WithPath(path, MakeError(v1::INVALID, "is the root directory"));
    return ParentEntry{walk.parent(), walk.parent_path(), walk.name()};
  }
  if (parts.back() == ".") parts.pop_back();  // the final "." stands for a trailing slash
  std::string name = std::move(parts.back());
  parts.pop_back();
  const absl::Status walked = walk.Walk(parts);
  if (!walked.ok()) return WithPath(JoinParts(parts), walked);
  if (walk.status().type != v1::DIRECTORY)
    return WithPath(JoinParts(parts), MakeError(v1::NOT_DIRECTORY, "not a directory"));
  APPENDFS_RETURN_IF_ERROR(MayOpen(walk.status(), Access::kSearch, path));
  return ParentEntry{walk.status().inode, walk.path(), std::move(name)};
}

absl::StatusOr<ParentEntry> FindEntry(Client& client, std::string_view path) {
  APPENDFS_ASSIGN_OR_RETURN(ParentEntry entry, ResolveParent(client, path));
  if (EndsInDots(path))
    return WithPath(
        path,
        MakeError(v1::INVALID, "refusing to remove or rename '.' or '..'; name the directory"));
  if (!RequiresDirectory(path)) return entry;
  const absl::StatusOr<FileStatus> status = client.Lookup(entry.parent, entry.name);
  if (!status.ok()) return WithPath(path, status.status());
  if (status->type == v1::DIRECTORY) return entry;
  return WithPath(path, MakeError(v1::NOT_DIRECTORY, "not a directory"));
}

absl::StatusOr<ParentEntry> ResolveFileParent(Client& client, std::string_view path) {
  if (path.size() > 1 && path.ends_with('/'))
    return WithPath(path, MakeError(v1::NO_ENTRY, StrCat("no such directory; create it with "
                                                         "'appendfs mkdir ",
                                                         PrintableName(path), "'")));
  return ResolveParent(client, path);
}

absl::Status CheckNewDirectory(Client& client, std::string_view path) {
  if (!HasWildcard(path)) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> parts, SplitComponents(path));
  while (!HasWildcard(parts.back())) parts.pop_back();
  absl::Status found = FollowWithoutSize(client, JoinParts(parts)).status();
  if (!HasReason(found, v1::NO_ENTRY)) return found;
  return MakeError(v1::INVALID,
                   StrCat(PrintableName(path),
                          ": a wildcard is not expanded here, and a directory of that name would "
                          "hide others from searches; name each directory, or create this one "
                          "through a mount"));
}

absl::Status WithPath(std::string_view path, const absl::Status& status) {
  if (status.ok()) return status;
  std::string printable = PrintableName(path);
  if (FromAbsl(status.message()).find(printable) != std::string_view::npos) return status;
  return MakeError(ReasonOf(status), StrCat(printable, ": ", status.message()));
}

}  // namespace appendfs::cli
