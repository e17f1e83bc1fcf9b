#include "client/offline/path_resolver.h"

#include <algorithm>
#include <deque>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "client/meta/path.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr uint32_t kMayWrite = 2, kMaySearch = 1;

bool IsInGroup(const UserCredentials& user, uint32_t gid) {
  return user.gid == gid || std::ranges::count(user.groups, gid) > 0;
}

// The owner always passes. It could change the mode, and an earlier attempt may have created the
// file with a mode that excludes its own creator.
absl::Status CheckPermission(const UserCredentials& user, const KnownNode& node, uint32_t wanted) {
  const uint32_t granted = node.mode >> (IsInGroup(user, node.gid) ? 3 : 0);
  if (user.uid == 0 || user.uid == node.uid || (granted & wanted) == wanted)
    return absl::OkStatus();
  return MakeError(v1::NOT_PERMITTED, StrCat("the permissions of inode ", node.inode,
                                             " deny access to uid ", user.uid));
}

absl::StatusOr<KnownNode> LookupOrCreate(ResolverNamespace& cluster, const KnownNode& parent,
                                         const OfflinePath::Step& step, v1::FileType type,
                                         const UserCredentials& user) {
  APPENDFS_RETURN_IF_ERROR(CheckPermission(user, parent, kMaySearch));
  absl::StatusOr<KnownNode> node = cluster.Lookup(parent.inode, step.name);
  if (!HasReason(node.status(), v1::NO_ENTRY)) return node;
  APPENDFS_RETURN_IF_ERROR(CheckPermission(user, parent, kMayWrite | kMaySearch));
  const bool is_root = user.uid == 0;
  // A remembered setuid or setgid bit must not pass to a file with another owner.
  const uint32_t allowed_bits = type == v1::DIRECTORY ? 07777 : 0777;
  node = cluster.Create(parent.inode, step.name,
                        {.type = type,
                         .mode = step.mode & allowed_bits,
                         .uid = is_root ? step.uid : user.uid,
                         .gid = is_root || IsInGroup(user, step.gid) ? step.gid : user.gid});
  // Other hosts come back from the same outage, and create the same names.
  if (HasReason(node.status(), v1::ENTRY_EXISTS)) return cluster.Lookup(parent.inode, step.name);
  return node;
}

absl::Status LeavesTheMount() {
  return MakeError(v1::NOT_PERMITTED, "a symlink in the path is absolute or leaves the mount");
}

absl::Status CheckResolvedNode(const PendingPath& entry, const KnownNode& node) {
  if (node.type == entry.type)
    return node.type == v1::REGULAR ? CheckPermission(entry.user, node, kMayWrite)
                                    : absl::OkStatus();
  if (entry.type == v1::DIRECTORY) return MakeError(v1::NOT_DIRECTORY, "it is not a directory");
  return MakeError(v1::NOT_PERMITTED, "it is not a regular file");
}

}  // namespace

absl::StatusOr<InodeId> ResolvePendingPath(ResolverNamespace& cluster, const PendingPath& entry) {
  absl::StatusOr<KnownNode> base = cluster.Resolve(entry.path.base);
  if (HasReason(base.status(), v1::NO_ENTRY))
    return MakeError(v1::NOT_DIRECTORY,
                     StrCat("the mounted directory ", entry.path.base, " no longer exists"));
  APPENDFS_RETURN_IF_ERROR(base.status());
  std::vector<KnownNode> walked = {*std::move(base)};
  std::deque<OfflinePath::Step> left(entry.path.steps.begin(), entry.path.steps.end());
  for (int symlinks = 0; !left.empty();) {
    const OfflinePath::Step step = std::move(left.front());
    left.pop_front();
    if (walked.back().type != v1::DIRECTORY)
      return MakeError(v1::NOT_DIRECTORY, "a component of the path is not a directory");
    if (step.name == ".") continue;
    if (step.name == "..") {
      walked.pop_back();
      if (walked.empty()) return LeavesTheMount();
      continue;
    }
    APPENDFS_ASSIGN_OR_RETURN(
        KnownNode node, LookupOrCreate(cluster, walked.back(), step,
                                       left.empty() ? entry.type : v1::DIRECTORY, entry.user));
    if (node.type != v1::SYMLINK) {
      walked.push_back(std::move(node));
      continue;
    }
    if (++symlinks > kMaxSymlinks) return TooManySymlinks(entry.path.ToString());
    if (node.symlink_target.starts_with('/')) return LeavesTheMount();
    const std::vector<std::string> names =
        absl::StrSplit(node.symlink_target, '/', absl::SkipEmpty());
    for (auto name = names.rbegin(); name != names.rend(); ++name)
      left.push_front({*name, name == names.rbegin() ? step.mode : 0755, step.uid, step.gid});
  }
  APPENDFS_RETURN_IF_ERROR(CheckResolvedNode(entry, walked.back()));
  return walked.back().inode;
}

bool IsUndeliverable(const absl::Status& error) {
  switch (ReasonOf(error)) {
    case v1::NOT_PERMITTED:
    case v1::NOT_DIRECTORY:
    case v1::IS_DIRECTORY:
    case v1::NAME_TOO_LONG:
    case v1::SYMLINK_LOOP:
    case v1::TOO_MANY_LINKS:
    case v1::INVALID: return true;
    default: return false;
  }
}

}  // namespace appendfs
