#include "client/offline/path_resolver.h"

#include <algorithm>
#include <deque>
#include <utility>
#include <vector>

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

absl::Status CheckResolvedNode(const PendingPath& entry, const KnownNode& node) {
  if (node.type == entry.type)
    return node.type == v1::REGULAR ? CheckPermission(entry.user, node, kMayWrite)
                                    : absl::OkStatus();
  if (entry.type == v1::DIRECTORY) return MakeError(v1::NOT_DIRECTORY, "it is not a directory");
  return MakeError(v1::NOT_PERMITTED, "it is not a regular file");
}

// Walks a pending path, and creates the components that are missing.
class CreatingWalker final : public PathWalker<KnownNode> {
 public:
  CreatingWalker(ResolverNamespace& cluster, const PendingPath& entry)
      : cluster_(cluster), entry_(entry), steps_left_(entry.path.steps.size()) {}

  absl::StatusOr<KnownNode> Resolve(KnownNode base) {
    std::deque<std::string> names;
    for (const OfflinePath::Step& step : entry_.path.steps) names.push_back(step.name);
    APPENDFS_RETURN_IF_ERROR(WalkFrom(std::move(base), std::move(names), /*follow_last=*/true));
    return steps().back().node;
  }

 private:
  v1::FileType TypeOf(const KnownNode& node) const override { return node.type; }
  // The components of a symlink's target get the owner of the step that it replaces, and the last
  // one also gets its mode.
  absl::StatusOr<KnownNode> Lookup(const KnownNode& directory, const std::string& name,
                                   size_t left) override {
    steps_left_ = std::min(steps_left_, left);
    const OfflinePath::Step& step = entry_.path.steps[entry_.path.steps.size() - 1 - steps_left_];
    return LookupOrCreate(cluster_, directory,
                          {name, left == steps_left_ ? step.mode : 0755, step.uid, step.gid},
                          left == 0 ? entry_.type : v1::DIRECTORY, entry_.user);
  }
  absl::StatusOr<std::string> ReadSymlink(const KnownNode& symlink) override {
    // The type of the entry, not a trailing slash, decides what is created.
    const std::string& target = symlink.symlink_target;
    return target.substr(0, std::max<size_t>(target.find_last_not_of('/') + 1, 1));
  }
  absl::Status CheckLeavingRoot() const override {
    return MakeError(v1::NOT_PERMITTED, "a symlink in the path is absolute or leaves the mount");
  }
  absl::Status NotDirectoryError(const std::string&) const override {
    return MakeError(v1::NOT_DIRECTORY, "a component of the path is not a directory");
  }
  absl::Status SymlinkLoopError() const override { return TooManySymlinks(entry_.path.ToString()); }

  ResolverNamespace& cluster_;
  const PendingPath& entry_;
  size_t steps_left_;  // the steps of the pending path after the current one
};

}  // namespace

absl::StatusOr<InodeId> ResolvePendingPath(ResolverNamespace& cluster, const PendingPath& entry) {
  absl::StatusOr<KnownNode> base = cluster.Resolve(entry.path.base);
  if (HasReason(base.status(), v1::NO_ENTRY))
    return MakeError(v1::NOT_DIRECTORY,
                     StrCat("the mounted directory ", entry.path.base, " no longer exists"));
  APPENDFS_RETURN_IF_ERROR(base.status());
  APPENDFS_ASSIGN_OR_RETURN(const KnownNode node,
                            CreatingWalker(cluster, entry).Resolve(*std::move(base)));
  APPENDFS_RETURN_IF_ERROR(CheckResolvedNode(entry, node));
  return node.inode;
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
